"""Copies (cc, bcc) never act for the user, are retried alone, and leave a step if they are not sent."""

import re
from datetime import timedelta
from email import message_from_bytes
from email.policy import default

import msgspec
import pytest

from delivery.conftest import MAX_ATTEMPTS
from delivery.handler import open_handler
from delivery.outside import emails_to, misbehave, provider_of, resend, smtp
from support.polling import eventually
from support.world import fresh_address
from tidings.client.internal.links import with_inert_links
from tidings.contracts.codes import Reason, Status
from tidings.contracts.contents import INLINE_ID, MessageContent
from tidings.contracts.email import EmailParts, RenderedEmail
from tidings.kit.broker.port import Acknowledge, Delay
from tidings.kit.ids import now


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


@pytest.mark.parametrize("kind", ["smtp", "sendgrid", "ses", "postmark", "mailgun", "resend"])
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
