"""Checks whether programs can trust the intake's certificate, now and in the next days."""

from collections.abc import Iterable, Sequence
from datetime import timedelta
from typing import Final

from cryptography import x509

from tidings.intake.certificates import Certificates
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Severity, Subject
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now

NOTICE: Final = timedelta(days=14)
NOTICE_SHARE: Final = 0.2
"""A certificate with a short life gets its warning in this last part of it, after its renewal was due."""

_SUBJECT: Final = Subject(Area.SERVICES, "intake certificate")
_RENEW: Final = (
    "Renew the files in TIDINGS_INTAKE_CERTIFICATE_FILE and TIDINGS_INTAKE_KEY_FILE. No restart is needed"
)


class CertificateCheck:
    """The check of the certificate that new connections get, for the doctor and for `/health/ready`."""

    def __init__(self, certificates: Certificates) -> None:
        self._certificates = certificates
        self.diagnostic_check = DiagnosticCheck(_SUBJECT, self._diagnose_certificate, quick=True)

    async def ping(self) -> None:
        """Raise the first problem, if there is one."""
        for one in await self._diagnose_certificate():
            if one.severity is not Severity.OK:
                raise ValueError(one.detail)

    async def _diagnose_certificate(self) -> Iterable[Finding]:
        certificates = self._certificates
        certificates.renew()
        chain = x509.load_pem_x509_certificates(certificates.chain)
        found = [*_judge_dates(chain[0]), *_judge_chain(chain)]
        if certificates.unusable:
            message = (
                f"The certificate's files cannot be loaded: {certificates.unusable}. The intake uses the "
                "certificate that it loaded before, and cannot start again"
            )
            remedy = (
                "Check that TIDINGS_INTAKE_CERTIFICATE_FILE and TIDINGS_INTAKE_KEY_FILE belong together, and "
                "that the intake can read them"
            )
            found.append(_SUBJECT.warning(message, remedy))
        return found or [_SUBJECT.ok(f"It is valid until {format_time(chain[0].not_valid_after_utc)}")]


def _judge_dates(certificate: x509.Certificate) -> Iterable[Finding]:
    begins = certificate.not_valid_before_utc
    ends = certificate.not_valid_after_utc
    at = now()
    if ends < at:
        message = f"The certificate expired at {format_time(ends)}, so programs cannot send emails over TLS"
        yield _SUBJECT.error(message, _RENEW)
    elif at < begins:
        message = f"The certificate is not valid before {format_time(begins)}, so programs reject it"
        yield _SUBJECT.error(
            message, "Check this machine's clock, or use the previous certificate until then"
        )
    elif ends - at < min(NOTICE, (ends - begins) * NOTICE_SHARE):
        yield _SUBJECT.warning(f"The certificate expires at {format_time(ends)}", _RENEW)


def _judge_chain(chain: Sequence[x509.Certificate]) -> Iterable[Finding]:
    """Browsers download a missing intermediate certificate, but the libraries for SMTP do not."""
    own, *others = chain
    if own.issuer == own.subject or any(one.subject == own.issuer for one in others):
        return
    message = (
        "The certificate has no chain, so programs reject it unless they trust its issuer "
        f"({own.issuer.rfc4514_string()})"
    )
    remedy = (
        "Set TIDINGS_INTAKE_CERTIFICATE_FILE to the file with the chain (fullchain.pem instead of cert.pem) "
        "and restart the intake, or append the issuer's certificate to the file"
    )
    # Public authorities say where their certificate is. A private one may be a root that programs trust.
    public = any(isinstance(one.value, x509.AuthorityInformationAccess) for one in own.extensions)
    yield (_SUBJECT.error if public else _SUBJECT.warning)(message, remedy)
