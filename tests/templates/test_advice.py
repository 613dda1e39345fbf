"""Warnings at publishing about whether and how a template's notifications arrive."""

import pytest

RESET = {
    "content": {"en": {"email": {"subject": "Reset", "text": "{{ link }}"}}},
    "schema": {"properties": {"link": {"writeOnly": True}}},
    "expires_after": {"hours": 1},
}
MANNER = {"sound": "default", "android_channel": "rides"}


@pytest.fixture
def publish(templates, fresh_id):
    async def warnings_of(body):
        response = await templates.put(f"/templates/{fresh_id()}", json=body)
        return response.raise_for_status().json()["warnings"]

    return warnings_of


@pytest.mark.parametrize("changed", [{}, {"category": "marketing"}, {"category": "account"}])
async def test_secret_in_an_optional_category(publish, changed):
    """The warning names the category that opt-outs and complaints do not stop."""
    (warning,) = await publish(RESET | changed)

    assert (warning["code"], warning["field"]) == ("optional_category", "$.category")
    assert "`category: security`" in warning["message"]


@pytest.mark.parametrize("changed", [{"category": "security"}, {"category": "transactional"}, {"schema": {}}])
async def test_category_that_fits(publish, changed):
    """A built-in required category gets no warning, and neither does a template without secrets."""
    assert await publish(RESET | changed) == []


@pytest.mark.parametrize(
    ("manner", "expected"),
    [
        ({}, [("missing_manner", "sound"), ("missing_manner", "android_channel")]),
        ({"sound": "gong"}, [("missing_manner", "android_channel")]),
        (MANNER | {"sound": "{{ tone }}"}, [("not_compiled", "sound")]),
        (MANNER | {"android_channel": "a-{{ kind }}"}, [("not_compiled", "android_channel")]),
        ({"sound": "gong", "android_channel": "fahrten"}, []),
        ({"silent": True}, []),
    ],
)
async def test_manner_of_a_translation(publish, manner, expected):
    """Publishing names a sound or an Android channel that is missing, or would be sent with its braces."""
    english, german = {"title": "Taxi", "manner": MANNER}, {"title": "Taxi", "manner": manner}
    warnings = await publish({"content": {"en": {"push": english}, "de": {"push": german}}})

    assert [(one["code"], one["field"]) for one in warnings] == [
        (code, f"$.content.de.push.manner.{name}") for code, name in expected
    ]


@pytest.mark.parametrize(
    ("name", "text", "fields", "named"),
    [
        (
            "password-reset",
            "{{ action_url|text }} {{ support_url }} {{ preferences_url }}",
            {},
            ["action_url"],
        ),
        ("hello", "{{ resetUrl }} {{ user.otp }} {{ url }}", {}, ["resetUrl", "user.otp"]),
        ("hello", "{% for one in accounts %}{{ one.password }}{% endfor %}", {}, ["accounts[].password"]),
        ("sms-code", "{{ code }} {{ link }}", {}, ["code"]),
        (
            "verify",
            "{{ code }} {{ link }}",
            {"schema": {"properties": {"code": {"writeOnly": False}}}},
            ["link"],
        ),
        ("hello", "{{ user.otp }}", {"schema": {"properties": {"user": {"writeOnly": True}}}}, []),
        ("welcome", "{{ login_url }} {% if has_password %}Sign in{% endif %}", {}, []),
        ("promo-code", "{{ code }}", {}, []),
        ("spring-reset", "{{ link }}", {"category": "marketing"}, []),
    ],
)
async def test_unmarked_secrets(templates, fresh_id, email, *, name, text, fields, named):
    """Publishing names the variables that seem to let someone in, unless the schema decides."""
    response = await templates.put(f"/templates/{name}-{fresh_id()}", json=email(text=text) | fields)
    warnings = response.raise_for_status().json()["warnings"]

    assert [one["message"].split("`")[1] for one in warnings if one["code"] == "unmarked_secret"] == named


async def test_reset_in_an_optional_category(templates, fresh_id, email):
    """A reset outside a required category gets a warning, even if none of its variables looks secret."""
    response = await templates.put(f"/templates/password-reset-{fresh_id()}", json=email(text="{{ href }}"))

    assert [one["code"] for one in response.json()["warnings"]] == ["optional_category"]


@pytest.mark.parametrize(
    ("name", "subject", "category", "warns"),
    [
        ("receipt", "Hello", "general", True),
        ("order-confirmation", "Hello", "general", True),
        ("paid", "Your receipt from Acme", "general", True),
        ("paid", "Thank you for your order", "general", True),
        ("receipt", "Your receipt", "transactional", False),
        ("receipt", "Your receipt", "billing", False),
        ("comment", "New comment on your invoice", "general", False),
    ],
)
async def test_receipt_in_the_default_category(templates, fresh_id, name, subject, *, category, warns):
    """The id or the subject shows that an email is a receipt. Any other category ends the warning."""
    content = {"en": {"email": {"subject": subject, "text": "{{ preferences_url }}"}}}
    response = await templates.put(
        f"/templates/{name}-{fresh_id()}", json={"category": category, "content": content}
    )

    warnings = response.raise_for_status().json()["warnings"]
    assert ["`category: transactional`" in one["message"] for one in warnings] == [True] * warns


@pytest.mark.parametrize(
    ("category", "text", "warns"),
    [
        ("marketing", "Hello", True),
        ("comments", "Hello", True),
        ("marketing", "{{ unsubscribe_url }}", False),
        ("general", "Hello", False),
        ("transactional", "Hello", False),
    ],
)
async def test_email_without_a_link_to_unsubscribe(publish, category, text, warns):
    """Publishing names the body that lacks the link, with the same rule as a preview."""
    content = {"en": {"email": {"subject": "News", "text": text}, "push": {"title": "News"}}}
    warnings = await publish({"category": category, "content": content})

    expected = ("missing_unsubscribe_link", "$.content.en.email.text")
    assert [(one["code"], one["field"]) for one in warnings] == [expected] * warns


def reminder(text, subject="Soon"):
    return {"category": "transactional", "content": {"en": {"email": {"subject": subject, "text": text}}}}


@pytest.mark.parametrize(
    "shown",
    [
        'datetime("short", recipient_time_zone)',
        "time(zone=recipient_time_zone)",
        "time(format='h a', zone=recipient_time_zone)",
        """datetime("d MMMM 'zur Zeit' HH:mm", recipient_time_zone)""",
    ],
)
async def test_time_in_an_unnamed_zone(publish, shown):
    """A time in the recipient's zone gets a warning, and the tag that the warning shows ends it."""
    text = f"Hello\n{{{{ at|date('long', recipient_time_zone) }}}} {{{{ at|{shown} }}}}"

    (warning,) = await publish(reminder(text))

    assert (warning["code"], warning["field"]) == ("unnamed_time_zone", "$.content.en.email.text")
    assert warning["message"].startswith("line 2 ")
    assert await publish(reminder(text + warning["message"].split("`")[3])) == []


@pytest.mark.parametrize(
    "text",
    [
        '{{ at|datetime("short", "Europe/London") }}',
        '{{ at|datetime("short", zone) }}',
        '{{ at|datetime("short") }}',
        '{{ at|datetime("long", recipient_time_zone) }}',
        '{{ at|datetime("d MMMM, HH:mm (zzzz)", recipient_time_zone) }}',
        '{{ at|datetime("d MMMM", recipient_time_zone) }} {{ at|date("short", recipient_time_zone) }}',
        '{{ at|time("short", recipient_time_zone) }} {{ recipient_time_zone|default("UTC") }}',
        '{{ "Morning" if at|time("H", recipient_time_zone)|int < 12 }}',
        '{# {{ at|time("short", recipient_time_zone) }} #}Hello',
    ],
)
async def test_times_without_a_warning(publish, text):
    """The zone of a place, a local time, a named zone and a date alone are correct."""
    assert await publish(reminder(text)) == []


async def test_body_names_the_zone_of_the_subject(publish):
    """A message needs to name its zone only once."""
    subject = 'At {{ at|time("short", recipient_time_zone) }}'
    assert await publish(reminder('{{ at|time("long", recipient_time_zone) }}', subject)) == []
