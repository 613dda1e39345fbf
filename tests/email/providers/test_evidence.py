"""Whom each rejection of an email is known to affect."""

import pytest

from simulator.running import Simulator
from support.answering import answering
from support.documented_answers import ApiError
from support.email_providers import HTTP_KINDS, config_of, sending, with_wrong_credentials
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence, Refused
from tidings.delivery.providers_file import ProviderConfig

NO_DOMAIN = "Requested action not taken: mailbox unavailable invalid DNS MX or A/AAAA resource record"
NOT_VERIFIED = "Message rejected: Email address is not verified. These identities failed the check:"
SUBMISSION = "STOREDRV.Submission.Exception"


def config_in(simulator: Simulator, kind: str) -> ProviderConfig:
    return config_of(kind, url=str(simulator.http.base_url.join(f"/{kind}")), smtp_port=simulator.smtp_port)


async def send_with_fault(simulator: Simulator, kind: str, **fault: object) -> Refused:
    """The rejection of an email to ada@example.com."""
    (await simulator.http.put("/api/faults", json=[{"provider": kind, **fault}])).raise_for_status()
    async with sending(config_in(simulator, kind)) as client:
        return await client.refused()


@pytest.mark.parametrize(
    ("stage", "code", "text", "evidence"),
    [
        ("connect", 554, "5.7.1 Unauthenticated hosts are not accepted", Evidence.PROVIDER),
        ("mail", 530, "5.7.0 Authentication required", Evidence.PROVIDER),
        ("mail", 550, "5.7.1 Client host rejected", Evidence.PROVIDER),
        ("mail", 451, "4.3.0 Local error", Evidence.PROVIDER),
        ("mail", 550, NO_DOMAIN, Evidence.SENDER),
        ("mail", 553, "Not allowed", Evidence.SENDER),
        ("rcpt", 553, "5.7.1 <hello@shop.example>: Sender address rejected", Evidence.SENDER),
        ("rcpt", 550, "5.4.5 Daily user sending limit exceeded", Evidence.PROVIDER),
        ("rcpt", 452, "4.5.3 Too many recipients in this hour", Evidence.PROVIDER),
        ("rcpt", 421, "4.3.2 Shutting down", Evidence.PROVIDER),
        ("rcpt", 452, "4.2.2 Over quota", Evidence.RECIPIENT),
        ("rcpt", 550, "5.7.1 Unable to relay", Evidence.UNCLEAR),
        ("rcpt", 530, "5.7.0 Authentication required", Evidence.UNCLEAR),
        ("rcpt", 550, "Please authenticate to reach other hosts", Evidence.UNCLEAR),
        ("rcpt", 421, "4.7.0 TLS required for RCPT domain", Evidence.DEFERRAL),
        ("rcpt", 450, "4.4.3 Lookup failed", Evidence.DEFERRAL),
        ("rcpt", 451, "4.7.1 Greylisted, try again in 300 seconds", Evidence.DEFERRAL),
        ("rcpt", 450, "4.7.1 Rate limit exceeded for this recipient", Evidence.DEFERRAL),
        ("rcpt", 450, "4.7.28 <ada@example.com>: Slow down", Evidence.DEFERRAL),
        ("rcpt", 450, "4.2.1 Peak SMTP relay limit exceeded for customer", Evidence.PROVIDER),
        ("rcpt", 450, "4.7.1 <hello@shop.example>: Sender address rejected: Greylisted", Evidence.DEFERRAL),
        ("rcpt", 450, "Too many requests. Try again later.", Evidence.PROVIDER),
        ("rcpt", 450, "4.7.0 Transmit rate limit exceeded, try again later", Evidence.PROVIDER),
        ("rcpt", 452, "Not now", Evidence.DEFERRAL),
        ("data", 450, "Bitte warten", Evidence.DEFERRAL),
        ("data", 454, "Throttling failure: Maximum sending rate exceeded", Evidence.PROVIDER),
        ("data", 554, f"{NOT_VERIFIED} hello@shop.example", Evidence.SENDER),
        ("data", 554, f"5.2.0 {SUBMISSION}:SendAsDeniedException", Evidence.SENDER),
        ("data", 554, f"{NOT_VERIFIED} Ada@Example.com", Evidence.UNCLEAR),
        ("data", 554, f"5.2.0 {SUBMISSION}:OutboundSpamException", Evidence.UNCLEAR),
        ("data", 550, "5.5.3 Too many recipients", Evidence.UNCLEAR),
    ],
)
async def test_evidence_of_smtp_reply(
    simulator: Simulator, stage: str, code: int, text: str, evidence: Evidence
) -> None:
    """From RCPT on, a reply only affects other emails if it names the sender or a limit of the account."""
    refused = await send_with_fault(simulator, "smtp", stage=stage, smtp_code=code, text=text)
    assert refused.evidence is evidence


async def test_mistyped_domain_fails_only_its_email(simulator: Simulator) -> None:
    """After RCPT, a missing DNS record is the recipient's. The address is not suppressed."""
    refused = await send_with_fault(simulator, "smtp", smtp_code=550, text=NO_DOMAIN)
    assert (refused.owner, refused.dead) == (ErrorOwner.RECIPIENT, False)


async def test_email_too_large_for_microsoft_goes_elsewhere(simulator: Simulator) -> None:
    """Microsoft 365 rejects a large email with the words that it also uses for errors of the account."""
    text = (
        f"5.2.270 Message size exceeds maximum size limit.; {SUBMISSION}:MessageSubmissionExceededException"
    )
    refused = await send_with_fault(simulator, "smtp", stage="data", smtp_code=554, text=text)
    assert (refused.owner, refused.elsewhere) == (ErrorOwner.CONTENT, True)


@pytest.mark.parametrize(
    ("kind", "status", "error", "evidence"),
    [
        ("ses", 400, "SendingPausedException", Evidence.PROVIDER),
        ("ses", 400, "unverified_recipient", Evidence.UNCLEAR),
        ("ses", 403, "forbidden_recipient", Evidence.UNCLEAR),
        ("postmark", 422, 405, Evidence.PROVIDER),
        ("postmark", 422, 412, Evidence.UNCLEAR),
        ("resend", 403, "unverified_recipient", Evidence.UNCLEAR),
        ("mailgun", 404, None, Evidence.PROVIDER),
        ("mailgun", 403, "unverified_recipient", Evidence.UNCLEAR),
        ("sendgrid", 451, None, Evidence.PROVIDER),
    ],
)
async def test_evidence_of_api_error(
    simulator: Simulator, kind: str, status: int, error: object, evidence: Evidence
) -> None:
    """An account in a sandbox still reaches some recipients, unlike one that may not send."""
    refused = await send_with_fault(simulator, kind, status=status, error=error, match="ada@example.com")
    assert (refused.owner, refused.evidence) == (ErrorOwner.CREDENTIAL, evidence)


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_wrong_key_affects_the_provider(simulator: Simulator, kind: str) -> None:
    """A wrong key affects all emails, also if its status is not 401."""
    async with sending(with_wrong_credentials(kind, config_in(simulator, kind))) as client:
        refused = await client.refused()
    assert (refused.owner, refused.evidence) == (ErrorOwner.CREDENTIAL, Evidence.PROVIDER)


@pytest.mark.parametrize(
    ("kind", "status", "body"),
    [
        ("sendgrid", 403, {"errors": [{"field": None, "message": "access forbidden"}]}),
        ("mailgun", 403, {"message": "Domain example.com is not allowed to send: Account disabled"}),
        ("resend", 400, {"name": "validation_error", "message": "API key is invalid"}),
    ],
)
async def test_unusable_key_affects_the_provider(kind: str, status: int, body: object) -> None:
    """The text shows that the key can send nothing, although the status could depend on the email."""
    response = ApiError(kind, status, body, ErrorOwner.CREDENTIAL).answer()
    async with answering(response) as server, sending(config_of(kind, url=server.url)) as client:
        refused = await client.refused()
    assert (refused.owner, refused.evidence) == (ErrorOwner.CREDENTIAL, Evidence.PROVIDER)
