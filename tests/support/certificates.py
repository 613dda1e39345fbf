"""Certificates from a private authority."""

import ssl
from pathlib import Path

from tidings.lab.simulator.faults import Faults
from tidings.lab.simulator.providers.smtp.certificates import AUTHORITY_FILE, open_certificates


class Certificates:
    """A `good` certificate for localhost, and the invalid ones `expired`, `wrong_host` and `self_signed`."""

    def __init__(self, folder: Path) -> None:
        open_certificates(str(folder), Faults())
        self._folder = folder
        self.authority = folder / AUTHORITY_FILE

    def file(self, kind: str) -> Path:
        """The certificate and its key."""
        return self._folder / f"{kind}.pem"

    def server(self, kind: str) -> ssl.SSLContext:
        """The TLS context for a server. `load_cert_chain` renews the certificate."""
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(self.file(kind))
        return context
