"""Templates as form fields, and merging the changes of two people."""

import json
from dataclasses import replace

import msgspec
import pytest

from tidings.cli.setup.templates import ready_made
from tidings.console.layout.forms import Form
from tidings.console.templates.beginning import READY_MADE
from tidings.console.templates.changes import changes_between, changes_in
from tidings.console.templates.editor import mark_of, merge
from tidings.console.templates.fields import UnreadableFields, content_of, field_at, fields_of
from tidings.console.templates.languages import language_code, languages_in
from tidings.console.templates.mistakes import outdated_plain_texts, unshown_in
from tidings.console.templates.typed import sample_fields, typed_fields
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.push import PushAction, PushContent
from tidings.contracts.templates import FieldDifference, TemplateContent

pytestmark = pytest.mark.expensive


def test_new_template_page_offers_every_ready_made_template():
    """The page for new templates names each ready-made one."""
    assert READY_MADE.keys() == ready_made().templates.keys()


@pytest.mark.parametrize("name", READY_MADE)
def test_form_keeps_every_field_of_a_template(name):
    """Opening a template and saving it changes nothing."""
    content = ready_made().templates[name]
    assert msgspec.to_builtins(content_of(fields_of(content))) == msgspec.to_builtins(content)


def test_developer_settings_of_a_push_are_json():
    """Buttons, data and behaviour of a push notification share one field, without default values."""
    push = PushContent(title="Hi", badge="1", actions=[PushAction(id="open", title="Open")], data={"a": "b"})
    content = TemplateContent(content={"en": {"push": push}})
    content = msgspec.convert(msgspec.to_builtins(content), TemplateContent)
    fields = fields_of(content)
    assert "manner" not in fields["en.push.more"]
    assert content_of(fields) == content


def test_buttons_of_a_chat_message_have_fields():
    """Buttons keep their order, and an error about a button names its field."""
    actions = [{"title": title, "link": f"https://shop.example/{title}"} for title in ("pay", "ask")]
    content = msgspec.convert(
        {"content": {"en": {"chat": {"title": "Hi", "actions": actions}}}}, TemplateContent
    )
    fields = fields_of(content)
    assert content_of(fields) == content
    with pytest.raises(UnreadableFields) as refused:
        content_of(fields | {"en.chat.button_2_link": " "})
    assert refused.value.faults[0].field == "en.chat.button_2_link"
    assert field_at("$.content.en.chat.actions[1].link") == "en.chat.button_2_link"


def test_fields_of_a_chat_message_are_kept():
    """They are edited as JSON under their name in the API, and an error about one names that field."""
    chat = {"title": "Hi", "fields": [{"name": "Amount", "value": "{{ total }}"}]}
    content = msgspec.convert({"content": {"en": {"chat": chat}}}, TemplateContent)
    fields = fields_of(content)
    assert msgspec.json.decode(fields["en.chat.more"]) == {"fields": chat["fields"]}
    assert content_of(fields) == content
    assert field_at("$.content.en.chat.fields[0].value") == "en.chat.more"


def test_channels_of_a_template_have_fields():
    """The channels keep their order and their fallback. Empty fields remove both, and errors name a field."""
    fallback = {"channel": "email", "after_seconds": 90, "unless": "clicked"}
    chosen = {"content": {"en": {}}, "channels": ["push", "inbox"], "fallback": fallback}
    fields = fields_of(msgspec.convert(chosen, TemplateContent))
    kept = content_of(fields)
    assert msgspec.to_builtins([kept.channels, kept.fallback]) == [["push", "inbox"], fallback]
    emptied = content_of(fields | {"channels": "", "fallback": ""})
    assert (emptied.channels, emptied.fallback) == ([], None)
    for name in ("channels", "fallback_after"):
        with pytest.raises(UnreadableFields) as refused:
            content_of(fields | {name: "pigeon"})
        assert [fault.field for fault in refused.value.faults] == [name]


def test_invalid_json_is_reported_with_its_line():
    """Every invalid field is named, not only the first."""
    fields = {"sample": '{\n"a": }', "schema": "[]", "en.push.title": "Hi", "en.push.more": '{"colour": 1}'}
    with pytest.raises(UnreadableFields) as refused:
        content_of(fields)
    found = [(fault.field, fault.line) for fault in refused.value.faults]
    assert found == [("schema", None), ("sample", 2), ("en.push.more", None)]


def test_expiry_has_fields():
    """The amount is a number or a variable. An empty one removes the expiry."""
    fields = fields_of(ready_made().templates["email-verification"])
    assert (fields["expires_after"], fields["expires_unit"]) == ("valid_hours", "hours")
    assert content_of(fields | {"expires_after": " 12"}).expires_after.hours == 12
    assert content_of(fields | {"expires_after": ""}).expires_after is None
    with pytest.raises(UnreadableFields) as refused:
        content_of(fields | {"expires_after": "12 hours"})
    assert [fault.field for fault in refused.value.faults] == ["expires_after"]


def test_size_of_a_pasted_template():
    """The error for a long text, or for too many of them, contains the limit."""
    long = "a" * 500_000
    fields = {f"{code}.email.{name}": long for code in ("en", "de", "es") for name in ("source", "text")}
    with pytest.raises(UnreadableFields, match=r"All languages together have 2\.9 MB\. The limit is 2 MB"):
        content_of(fields)
    with pytest.raises(UnreadableFields, match=r"500,001 characters\. The limit is 500,000") as refused:
        content_of({"en.email.subject": "Hi", "en.email.source": f"{long}a"})
    assert [fault.field for fault in refused.value.faults] == ["en.email.source"]


def test_empty_languages_are_removed():
    """Emptying all fields of a language removes it. Until then, the page names its missing texts."""
    fields = {
        "default_locale": "en",
        "en.email.subject": "Hi",
        "en.push.title": "Hi",
        "de.email.subject": "Hallo",
        "de.push.title": "",
    }
    assert [(one.name, one.lacks) for one in languages_in(fields)] == [("English", ""), ("German", "no push")]
    assert list(content_of(fields | {"de.email.subject": " "}).content) == ["en"]


def test_changes_of_two_people_are_merged():
    """Changes of both people are merged. If both changed a field, mine stays, and the page says so."""
    base = {"a": "1", "b": "1", "c": "1", "d": "1"}
    mine, theirs = base | {"a": "2", "c": "mine", "d": "same"}, base | {"b": "2", "c": "theirs", "d": "same"}
    found = merge(mark_of(base), mine, theirs)
    assert (found.theirs, found.both) == (["b"], ["c"])
    assert found.fields == {"a": "2", "b": "2", "c": "mine", "d": "same"}


def test_changed_words_of_a_line_are_marked():
    """In replaced lines, only the changed words are marked."""
    (change,) = changes_in(
        [FieldDifference(field="content.en.email.mjml", diff="@@ -1 +1 @@\n-A night c\n+A light c")]
    )
    assert change.name == "English: email"
    assert [(line.sign, line.before, line.changed) for line in change.lines] == [
        ("-", "A ", "night"),
        ("+", "A ", "light"),
    ]


def test_changes_are_shown_with_the_lines_around_them():
    """A long change is shown from the first to the last line that differs, with some lines around it."""
    old = "\n".join("abcdefgh")
    (change,) = changes_between(["sample"], {"sample": old}, {"sample": old.replace("e", "E")})
    assert "".join(line.sign for line in change.lines) == "  -+  "
    assert replace(change, lines=[]).name == "Sample values"


@pytest.mark.parametrize(
    ("typed", "code"),
    [
        ("German", "de"),
        ("deutsch", "de"),
        ("日本語", "ja"),
        ("pt_BR", "pt-BR"),
        ("Swahili", "sw"),
        ("Elvish", None),
    ],
)
def test_languages_are_found_by_name(typed, code):
    """A language can be typed as its tag, its English name or its own name."""
    assert language_code(typed) == code


@pytest.mark.parametrize(
    ("source", "form"),
    [
        ("\ufeff<!DOCTYPE html>", "html"),
        ("<!-- a --> <html>", "html"),
        ("<mjml>", "mjml"),
        ("<mj-text>", "mjml"),
    ],
)
def test_html_and_mjml_pages_are_recognised(source, form):
    """A whole page of HTML counts as HTML, even if MJML is selected. For a part, the selection counts."""
    fields = {"en.email.subject": "Hi", "en.email.source": source, "en.email.form": "mjml"}
    assert getattr(content_of(fields).content["en"].email, form) == source


def filled_in(sample, **typed):
    """The sample after some fields were changed, named as in `$.variables.name`."""
    fields = {field.name: [field.text] for field in flat(sample_fields(json.dumps(sample)))}
    changed = {name if name == "do" else f"$.variables.{name}": [text] for name, text in typed.items()}
    return json.loads(typed_fields(Form({"sample": [json.dumps(sample)], **fields, **changed}))["sample"])


def flat(fields):
    """All fields, including those in groups and lists."""
    for field in fields:
        if field.kind != "group":
            yield field
        yield from flat(field.fields)


@pytest.mark.parametrize("name", READY_MADE)
def test_sample_values_have_fields(name):
    """The fields for the sample of each ready-made template contain the same values."""
    sample = ready_made().templates[name].sample
    assert filled_in(sample) == sample


def test_sample_values_are_typed():
    """Values keep their types, a new row is like the last one, and an invalid number becomes a text."""
    order = {"name": "Ada", "total": 12.5, "gift": True, "items": [{"title": "Tea", "price": 3}]}
    assert filled_in(order, name="Grace", total="7", gift="no") == order | {
        "name": "Grace",
        "total": 7,
        "gift": False,
    }
    assert filled_in(order, total="much")["total"] == "much"
    more = filled_in(order, do="add $.variables.items")
    assert more["items"] == [{"title": "Tea", "price": 3}] * 2
    assert filled_in(more, do="remove $.variables.items[0]") == order


@pytest.mark.parametrize(
    ("html", "lines"),
    [
        ('{% extends "brand" %}\n{% block a %}{% block b %}Hi{% endblock %}{% endblock %}\n<p>Bye</p>', [3]),
        ('{% extends "brand" %}\n{# a note #}{% set a = 1 %}{% block a %}Hi{% endblock %}\n', []),
        ('{% extends "brand" %}{% set a %}Hi{% endset %}{% macro b(c="d") %}Hi{% endmacro %}', []),
        ("{% block a %}Hi{% endblock %}<p>Bye</p>", []),
    ],
)
def test_text_outside_of_blocks_is_named(html, lines):
    """An email that fills a layout only shows its blocks. The editor warns about other text."""
    content = {"en": LocalContent(email=EmailContent(subject="Hello", html=html))}
    assert [fault.line for fault in unshown_in(content)] == lines


@pytest.mark.parametrize(
    ("html", "text", "warning"),
    [
        ('<p>Costs 12</p><a href="/a">Buy</a>', "Costs\n10. Buy: /a", "still says “Costs 10”"),
        ('<p>Costs 10</p><a href="/b">Buy</a>', "Costs 10. Buy now: /a", "still says “/a”"),
        ('<p>Costs 100</p><a href="/a">Buy</a>', "Costs 10. Buy: /a", "its plain text has not"),
        ('<p>Costs 100</p><a href="/a">Buy</a>', "Costs 100. Buy: /a", None),
        ('<style>p{}</style><p id="a">Costs 10</p><a href="/a">Buy</a>', "Costs 10. Buy: /a", None),
        ("<p>Costs 12</p>", None, None),
    ],
)
def test_outdated_plain_text_is_named(html, text, warning):
    """A plain text that did not follow its email gets a warning. A new look or a generated text gets none."""
    old = EmailContent(subject="Hi", html='<p>Costs 10</p><a href="/a">Buy</a>', text="Costs 10. Buy: /a")
    new = EmailContent(subject="Hi", html=html, text=text)
    found = list(outdated_plain_texts({"en": LocalContent(email=old)}, {"en": LocalContent(email=new)}))
    assert [warning in one for one in found] == ([True] if warning else [])


def test_plain_text_that_a_new_language_has_copied_is_named():
    """A new language gets a warning if its email is translated, but its plain text is not."""
    english = LocalContent(email=EmailContent(subject="Hello", html="<p>Welcome</p>", text="Welcome"))
    french = LocalContent(email=EmailContent(subject="Salut", html="<p>Bienvenue</p>", text="Welcome"))
    found = list(outdated_plain_texts({"en": english}, {"en": english, "fr": french}))
    assert found == ["French: the plain text still says “Welcome”, but the email does not."]
