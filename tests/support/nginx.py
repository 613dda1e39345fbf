"""A private nginx with the configurations in deploy/nginx."""

import re
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from support.certificates import trusted_certificates
from support.programs import require_program

_EXAMPLES = Path(__file__).parents[2] / "deploy" / "nginx"
_TEMPORARY_PATHS = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


@contextmanager
def running_nginx(
    folder: Path, name: str, ports: Mapping[int, int], *, second_port: int | None = None
) -> Iterator[None]:
    """Run the example with this name, with a certificate for localhost.

    `ports` replaces those of the example, including 443. With `second_port`, requests for port 8000 also go
    to a second copy, if it runs. Errors are in the file `errors` of the folder.
    """
    example = (_EXAMPLES / f"{name}.conf").read_text()
    example = example.replace("listen 443", "listen 127.0.0.1:443")
    example = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: str(ports.get(int(port[0]), port[0])), example)
    example = re.sub(r"/etc/letsencrypt/[^;]+", str(trusted_certificates().file("good")), example)
    if second_port:
        copies = "".join(f"server 127.0.0.1:{port} max_fails=0;" for port in (ports[8000], second_port))
        example = f"upstream copies {{ {copies} }}" + example.replace(f"127.0.0.1:{ports[8000]}", "copies")
    paths = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in _TEMPORARY_PATHS)
    http = f"access_log off; {paths} {example}"
    config = folder / "nginx.conf"
    config.write_text(f"pid {folder}/pid; error_log {folder}/errors; events {{}} http {{ {http} }}")
    command = [require_program("nginx"), "-p", folder, "-c", config, "-g", "daemon off; master_process off;"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()
