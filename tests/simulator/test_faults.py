"""Faults of the SMTP server, as a sender sees them, and the API that activates them."""

from typing import Any

import aiosmtplib
import pytest

from simulator.running import Simulator

RAW = b"From: News@Shop.example\r\nSubject: test\r\n\r\nHello\r\n"


async def put(simulator: Simulator, *faults: dict[str, Any]) -> None:
    answer = await simulator.http.put("/api/faults", json=list(faults))
    assert answer.status_code == 200, answer.text


async def fired(simulator: Simulator) -> list[int]:
    report = (await simulator.http.get("/api/faults")).json()
    return [entry["fired"] for entry in report["faults"]]


async def kept(simulator: Simulator) -> int:
    total: int = (await simulator.http.get("/api/inbox")).json()["total"]
    return total


async def send(simulator: Simulator, *recipients: str) -> None:
    """Send command by command, so that it is clear which command raised an error."""
    smtp = aiosmtplib.SMTP(hostname="127.0.0.1", port=simulator.smtp_port)
    await smtp.connect()
    try:
        await smtp.mail("a@example.com")
        for recipient in recipients or ("ada@example.com",):
            await smtp.rcpt(recipient)
        await smtp.data(RAW)
    finally:
        smtp.close()


@pytest.mark.parametrize(
    ("code", "words"), [(550, "5.1.1 No such user here"), (451, "4.3.0 Requested action aborted")]
)
async def test_smtp_fault_rejects_recipient(simulator: Simulator, code: int, words: str) -> None:
    """A fault with only a reply code applies at RCPT, with an enhanced code. Nothing is stored."""
    await put(simulator, {"provider": "smtp", "smtp_code": code})
    with pytest.raises(aiosmtplib.SMTPRecipientRefused) as refused:
        await send(simulator)
    assert refused.value.code == code
    assert refused.value.message.startswith(words)
    assert await kept(simulator) == 0


async def test_smtp_fault_with_custom_text(simulator: Simulator) -> None:
    """`text` replaces the text of the reply."""
    text = "5.7.26 Unauthenticated email is not accepted"
    await put(simulator, {"provider": "smtp", "smtp_code": 550, "text": text, "stage": "data"})
    with pytest.raises(aiosmtplib.SMTPDataError) as refused:
        await send(simulator)
    assert refused.value.message == text


async def test_smtp_fault_at_mail(simulator: Simulator) -> None:
    """`stage` selects the command that fails."""
    await put(simulator, {"provider": "smtp", "smtp_code": 450, "stage": "mail"})
    with pytest.raises(aiosmtplib.SMTPSenderRefused):
        await send(simulator)


async def test_smtp_fault_at_connect(simulator: Simulator) -> None:
    """A 421 instead of the greeting ends the connection."""
    await put(simulator, {"provider": "smtp", "smtp_code": 421, "stage": "connect"})
    with pytest.raises(aiosmtplib.SMTPConnectResponseError) as refused:
        await send(simulator)
    assert refused.value.code == 421


async def test_drop_response_keeps_email(simulator: Simulator) -> None:
    """The email is stored, and the connection closes without a reply."""
    await put(simulator, {"provider": "smtp", "drop_response": True, "times": 1})
    with pytest.raises(aiosmtplib.SMTPServerDisconnected):
        await send(simulator)
    assert await kept(simulator) == 1
    await send(simulator)
    assert await kept(simulator) == 2
    assert await fired(simulator) == [1]


@pytest.mark.parametrize("stage", ["connect", "mail", "rcpt", "data"])
async def test_drop_connection_loses_email(simulator: Simulator, stage: str) -> None:
    """The connection closes at any stage, and the email is lost."""
    await put(simulator, {"provider": "smtp", "drop_connection": True, "stage": stage})
    with pytest.raises((aiosmtplib.SMTPServerDisconnected, aiosmtplib.SMTPConnectError)):
        await send(simulator)
    assert await kept(simulator) == 0
    assert await fired(simulator) == [1]


async def test_smtp_fault_only_affects_matching_recipients(simulator: Simulator) -> None:
    """`match` limits a fault to recipients that contain the text, in upper or lower case."""
    await put(simulator, {"provider": "smtp", "smtp_code": 550, "match": "bob@"})
    await send(simulator, "ada@example.com")
    for address in ("bob@example.com", "BOB@example.com"):
        with pytest.raises(aiosmtplib.SMTPRecipientRefused):
            await send(simulator, address)


async def test_fault_only_affects_matching_senders(simulator: Simulator) -> None:
    """`sender` limits a fault to emails whose From contains the text, in upper or lower case."""
    refusal = {"provider": "smtp", "smtp_code": 554, "stage": "data"}
    await put(simulator, refusal | {"sender": "@club."}, refusal | {"sender": "news@SHOP."})
    with pytest.raises(aiosmtplib.SMTPDataError):
        await send(simulator)
    assert await fired(simulator) == [0, 1]


async def test_fault_rate(simulator: Simulator) -> None:
    """A fault with the rate zero never occurs, and the next one in the list is tried."""
    await put(
        simulator,
        {"provider": "smtp", "smtp_code": 550, "rate": 0},
        {"provider": "smtp", "smtp_code": 451, "rate": 1},
    )
    with pytest.raises(aiosmtplib.SMTPRecipientRefused) as refused:
        await send(simulator)
    assert refused.value.code == 451
    assert await fired(simulator) == [0, 1]


async def test_latency_only_delays_reply(simulator: Simulator) -> None:
    """With `latency_s` alone, a patient sender succeeds, and an impatient one gives up."""
    await put(simulator, {"provider": "smtp", "latency_s": 0.2})
    await send(simulator)
    assert await kept(simulator) == 1
    await put(simulator, {"provider": "smtp", "latency_s": 600})
    smtp = aiosmtplib.SMTP(hostname="127.0.0.1", port=simulator.smtp_port)
    await smtp.connect()
    await smtp.mail("a@example.com")
    await smtp.rcpt("ada@example.com")
    with pytest.raises(aiosmtplib.SMTPReadTimeoutError):
        await smtp.data(RAW, timeout=0.2)
    smtp.close()


async def test_faults_are_listed_and_removed(simulator: Simulator) -> None:
    """PUT returns the same list as GET, and DELETE clears it."""
    fault = {"provider": "smtp", "smtp_code": 550, "times": 3}
    await put(simulator, fault)
    assert (await simulator.http.get("/api/faults")).json() == {"faults": [{"fault": fault, "fired": 0}]}
    assert (await simulator.http.delete("/api/faults")).status_code == 204
    await send(simulator)
    assert (await simulator.http.get("/api/faults")).json() == {"faults": []}


async def test_named_fault_leaves_the_counts_of_others(simulator: Simulator) -> None:
    """A used-up fault stays used up while another one is added, replaced and removed by its name."""
    await put(simulator, {"provider": "smtp", "smtp_code": 451, "times": 1})
    with pytest.raises(aiosmtplib.SMTPRecipientRefused, match="451"):
        await send(simulator)
    for code in (550, 452):
        answer = await simulator.http.put("/api/faults/0", json={"provider": "smtp", "smtp_code": code})
        assert answer.status_code == 204, answer.text
        with pytest.raises(aiosmtplib.SMTPRecipientRefused, match=str(code)):
            await send(simulator)
        assert await fired(simulator) == [1, 1]
    for _ in range(2):
        assert (await simulator.http.delete("/api/faults/0")).status_code == 204
    await send(simulator)
    assert await fired(simulator) == [1]


async def test_invalid_named_fault_is_rejected(simulator: Simulator) -> None:
    """The error names the field, as for a list of faults."""
    answer = await simulator.http.put("/api/faults/mine", json={"provider": "smtp", "smtp_code": 250})
    assert (answer.status_code, answer.json()["errors"][0]["field"]) == (422, "$.smtp_code")
    assert await fired(simulator) == []


@pytest.mark.parametrize(
    ("fault", "field", "words"),
    [
        ({"provider": "smtp", "smtp_code": 550, "rate": 2}, "$[1].rate", "<= 1.0"),
        ({"provider": "pigeon", "status": 500}, "$[1].provider", "pigeon"),
        ({"provider": "fcm", "status": 418}, "$[1].status", "418"),
        ({"provider": "fcm", "smtp_code": 550}, "$[1]", "`smtp_code`"),
        ({"provider": "smtp", "smtp_code": 250}, "$[1].smtp_code", ">= 400"),
        ({"provider": "smtp"}, "$[1]", "Name an effect"),
        ({"provider": "smtp", "smtp_code": 550, "drop_response": True}, "$[1]", "exclude each other"),
        ({"provider": "smtp", "drop_response": True, "stage": "rcpt"}, "$[1]", "`stage`"),
        ({"provider": "smtp", "smtp_code": 450, "stage": "mail", "match": "x"}, "$[1]", "`match`"),
        ({"provider": "smtp", "smtp_code": 550, "text": "two\r\nlines"}, "$[1].text", "regex"),
        ({"provider": "fcm", "retry_after": 3, "latency_s": 1}, "$[1]", "`retry_after` needs `status`"),
    ],
)
async def test_invalid_fault_activates_none(
    simulator: Simulator, fault: dict[str, Any], field: str, words: str
) -> None:
    """The error names the field, and no fault in the list becomes active."""
    answer = await simulator.http.put("/api/faults", json=[{"provider": "smtp", "smtp_code": 550}, fault])
    assert answer.status_code == 422
    assert answer.headers["content-type"] == "application/problem+json"
    [fault_found] = answer.json()["errors"]
    assert fault_found["field"] == field
    assert words in fault_found["message"]
    assert (await simulator.http.get("/api/faults")).json() == {"faults": []}
