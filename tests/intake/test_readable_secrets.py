"""The intake reports password resets that are not confidential."""

import smtplib

import pytest

from client.remote import Reply
from intake.conftest import NO_SENDERS, Intake, new_email

KEY_ID = "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a"


async def send_with_warning(intake: Intake, code: str, **headers: str) -> str:
    """Send an email to two recipients, for whom the gateway returns a warning. Returns the reply."""
    warning = {"code": code, "field": "$.content", "message": "Advice for the API"}
    items = [{"index": index, "id": KEY_ID, "status": "accepted", "warnings": [warning]} for index in (0, 1)]

    def talk(smtp: smtplib.SMTP) -> bytes:
        smtp.mail("hello@shop.example.com")
        smtp.rcpt("ada@example.com")
        smtp.rcpt("grace@example.com")
        status, text = smtp.data(new_email(**headers).as_bytes())
        assert status == 250
        return text

    text = await intake.talk(talk, NO_SENDERS, Reply({"accepted": 2, "refused": 0, "items": items}, 202))
    return text.decode().replace("\n2.0.0", "")


async def test_reset_that_is_not_confidential(intake: Intake) -> None:
    """The reply has the remedy for SMTP, and the doctor names the key and counts the email once."""
    text = await send_with_warning(intake, "unmarked_secret")
    assert (text.count("smtp_confidential"), "Advice for the API" in text) == (1, False)
    (finding,) = await intake.findings()
    assert finding["severity"] == "warning"
    assert "API key program" in finding["detail"]
    assert "(1 within a day" in finding["detail"]
    assert f"PATCH /v1/api-keys/{KEY_ID}" in finding["remedy"]


@pytest.mark.parametrize(
    ("code", "headers"), [("unknown_category", {}), ("unmarked_secret", {"X_Tidings_Confidential": "false"})]
)
async def test_emails_without_a_finding(intake: Intake, code, headers) -> None:
    """Other warnings are only passed on, and the header turns this one off."""
    text = await send_with_warning(intake, code, **headers)
    assert ("Warning" in text) == (not headers)
    assert await intake.findings() == []
