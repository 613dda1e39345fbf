"""A CA as an operator creates it with `openssl`, without the extensions that RFC 5280 prescribes."""

import ssl
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from support.programs import require_program

_SCRIPT = """
$OPENSSL req -x509 -newkey rsa:2048 -nodes -subj /CN=CA -keyout ca.key -out ca.crt
$OPENSSL req -x509 -newkey rsa:2048 -nodes -subj /CN=Other -keyout other.key -out other.crt
$OPENSSL req -newkey rsa:2048 -nodes -subj /CN=server -keyout server.key -out server.csr
$OPENSSL x509 -req -in server.csr -CA ca.crt -CAkey ca.key -extfile <(echo subjectAltName=DNS:localhost) \
  -out server.crt
cat server.crt server.key >server.pem
"""


class PrivateCa:
    """The CA `ca.crt` with a certificate for localhost, and the unrelated CA `other.crt`."""

    def __init__(self, folder: Path) -> None:
        variables = {"OPENSSL": str(require_program("openssl")), "PATH": "/usr/bin:/bin"}
        subprocess.run(["bash", "-euc", _SCRIPT], cwd=folder, env=variables, check=True, capture_output=True)
        self.folder = folder
        self.authority = folder / "ca.crt"
        self.certificate = folder / "server.pem"
        """The server's certificate and its key."""

    def server(self) -> ssl.SSLContext:
        """The TLS context for a server."""
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(self.certificate)
        return context


class Attempt(NamedTuple):
    """The CA and the host that a client names, and OpenSSL's reason for a rejection."""

    ca_file: str
    host: str
    rejection: str | None


each_attempt = pytest.mark.parametrize(
    "attempt",
    [
        pytest.param(Attempt("ca.crt", "localhost", None), id="right"),
        pytest.param(Attempt("other.crt", "localhost", "certificate verify failed"), id="wrong CA"),
        pytest.param(Attempt("ca.crt", "127.0.0.1", "address mismatch"), id="wrong host"),
    ],
)
