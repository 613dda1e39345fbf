"""The templates that come with Tidings, as a person who starts with them finds them."""

import re
from collections.abc import Iterator
from functools import cache

import pytest

from tidings.cli.setup.templates import ready_made
from tidings.cli.templates.local_template import LocalTemplate
from tidings.contracts.senders import Brand, Sender, default_sender_variable, sender_variable
from tidings.rendering.lint.source import iter_forms
from tidings.rendering.trials import find_provided_uses
from tidings.rendering.weight import max_light_bytes
from tidings.templates.previews.rendered import preview

CONTENTS = ready_made()
LANGUAGES = {"en", "de", "pt-BR"}
ACCOUNT_EMAILS = ["welcome", "email-verification", "password-reset", "security-alert"]


@cache
def compile_ready_made(name: str) -> LocalTemplate:
    """Tests share each compiled template, because compiling costs more than all their renders."""
    return LocalTemplate.compile(name, CONTENTS)


@pytest.fixture(params=sorted(CONTENTS.templates))
def template(request: pytest.FixtureRequest) -> LocalTemplate:
    return compile_ready_made(request.param)


def _htmls(template: LocalTemplate) -> Iterator[str]:
    for locale in LANGUAGES:
        email = template.render(locale).email
        assert email is not None
        assert email.html is not None
        yield email.html


def test_list_of_ready_made_templates() -> None:
    """There are eight ready-made templates."""
    assert set(CONTENTS.templates) == {
        *("welcome", "email-verification", "password-reset", "one-time-code"),
        *("invoice", "security-alert", "digest", "activity-digest"),
    }


def test_needs_no_separate_process(template: LocalTemplate) -> None:
    """With values of an ordinary size, gateways and workers render each part in their own process."""
    for locale, channel, form in iter_forms(template.compiled.forms):
        assert not getattr(form, "text_late", False)
        for name, source in form.fields().items():
            assert max_light_bytes(source) >= 2_000, f"{channel}.{name} ({locale})"


def test_is_rendered_at_acceptance(template: LocalTemplate) -> None:
    """None needs its real recipient. Only a digest, which its worker renders, reads more about users."""
    for channel in template.compiled.variables:
        personal = find_provided_uses(template.compiled, channel).personal
        assert personal <= {"actors"}


async def test_every_language_renders_without_a_warning(template: LocalTemplate) -> None:
    """Each has its schema and sample, and says everything in three languages, with a text form of its own."""
    assert template.content.schema is not None
    assert template.content.sample
    assert set(template.content.content) == LANGUAGES
    for locale, local in template.content.content.items():
        assert local.email is not None
        assert local.email.text
        rendered = template.render(locale)
        assert rendered.warnings == []
        assert set(rendered.locales.values()) == {locale}


async def test_nothing_is_loaded_from_elsewhere(template: LocalTemplate) -> None:
    """No image, font or style sheet is fetched when an email is opened."""
    for html in _htmls(template):
        assert re.findall(r"<(?:img|link)\b|@import|url\(|src=", html) == []


async def test_readable_in_the_dark(template: LocalTemplate) -> None:
    """Emails declare both colour schemes, and contain the rules for the dark one."""
    for html in _htmls(template):
        assert '<meta name="color-scheme" content="light dark"' in html
        assert "@media (prefers-color-scheme: dark)" in html


async def test_screen_readers_know_the_language(template: LocalTemplate) -> None:
    """The document names its language and its title."""
    for locale, html in zip(LANGUAGES, _htmls(template), strict=True):
        assert f'<html lang="{locale}"' in html
        assert re.search(r"<title>[^<{]+</title>", html)


def test_colours_have_enough_contrast() -> None:
    """Text has a contrast of 4.5 to 1 with its background, in both colour schemes (WCAG 2.2, 1.4.3)."""
    light = [("#333b48", "#ffffff"), ("#5b6472", "#ffffff"), ("#5b6472", "#f1f3f6"), ("#1d4ed8", "#f1f3f6")]
    dark = [("#e4e7ec", "#1b2028"), ("#a9b2c0", "#101318"), ("#93b4ff", "#1b2028"), ("#ffffff", "#262d38")]
    pairs = [*light, *dark, ("#ffffff", "#1d4ed8"), ("#14181f", "#eef1f6")]
    layout = CONTENTS.partials["email-layout"]
    assert [colour for pair in pairs for colour in pair if colour not in layout] == []
    assert [pair for pair in pairs if _contrast(*pair) < 4.5] == []


@pytest.mark.parametrize("color", ["#ffff00", "#ffffff", "#000000", "#0a7f5a"])
def test_buttons_and_links_are_readable_in_the_colour_of_the_sender(color) -> None:
    """Named senders and the default one get their colour, made darker or lighter where text needs it."""
    named = sender_variable(Sender(id="shop", address="hello@shop.example", name="Shop", color=color))
    template = compile_ready_made("digest")
    for sender in (named, default_sender_variable(Brand(color=color), "Shop", None)):
        html = template.render("en", {"sender": sender}).email.html
        (light,) = re.findall(r"\sa \{ color: (#\w+); \}", html)
        (dark,) = re.findall(r"\.page a \{ color: (#\w+) ", html)
        assert f'bgcolor="{light}"' in html
        assert re.findall("#1d4ed8|#93b4ff", html) == []
        assert color in {light, dark}
        assert ".button a { box-shadow: " in html
        assert min(_contrast(light, "#f1f3f6"), _contrast(dark, "#1b2028")) >= 4.5


def test_buttons_are_plain_and_blue_without_a_colour() -> None:
    """Only a sender's own colour needs an outline on dark backgrounds, because it can be black."""
    sender = default_sender_variable(Brand(), "Shop", None)
    html = compile_ready_made("digest").render("en", {"sender": sender}).email.html
    assert 'bgcolor="#1d4ed8"' in html
    assert ".button a { color: #ffffff !important; }" in html


def test_welcome_is_what_the_first_request_sends() -> None:
    """The first template works with a name and a link, and greets in the subject and the title."""
    welcome = compile_ready_made("welcome").render("en", {"link": "https://shop.example/go"})
    assert welcome.email is not None
    assert welcome.push is not None
    assert (welcome.email.subject, welcome.push.title) == ("Welcome, Ada", "Welcome, Ada")
    assert "https://shop.example/go" in (welcome.email.text or "")


@pytest.mark.parametrize("name", [*ACCOUNT_EMAILS, "invoice", "digest"])
def test_greeting_uses_the_stored_name(name) -> None:
    """A request's `name` comes first, then the user's. Without either, only the name is missing."""
    compiled = compile_ready_made(name).compiled
    others = {key: value for key, value in CONTENTS.templates[name].sample.items() if key != "name"}

    def render(locale, stored, **given):
        rendered = preview(compiled, {**others, "person": {"name": stored}, **given}, locale)
        return repr((rendered.email, rendered.push, rendered.inbox))

    for locale in LANGUAGES:
        named = render(locale, "Ada")
        assert " Ada" in named
        assert render(locale, "Bo", name="Ada") == named
        assert render(locale, None) == re.sub(r",? Ada\b", "", named)


@pytest.mark.parametrize("name", ACCOUNT_EMAILS)
def test_account_emails_greet_without_a_name(name) -> None:
    """With an empty name, each language only lacks the name and its separator."""
    template = compile_ready_made(name)
    variables = {**template.content.sample, "name": ""}
    for locale in LANGUAGES:
        named, nameless = (
            repr((one.email, one.push, one.inbox))
            for one in (template.render(locale), preview(template.compiled, variables, locale))
        )
        assert " Ada" in named
        assert nameless == re.sub(r",? Ada\b", "", named)


@pytest.mark.parametrize(
    ("name", "seconds"), [("one-time-code", 600), ("password-reset", 1_800), ("email-verification", 86_400)]
)
def test_codes_and_links_expire(name, seconds) -> None:
    """The notification expires after the time that its text states."""
    content = CONTENTS.templates[name]
    assert content.expires_after.variable
    assert content.expires_after.lifetime(content.sample) == seconds


@pytest.mark.parametrize("name", ["one-time-code", "password-reset", "email-verification"])
def test_codes_and_links_are_security_messages(name) -> None:
    """A complaint about a newsletter stops every other category."""
    assert CONTENTS.templates[name].category == "security"


@pytest.mark.parametrize(
    ("name", "locale", "singular", "plural"),
    [
        ("email-verification", "en", "hour", "hours"),
        ("email-verification", "de", "Stunde", "Stunden"),
        ("email-verification", "pt-BR", "hora", "horas"),
        ("password-reset", "en", "minute", "minutes"),
        ("password-reset", "de", "Minute", "Minuten"),
        ("password-reset", "pt-BR", "minuto", "minutos"),
        ("one-time-code", "en", "minute", "minutes"),
        ("one-time-code", "de", "Minute", "Minuten"),
        ("one-time-code", "pt-BR", "minuto", "minutos"),
    ],
)
def test_one_hour_or_minute(name, locale, singular, plural) -> None:
    """A code or link can be valid for one unit, and every channel then uses the singular."""
    template = compile_ready_made(name)
    for amount, unit in ((1, singular), (2, plural)):
        rendered = template.render(locale, {template.content.expires_after.variable: amount})
        texts = [rendered.email.text, rendered.email.html]
        if rendered.sms:
            texts += [rendered.sms.text, rendered.push.body]
        for text in texts:
            assert set(re.findall(rf"\b{amount} ({singular}\w*)", text)) == {unit}


def test_code_plays_a_sound() -> None:
    """Without a sound, an iPhone shows the code silently."""
    sounds = {local.push.manner.sound for local in CONTENTS.templates["one-time-code"].content.values()}
    assert sounds == {"default"}


def _event(actor=None, **variables):
    return {"actor": actor and {"name": actor}, "variables": variables}


@pytest.mark.parametrize(
    ("names", "actor_count", "subject"),
    [
        (["Bo"], 1, "30 updates from Bo"),
        (["Bo", "Cy"], 2, "30 updates from Bo and Cy"),
        (["Bo", None], 2, "30 updates from 2 people"),
        (["Bo", "Cy"], 3, "30 updates from 3 people"),
        ([None], 1, "30 updates"),
        ([], 0, "30 updates"),
    ],
)
def test_activity_digest_takes_any_events(names, actor_count, subject) -> None:
    """It names the people or counts them, needs no variable of an event, and counts the unlisted events."""
    events = [_event(), _event("Bo", text=None, title=17, url=None), _event(text="x" * 5_000)] * 8
    actors = [{"name": name} for name in names]
    variables = {"count": 30, "actor_count": actor_count, "actors": actors, "events": events}

    for locale in ("de", "pt-BR", "en"):
        rendered = compile_ready_made("activity-digest").render(locale, variables)

    assert (rendered.email.subject, rendered.push.title) == (subject, subject)
    assert "10 earlier updates are not listed" in rendered.email.text
    assert "10 earlier updates are not listed" in rendered.email.html


@pytest.mark.parametrize("end", ["\n", "\r\n"])
@pytest.mark.parametrize("name", ["activity-digest", "digest", "invoice"])
def test_texts_keep_their_lines(name, end) -> None:
    """A comment, a summary and a description keep their lines, and their HTML stays text."""
    text = f"Try this:{end}Remove <b>"
    item = {"title": "Tea", "link": "https://a.bc", "quantity": 1, "amount": 1}
    variables = {"events": [_event(text=text)], "items": [item | {"summary": text, "description": text}]}
    for locale in LANGUAGES:
        email = compile_ready_made(name).render(locale, variables).email
        assert re.search(r"Try this:\s*<br>Remove &lt;b&gt;", email.html)
        assert text in email.text


@pytest.mark.parametrize(("other", "is_named"), [("bo", True), (None, False)])
def test_activity_digest_names_no_actor_for_events_without_one(other, is_named) -> None:
    """The heading names an actor only if each event has one."""
    events = [_event("Bo") | {"actor_id": "bo"}, _event(other) | {"actor_id": other}]
    variables = {"count": 2, "actor_count": 1, "actors": [{"name": "Bo"}], "events": events}
    template = compile_ready_made("activity-digest")
    for locale in LANGUAGES:
        rendered = template.render(locale, variables)
        headings = (rendered.email.subject, rendered.email.text.splitlines()[0], rendered.push.title)
        assert {"Bo" in one for one in headings} == {is_named}


@pytest.mark.parametrize(
    ("sender", "shown", "has_logo"),
    [
        ({"id": "shop", "name": "Shop", "logo_url": "https://shop.example/logo.png"}, "Shop", True),
        ({"id": "shop", "name": "Shop", "logo_url": None}, "Shop", False),
        ({"id": "default", "name": "Shop", "logo_url": "https://shop.example/logo.png"}, "Shop", True),
        ({"id": "default", "name": None, "address": "hello@shop.example"}, "hello@shop.example", False),
        ("A variable of the caller", "", False),
    ],
)
def test_layout_shows_the_sender(sender, shown, has_logo) -> None:
    """Emails show the name of their sender, with its logo if it has one."""
    email = compile_ready_made("welcome").render("en", {"sender": sender}).email

    assert f"\n{shown}\n" in email.text
    assert ("<img" in email.html) is has_logo


async def test_no_made_up_brand(template: LocalTemplate) -> None:
    """Not even a preview shows a made-up name or address."""
    assert [html for html in _htmls(template) if "Example" in html] == []


def _contrast(one: str, other: str) -> float:
    darker, lighter = sorted((_luminance(one), _luminance(other)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: str) -> float:
    values = (int(colour[at : at + 2], 16) / 255 for at in (1, 3, 5))
    red, green, blue = (
        value / 12.92 if value <= 0.04045 else ((value + 0.055) / 1.055) ** 2.4 for value in values
    )
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue
