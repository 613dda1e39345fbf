import pytest

from tidings.contracts.codes import Channel
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.push import PushAction, PushContent
from tidings.rendering import TemplateReader, check_partial

BOMB = "could use too much memory. Compute the value in your application"


def text(source: str) -> dict[str, LocalContent]:
    return {"en": LocalContent(email=EmailContent(subject="s", text=source))}


def test_broken_source_is_named_by_locale_channel_field_and_line() -> None:
    """Every field that does not compile is reported, with where and why."""
    content = {
        "en": LocalContent(email=EmailContent(subject="{{ name", html="fine")),
        "pt-BR": LocalContent(push=PushContent(title="ok", data={"k": "a\n{% if %}"})),
    }
    assert {fault.path: fault.message for fault in TemplateReader(content).faults()} == {
        "$.content.en.email.subject": (
            "email.subject (en), line 1: unexpected end of input, expected end of variable block;"
            " a variable ends with two braces: }}"
        ),
        "$.content.pt-BR.push.data.k": "push.data.k (pt-BR), line 2: unexpected end of block",
    }


@pytest.mark.parametrize(
    ("source", "words"),
    [
        ("{{ name|uper }}", "line 1: filter uper is unknown"),
        ("{{ name is shouted }}", "line 1: test shouted is unknown"),
        ("{{ link() }}", "line 1: link is unknown"),
        ("{% include 'footer' %}", "line 1: the partial footer does not exist"),
        ("{{ 'x' * 1000000 }}", f"line 1: a count or factor above 100,000 {BOMB}"),
        ("\n{{ x|indent(1_000_000) }}", f"line 2: a count or factor above 100,000 {BOMB}"),
        ("{{ 10 ** 9 }}", f"line 1: a power (**) {BOMB}"),
        (
            "{{ '%9999d'|format(1) }}",
            f"line 1: a format width of four or more digits, or from a value {BOMB}",
        ),
        ("nul\0", "it contains a NUL character, which cannot be stored"),
        ("\ud800", "it contains half of a surrogate pair"),
        ("{{ " + "(" * 500 + "1" + ")" * 500 + " }}", "line 1: template exceeds maximum recursion limits"),
    ],
)
def test_source_that_can_never_work_is_refused(source: str, words: str) -> None:
    """Faults that no variable could fix are found before the template is stored."""
    assert [fault.message for fault in TemplateReader(text(source)).faults()] == [f"email.text (en), {words}"]


@pytest.mark.parametrize(
    "source",
    [
        "plain",
        "{% if a > 1000000 %}{{ b / 1000000 }}{{ '%.2f'|format(c) }}{{ 'x' * 100 }}{% endif %}",
        "{{ a.when|date }}{{ a.price|currency('EUR') }}",
        "{{ a.b.c|upper }} {{ a + 1 }} {% for x in xs %}{{ x.y }}{% endfor %}",
        "{% set total = namespace(n=0) %}{{ range(3)|list }}{{ total.n }}",
        "{{ name.upper() }}",
        "{% raw %}{{ anything | goes }}{% endraw %}",
    ],
)
def test_source_that_may_work_is_accepted(source: str) -> None:
    """A template is not refused for the values it does not have yet."""
    assert TemplateReader(text(source)).faults() == []


def test_sources_of_buttons_are_checked() -> None:
    """A push's buttons are named by their number."""
    push = PushContent(title="t", actions=[PushAction(id="a", title="{{ a"), PushAction(id="b", title="b")])
    assert [fault.path for fault in TemplateReader({"en": LocalContent(push=push)}).faults()] == [
        "$.content.en.push.actions[0].title"
    ]


def test_faults_in_partials_are_named_by_partial_and_line() -> None:
    """A partial that can never work is named in the fault of the field that uses it."""
    partials = {"footer": "\n{% include 'legal' %}", "legal": "{{ name|uper }}", "unused": "{{"}
    assert [fault.message for fault in TemplateReader(text("{% include 'footer' %}"), partials).faults()] == [
        "email.text (en), partial legal, line 1: filter uper is unknown"
    ]


@pytest.mark.parametrize(
    ("source", "words"),
    [
        (
            "{{ a",
            (
                "the partial, line 1: unexpected end of input, expected end of variable block;"
                " a variable ends with two braces: }}"
            ),
        ),
        ("nul\0", "the partial, it contains a NUL character, which cannot be stored"),
        ("{{ 'x' * 999999 }}", f"the partial, line 1: a count or factor above 100,000 {BOMB}"),
    ],
)
def test_partial_that_can_never_work_is_refused(source: str, words: str) -> None:
    """A partial is checked on its own: it must compile and must not be a bomb."""
    assert [(fault.path, fault.message) for fault in check_partial(source)] == [("$.source", words)]


def test_partial_may_use_what_is_stored_after_it() -> None:
    """A partial may include another that is not there yet, and use variables."""
    assert check_partial("{% include 'later' %}{{ name }}") == []


def test_variables_of_partials_are_required_where_one_is_used() -> None:
    """A field that imports a partial needs what the partial needs; other fields do not."""
    content = {
        "en": LocalContent(
            email=EmailContent(subject="s", text="{% import 'm' as m %}"), push=PushContent(title="{{ t }}")
        )
    }
    assert TemplateReader(content, {"m": "{{ brand }}"}).paths_without_default() == {
        Channel.EMAIL: {("brand",)},
        Channel.PUSH: {("t",)},
    }


@pytest.mark.parametrize(
    ("source", "words"),
    [
        (
            "{{#if x}}a{{/if}}",
            "`{{#if x` is Handlebars or Mustache: `tidings templates convert` translates it",
        ),
        ("a\n{{{x}}}", "line 2: "),
        ("a\n{{{ pm:unsubscribe }}}", "line 2: `{{{ pm:…` is Postmark's language"),
        ("{{ pm:unsubscribe }}", "`tidings templates convert`"),
        ('{{insert name "default=you"}}', "is Handlebars: `tidings templates convert`"),
        ("{{ .Name }}", "is a Go template: write {{ name }}"),
        ("{{ $name }}", "is Blade, Smarty or PHP: write {{ name }}"),
        ('{{var:name:"you"}}', 'is Mailjet\'s language: write {{ name|default("…") }}'),
        ("{% assign x = 1 %}", "unknown statement assign; that is Liquid: write {% set name = value %}"),
        ("{% if x %}{% elsif y %}{% endif %}", "that is Liquid: write {% elif … %}"),
        ("{{ x | date: '%Y' }}", "is Liquid or Django: write it with parentheses"),
        ("{{ x|default:'you' }}", 'is Liquid or Django: write default("friend")'),
        ("{% load i18n %}", "that is Django: remove it, because nothing needs to be loaded"),
        ("{{ x|number_format(2) }}", "filter number_format is unknown; that is Twig: write number(2)"),
        ("{{ x ? 'a' : 'b' }}", 'is JavaScript or Twig: write {{ "a" if b else "c" }}'),
        ("{{ x && y }}", "is JavaScript or Twig: write and, or"),
        ("{{ first name }}", "contains spaces: write {{ first_name }}"),
    ],
)
def test_other_template_languages_are_named(source: str, words: str) -> None:
    """An error on a source in another language says which one it is, and what to write here."""
    (fault,) = TemplateReader({"en": LocalContent(email=EmailContent(subject="s", html=source))}).faults()
    assert words in fault.message


@pytest.mark.parametrize(
    ("source", "words"),
    [
        (
            "{% block a %}\n{% if b %}\n{% endblock %}",
            "line 2: `{% if b %}` is not closed. Write {% endif %} where it ends",
        ),
        (
            "{% if a %}\n{% for b in c %}{% endfor %}\n{% if d %}",
            "line 3: `{% if d %}` is not closed. Write {% endif %} where it ends",
        ),
        ("{{ name }", "a variable ends with two braces: }}"),
        ("{{ name", "a variable ends with two braces: }}"),
        ("{% if a = 1 %}{% endif %}", "write == to compare"),
        ("{% endif %}", "there is no open block that it could end"),
        ("{% if a %}{% endfor %}{% endif %}", "there is no open block that it could end"),
        ("{% if a %}{% end %}", "write {% endif %} or {% endfor %}"),
    ],
)
def test_mistakes_of_beginners_are_explained(source, words):
    """An error on a block, a variable or a comparison says what to write."""
    (fault,) = TemplateReader({"en": LocalContent(email=EmailContent(subject="s", html=source))}).faults()
    assert words in fault.message


def test_names_with_combining_marks() -> None:
    """A name in a script such as Devanagari is one variable."""
    reader = TemplateReader(text("{{ नाम }} {{ ग्राहक.पता }} {{ ชื่อ|default('') }}"))
    assert reader.paths_without_default() == {Channel.EMAIL: {("ग्राहक", "पता"), ("नाम",)}}


def test_readers_of_one_source_do_not_affect_each_other() -> None:
    """Readers share the analysis of a source, but not their partials or their samples."""
    content = text('{{ order.number }} {% include "footer" %}')
    first = TemplateReader(content, {"footer": "{{ shop }}"})
    assert first.used_variables() == {"order", "shop"}
    first.sample({})["order"]["number"] = "changed"
    second = TemplateReader(content, {"footer": "{{ team }}"})
    assert second.used_variables() == {"order", "team"}
    assert second.sample({})["order"] == {"number": 3}
