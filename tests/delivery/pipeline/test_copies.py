"""Copies (cc, bcc) never act for the user, are retried alone, and leave a step if they are not sent."""

import asyncio
import re
from datetime import timedelta
from email import message_from_bytes
from email.policy import default
from uuid import uuid4

import msgspec
import pytest

from delivery.conftest import MAX_ATTEMPTS
from delivery.handler import delivery_of, open_handler
from delivery.outside import emails_to, misbehave, provider_of, resend, sendgrid, smtp
from support.answering import answering, http
from support.email_providers import KINDS
from support.polling import eventually
from support.world import WELCOME, fresh_address
from tidings.client.internal.links import with_inert_links
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.contents import INLINE_ID, MessageContent
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.contracts.messages import Receipt, ReceiptKind
from tidings.delivery.outcome import ProviderAccepted
from tidings.delivery.receipts.publisher import receipts_publisher
from tidings.email.app import open_app
from tidings.email.receipts.references import read_reference
from tidings.email.return_path import ReturnPath
from tidings.kit.broker.port import Acknowledge, Delay
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive


@pytest.fixture
def copy():
    """The bcc that the server rejects."""
    return fresh_address()


def content_of(category, text="Hello", **more):
    email = RenderedEmail(subject="Hello", text=text)
    return {"template_id": INLINE_ID, "content": MessageContent(category=category, email=email, **more)}


@pytest.fixture
async def message(world, new_message, copy):
    """An email with a cc, and that bcc. It has no links, so the provider gets all three together."""
    required = {"name": "Receipts", "required": True}
    (await world.users.http.put("/categories/receipts", json=required)).raise_for_status()
    return new_message(email=EmailParts(cc=[fresh_address()], bcc=[copy]), **content_of("receipts"))


@pytest.fixture
def newsletter(message):
    """The same with links to unsubscribe."""
    content = content_of("general", "Leave: {{ unsubscribe_url }}", fill_unsubscribe_url=True)
    return msgspec.structs.replace(message, **content)


@pytest.fixture
def arrived(simulator, address, message, copy):
    """Counts the emails of the user, the cc and the bcc."""

    async def count():
        return [len(await emails_to(simulator, one)) for one in (address, *message.email.cc, copy)]

    return count


async def steps(reports, message, count):
    await eventually(lambda: len(reports.of(message.notification_id)) >= count)
    return sorted(reports.of(message.notification_id), key=lambda one: (one.attempt, one.target or ""))


@pytest.mark.parametrize(
    ("code", "text"),
    [
        (450, "4.2.0 Greylisted"),
        (451, "4.3.0 Temporary lookup failure"),
        (452, "4.5.3 Too many recipients"),
        (552, "Too many recipients"),
    ],
)
async def test_deferred_copy_is_retried_alone(
    *, handler, simulator, reports, message, copy, arrived, code, text
):
    """Everyone gets the same email once, even if the message is delivered again. The copy has steps."""
    await misbehave(simulator, {"smtp_code": code, "text": text, "match": copy, "times": 1})
    assert isinstance(await handler.deliver(message), Delay)
    assert await arrived() == [1, 1, 0]
    assert await handler.deliver(message, attempt=2) == Acknowledge()
    events = await steps(reports, message, 3)
    assert [(one.status, one.target) for one in events] == [
        (Status.SENT, None),
        (Status.RETRYING, "bcc[0]"),
        (Status.SENT, "bcc[0]"),
    ]
    assert [one.recipient is not None for one in events] == [True, False, False]
    assert await handler.deliver(message, attempt=2, redelivered=True) == Acknowledge()
    assert await arrived() == [1, 1, 1]
    (first,), (late,) = await emails_to(simulator, message.email.cc[0]), await emails_to(simulator, copy)
    assert late["message_id"] == first["message_id"]


@pytest.mark.parametrize(
    ("code", "text", "reason"),
    [
        (451, "4.3.0 Temporary lookup failure", Reason.ATTEMPTS_EXHAUSTED),
        (454, "4.7.1 Relay access denied", Reason.ATTEMPTS_EXHAUSTED),
        (550, "5.1.1 No such user", Reason.RECIPIENT_REFUSED),
    ],
)
async def test_deferred_copy_fails_visibly(
    *, handler, simulator, reports, message, new_message, copy, arrived, code, text, reason
):
    """Only the copy fails. The provider and the user's address stay in use."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy})
    await handler.deliver(message)
    await misbehave(simulator, {"smtp_code": code, "text": text, "match": copy})
    assert await handler.deliver(message, attempt=MAX_ATTEMPTS) == Acknowledge()
    last = (await steps(reports, message, 3))[-1]
    assert (last.status, last.reason, last.target) == (Status.FAILED, reason, "bcc[0]")
    assert await handler.deliver(new_message()) == Acknowledge()
    assert await arrived() == [2, 1, 0]


async def test_deferred_copy_expires(*, handler, simulator, reports, message, copy, arrived):
    """The copy's step says so, and the notification stays sent."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy, "times": 1})
    await handler.deliver(message)
    expired = msgspec.structs.replace(message, expires_at=now() - timedelta(seconds=1))
    assert await handler.deliver(expired, attempt=2) == Acknowledge()
    last = (await steps(reports, message, 3))[-1]
    assert (last.status, last.reason, last.target) == (Status.FAILED, Reason.EXPIRED, "bcc[0]")
    assert await arrived() == [1, 1, 0]


async def test_deferred_copy_ends_before_the_ledger_forgets(*, handler, simulator, reports, message, copy):
    """After a wait of a day, the others would get the email again. So the copy fails instead."""
    await misbehave(simulator, {"smtp_code": 451, "text": "4.3.0 Try again in 24 hours", "match": copy})
    await handler.deliver(message)
    assert await handler.deliver(message, attempt=2) == Acknowledge()
    assert (await steps(reports, message, 3))[-1].status is Status.FAILED


async def test_deferred_copy_can_take_another_provider(*, handler, ways, simulator, message, copy, arrived):
    """An HTTP API that comes first by then sends to the copy alone."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy, "times": 1})
    await handler.deliver(message)
    async with open_handler(ways(resend("api", simulator), smtp("smtp", simulator))) as other:
        assert await other.deliver(message, attempt=2) == Acknowledge()
    assert await arrived() == [1, 1, 1]


async def email_of(simulator, address):
    """The only email to an address, and whether its text and its header have working links."""
    (summary,) = await emails_to(simulator, address)
    raw = (await simulator.http.get(f"/api/inbox/{summary['id']}/raw")).content
    email = message_from_bytes(raw, policy=default)
    text = "".join(part.get_content() for part in email.walk() if part.get_content_maintype() == "text")
    return email, with_inert_links(text) != text, "List-Unsubscribe" in email


@pytest.mark.parametrize("kind", KINDS)
async def test_only_the_user_gets_working_links(*, ways, simulator, newsletter, address, copy, arrived, kind):
    """Each copy is sent apart and once, also if the message is delivered again. The bcc stays hidden."""
    async with open_handler(ways(provider_of(kind, simulator))) as handler:
        assert await handler.deliver(newsletter) == Acknowledge()
        assert await handler.deliver(newsletter, redelivered=True) == Acknowledge()
    assert await arrived() == [1, 1, 1]
    own, of_cc, of_bcc = [await email_of(simulator, one) for one in (address, *newsletter.email.cc, copy)]
    assert [one[1:] for one in (own, of_cc, of_bcc)] == [(True, True), (False, False), (False, False)]
    assert copy not in own[0].as_string() + of_cc[0].as_string()
    if kind in {"smtp", "ses", "mailgun"}:
        assert {(one[0]["To"].addresses[0].addr_spec, one[0]["Cc"]) for one in (own, of_cc, of_bcc)} == {
            (address, *newsletter.email.cc)
        }


async def test_links_of_a_required_email_stay_with_the_user(
    *, world, handler, simulator, message, address, copy
):
    """A template's link to the preferences is blank in a copy, in the HTML and inside another link."""
    html = '<a href="{{ preferences_url }}">A</a> https://a.test/?to={{ preferences_url|urlencode }}'
    content = {"en": {"email": {"subject": "Receipt", "html": html}}}
    await world.templates.add("/templates", {"id": "linked", "category": "receipts", "content": content})
    await handler.deliver(msgspec.structs.replace(message, template_id="linked", content=None))
    own, copied = [
        (await email_of(simulator, one))[0].get_body(["html"]).get_content() for one in (address, copy)
    ]
    (token,) = set(re.findall(r"preferences(?:/|%2F)([\w-]{40})", own))
    assert token not in copied


async def test_own_unsubscribe_header_stays_with_the_user(*, handler, simulator, message, address, copy):
    """The caller's own header acts for the main recipient too."""
    parts = msgspec.structs.replace(
        message.email, unsubscribe_headers={"List-Unsubscribe": "<https://a.test/7>"}
    )
    await handler.deliver(msgspec.structs.replace(message, email=parts))
    assert [(await email_of(simulator, one))[2] for one in (address, copy)] == [True, False]


async def test_repeated_address_gets_one_email(*, handler, simulator, newsletter, address, copy):
    """This holds for the user's own address among the copies, too."""
    parts = EmailParts(cc=[address, copy], bcc=[copy.upper()])
    await handler.deliver(msgspec.structs.replace(newsletter, email=parts))
    assert [(await email_of(simulator, one))[1] for one in (address, copy)] == [True, False]


async def test_copies_that_went_together_are_not_sent_apart_later(*, handler, message, newsletter, arrived):
    """The ledger decides, even if the email has links when the message is delivered again."""
    await handler.deliver(message)
    await handler.deliver(newsletter, redelivered=True)
    assert await arrived() == [1, 1, 1]


async def test_copy_that_is_sent_apart_is_retried_alone(*, handler, simulator, newsletter, copy, arrived):
    """The others get the email once."""
    await misbehave(simulator, {"smtp_code": 451, "match": copy, "times": 1})
    assert isinstance(await handler.deliver(newsletter), Delay)
    assert await handler.deliver(newsletter, attempt=2) == Acknowledge()
    assert await arrived() == [1, 1, 1]


@pytest.mark.parametrize("has_links", [False, True])
@pytest.mark.parametrize("reason", [Reason.ADDRESS_SUPPRESSED, Reason.RECIPIENT_REFUSED])
async def test_unsent_copy_has_a_step(
    *, world, handler, simulator, reports, message, newsletter, new_message, copy, arrived, has_links, reason
):
    """Only the copy fails, and the user's address stays in use."""
    if reason is Reason.ADDRESS_SUPPRESSED:
        listed = await world.users.http.post("/suppressions", json={"email": copy, "reason": "hard_bounce"})
        listed.raise_for_status()
    else:
        await misbehave(simulator, {"smtp_code": 550, "text": "5.1.1 No such user", "match": copy})
    assert await handler.deliver(newsletter if has_links else message) == Acknowledge()
    events = await steps(reports, message, 3 if has_links else 2)
    assert [(one.status, one.reason, one.target) for one in events[:2]] == [
        (Status.SENT, None, None),
        (Status.FAILED, reason, "bcc[0]"),
    ]
    await handler.deliver(new_message())
    assert await arrived() == [2, 1, 0]


@pytest.mark.parametrize(
    ("choice", "reason"),
    [
        ({"email": False}, Reason.CHANNEL_SWITCHED_OFF),
        ({"categories": {"general": {"email": False}}}, Reason.CATEGORY_SWITCHED_OFF),
    ],
)
async def test_copy_that_has_opted_out(
    *, world, handler, reports, newsletter, new_message, message, copy, arrived, choice, reason
):
    """The opt-out stays with the address, also after an erasure. Required emails still arrive."""
    users, path = world.users.http, f"/users/{await world.add_user(email=copy)}"
    (await users.patch(f"{path}/preferences?by=recipient", json=choice)).raise_for_status()
    (await users.delete(path)).raise_for_status()
    await handler.deliver(newsletter)
    assert (reason, "bcc[0]") in [(one.reason, one.target) for one in await steps(reports, newsletter, 3)]
    await handler.deliver(new_message(email=message.email, **content_of("receipts")))
    assert await arrived() == [2, 2, 1]


@pytest.mark.parametrize(
    "reason", [Reason.ADDRESS_SUPPRESSED, Reason.RECIPIENT_REFUSED, Reason.EXPIRED, Reason.ATTEMPTS_EXHAUSTED]
)
async def test_copies_of_an_unsent_email_have_steps(
    *, world, handler, simulator, reports, newsletter, address, arrived, reason
):
    """Each copy fails with the reason of the notification."""
    if reason is Reason.ADDRESS_SUPPRESSED:
        listed = await world.users.http.post(
            "/suppressions", json={"email": address, "reason": "hard_bounce"}
        )
        listed.raise_for_status()
    elif reason is Reason.EXPIRED:
        newsletter = msgspec.structs.replace(newsletter, expires_at=now())
    else:
        code, text = (
            (550, "5.1.1 No such user") if reason is Reason.RECIPIENT_REFUSED else (450, "4.2.0 Greylisted")
        )
        await misbehave(simulator, {"smtp_code": code, "text": text, "match": address})
    await handler.deliver(newsletter, attempt=MAX_ATTEMPTS)
    assert [(one.status, one.reason, one.target) for one in (await steps(reports, newsletter, 3))[1:]] == [
        (Status.FAILED, reason, "bcc[0]"),
        (Status.FAILED, reason, "cc[0]"),
    ]
    assert await arrived() == [0, 0, 0]


async def with_policy(world, message, policy, category="general"):
    """The message with a template whose `when_ambiguous` is this policy."""
    body = {"id": uuid4().hex, "category": category, "content": {"en": WELCOME}, "when_ambiguous": policy}
    await world.templates.add("/templates", body)
    return msgspec.structs.replace(message, template_id=body["id"], content=None)


@pytest.mark.parametrize(("category", "together"), [("receipts", True), ("general", False)])
async def test_copies_of_an_email_with_unknown_outcome(
    *, world, handler, simulator, reports, message, address, arrived, category, together
):
    """Only copies that went together with the email may have arrived."""
    message = await with_policy(world, message, "give_up", category)
    await misbehave(simulator, {"drop_response": True, "match": address})
    await handler.deliver(message)
    assert await arrived() == [1, together, together]
    for step in (await steps(reports, message, 3))[1:]:
        assert step.reason is (Reason.OUTCOME_UNKNOWN if together else None)
        assert ("may have arrived" in step.detail) is together


async def test_copies_stay_in_doubt_after_a_later_rejection(*, handler, simulator, reports, message, address):
    """The rejection of a retry says nothing about the first attempt."""
    await misbehave(simulator, {"drop_response": True, "match": address})
    await handler.deliver(message)
    await misbehave(simulator, {"smtp_code": 550, "text": "5.1.1 No such user", "match": address})
    await handler.deliver(message, attempt=2)
    assert {one.reason for one in await steps(reports, message, 4) if one.target} == {Reason.OUTCOME_UNKNOWN}


async def test_receipt_prevents_retry_of_a_copy(
    *, world, settings, ways, broker, simulator, reports, message, copy, arrived
):
    """The provider returns the copy's reference, so the copy gets the step `sent`, and no second email."""
    message = await with_policy(world, message, "wait")
    await misbehave(simulator, {"provider": "sendgrid", "drop_response": True, "match": copy})
    async with open_handler(ways(provider_of("sendgrid", simulator))) as handler, open_app(settings):
        assert isinstance(await handler.deliver(message), Delay)
        (summary,) = await emails_to(simulator, copy)
        custom = (await simulator.http.get(f"/api/inbox/{summary['id']}")).json()["custom"]
        mail = read_reference(custom["notification_id"], ReturnPath(settings.service_secret))
        receipt = Receipt(
            event_id=uuid4().hex,
            kind=ReceiptKind.DELIVERED,
            notification_id=mail.notification_id,
            at=now(),
            provider="sendgrid",
            copy=mail.is_copy(copy),
            target=mail.copy,
        )
        await receipts_publisher(broker, Channel.EMAIL)([receipt])
        own = [one for one in await steps(reports, message, 4) if one.target == "bcc[0]"]
        assert max(own, key=lambda one: one.at).status is Status.SENT
        assert await handler.deliver(message, attempt=2) == Acknowledge()
    assert await arrived() == [1, 1, 1]


@pytest.fixture
async def proven(handler, newsletter):
    """The email with links, after a receipt has proven its send to the user."""
    taken = ProviderAccepted(provider="smtp", at=now())
    await handler.runtime.collaborators.arbiter.ledger.record(newsletter.notification_id, "email", taken)
    return newsletter


async def test_copies_of_a_proven_email_wait_for_a_service(*, settings, handler, proven, arrived):
    """They are sent when the email can be prepared again."""
    async with (
        answering(http(503)) as down,
        open_handler(msgspec.structs.replace(settings, users_url=down.url)) as hindered,
    ):
        assert isinstance((await hindered.deliver_list([delivery_of(proven, attempt=2)]))[0], Delay)
    assert await handler.deliver(proven, attempt=2) == Acknowledge()
    assert await arrived() == [0, 1, 1]


async def test_copies_of_a_proven_email_expire(*, handler, reports, proven):
    """Each has a step. The receipt does not say whether they went with the email."""
    expired = msgspec.structs.replace(proven, expires_at=now())
    assert await handler.deliver(expired, attempt=2) == Acknowledge()
    assert [(one.status, one.reason, one.target) for one in await steps(reports, proven, 2)] == [
        (Status.FAILED, Reason.OUTCOME_UNKNOWN, "bcc[0]"),
        (Status.FAILED, Reason.OUTCOME_UNKNOWN, "cc[0]"),
    ]


async def test_few_copies_are_sent_at_a_time(*, ways, proven):
    """Four are claimed after the email itself, because each one keeps its files in memory."""
    many = msgspec.structs.replace(proven, email=EmailParts(bcc=[fresh_address() for _ in range(10)]))
    async with answering(http(202)) as server, open_handler(ways(sendgrid("one", server.url))) as handler:
        server.speak.clear()
        delivery = asyncio.create_task(handler.deliver(many, attempt=2))
        await eventually(lambda: len(server.requests) >= 4)
        claimed = await handler.runtime.collaborators.arbiter.ledger.history(many.notification_id)
        server.speak.set()
        assert await delivery == Acknowledge()
    assert (len(claimed), len(server.requests)) == (1 + 4, 10)


@pytest.mark.parametrize("kind", ["ses", "mailgun"])
async def test_international_cc_needs_smtp(*, ways, simulator, reports, newsletter, copy, kind):
    """Every reader's email names the cc in a header, also if copies are sent apart."""
    message = msgspec.structs.replace(newsletter, email=EmailParts(cc=[f"用户{fresh_address()}"], bcc=[copy]))
    async with open_handler(ways(provider_of(kind, simulator), smtp("smtp", simulator))) as handler:
        assert await handler.deliver(message) == Acknowledge()
    assert {(one.status, one.provider) for one in await steps(reports, message, 3)} == {(Status.SENT, "smtp")}


@pytest.mark.parametrize(("reason", "copies"), [("unsubscribe", 1), ("complaint", 0)])
async def test_required_copy_ignores_only_an_unsubscription(
    *, world, handler, newsletter, new_message, message, copy, arrived, reason, copies
):
    """A copy of a required email reaches an unsubscribed address, unless it is blocked too."""
    for one in (reason, "unsubscribe"):
        entry = {"email": copy.upper(), "reason": one}
        (await world.users.http.post("/suppressions", json=entry)).raise_for_status()
    await handler.deliver(newsletter)
    assert await arrived() == [1, 1, 0]
    await handler.deliver(new_message(email=message.email, **content_of("receipts")))
    assert await arrived() == [2, 2, copies]
