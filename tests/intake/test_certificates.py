"""The intake's certificate: its renewal, and the findings about it."""

import asyncio
import smtplib
import ssl
from datetime import timedelta

import httpx
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from support.ports import free_port
from support.timeouts import TIMEOUT
from tidings.intake.app import open_app
from tidings.intake.settings import IntakeSettings
from tidings.kit.ids import now

ISSUERS = x509.AuthorityInformationAccess(
    [
        x509.AccessDescription(
            x509.AuthorityInformationAccessOID.CA_ISSUERS,
            x509.UniformResourceIdentifier("http://ca.example/"),
        )
    ]
)


def pem(*, name="smtp.example", issuer=None, days=(-1, 89), public=False, key=None, serial=1):
    """A certificate and its key. It is valid between these `days` from now."""
    key = key or ec.generate_private_key(ec.SECP256R1())
    builder = x509.CertificateBuilder(
        x509.Name.from_rfc4514_string(f"CN={issuer or name}"),
        x509.Name.from_rfc4514_string(f"CN={name}"),
        key.public_key(),
        serial,
        *((now() + timedelta(days=one)).replace(tzinfo=None) for one in days),
    )
    if public:
        builder = builder.add_extension(ISSUERS, critical=False)
    form = serialization.Encoding.PEM
    private = key.private_bytes(form, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return builder.sign(key, hashes.SHA256()).public_bytes(form) + private


def served(port, *, implicit, tls):
    """The serial number of the certificate that a new connection gets."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, tls
    options = {"context": context} if implicit else {}
    with (smtplib.SMTP_SSL if implicit else smtplib.SMTP)(
        "127.0.0.1", port, timeout=TIMEOUT, **options
    ) as smtp:
        if not implicit:
            smtp.starttls(context=context)
        return x509.load_der_x509_certificate(smtp.sock.getpeercert(binary_form=True)).serial_number


async def test_renewal_with_another_type_of_key(open_intake, tmp_path):
    """Both ports serve the newest certificate, from ECDSA to RSA and back, with TLS 1.2 and 1.3."""
    file = tmp_path / "smtp.pem"
    file.write_bytes(pem())
    async with open_intake(certificate_file=str(file), key_file=str(file)) as intake:
        for serial, key in ((2, rsa.generate_private_key(65537, 2048)), (3, None)):
            file.write_bytes(pem(key=key, serial=serial))
            for tls in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                for port, implicit in ((intake.tls_port, True), (intake.port, False)):
                    assert await asyncio.to_thread(served, port, implicit=implicit, tls=tls) == serial


@pytest.mark.parametrize(
    ("certificate", "severity", "words"),
    [
        ({"days": (-92, -2)}, "error", "expired at"),
        ({"days": (2, 92)}, "error", "not valid before"),
        ({"days": (-80, 10)}, "warning", "expires at"),
        ({"days": (-2, 4)}, "ok", "valid until"),
        ({"issuer": "R11", "public": True}, "error", "no chain"),
        ({"issuer": "R11"}, "warning", "no chain"),
        (None, "warning", "cannot be loaded"),
    ],
)
async def test_findings_about_the_certificate(tmp_path, certificate, severity, words):
    """The findings and the health name each problem, until a valid certificate with its chain is there."""
    file = tmp_path / "smtp.pem"
    file.write_bytes(pem(**certificate or {}))
    settings = IntakeSettings(
        gateway_url=f"http://127.0.0.1:{free_port()}",
        smtp_port=free_port(),
        smtp_tls_port=free_port(),
        certificate_file=str(file),
        key_file=str(file),
    )
    async with (
        open_app(settings) as app,
        httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://intake") as http,
    ):
        if certificate is None:
            file.unlink()
        (found,) = (await http.get("/health/findings")).json()
        assert (found["severity"], words in found["detail"]) == (severity, True)
        health = (await http.get("/health/ready")).json()["checks"]["certificate"]
        assert health["status"] == ("pass" if severity == "ok" else "warn")

        file.write_bytes(pem(issuer="R11", public=True) + pem(name="R11", issuer="Root"))
        assert [one["severity"] for one in (await http.get("/health/findings")).json()] == ["ok"]
