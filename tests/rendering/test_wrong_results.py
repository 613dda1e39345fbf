"""Results that could be sent, but are not what the caller meant: objects, paths as links, blank messages."""

import json

import pytest

from templates.compiling import compiled
from tidings.contracts.contents import RENDERED, LocalForms
from tidings.contracts.email import RenderedEmail
from tidings.contracts.inbox import InboxForm
from tidings.contracts.push import PushForm, RenderedPush, StoredManner
from tidings.contracts.readings import READINGS
from tidings.contracts.sms import SmsForm
from tidings.rendering import Renderer, RenderError, UnfitResult

SIGNER = {"name": "Bo", "token": "b7c1f0", "active": True, "team": None}
LINKS = {"unsubscribe_url": "https://example.com/unsubscribe"}
MJML = "<mjml><mj-body><mj-section><mj-column>…</mj-column></mj-section></mj-body></mjml>"
IF_TRIAL = "{% if plan == 'trial' %}Please pay{% endif %}"


def email_of(template, variables, *, strict=True):
    return Renderer().render(RenderedEmail, template, variables, (), LINKS, strict=strict)


def fault_of(template, variables):
    with pytest.raises(RenderError) as refused:
        email_of(template, variables)
    return refused.value.faults[0]


@pytest.mark.parametrize("field", ["text", "html", "markdown"])
@pytest.mark.parametrize(
    ("source", "name"),
    [
        ("{{ signer }}", "signer"),
        ("{{ signer|default('') }}", "signer"),
        ("{{ 'By ' ~ signer }}", "signer"),
        ("{{ signer|string }}", "signer"),
        ("{{ signer|upper|trim }}", "signer"),
        ("{{ signer|safe }}", "signer"),
        ("{{ signer|text }}", "signer"),
        ("{{ signer|escape }}", "signer"),
        ("{{ signer|string|urlencode }}", "signer"),
        ("{{ '%s'|format(signer) }}", "signer"),
        ("{{ 'By X'|replace('X', signer) }}", "signer"),
        ("{{ [1, signer] }}", "signer"),
        ("{% macro by(one) %}{{ one }}{% endmacro %}{{ by(signer) }}", "signer"),
        ("{{ deal.signers }}", "deal.signers[1]"),
        ("{{ deal.signers|join(', ') }}", "deal.signers[1]"),
        ("{{ deal.signers|reverse|string }}", "deal.signers[1]"),
        ("{% for one in deal.signers %}{{ one }}{% endfor %}", "deal.signers[1]"),
        ("{{ deal.notes }}", "deal.notes"),
    ],
)
def test_object_is_not_printed(field, source, name):
    """However an object becomes text, the error names it, and has none of its values."""
    variables = {"signer": SIGNER, "deal": {"signers": ["Al", SIGNER], "notes": {}}}
    fault = fault_of(compiled(**{field: source}), variables)
    assert fault.request_field == f"$.variables.{name}"
    assert f"`{name}` is an object" in fault.message
    assert "b7c1f0" not in fault.message


def test_cut_object_is_not_printed():
    """The beginning of an object is refused too."""
    assert "is an object" in fault_of(compiled(text="{{ (signer|string)[:2] }}"), {"signer": SIGNER}).message


@pytest.mark.parametrize(
    ("source", "text"),
    [
        ("{{ prices|tojson }}", '{"tea": 4}'),
        ("{{ prices|urlencode }}", "tea=4"),
        ("{{ note }} {{ prices.tea }}", "{'tea': 4} \ufdd30\ufdd3 4"),
        ("{{ note[0] }}{% for name, price in prices|items %}{{ name }} {{ price }}{% endfor %}", "{tea 4"),
        ("{{ note[0] }}{{ [prices]|map(attribute='tea')|join }}", "{4"),
    ],
)
def test_object_can_be_read(source, text):
    """Its fields and its JSON are printed, and so is a text that only looks like an object."""
    variables = {"prices": {"tea": 4}, "note": "{'tea': 4} \ufdd30\ufdd3"}
    assert email_of(compiled(text=source), variables).text == text


@pytest.mark.parametrize("path", ["/documents/17?a=1&b=2", "./17.pdf", "../17"])
@pytest.mark.parametrize(
    "fields",
    [
        {"markdown": "[Open]({{ link }})"},
        {"markdown": "![Logo]({{ link }})"},
        {"html": "<a href='/'>Home</a> <A HREF={{ link }}>Open</A>"},
        {"html": '<a href="{{ link }}">Open</a>'},
        {"mjml": MJML.replace("…", '<mj-button href="{{ link }}">Open</mj-button>')},
    ],
)
def test_path_is_not_a_link(fields, path):
    """A value that makes an address a path is refused and named, but not quoted."""
    fault = fault_of(compiled(**fields), {"link": path})
    assert fault.request_field == "$.variables.link"
    assert "whole address" in fault.message


@pytest.mark.parametrize(
    "fields", [{"markdown": "[Open]({{ site }}/17)"}, {"html": '<a href="{{ site }}/17">Open</a>'}]
)
def test_empty_site_leaves_a_path(fields):
    """An empty value before the author's path is refused too."""
    assert "whole address" in fault_of(compiled(**fields), {"site": ""}).message


@pytest.mark.parametrize(
    "html",
    [
        '<a href="https://example.com{{ path }}">{{ path }}</a>',
        '<a href="/{{ path }}">Open</a>',
        '<base href="https://example.com"><a href="{{ path }}">Open</a>',
        '<a href="/about">About</a> <img src="/logos/{{ path }}">',
        '<a href="https://example.com/?next={{ path }}" title="{{ path }}">Open</a>',
        "{{ comment|safe }}",
    ],
)
def test_path_in_other_places(html):
    """A path can follow a site, and links that the author or a value has written as HTML stay."""
    assert email_of(compiled(html=html), {"path": "/17", "comment": '<a href="/bo">Bo</a>'}).html


def test_older_messages_are_rendered_anyway():
    """Without `strict`, an object and a path are printed."""
    template = compiled(subject="{{ signer }}", html='<a href="{{ link }}">Open</a>')
    email = email_of(template, {"signer": {"name": "Bo"}, "link": "/17"}, strict=False)
    assert email.subject == "{'name': 'Bo'}"
    assert 'href="/17"' in email.html


@pytest.mark.parametrize("strict", [True, False])
@pytest.mark.parametrize(
    "fields",
    [
        {"text": f" {IF_TRIAL}\n"},
        {"html": f"<style>p {{ color: red }}</style><p>{IF_TRIAL}&nbsp;</p>"},
        {"markdown": IF_TRIAL},
        {"markdown": IF_TRIAL, "text": IF_TRIAL},
    ],
)
def test_blank_email(fields, strict):
    """An email without a subject and a body fails. The foot of a Markdown email is not a body."""
    template = compiled(subject=IF_TRIAL, **fields)
    assert email_of(template, {"plan": "trial"}, strict=strict).subject == "Please pay"
    with pytest.raises(UnfitResult, match="cannot stop a notification"):
        email_of(template, {"plan": "pro"}, strict=strict)


def test_blank_email_in_a_layout():
    """If the subject's condition encloses the text too, the layout around it is not a body."""
    mjml = MJML.replace("…", f"<mj-text>Tea Ltd</mj-text><mj-text>{IF_TRIAL}</mj-text>")
    assert "is empty" in fault_of(compiled(subject=IF_TRIAL, mjml=mjml), {"plan": "pro"}).message


@pytest.mark.parametrize(
    "fields",
    [
        {"subject": "Hello", "text": IF_TRIAL},
        {"subject": IF_TRIAL, "text": f"Hello {IF_TRIAL}"},
        {"subject": IF_TRIAL, "markdown": f"{IF_TRIAL}\n\n![](https://example.com/tea.png)"},
        {"subject": IF_TRIAL, "html": "<p>Hello</p>"},
    ],
)
def test_email_with_a_subject_or_a_body(fields):
    """Either of them is enough, and a picture is a body."""
    assert email_of(compiled(**fields), {"plan": "pro"})


@pytest.mark.parametrize(
    ("channel", "form", "is_blank"),
    [
        ("sms", SmsForm(text=f"{IF_TRIAL} "), True),
        ("inbox", InboxForm(title=IF_TRIAL, body=IF_TRIAL), True),
        ("push", PushForm(title=IF_TRIAL, data={"screen": "billing"}), True),
        ("push", PushForm(title=IF_TRIAL, body="Hello"), False),
        ("push", PushForm(title=IF_TRIAL, badge="0"), False),
        ("push", PushForm(title=IF_TRIAL, manner=StoredManner(silent=True)), False),
    ],
)
def test_blank_message_on_other_channels(make_template, channel, form, is_blank):
    """A message without text fails, unless it is a push notification with another purpose."""
    template = make_template(en=LocalForms(**{channel: form}))
    if is_blank:
        with pytest.raises(UnfitResult, match="is empty"):
            Renderer().render(RENDERED[channel], template, {"plan": "pro"})
    else:
        assert Renderer().render(RENDERED[channel], template, {"plan": "pro"})


@pytest.mark.parametrize("strict", [True, False])
@pytest.mark.parametrize("value", [True, False, 7, 1.5, [], ["é", None, True], SIGNER, {"a": [{"b": 1}]}])
def test_push_data_is_json(make_push, value, strict):
    """In `data`, a value that is not a text is printed as `tojson` prints it."""
    template = make_push(data={"plain": "{{ value }}", "json": "{{ value|tojson }}", "text": "{{ text }}"})
    push = Renderer().render(RenderedPush, template, {"value": value, "text": "True"}, strict=strict)
    assert push.data["plain"] == push.data["json"]
    assert json.loads(push.data["plain"]) == value
    assert push.data["text"] == "True"


def test_push_data_with_imported_cells(make_push):
    """An imported value inside an object is its text."""
    person = {"points": "1.200", READINGS: {"points": {"number": 1200}}}
    push = Renderer().render(RenderedPush, make_push(data={"person": "{{ person }}"}), {"person": person})
    assert push.data == {"person": '{"points": "1.200"}'}
