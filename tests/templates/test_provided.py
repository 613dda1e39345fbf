"""`person`, `actor`, `sender` and `mute_url` at publication and in previews."""

import pytest

DECLARED = {"properties": {"actor": {"type": "object"}}}


@pytest.mark.parametrize(
    ("subject", "schema", "provided", "required"),
    [
        ("{{ actor.name }} {{ person.plan }} {{ x }}", None, ["actor", "person"], ["x"]),
        (
            "{% if actor %}a{% endif %} {{ sender.name }} {{ mute_url }}",
            None,
            ["actor", "mute_url", "sender"],
            [],
        ),
        ("{{ sender }}", None, [], ["sender"]),
        ("{% if actor %}{{ actor }}{% endif %}", None, [], ["actor"]),
        ("{{ sender.company }}", None, [], ["sender"]),
        ("{{ actors[0].name }}", None, [], ["actors"]),
        ("{{ actor.name }}", DECLARED, [], ["actor"]),
        ("{{ actor.name }}", {"allOf": [{"$ref": "#/$defs/a"}], "$defs": {"a": DECLARED}}, [], ["actor"]),
    ],
)
async def test_provided_variables_are_not_required(
    *, templates, fresh_id, email, subject, schema, provided, required
):
    """A name stays the caller's if the schema has it, or if the template uses it in another way."""
    added = (
        await templates.post("/templates", json={"id": fresh_id(), "schema": schema, **email(subject)})
    ).json()

    assert (added["provided"], added["variables"]) == (provided, {"email": required})


@pytest.mark.parametrize(
    ("variables", "subject"),
    [(None, "Bo Ada Plan Example"), ({"actor": {"name": "Cy"}}, "Cy Ada Plan Example")],
)
async def test_previews_have_examples(templates, fresh_id, email, variables, subject):
    """A preview needs no values for provided variables, and a given value replaces the example."""
    body = email(
        "{{ actor.name }} {{ person.name }} {{ person.plan }} {{ sender.name }}", text="{{ mute_url }}"
    )
    template_id = (await templates.post("/templates", json={"id": fresh_id(), **body})).json()["id"]

    rendered = (
        await templates.post(f"/templates/{template_id}/render", json={"variables": variables})
    ).json()

    assert (rendered["email"]["subject"], rendered["warnings"]) == (subject, [])
    assert rendered["email"]["text"].startswith("https://example.com/unsubscribe/")


@pytest.mark.parametrize(("sample", "subject"), [({}, "2 new reviews"), ({"count": 7}, "7 new reviews")])
async def test_previews_of_digests_have_examples(templates, fresh_id, email, sample, subject):
    """The template of a digest needs no sample, and a sample replaces the examples."""
    text = "{% for event in events %}- {{ event.variables.text }} {{ event.actor.name }}\n{% endfor %}"
    body = {"id": fresh_id(), "sample": sample, **email("{{ count }} new reviews", text=text)}
    template_id = (await templates.post("/templates", json=body)).json()["id"]

    rendered = (await templates.post(f"/templates/{template_id}/render", json={})).json()

    assert (rendered["email"]["subject"], rendered["email"]["text"].count("- ")) == (subject, 2)


@pytest.mark.parametrize(
    ("subject", "named"),
    [
        ("Hello {{ person.name }}", ["name"]),
        ("{{ offer }} for {{ person.plan }}, {{ person.name|upper }}", ["name", "plan"]),
        ("Until {{ person.renews|date }} in {{ person.address.city|default('') }}", ["renews"]),
        ("In {{ person.address.city }}{% if person.company.size > 9 %}!{% endif %}", ["address"]),
        ("Hello {{ person.name|default('there') }} {{ person.name or 'you' }}", []),
        ("{% if person.name %}Hello {{ person.name }}{% endif %} {{ actor.name }}", []),
        ("{% if person.plan is defined %}{{ person.plan }}{% endif %} for {{ person.email }}", []),
    ],
)
async def test_field_without_a_default(templates, fresh_id, email, subject, named):
    """Publishing names each field without which the template fails for a recipient, even without a sample."""
    added = (await templates.post("/templates", json={"id": fresh_id(), **email(subject)})).json()

    assert [(one["code"], one["field"], one["message"].split("`")[1]) for one in added["warnings"]] == [
        ("missing_default", "$.content.en.email.subject", f"person.{name}") for name in named
    ]


async def test_email_address_needs_a_default_on_other_channels(templates, fresh_id):
    """Recipients of a push notification need not have an email address."""
    body = {
        "id": fresh_id(),
        "category": "general",
        "content": {"en": {"push": {"title": "For {{ person.email }}"}}},
    }
    (warning,) = (await templates.post("/templates", json=body)).json()["warnings"]

    assert (warning["code"], warning["field"]) == ("missing_default", "$.content.en.push.title")
