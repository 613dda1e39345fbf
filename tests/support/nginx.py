"""A private nginx with the examples of the manual."""

import re
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from support.certificates import trusted_certificates
from support.programs import require_program

_MANUAL = Path(__file__).parents[2] / "docs" / "reference" / "tls.md"
_TEMPORARY_PATHS = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")


@contextmanager
def running_nginx(
    folder: Path, heading: str, ports: Mapping[int, int], *, second_port: int | None = None
) -> Iterator[None]:
    """Run the first example below a heading, with a certificate for localhost.

    `ports` replaces those of the example, including 443. With `second_port`, requests for port 8000 also go
    to a second copy, if it runs. Errors are in the file `errors` of the folder.
    """
    section = _MANUAL.read_text().partition(f"# {heading}\n")[2]
    example = re.search(r"```nginx\n(.*?)```", section, re.DOTALL)[1]
    example = example.replace("listen 443", "listen 127.0.0.1:443")
    example = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda port: str(ports.get(int(port[0]), port[0])), example)
    example = re.sub(r"/etc/letsencrypt/[^;]+", str(trusted_certificates().file("good")), example)
    if second_port:
        copies = "".join(f"server 127.0.0.1:{port} max_fails=0;" for port in (ports[8000], second_port))
        example = f"upstream copies {{ {copies} }}" + example.replace(f"127.0.0.1:{ports[8000]}", "copies")
    paths = "".join(f"{name}_temp_path {folder}/{name};" for name in _TEMPORARY_PATHS)
    http = f"access_log off; {paths} {example}"
    config = folder / "nginx.conf"
    config.write_text(f"pid {folder}/pid; error_log {folder}/errors; events {{}} http {{ {http} }}")
    command = [require_program("nginx"), "-p", folder, "-c", config, "-g", "daemon off; master_process off;"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()
