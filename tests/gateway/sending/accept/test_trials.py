"""A request is rendered before it is accepted, without inventing its recipient."""

from datetime import timedelta
from uuid import uuid4

import pytest

from tidings.kit.ids import now

SECRET_CODE = {"properties": {"code": {"writeOnly": True}}}


@pytest.fixture
def send(gateway, new_body):
    """Publishes a template with a text or with `content`, and sends it. Returns the response's JSON."""

    async def publish_and_send(text, variables, *, content=None, schema=None, **fields):
        name = f"trial-{uuid4().hex}"
        content = content or {"en": {"email": {"subject": "Hi", "text": text}}}
        template = {"id": name, "category": "general", "content": content, "schema": schema}
        published = await gateway.post("/v1/templates", json=template, headers={"Idempotency-Key": name})
        assert published.is_success, published.text
        body = new_body(template_id=name, variables=variables, **fields)
        response = await gateway.post("/v1/notifications", json=body)
        assert response.status_code in {202, 422}, response.text
        return response.json()

    return publish_and_send


@pytest.mark.parametrize(
    ("text", "variables", "code", "field"),
    [
        ("{{ order.total }}", {"order": {"amount": 3}}, "missing_variable", ".order.total"),
        ("{{ order.total|currency('EUR') }}", {"order": {}}, "missing_variable", ".order.total"),
        ("{{ order.at|date }}", {"order": {"at": None}}, "missing_variable", ".order.at"),
        ("{{ name }}", {"name": None}, "missing_variable", ".name"),
        ("{{ customer.name }}", {"customer": {"name": None}}, "missing_variable", ".customer.name"),
        ("{{ name|default('there') }}, {{ name }}", {}, "missing_variable", ".name"),
        ("?token={{ reset.token|urlencode }}", {"reset": {}}, "missing_variable", ".reset.token"),
        ("{{ due|date('long') }}", {"due": 1798000000000}, "render_failed", ".due"),
        ("{{ at|time('short', zone) }}", {"at": 0, "zone": "Tokyo Standard Time"}, "render_failed", ".zone"),
        (
            "{% for one in items %}{{ one.price|currency('EUR') }}{% endfor %}",
            {"items": [{"price": 1}, {"price": "12,50"}]},
            "render_failed",
            ".items[1].price",
        ),
        ("{{ total|currency(code) }}", {"total": "", "code": "EUR"}, "render_failed", ".total"),
        ("{{ total|currency(code) }}", {"total": 5, "code": None}, "render_failed", ""),
        ("{{ total|currency('EUR', minor=true) }}", {"total": 19.99}, "render_failed", ".total"),
        ("{{ signer }} declined", {"signer": {"name": "Bo"}}, "render_failed", ".signer"),
        ("{{ signers|join(', ') }}", {"signers": ["Al", {"name": "Bo"}]}, "render_failed", ".signers[1]"),
        ("{{ 1 // parts }}", {"parts": 0}, "render_failed", ""),
        ("{% macro m() %}{{ a.b }}{% endmacro %}{{ m() }}", {"a": {}}, "missing_variable", ".a.b"),
        ("{{ person|first_name }} {{ person.email }} {{ a.b }}", {"a": {}}, "missing_variable", ".a.b"),
        (
            "{{ actor.name }} {{ sender.name }} {{ mute_url }} {{ a.b }}",
            {"a": {}},
            "missing_variable",
            ".a.b",
        ),
        ("{% set n = person.name %}{{ n }} {{ a.b }}", {"a": {}}, "missing_variable", ".a.b"),
        ("{{ person.plan }}", {"person": {"name": "Ada"}}, "missing_variable", ".person.plan"),
    ],
)
async def test_value_that_does_not_fit(send, text, variables, code, field):
    """The error names the value, wherever it is in the variables."""
    problem = await send(text, variables)
    assert problem["code"] == code
    assert [one["field"] for one in problem["errors"]] == [f"$.variables{field}"]


@pytest.mark.parametrize(
    "text",
    [
        "{{ labels[person.plan] }}",
        "{{ labels[person.name] }}",
        "{{ labels[recipient_time_zone] }}",
        "{{ labels[actor.role] }}",
        "{{ person.name.split(' ')[1] }}",
        "{% set name = person|first_name %}{{ labels[name] }}",
        "{% if not person.email.endswith('@shop.example') %}{{ labels.guest }}{% endif %}",
        "{% macro label(name) %}{{ labels[name] }}{% endmacro %}{{ label(person.name) }}",
        "{% set first, last = person.name|split(' ') %}{{ last }}",
        "{{ labels|attr(person.name) }}",
        "{% if person.email is not endingwith('@shop.example') %}{{ labels.guest }}{% endif %}",
        "{{ labels[sender.name] }}",
        "{% if person.name %}{{ labels.greeting }}{% endif %}",
        "{% if recipient_time_zone %}{{ labels.zone }}{% endif %}",
        "{% if labels.note|default('') %}{{ labels.note }}{% endif %}",
    ],
)
async def test_values_that_fit_some_users(send, text):
    """A request is accepted if its real recipient may get it."""
    assert "id" in await send(text, {"labels": {"pro": "Pro"}})


async def test_path_as_a_link(send):
    """A path serves an app, but not an email."""
    email = {"subject": "Signed", "markdown": "[Open]({{ link }})"}
    content = {"en": {"email": email, "push": {"title": "Signed", "link": "{{ link }}"}}}
    assert "id" in await send(None, {"link": "/documents/17"}, content=content, channel="push")
    problem = await send(None, {"link": "/documents/17"}, content=content)
    assert (problem["code"], problem["errors"][0]["field"]) == ("render_failed", "$.variables.link")


async def test_blank_email(send):
    """Values that leave nothing to send are refused."""
    text = "{% if is_due %}Please pay{% endif %}"
    problem = await send(None, {"is_due": False}, content={"en": {"email": {"subject": text, "text": text}}})
    assert problem["code"] == "render_failed"


async def test_message_is_rendered_strictly(send, admin):
    """The worker learns that the request is new, so it refuses what no trial could find."""
    accepted = await send("{{ person.plan }} {{ signer }}", {"signer": {"name": "Bo"}})
    query = "select message ->> 'renders_strictly' from notifications where id = $1"
    assert await admin.fetchval(query, accepted["id"]) == "true"


@pytest.mark.parametrize("actor", [None, "someone"])
async def test_recipient_without_a_name(send, actor):
    """A template that needs the name is refused for a bare address, until that has a name."""
    address = f"{uuid4().hex}@example.com"

    async def invite(to, text="Hello {{ person.name }}"):
        return await send(text, {}, user_id=None, to=to, actor=actor)

    for problem in (await invite(address), await invite({"email": address})):
        assert (problem["code"], problem["errors"][0]["field"]) == ("missing_variable", "$.to")
    assert "id" in await invite(address, "Hello {{ person.name or 'there' }}")
    assert "id" in await invite(f"Bo <{address}>")
    assert "id" in await invite(address)


async def test_name_that_is_not_needed_now(send):
    """The user may get a name before a later time, their language may need none, and a list has others."""
    texts = {"en": "Hello {{ person.name }}", "de": "Hallo"}
    content = {locale: {"email": {"subject": "Hi", "text": text}} for locale, text in texts.items()}
    nameless, german = (f"{uuid4().hex}@example.com" for _ in range(2))
    for fields in (
        {"to": nameless, "send_at": (now() + timedelta(days=1)).isoformat()},
        {"to": [nameless, german]},
        {"to": {"email": german, "locale": "de"}},
        {"to": german},
    ):
        response = await send(None, {}, content=content, user_id=None, **fields)
        assert "code" not in response, fields


async def test_real_sender(send, world):
    """A branch that depends on the sender counts only for the sender that takes it."""
    name = f"shop-{uuid4().hex}"
    brand = {"address": f"{name}@example.com", "name": "Shop", "logo_url": "https://example.com/logo.png"}
    (await world.users.http.put(f"/senders/{name}", json=brand)).raise_for_status()
    text = "{% if sender.logo_url %}{{ logo.alt }}{% endif %}"
    assert "id" in await send(text, {"logo": {}})
    assert (await send(text, {"logo": {}}, email={"sender": name}))["code"] == "missing_variable"


async def test_language_of_the_request(send):
    """The request's `locale` is tried, otherwise the default language."""
    texts = {"en": "{{ order.total }}", "de": "{{ order.total }} {{ order.vat }}"}
    content = {locale: {"email": {"subject": "Hi", "text": text}} for locale, text in texts.items()}
    variables = {"order": {"total": 5}}
    assert "id" in await send(None, variables, content=content)
    assert (await send(None, variables, content=content, locale="de-AT"))["code"] == "missing_variable"


async def test_language_of_the_recipient(send):
    """A recipient who is named with a language is not refused for the needs of the default one."""
    texts = {"en": "{{ order.total }} {{ order.tax }}", "de": "{{ order.total }}"}
    content = {locale: {"email": {"subject": "Hi", "text": text}} for locale, text in texts.items()}
    to = {"email": f"{uuid4().hex}@example.com", "locale": "de"}
    assert "id" in await send(None, {"order": {"total": 5}}, content=content, user_id=None, to=to)


async def test_every_channel(send):
    """A further channel is rendered too, and its result must be valid there."""
    content = {"en": {"email": {"subject": "Hi", "text": "Hi"}, "push": {"title": "Hi", "badge": "{{ n }}"}}}
    assert "id" in await send(None, {"n": "many"}, content=content)
    problem = await send(None, {"n": "many"}, content=content, also=["push"])
    assert "push.badge (en) is not a whole number" in problem["detail"]


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("{{ code|upper|number }}", "kqzwvhxjmt"),
        ("{{ code|date }}", 7348291056473),
        ("{{ {}[code] }}", "kqzwvhxjmt"),
    ],
)
async def test_error_quotes_no_secret(send, text, code):
    """That holds even if the template has changed the value."""
    problem = await send(text, {"code": code}, schema=SECRET_CODE)
    assert problem["code"] in {"render_failed", "missing_variable"}
    assert str(code)[:6] not in str(problem).lower()
