"""Warnings about a missing postal address, and variables without a value."""

import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, people
from gateway.sending.broadcasts.test_warnings import LINK, warnings
from support.world import World
from tidings.cli.setup.templates import ready_made

pytestmark = pytest.mark.expensive

FOOT = '{% include "brand" %} {% include "postal-address" %}'
FIRST_WORD = '(person.name|text if person.name|text != person.last_name|text else "")|split|first|text'
"""Stored templates contain this formula."""


@pytest.fixture
def publish(world: World, audience: Audience):
    """Publishes a text with these partials, and returns the notification of a broadcast that sends it."""

    async def add(text: str, partials: dict[str, str] | None = None) -> dict[str, object]:
        for name, source in (partials or {}).items():
            (await world.templates.http.put(f"/partials/{name}", json={"source": source})).raise_for_status()
        content = {"en": {"email": {"subject": "News", "text": f"{text} {LINK}"}, "push": {"title": "News"}}}
        template = {"id": audience.id, "category": "marketing", "content": content}
        return {"content": None, "template_id": await world.templates.add("/templates", template)}

    return add


async def test_missing_postal_address(caster: Caster, audience: Audience, world: World, publish):
    """The warning follows the sender of the broadcast, and ends when that has an address."""
    notification = await publish(
        FOOT, {name: ready_made().partials[name] for name in ("brand", "postal-address")}
    )

    async def codes(**fields: object) -> list[str]:
        plan = await caster.post(audience, dry_run=True, notification=notification | fields)
        return [one["code"] for one in plan.json()["warnings"]]

    shop = {"address": "shop@mail.example.com", "name": "Shop", "postal_address": "5 Mill Lane"}
    (await world.users.http.put("/senders/with-address", json=shop)).raise_for_status()
    assert await codes(email={"sender": "with-address"}) == []
    assert await codes(variables={"sender": {"id": "acme", "postal_address": "1 Quay"}}) == []
    assert await codes(variables={"sender": {"id": "acme"}}) == ["missing_postal_address"]
    assert await warnings(caster, audience, notification) == [("missing_postal_address", "template_id")]
    await world.users.http.put("/senders/default/brand", json={"postal_address": "7 High Street"})
    found = await codes()
    await world.users.http.put("/senders/default/brand", json={"postal_address": None})
    assert found == []


@pytest.mark.parametrize(
    ("text", "is_named"),
    [
        ("Hi {{ first|default }},", True),
        ('Hi {{ first | default("") }},', True),
        ("Hi {{ (first|default({})).name|default }},", True),
        ("{% if first is defined %}Hi {{ first }}{% endif %}", True),
        ("{% for one in first|default([]) %}{{ one }}{% endfor %}", True),
        ('{{ first|default("there") }} {{ first|default }}', True),
        ("{% if first|default(0)|float > 10 %}big{% endif %}", True),
        ('Hi {{ first|default("there") }},', False),
        ('Hi {{ first if first is defined else "there" }},', False),
        ("Hi {{ first|default(0) }} {{ given|default }} {{ person.name|default }}", False),
    ],
)
async def test_variable_without_a_value(caster: Caster, audience: Audience, publish, text, is_named):
    """An optional variable without a value is named, unless the template says what to show instead."""
    notification = await publish(text) | {"variables": {"given": "Yes"}}
    found = (await caster.post(audience, dry_run=True, notification=notification)).json()["warnings"]
    named = [(one["code"], one["message"].partition(",")[0]) for one in found]
    assert named == [("unset_variable", "There is no value for `first`")] * is_named


async def test_default_of_a_given_variable(caster: Caster, audience: Audience, publish):
    """An attribute that nobody has is only named if the broadcast does not give its variable."""
    await audience.fill(*people(1))
    text = "{{ offer|default(person.offer|text) }} {{ seats|default(person.seats|text) }}"
    notification = await publish(text) | {"variables": {"offer": "Tea"}}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()

    assert plan["lacking"] == {"seats": 1}


async def test_link_without_an_address(caster: Caster, audience: Audience, world: World):
    """A broadcast names a link that leads nowhere."""
    email = {"subject": "News", "markdown": "[link text](https://)"}
    template = {"id": audience.id, "category": "marketing", "content": {"en": {"email": email}}}
    notification = {"content": None, "template_id": await world.templates.add("/templates", template)}

    assert ("empty_link", "template_id") in await warnings(caster, audience, notification)


@pytest.mark.parametrize(
    ("text", "variables", "is_warned"),
    [
        ("{{ sender.postal_address|text }}", {}, True),
        ("{{ company_address|default(sender.postal_address|text) }}", {}, True),
        ("{{ company_address|default(sender.postal_address|text) }}", {"company_address": "1 Quay"}, False),
    ],
)
async def test_postal_address_without_the_partial(
    caster: Caster, audience: Audience, publish, *, text, variables, is_warned
):
    """Every template that shows the sender's address gets the warning, as converted newsletters do."""
    notification = await publish(text) | {"variables": variables}

    found = await warnings(caster, audience, notification)

    assert found == [("missing_postal_address", "template_id")] * is_warned


async def test_first_word_needs_no_last_name(caster: Caster, audience: Audience, publish):
    """The first word of the name is compared with the last name, but recipients need not have one."""
    await audience.fill(*people(1))
    notification = await publish(f'{{{{ {FIRST_WORD} or "there" }}}}')
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()

    assert plan["warnings"] == []
