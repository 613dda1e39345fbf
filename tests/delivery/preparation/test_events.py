"""Events in the worker: the people and the sender in templates, digests, and skipped channels."""

from uuid import uuid4

import asyncpg
import msgspec
import pytest
from litestar.response.base import ASGIResponse

from delivery.conftest import MAX_ATTEMPTS
from delivery.handler import open_handler
from delivery.outside import emails_to
from support.ports import free_port
from support.serving import serving
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.email import EmailParts
from tidings.kit.broker.port import Acknowledge, Delay, Reject
from tidings.kit.http.problems import PROBLEM_JSON

pytestmark = pytest.mark.expensive

EMAIL, PUSH, INBOX = Channel.EMAIL, Channel.PUSH, Channel.INBOX


@pytest.fixture
def template(world):
    async def add(subject, locale="en", **fields):
        content = {locale: {"email": {"subject": subject, "text": "Text"}}}
        body = {
            "id": f"event-{uuid4()}",
            "default_locale": locale,
            "category": "general",
            "content": content,
            **fields,
        }
        return await world.templates.add("/templates", body)

    return add


@pytest.fixture
def subject_of(handler, simulator, address, new_message):
    """Delivers a message with these fields, and returns the subject that arrives."""

    async def deliver(template_id, **fields):
        settlement = await handler.deliver(new_message(template_id=template_id, **fields))
        assert isinstance(settlement, Acknowledge), settlement
        return (await emails_to(simulator, address))[0]["subject"]

    return deliver


async def test_person_actor_and_sender(world, user_id, template, subject_of):
    """People have their attributes, and the sender is the installation's unless the request names one."""
    await world.users.http.patch(f"/users/{user_id}", json={"attributes": {"plan": "pro"}})
    bo = await world.add_user(name="Bo", attributes={"team": "Sales"})
    shop = {"address": "shop@mail.example.com", "name": "Shop", "color": "#0a7f5a"}
    (await world.users.http.put("/senders/event-shop", json=shop)).raise_for_status()
    template_id = await template(
        "{{ person.name }} {{ person.plan }}, {{ actor.name }} {{ actor.team }}, "
        "{{ sender.name }} [{{ sender.color }}]"
    )

    assert await subject_of(template_id, actor_id=bo) == "Ada pro, Bo Sales, Tidings []"
    from_shop = await subject_of(template_id, actor_id=bo, email=EmailParts(sender="event-shop"))
    assert from_shop == "Ada pro, Bo Sales, Shop [#0a7f5a]"


async def test_from_name_of_a_workspace(handler, simulator, address, new_message):
    """An email can come from a person and their workspace, with the address of the installation."""
    await handler.deliver(new_message(email=EmailParts(from_name="Bo via Acme")))

    assert "Bo via Acme <hello@mail.example.com>" in str((await emails_to(simulator, address))[0])


async def test_variables_of_the_request_win(world, template, subject_of):
    """A request with a variable `actor` keeps its meaning."""
    own = {"actor_id": await world.add_user(name="Bo"), "variables": {"actor": {"name": "Own"}}}

    assert await subject_of(await template("{{ actor.name }}"), **own) == "Own"


async def test_earlier_version_gets_no_actor(world, handler, new_message, user_id):
    """A version that an earlier release has published still needs `actor` from the request."""
    template_id, form = (
        f"event-{uuid4()}",
        '{"en": {"email": {"subject": "{{ actor.name }}", "text": "Text"}}}',
    )
    connection = await asyncpg.connect(world.database_url)
    try:
        await connection.execute("insert into templates.templates (id, newest) values ($1, 1)", template_id)
        await connection.execute(
            "insert into templates.versions (template_id, version, default_locale, content, forms, variables,"
            """ created_at) values ($1, 1, 'en', $2, $2, '{"email": ["actor"]}', now())""",
            template_id,
            form,
        )
    finally:
        await connection.close()

    settlement = await handler.deliver(new_message(template_id=template_id, actor_id=user_id))

    assert (settlement.reason, "`actor` has no value" in settlement.detail) == (Reason.RENDER_FAILED, True)


@pytest.mark.parametrize(
    ("source", "locale", "subject"),
    [
        ("{{ actor.name }} wrote", "en", "Someone wrote"),
        ("{{ actor.name }} schrieb", "de", "Jemand schrieb"),
        ("{{ actor.name|default('A colleague') }}{{ sender.logo_url }}", "en", "A colleague"),
        ("{% if actor and actor.name %}{{ actor.name }}{% else %}News{% endif %}", "en", "News"),
    ],
)
async def test_actor_without_a_name(*, world, template, subject_of, source, locale, subject):
    """An absent, erased or nameless actor gets the template's default, or else a word in its language."""
    template_id, erased = await template(source, locale), await world.add_user(name="Bo")
    (await world.users.http.delete(f"/users/{erased}")).raise_for_status()

    for actor_id in (None, erased, await world.add_user(name=None)):
        assert await subject_of(template_id, actor_id=actor_id) == subject


@pytest.mark.parametrize("status", [503, 404])
async def test_people_during_an_outage(*, world, settings, reports, new_message, template, user_id, status):
    """If only the contact is known, the message is parked without using an attempt, and is sent later."""
    message = new_message(template_id=await template("{{ actor.name }} wrote"), actor_id=user_id)
    greeting = new_message(template_id=await template("Hello {{ person.name }}"))
    is_down = True

    async def users(scope, receive, send):
        fails = is_down and scope.get("path") == "/contacts/details"
        problem = {"type": "about:blank", "title": "No", "status": status, "code": "no", "detail": "No"}
        refusal = ASGIResponse(body=msgspec.json.encode(problem), status_code=status, media_type=PROBLEM_JSON)
        await (refusal if fails else world.users.app)(scope, receive, send)

    async with (
        serving(users, free_port()) as url,
        open_handler(msgspec.structs.replace(settings, users_url=url)) as handler,
    ):
        settlement = await handler.deliver(message, attempt=MAX_ATTEMPTS)
        event = await reports.next_of(message.notification_id)
        assert (type(settlement), settlement.counted) == (Delay, False)
        assert (event.status, event.reason) == (Status.PARKED, Reason.SERVICE_UNAVAILABLE)
        assert await handler.deliver(greeting) == Acknowledge()  # the contact has the recipient's name
        is_down = False
        assert await handler.deliver(message, attempt=MAX_ATTEMPTS) == Acknowledge()


async def test_mute_url(template, subject_of):
    """The link is set for a notification with a topic, and is null without a topic."""
    template_id = await template("{{ mute_url|default('none') }}")
    assert await subject_of(template_id) == "none"

    link = await subject_of(template_id, topic="issue:17")

    assert "/unsubscribe/" in link


async def test_actors_of_a_digest(world, template, subject_of):
    """Each event has its actor, and `actors` lists each known person once, the newest first."""
    bo, cy = await world.add_user(name="Bo"), await world.add_user(name="Cy")
    events = [{"actor_id": one} for one in (bo, cy, None, str(uuid4()), cy)]
    template_id = await template(
        "{{ actors|map(attribute='name')|join('+') }}:"
        "{% for one in events %} {{ one.actor.name }}{% endfor %}"
    )

    subject = await subject_of(template_id, is_digest=True, variables={"events": events})

    assert subject == "Cy+Bo: Bo Cy Someone Someone Cy"


async def test_digest_has_the_category_of_its_events(
    *, world, handler, reports, new_message, template, user_id
):
    """A person who has turned off the category of the events gets no digest, whatever its template says."""
    off = {"categories": {"marketing": {"email": False}}}
    (await world.users.http.patch(f"/users/{user_id}/preferences", json=off)).raise_for_status()
    variables = {"events": [], "category": "marketing"}
    message = new_message(template_id=await template("Digest"), is_digest=True, variables=variables)

    await handler.deliver(message)

    assert (await reports.settled(message.notification_id)).reason is Reason.CATEGORY_SWITCHED_OFF


@pytest.mark.parametrize(
    ("channels", "is_skipped"),
    [([EMAIL, INBOX], True), ([PUSH, EMAIL], True), ([EMAIL, PUSH], False), ([], False)],
)
async def test_channel_without_an_address(*, world, handler, reports, new_message, channels, is_skipped):
    """A template's channel is skipped. It only fails if it is the first, and no channel has an address."""
    message = new_message(user_id=await world.add_user(), template_channels=channels)

    settlement = await handler.deliver(message)

    if is_skipped:
        event = await reports.settled(message.notification_id)
        assert (event.status, event.reason) == (Status.SUPPRESSED, Reason.NO_EMAIL_ADDRESS)
        assert isinstance(settlement, Acknowledge)
    else:
        assert (type(settlement), settlement.reason) == (Reject, Reason.NO_EMAIL_ADDRESS)
