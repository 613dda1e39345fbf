"""The interpretation of every documented response: owner, delay, and dead addresses."""

import asyncio
from datetime import timedelta
from email.utils import format_datetime

import pytest

from simulator.running import Simulator
from support import documented_answers as documented
from support.answering import answering, http
from support.documented_answers import (
    AMBIGUOUS,
    CONTENT,
    CREDENTIAL,
    OUTAGE,
    RECIPIENT,
    THROTTLE,
    ApiError,
    Replied,
)
from support.email_providers import HTTP_KINDS, config_of, outbound, sending
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.email import EmailParts
from tidings.delivery.outcome import ProviderAccepted
from tidings.kit.ids import now

DOCUMENTED = [
    *(error for kind in HTTP_KINDS for error in getattr(documented, kind.upper())),
    *(ApiError(kind, 301, "", CREDENTIAL) for kind in HTTP_KINDS),
    *(ApiError(kind, 408, "", OUTAGE) for kind in HTTP_KINDS),
    *(ApiError(kind, 502, "<html>Bad gateway</html>", OUTAGE) for kind in HTTP_KINDS),
    *(ApiError(kind, 504, "", AMBIGUOUS) for kind in HTTP_KINDS),
    # Cloudflare's own status, if a server behind it got the request and did not respond
    *(ApiError(kind, 524, "", AMBIGUOUS) for kind in HTTP_KINDS),
]


SES_DENIED = (
    "User `arn:aws:iam::123456789012:user/mail' is not authorized to perform `ses:SendEmail' on resource"
)
REJECTED_SENDERS = [
    *documented.MICROSOFT_GRAPH_SENDERS,
    ApiError(
        "sendgrid",
        403,
        {"errors": [{"field": "from", "message": "Not a verified Sender Identity"}]},
        CREDENTIAL,
    ),
    ApiError(
        "ses", 400, {"message": "Email address is not verified."}, CREDENTIAL, error_type="MessageRejected"
    ),
    ApiError(
        "ses",
        403,
        {"message": f"{SES_DENIED} `arn:aws:ses:eu-west-1:123456789012:identity/shop.example'"},
        CREDENTIAL,
        error_type="AccessDeniedException",
    ),
    ApiError("postmark", 422, {"ErrorCode": 400, "Message": "Sender signature not found"}, CREDENTIAL),
    ApiError(
        "resend",
        403,
        {"name": "validation_error", "message": "The shop.example domain is not verified"},
        CREDENTIAL,
    ),
]


@pytest.mark.parametrize("error", REJECTED_SENDERS, ids=str)
async def test_rejected_sender_is_recognised(error: ApiError) -> None:
    """Each provider has its own way to reject a sender. Other senders can still use it."""
    async with (
        answering(error.answer()) as server,
        sending(config_of(error.kind, url=server.url)) as client,
    ):
        refused = await client.refused()
    assert (refused.owner, refused.sender_only) == (CREDENTIAL, True)


@pytest.mark.parametrize("error", DOCUMENTED, ids=str)
async def test_documented_errors_have_an_owner(error: ApiError) -> None:
    """Each error has the right owner, and contains the provider's status and message."""
    async with (
        answering(error.answer()) as server,
        sending(config_of(error.kind, url=server.url)) as client,
    ):
        refused = await client.refused()
    # None of these errors is certain enough to suppress the address for all other emails.
    assert (refused.owner, refused.dead, refused.retry_after) == (error.owner, False, error.wait)
    assert refused.provider == "main"
    assert refused.detail.startswith(f"HTTP {error.status}: ")


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_configured_url_is_used_unchanged(kind: str) -> None:
    """The configured URL is called unchanged, even if a proxy is in front of the provider."""
    async with answering(http(503)) as server:
        async with sending(config_of(kind, url=f"{server.url}/to%2Fmail/")) as client:
            await client.refused()
        assert server.requests[0].startswith(b"POST /to%2Fmail/")


@pytest.mark.parametrize("replied", documented.SMTP, ids=str)
async def test_documented_smtp_replies_have_an_owner(simulator: Simulator, replied: Replied) -> None:
    """The text of a mail server's reply decides if its code is misleading."""
    fault = {"provider": "smtp", "stage": replied.stage, "smtp_code": replied.code, "text": replied.text}
    assert (await simulator.http.put("/api/faults", json=[fault])).is_success
    async with sending(config_of("smtp", smtp_port=simulator.smtp_port)) as client:
        refused = await client.refused()
    assert (refused.owner, refused.dead) == (replied.owner, replied.dead)
    assert replied.text in refused.detail


@pytest.mark.parametrize("name", documented.TAKEN)
async def test_documented_successes_return_provider_id(name: str) -> None:
    """An accepted email has the id that the provider's events use."""
    answer, ref = documented.TAKEN[name]
    async with (
        answering(answer) as server,
        sending(config_of(name.split(",", maxsplit=1)[0], url=server.url)) as client,
    ):
        taken = await client.send()
    assert isinstance(taken, ProviderAccepted), taken
    assert taken.provider_ref == ref


@pytest.mark.parametrize("kind", ["ses", "mailgun"])
async def test_unclear_address_error_does_not_suppress_user(kind: str) -> None:
    """If the invalid address may belong to a copy, the user's own address is not suppressed."""
    body = '{"message": "Illegal address; to parameter is not a valid address"}'
    answer = http(400, body, x_amzn_ErrorType="BadRequestException")
    async with answering(answer) as server, sending(config_of(kind, url=server.url)) as client:
        refused = await client.refused(outbound(parts=EmailParts(cc=["bob@example.com"])))
    assert refused.owner is CONTENT


async def test_postmark_reaches_only_copy_of_inactive_user() -> None:
    """If Postmark lists the user as inactive, and only a copy gets the email, the send fails."""
    message = "Message OK, but will not deliver to these inactive addresses: ada@example.com. Inactive are"
    answer = http(200, f'{{"ErrorCode": 0, "Message": "{message}", "MessageID": "m-1"}}')
    async with answering(answer) as server, sending(config_of("postmark", url=server.url)) as client:
        refused = await client.refused(outbound(parts=EmailParts(cc=["bob@example.com"])))
        assert (refused.owner, refused.dead, refused.accepted_copies) == (RECIPIENT, False, ("cc[0]",))
        taken = await client.send(outbound("bob@example.com", parts=EmailParts(bcc=["ada@example.com"])))
        assert taken.rejected == ("bcc[0]",)


async def test_resend_key_with_other_body_counts_as_sent() -> None:
    """If the key was used with another body, an earlier attempt sent this notification."""
    answer = http(409, '{"statusCode": 409, "name": "invalid_idempotent_request", "message": "Same key"}')
    async with answering(answer) as server, sending(config_of("resend", url=server.url)) as client:
        taken = await client.send()
    assert isinstance(taken, ProviderAccepted)
    assert taken.provider_ref is None
    assert "earlier attempt" in (taken.detail or "")


@pytest.mark.parametrize("kind", HTTP_KINDS)
@pytest.mark.parametrize(
    ("headers", "seconds"),
    [
        ({"Retry_After": "7"}, 7),
        ({"ratelimit_reset": "3"}, 3),
        ({"Retry_After": "999999999"}, 86_400),
    ],
)
async def test_requested_delay_in_seconds(kind: str, headers: dict[str, str], seconds: float) -> None:
    """A delay in seconds is read from any provider's header, up to a day."""
    assert await wait_asked_for(kind, headers) == seconds


@pytest.mark.parametrize("kind", HTTP_KINDS)
@pytest.mark.parametrize("form", ["date", "seconds", "milliseconds"])
async def test_requested_delay_until_a_time(kind: str, form: str) -> None:
    """A date or a Unix time is converted to a delay from now on."""
    moment = now() + timedelta(hours=1)
    headers = {
        "date": {"Retry_After": format_datetime(moment, usegmt=False)},
        "seconds": {"X_RateLimit_Reset": str(int(moment.timestamp()))},
        "milliseconds": {"X_RateLimit_Reset": str(int(moment.timestamp() * 1000))},
    }
    wait = await wait_asked_for(kind, headers[form])
    assert wait is not None
    assert 0 < wait <= timedelta(hours=1).total_seconds()


async def wait_asked_for(kind: str, headers: dict[str, str]) -> float | None:
    """The requested delay in a provider's response to too many requests."""
    async with (
        answering(http(429, "", **headers)) as server,
        sending(config_of(kind, url=server.url)) as client,
    ):
        refused = await client.refused()
    assert refused.owner is THROTTLE
    return refused.retry_after


@pytest.mark.parametrize("kind", HTTP_KINDS)
@pytest.mark.parametrize(("status", "owner"), [(401, CREDENTIAL), (500, OUTAGE)])
async def test_rate_limit_is_not_a_delay(kind: str, status: int, owner: ErrorOwner) -> None:
    """Some providers add their rate limit to each response. It only delays messages after a throttle."""
    # https://resend.com/docs/api-reference/rate-limit and
    # https://www.twilio.com/docs/sendgrid/api-reference/how-to-use-the-sendgrid-v3-api/rate-limits
    answer = http(status, "", ratelimit_reset="1", X_RateLimit_Reset=str(int(now().timestamp()) + 60))
    async with answering(answer) as server, sending(config_of(kind, url=server.url)) as client:
        refused = await client.refused()
    assert (refused.owner, refused.retry_after) == (owner, None)


@pytest.mark.parametrize("given", ["0", "-5", "soon", "nan", "inf", "Sun, 06 Nov 1994 08:49:37 GMT", "1e400"])
async def test_invalid_requested_delay_is_ignored(given: str) -> None:
    """If the delay is over, or not a number or date, our own schedule decides."""
    answer = http(503, "", Retry_After=given)
    async with answering(answer) as server, sending(config_of("sendgrid", url=server.url)) as client:
        refused = await client.refused()
    assert (refused.owner, refused.retry_after) == (OUTAGE, None)


@pytest.mark.parametrize("kind", HTTP_KINDS)
async def test_echoed_secrets_are_hidden(kind: str) -> None:
    """If a provider repeats the request in its error, our key does not appear in the timeline."""
    async with answering(http(500)) as server, sending(config_of(kind, url=server.url)) as client:
        await client.refused()
        server.answer = http(500, "x" * 450 + server.requests[0].partition(b"\r\n\r\n")[0].decode())
        refused = await client.refused()
    for secret in ("simulator-key", "simulator-secret", "YXBpOnNpbXVsYXRvci1rZXk="):
        assert secret not in refused.detail
        assert secret[:9] not in refused.detail


async def test_missing_response_is_ambiguous() -> None:
    """After the time limit, the outcome is ambiguous, because the request was sent."""

    async def ask(kind: str) -> tuple[ErrorOwner, int]:
        async with answering(None) as server, sending(config_of(kind, url=server.url, seconds=5)) as client:
            return (await client.refused()).owner, len(server.requests)

    assert await asyncio.gather(*map(ask, HTTP_KINDS)) == [(AMBIGUOUS, 1)] * len(HTTP_KINDS)


PINGS = {
    "sendgrid": ("GET /v3/scopes ", http(200, "{}"), http(401)),
    "ses": ("GET /v2/email/account ", http(403, "{}", x_amzn_ErrorType="AccessDeniedException"), http(403)),
    "postmark": ("GET /server ", http(200, "{}"), http(401)),
    "mailgun": ("POST /v3/mail.example.com/messages.mime ", http(400, "{}"), http(401, "Forbidden")),
    "resend": ("GET /domains ", http(401, '{"name": "restricted_api_key"}'), http(403)),
}


# Microsoft Graph only has its login as a check, which test_proofs.py tests.
@pytest.mark.parametrize("kind", [kind for kind in HTTP_KINDS if kind != "microsoft_graph"])
async def test_ping_checks_credentials(kind: str) -> None:
    """A valid key passes, even one that can only send. An unknown key fails."""
    asked, known, unknown = PINGS[kind]
    async with answering(known) as server, sending(config_of(kind, url=server.url)) as client:
        await client.provider.ping()
        assert server.requests[0].startswith(asked.encode())
        for answer in (http(500), unknown):
            server.answer = answer
            with pytest.raises(ConnectionError):
                await client.provider.ping()
        assert len(server.requests) == 3
    async with answering(None) as server, sending(config_of(kind, url=server.url, seconds=0.5)) as client:
        with pytest.raises(ConnectionError):
            await client.provider.ping()
