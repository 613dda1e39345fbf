"""Certificates from a private authority."""

import os
import ssl
import tempfile
from base64 import b64encode
from functools import cache
from hashlib import sha256
from pathlib import Path

import aiohttp.connector
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from cryptography.x509 import load_pem_x509_certificate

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

    def key_digest(self, kind: str) -> str:
        """The SHA-256 of the certificate's public key, in Base64."""
        key = load_pem_x509_certificate(self.file(kind).read_bytes()).public_key()
        encoded = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        return b64encode(sha256(encoded).digest()).decode()

    def server(self, kind: str) -> ssl.SSLContext:
        """The TLS context for a server. `load_cert_chain` renews the certificate."""
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(self.file(kind))
        return context


@cache
def trusted_certificates() -> Certificates:
    """Certificates that this process trusts from now on, and so do the programs that it starts."""
    certificates = Certificates(Path(tempfile.mkdtemp(prefix="certificates-")))
    os.environ["SSL_CERT_FILE"] = str(certificates.authority)
    # npm may need the authorities that the machine has added, to reach its registry.
    authorities = filter(None, [certificates.authority, os.environ.get("NODE_EXTRA_CA_CERTS")])
    for_node = certificates.authority.with_name("for-node.pem")
    for_node.write_text("\n".join(Path(one).read_text() for one in authorities))
    os.environ["NODE_EXTRA_CA_CERTS"] = str(for_node)
    # aiohttp has read the variable during its import.
    aiohttp.connector._SSL_CONTEXT_VERIFIED.load_verify_locations(certificates.authority)
    return certificates
