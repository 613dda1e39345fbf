"""The batch calls of Resend and Postmark: requests, results of single emails, and errors of the whole."""

import json
from collections.abc import Collection, Sequence
from dataclasses import replace

import msgspec
import pytest

from simulator.running import Simulator
from support.answering import answering, http
from support.email_providers import config_of, outbound, sending
from tidings.contracts.codes import ErrorOwner, Priority
from tidings.delivery.channel import Send
from tidings.delivery.outcome import ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers.batches import MAX_BYTES
from tidings.email.composed_email import AttachedFile, OutboundEmail

KINDS = ("resend", "postmark")
ADDRESSES = [f"reader{number}@example.com" for number in range(3)]


def bulk(to: str = "ada@example.com", *, files: tuple[AttachedFile, ...] = ()) -> OutboundEmail:
    email = outbound(to, files=files)
    return replace(email, message=msgspec.structs.replace(email.message, priority=Priority.BULK))


class FailingSend(Send):
    """A send that keeps the error of a bug."""

    bug: Exception | None = None

    def fail(self, error: Exception) -> None:
        self.bug = error


async def send_batch(
    kind: str, where: Simulator | str, emails: Sequence[OutboundEmail] = (), *, denied: Collection[str] = ()
) -> list[ProviderResponse | Exception | None]:
    """The answer or bug for each email. The `denied` addresses get no claim, and so no answer."""
    url = where if isinstance(where, str) else f"{str(where.http.base_url).rstrip('/')}/{kind}"
    sends = [FailingSend(email, in_batch=True) for email in emails or map(bulk, ADDRESSES)]
    found: dict[Send, ProviderResponse] = {}

    async def record_and_claim(
        answers: Sequence[tuple[Send, ProviderResponse]], following: Sequence[Send]
    ) -> list[bool]:
        assert not found.keys() & dict(answers).keys()
        found.update(answers)
        return [send.outbound.target not in denied for send in following]

    async with sending(config_of(kind, url=url, batches=True)) as one:
        await one.provider.send_all(sends, record_and_claim)
    return [found.get(send, send.bug) for send in sends]


def meaning(answer: ProviderResponse | None) -> object:
    """The provider's id, or the owner of the error and whether the email is to be sent alone."""
    if isinstance(answer, Refused):
        return answer.owner, answer.of_batch
    return answer and answer.provider_ref


async def arrived(simulator: Simulator) -> list[tuple[str, str]]:
    """The address and the provider's id of each email, the oldest first."""
    emails = (await simulator.http.get("/api/inbox")).json()["messages"]
    return [(email["to"][0], email["reference"]) for email in reversed(emails)]


async def test_batches_are_on_by_default_only_with_idempotency_keys() -> None:
    """Operators can change that. Higher priorities and emails with files always go alone."""
    for kind, changed, size in [
        ("resend", {}, 100),
        ("resend", {"batches": False}, 1),
        ("postmark", {}, 1),
        ("postmark", {"batches": True}, 100),
    ]:
        async with sending(config_of(kind, **changed)) as one:
            assert one.provider.batch_size(bulk()) == size
            assert one.provider.batch_size(outbound()) == 1
            assert one.provider.batch_size(bulk(files=(AttachedFile("a.txt", "text/plain", b"a"),))) == 1


@pytest.mark.parametrize("kind", KINDS)
async def test_each_email_of_a_batch_has_its_own_result(kind: str, simulator: Simulator) -> None:
    """A rejected, an unwritable and a cancelled email affect no other. Webhooks can identify each email."""
    await simulator.http.put("/api/faults", json=[{"provider": kind, "status": 422, "match": "rejected@"}])
    emails = [bulk(to) for to in ("rejected@x.test", "a@x.test", "a b@", "cancelled@x.test", "b@x.test")]
    answers = await send_batch(kind, simulator, emails, denied={"cancelled@x.test"})
    ids = dict(await arrived(simulator))
    assert list(ids) == ["a@x.test", "b@x.test"]
    assert list(map(meaning, answers)) == [
        (ErrorOwner.CONTENT, True),
        ids["a@x.test"],
        (ErrorOwner.RECIPIENT, False),
        None,
        ids["b@x.test"],
    ]
    newest = (await simulator.http.get("/api/inbox")).json()["messages"][0]
    custom = (await simulator.http.get(f"/api/inbox/{newest['id']}")).json()["custom"]
    assert custom == {"notification_id": str(emails[-1].message.notification_id)}


@pytest.mark.parametrize(
    ("kind", "body"),
    [
        (
            "resend",
            {"data": [{"id": "a"}, {"id": "c"}], "errors": [{"index": 1, "message": "Invalid `to` field."}]},
        ),
        (
            "postmark",
            [{"MessageID": "a", "ErrorCode": 0}, {"ErrorCode": 406}, {"MessageID": "c", "ErrorCode": 0}],
        ),
    ],
)
async def test_rejected_address_in_a_batch_needs_no_further_request(kind: str, body: object) -> None:
    """The email fails as it would alone, and the ids of its neighbours stay in their places."""
    async with answering(http(200, json.dumps(body))) as server:
        answers = await send_batch(kind, server.url)
    assert list(map(meaning, answers)) == ["a", (ErrorOwner.RECIPIENT, False), "c"]
    assert len(server.requests) == 1


@pytest.mark.parametrize(
    ("status", "name", "message", "expected"),
    [
        (429, "rate_limit_exceeded", "Too many requests", (ErrorOwner.THROTTLE, False)),
        (403, "invalid_api_key", "API key is invalid", (ErrorOwner.CREDENTIAL, False)),
        (408, "application_error", "Too slow", (ErrorOwner.OUTAGE, False)),
        (403, "validation_error", "The domain is not verified", (ErrorOwner.CREDENTIAL, True)),
        (422, "validation_error", "Invalid `to` field.", (ErrorOwner.RECIPIENT, True)),
        (413, "validation_error", "Too large", (ErrorOwner.CONTENT, True)),
    ],
)
async def test_rejected_batch(status: int, name: str, message: str, expected: object) -> None:
    """If one email or the size may be the cause, each email is sent alone. Other errors apply to all."""
    async with answering(http(status, json.dumps({"name": name, "message": message}))) as server:
        assert list(map(meaning, await send_batch("resend", server.url))) == [expected] * 3


@pytest.mark.parametrize("fault", [{"drop_response": True}, {"malformed_answer": True}, {"status": 503}])
async def test_lost_batch_is_repeated_with_its_key(fault: dict[str, object], simulator: Simulator) -> None:
    """Resend recognises the key and the bytes, so each email arrives once and gets its id."""
    await simulator.http.put("/api/faults", json=[{"provider": "resend", "times": 1, **fault}])
    answers = await send_batch("resend", simulator)
    assert all(isinstance(answer, ProviderAccepted) for answer in answers)
    assert await arrived(simulator) == list(zip(ADDRESSES, map(meaning, answers), strict=True))


@pytest.mark.parametrize(
    ("status", "body"), [(200, "["), (200, "{}"), (200, '[{"MessageID": "a", "ErrorCode": 0}]'), (502, "")]
)
async def test_batch_without_a_key_is_not_repeated(status: int, body: str) -> None:
    """Without one result for each email, the outcome of all is unknown."""
    async with answering(http(status, body)) as server:
        answers = await send_batch("postmark", server.url)
    assert list(map(meaning, answers)) == [(ErrorOwner.AMBIGUOUS, False)] * 3
    assert len(server.requests) == 1


async def test_email_that_fills_a_batch_goes_alone_with_its_own_key() -> None:
    """The other emails still share a request."""
    large = bulk()
    content = replace(large.content, email=msgspec.structs.replace(large.content.email, text="a" * MAX_BYTES))
    async with answering(http(429)) as server:
        await send_batch("resend", server.url, [bulk(), replace(large, content=content), bulk()])
    batch, alone = sorted(server.requests, key=len)
    assert batch.startswith(b"POST /emails/batch ")
    assert len(json.loads(batch.partition(b"\r\n\r\n")[2])) == 2
    assert f"Idempotency-Key: {large.message.notification_id}".encode() in alone[:1000]


async def test_rejected_repetition_does_not_end_a_lost_batch(simulator: Simulator) -> None:
    """The first request may have been accepted, so the emails must not simply be sent alone."""
    faults = [{"drop_response": True}, {"status": 413}]
    await simulator.http.put(
        "/api/faults", json=[{"provider": "resend", "times": 1, **one} for one in faults]
    )
    answers = await send_batch("resend", simulator)
    assert await arrived(simulator) == list(zip(ADDRESSES, map(meaning, answers), strict=True))


@pytest.mark.parametrize("status", [200, 503])
async def test_error_of_a_batch_quotes_nothing_of_other_emails(status: int) -> None:
    """The same text goes to the timeline of each email."""
    ada = bulk()
    message = msgspec.structs.replace(
        ada.message, variables={"code": "48151623"}, secrets=[["variables", "code"]]
    )
    async with answering(http(status, '[{"To": "ada@example.com", "Message": "Code 48151623"}]')) as server:
        answers = await send_batch("postmark", server.url, [bulk("b@x.test"), replace(ada, message=message)])
    assert "48151623" not in answers[0].detail
    assert "ada@example.com" not in answers[0].detail


async def test_long_response_to_a_full_batch_is_read() -> None:
    """Long errors about inactive recipients do not leave the accepted email in doubt."""
    results = [{"ErrorCode": 406, "Message": "inactive " * 80}] * 99 + [{"ErrorCode": 0, "MessageID": "a"}]
    async with answering(http(200, json.dumps(results))) as server:
        answers = await send_batch("postmark", server.url, [bulk()] * 100)
    assert meaning(answers[-1]) == "a"


async def test_bug_in_one_email_stops_no_other(simulator: Simulator) -> None:
    """Only that email ends with the error."""
    odd = bulk()
    content = replace(odd.content, email=msgspec.structs.replace(odd.content.email, html=object()))
    bug, *_ = await send_batch("resend", simulator, [replace(odd, content=content), *map(bulk, ADDRESSES)])
    assert isinstance(bug, TypeError)
    assert [to for to, _ in await arrived(simulator)] == ADDRESSES
