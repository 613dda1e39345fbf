"""PgBouncer from Debian's package, by default in transaction mode, in front of a test's PostgreSQL."""

import os
import pwd
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit, urlunsplit

import httpx

from support.ports import free_port
from support.programs import require_program
from support.timeouts import TIMEOUT

_SETTINGS = """
[databases]
* = host={server}

[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = {folder}/users
admin_users = {roles}
logfile = {folder}/log
pool_mode = {mode}
default_pool_size = {sessions}
max_client_conn = 1000
"""
_TLS = """
client_tls_sslmode = require
client_tls_cert_file = {folder}/certificate.pem
client_tls_key_file = {folder}/certificate.pem
"""


@contextmanager
def pgbouncer(
    server_url: str,
    roles: Sequence[str],
    *,
    sessions: int = 4,
    mode: str = "transaction",
    port: int | None = None,
    certificate: Path | None = None,
) -> Iterator[int]:
    """The port on which clients share `sessions` for each role and database of the server.

    With a certificate, whose file also contains its key, clients must use TLS.
    """
    program = require_program("pgbouncer")
    port, folder = port or free_port(), Path(tempfile.mkdtemp(prefix="tidings-pgbouncer-"))
    server = httpx.URL(server_url).params["host"]
    settings = _SETTINGS.format(
        server=server, port=port, folder=folder, sessions=sessions, mode=mode, roles=",".join(roles)
    )
    (folder / "users").write_text("".join(f'"{role}" ""\n' for role in roles))
    if certificate is not None:
        shutil.copy(certificate, folder / "certificate.pem")
        settings += _TLS.format(folder=folder)
    command = [program, str(folder / "settings.ini")]
    if os.geteuid() == 0:  # it does not run as root
        owner = pwd.getpwuid(Path(server).stat().st_uid)
        settings += f"user = {owner.pw_name}\n"
        for path in (folder, *folder.iterdir()):
            os.chown(path, owner.pw_uid, owner.pw_gid)
    (folder / "settings.ini").write_text(settings)
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        _wait_for(process, port, folder / "log")
        yield port
    finally:
        process.kill()
        process.wait()
        shutil.rmtree(folder, ignore_errors=True)


def through(port: int, url: str) -> str:
    """The same role and database as in `url`, through PgBouncer."""
    parts = urlsplit(url)
    return urlunsplit(parts._replace(netloc=f"{parts.username}@127.0.0.1:{port}", query=""))


def _wait_for(process: subprocess.Popen[bytes], port: int, log: Path) -> None:
    deadline = time.monotonic() + TIMEOUT
    while True:
        try:
            socket.create_connection(("127.0.0.1", port), timeout=1).close()
        except OSError:
            if process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"PgBouncer did not start:\n{log.read_text()}") from None
            time.sleep(0.05)
        else:
            return
