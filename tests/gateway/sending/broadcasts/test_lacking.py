"""A dry run counts the recipients who lack a detail that the template reads."""

import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, add_newsletter, people
from support.world import World

pytestmark = pytest.mark.expensive


async def test_dry_run_counts_recipients_without_a_value(caster: Caster, audience: Audience, world: World):
    """The dry run says how many recipients lack a detail that the template prints."""
    text = (
        "{{ person.first_name }} {{ person.name or 'there' }} {{ person.email }} "
        "{{ person.plan | default('free') }} {{ person.Plan | default('free') }}"
    )
    await add_newsletter(world, f"hi-{audience.id}", {"email": {"subject": "News", "text": text}})
    group = {"group": audience.id}
    await audience.fill(
        *people(1, attributes={**group, "first_name": "Ada", "plan": "pro"}),
        *people(2),
        {"name": "No address"},
    )
    notification = {"content": None, "template_id": f"hi-{audience.id}"}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()
    assert plan["lacking"] == {"first_name": 2, "name": 3, "plan": 2, "Plan": 3}
    typo, needed = sorted(
        (one["message"] for one in plan["warnings"] if one["code"] == "missing_value"), reverse=True
    )
    assert needed.startswith("2 of 3 recipients have no value for `person.first_name`")
    assert typo.startswith("No recipient has a value for `person.Plan`")
    assert "cannot all be counted" not in str(plan["warnings"])


@pytest.mark.parametrize("is_printed_after", [False, True])
async def test_attribute_in_a_condition_may_be_missing(caster, audience, world, is_printed_after):
    """The dry run says that these notifications fail only if the template also prints it for everyone."""
    text = "{% if person.plan %}Your plan is {{ person.plan }}{% endif %}"
    text += "{{ person.plan }}" if is_printed_after else ""
    await add_newsletter(world, f"hi-{audience.id}", {"email": {"subject": "News", "text": text}})
    await audience.fill(*people(1, attributes={"group": audience.id, "plan": "pro"}), *people(2))
    notification = {"content": None, "template_id": f"hi-{audience.id}"}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()
    assert plan["lacking"] == {"plan": 2}
    assert ("missing_value" in {one["code"] for one in plan["warnings"]}) == is_printed_after


@pytest.mark.parametrize(
    ("text", "fails"),
    [
        ("{% if person.plan == 'pro' %}Thank you{% endif %}", False),
        ("{% if person.points > 9 %}{{ person.points }} points{% endif %}", False),
        ("{% if person.plan == 'pro' %}Pro{% else %}{{ person.plan }}{% endif %}", True),
        ("{% if person.plan != 'pro' %}{{ person.plan }}{% endif %}", True),
        ("{% if person.plan|lower == 'pro' %}Thank you{% endif %}", True),
    ],
)
async def test_compared_attribute_may_be_missing(caster, audience, world, text, fails):
    """The dry run only warns of failures if the template needs the value for more than a comparison."""
    await add_newsletter(world, f"hi-{audience.id}", {"email": {"subject": "News", "text": text}})
    await audience.fill(*people(1))
    notification = {"content": None, "template_id": f"hi-{audience.id}"}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()
    assert any("notifications fail" in one["message"] for one in plan["warnings"]) == fails


async def test_first_name_counts_as_the_name(caster: Caster, audience: Audience, world: World):
    """`person|first_name` needs no attribute, and the warning about an empty attribute names that form."""
    await audience.fill(*people(1, name="Ada King"), *people(2))
    plans = []
    for number, value in enumerate(("person|first_name", "person.first_name")):
        template_id = f"hi-{number}-{audience.id}"
        text = f'Hi {{{{ {value} or "there" }}}}'
        await add_newsletter(world, template_id, {"email": {"subject": "News", "text": text}})
        notification = {"content": None, "template_id": template_id}
        plans.append((await caster.post(audience, dry_run=True, notification=notification)).json())
    short, stored = plans

    assert short["lacking"] == {"name": 2}
    assert "missing_value" not in {one["code"] for one in short["warnings"]}
    [advice] = [one["message"] for one in stored["warnings"] if one["code"] == "missing_value"]
    assert 'Write `person|first_name or "there"`' in advice


async def test_first_name_is_not_a_default_for_the_name(caster: Caster, audience: Audience, world: World):
    """A template that also prints the whole name still fails for recipients without one."""
    text = '{{ person|first_name or "there" }} {{ person.name }}'
    await add_newsletter(world, f"hi-{audience.id}", {"email": {"subject": "News", "text": text}})
    await audience.fill(*people(1, name="Ada King"), *people(2))
    notification = {"content": None, "template_id": f"hi-{audience.id}"}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()
    [message] = [one["message"] for one in plan["warnings"] if one["code"] == "missing_value"]
    assert message.startswith("2 of 3 recipients have no value for `person.name`")


@pytest.mark.parametrize(
    ("text", "warns"),
    [
        ("{% if person.address %}{{ person.address.city }}{% endif %}", True),
        ("{% if person.address.city %}{{ person.address.city }}{% endif %}", False),
        ("{{ person.address.city|default('your town') }}", False),
        ("{{ person.address.city|default('') }}.", False),
        ("{{ person.address.city|default('your town') }}{{ person.address.city }}", True),
    ],
)
async def test_field_inside_an_attribute(caster, audience, world, text, warns):
    """The dry run says that it cannot count the recipients who lack the field, and shows the remedy."""
    await add_newsletter(world, f"hi-{audience.id}", {"email": {"subject": "News", "text": text}})
    notification = {"content": None, "template_id": f"hi-{audience.id}"}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()
    messages = "".join(one["message"] for one in plan["warnings"] if one["code"] == "missing_value")
    assert ("`person.address.city | default" in messages) == warns


async def test_template_that_cannot_be_checked(caster: Caster, audience: Audience, world: World):
    """The dry run warns if the template reads details under another name."""
    text = "{% set p = person %}{{ p.plan }}"
    await add_newsletter(world, f"hi-{audience.id}", {"email": {"subject": "News", "text": text}})
    notification = {"content": None, "template_id": f"hi-{audience.id}"}
    plan = (await caster.post(audience, dry_run=True, notification=notification)).json()
    [message] = [one["message"] for one in plan["warnings"] if one["code"] == "missing_value"]
    assert "uses `person` as a whole" in message
