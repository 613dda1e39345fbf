import re

import pytest

from templates.compiling import compiled, content, faults, form, rendered
from tidings.templates.compiling.content import compile_content

TEXT = "<mj-section><mj-column><mj-text>{}</mj-text></mj-column></mj-section>"


def page(body: str, head: str = "") -> str:
    return f"<mjml><mj-head>{head}</mj-head><mj-body>{body}</mj-body></mjml>"


def test_mjml_becomes_responsive_html() -> None:
    """Columns, buttons and texts become tables that mail clients understand, and a text form is made."""
    email = form(mjml=page(TEXT.format("Hi {{ name }}<br>&nbsp;&amp; you")), preheader="P")
    html = email.html or ""
    assert html.startswith("<!doctype html>")
    assert "@media only screen and (min-width:480px)" in html
    assert "Hi {{ name }}<br>&nbsp;&amp; you" in html
    assert email.text == "Hi {{ name }}\n& you\n"
    assert html.index("P&#847;") < html.index("Hi")


COLUMN = "<mj-column><mj-text>{{ i }}</mj-text></mj-column>"


def looped(inside: str) -> str:
    return "{% for i in items %}" + inside + "{% endfor %}"


@pytest.mark.parametrize(
    "body",
    [
        looped(f"<mj-section>{COLUMN}</mj-section>"),
        f"<mj-section>{looped(COLUMN)}</mj-section>",
        f"<mj-section><mj-column>{looped('<mj-text>{{ i }}</mj-text>')}</mj-column></mj-section>",
        TEXT.format(looped("{{ i }} ")),
        TEXT.replace("mj-text", "mj-table").format(looped("<tr><td>{{ i }}</td></tr>")),
        f"<mj-wrapper>{looped(f'<mj-section>{COLUMN}</mj-section>')}</mj-wrapper>",
        f"<mj-section><mj-group>{looped(COLUMN)}</mj-group></mj-section>",
        f"<mj-hero>{looped('<mj-text>{{ i }}</mj-text>')}</mj-hero>",
        f"<mj-raw>{looped('<p>{{ i }}</p>')}</mj-raw>",
    ],
    ids=["sections", "columns", "texts", "in a text", "rows", "wrapper", "group", "hero", "raw"],
)
def test_statements_stay_around_what_they_repeat(body: str) -> None:
    """A loop may go around sections, columns, texts and rows."""
    email = rendered(compiled(mjml=page(body)), {"items": ["one", "two"]})
    assert [word for word in re.split(r"\W", email.html or "") if word in {"one", "two"}] == ["one", "two"]
    assert (email.text or "").split() == ["one", "two"]


def test_expressions_in_attributes_are_filled_in() -> None:
    """Links, images and colours may come from variables."""
    body = (
        "<mj-section><mj-column><mj-button href='{{ url }}' background-color='{{ brand }}'>Go</mj-button>"
        "<mj-image src='{{ image }}' alt='{{ alt|default(\"x > y\") }}' /></mj-column></mj-section>"
    )
    html = (
        rendered(compiled(mjml=page(body)), {"url": "https://u", "brand": "#123456", "image": "i.png"}).html
        or ""
    )
    assert 'href="https://u"' in html
    assert "background:#123456" in html
    assert 'alt="x &gt; y"' in html


def test_partials_are_mjml_before_translation() -> None:
    """Layouts and partials of MJML are put in place first, and translated with the rest."""
    partials = {
        "base": page("{% block main %}{% endblock %}{% include 'footer' %}"),
        "footer": TEXT.format("{{ company }}"),
    }
    source = "{% extends 'base' %}{% block main %}" + TEXT.format("Hi") + "{% endblock %}"
    assert form(partials, mjml=source).text == "Hi\n\n{{ company }}\n"


def test_styles_are_inlined_where_mjml_says_so() -> None:
    """`inline="inline"` is inlined, also in tables with loops; other styles stay a sheet."""
    head = "<mj-style inline='inline'>.a { color: {{ brand }} }</mj-style><mj-style>.a { top: 0 }</mj-style>"
    table = "<mj-table>{% for i in items %}<tr class='a'><td>{{ i }}</td></tr>{% endfor %}</mj-table>"
    html = form(mjml=page(f"<mj-section><mj-column>{table}</mj-column></mj-section>", head)).html or ""
    assert "{% for i in items %}<tr style=\"color: {{ brand }}\" class='a'>" in html.replace(
        'class="a"', "class='a'"
    )
    assert ".a { top: 0 }" in html
    assert "top: 0" not in html.replace(".a { top: 0 }", "")


def test_no_font_is_fetched_unasked() -> None:
    """The translated page asks no third party for anything."""
    html = form(mjml=page(TEXT.format("x"))).html or ""
    assert not re.search(r"(?:src|href|url\()[=\"']*https?:", html)


@pytest.mark.parametrize(
    ("mjml", "words"),
    [
        ("nope", "line 1: syntax error; MJML is XML"),
        (page("\n<mj-foo/>"), "line 2: mj-foo is not a supported element"),
        (
            page("\n<mj-include path='/etc/passwd'/>"),
            "line 2: mj-include is not a supported element. Use {% include %} instead",
        ),
        (page(TEXT.format("\n\na < b")), "line 3: not well-formed (invalid token); MJML is XML"),
        (page("<mj-section>\n<mj-column></mj-section>"), "line 2: mismatched tag; MJML is XML"),
        (page("{{ '\n' }}\n" + TEXT.format("<mj-text>x")), "line 3: mismatched tag; MJML is XML"),
        (
            page("", "\n{% if a %}{% endif %}"),
            "line 2: MJML ignores {% if a %} in this place. Put it in an mj-raw or a text element",
        ),
        ("", "line 1: no element found; MJML is XML"),
    ],
)
def test_mjml_that_is_wrong_is_named_by_its_line(mjml: str, words: str) -> None:
    """What MJML does not understand, or would lose, is a fault with the line in the source."""
    assert faults(mjml=mjml) == {"$.content.en.email.mjml": f"email.mjml (en), {words}"}


def test_elements_nested_too_deep_are_refused() -> None:
    """MJML that would exhaust the translator's stack is a fault with its line."""
    deep = "<mj-wrapper>\n" * 3_000 + "</mj-wrapper>" * 3_000
    assert faults(mjml=f"<mjml><mj-body>{deep}</mj-body></mjml>") == {
        "$.content.en.email.mjml": "email.mjml (en), line 100: elements are nested more than 100 levels deep"
    }


def in_column(inside: str) -> str:
    return f"<mj-section><mj-column>{inside}</mj-column></mj-section>"


@pytest.mark.parametrize(
    "element",
    [
        "<mj-text>@</mj-text>",
        "<mj-button>@</mj-button>",
        "<mj-raw>@</mj-raw>",
        "<mj-table><tr><td>@</td></tr></mj-table>",
        "<mj-text><pre>@</pre></mj-text>",
    ],
)
def test_white_space_between_elements_is_kept(element: str) -> None:
    """Two elements on two lines do not become one word, in the HTML or in the text."""
    mjml = page(in_column(element.replace("@", "<b>{{ count }}</b>\n  <i>{{ price }}</i>")))
    email = rendered(compiled(mjml=mjml), {"count": 2, "price": 15})
    assert "<b>2</b>\n  <i>15</i>" in str(email.html)
    assert str(email.text).split() == ["2", "15"]


@pytest.mark.parametrize(
    ("inside", "is_kept"),
    [("<p class='{{ kind }}'>x</p>", True), ("{{ note|safe }}", True), ("<p class='a'>{{ x }}</p>", False)],
)
def test_inline_styles_stay_for_elements_that_vary(inside: str, is_kept: bool) -> None:
    """The rules of `inline="inline"` also stay a style sheet, if they cannot be copied into each element."""
    mjml = page(TEXT.format(inside), "<mj-style inline='inline'>.a { color: red }</mj-style>")
    assert ("<style>.a { color: red }</style></head>" in str(form(mjml=mjml).html)) == is_kept


@pytest.mark.parametrize(
    ("inside", "words"),
    [
        ("<mj-image src='a.png' width='{{ w }}px' />", "has {{ w }} where MJML ignores it"),
        ("{% from 'parts' import button %}{{ button(url) }}", "sends <mj-button> as it is"),
        ("<!-- <mj-button>Old</mj-button> --><mj-image src='{{ a }}' />{% include 'line' %}", None),
    ],
)
def test_warnings_about_mjml_that_is_not_compiled(inside: str, words: str | None) -> None:
    """Publishing warns if MJML drops an expression, or if an MJML element would reach the reader."""
    partials = {
        "parts": "{% macro button(url) %}<mj-button href='{{ url }}'>Go</mj-button>{% endmacro %}",
        "line": "<mj-divider />",
    }
    warnings = compile_content(content(mjml=page(in_column(inside))), partials).warnings
    assert [(one.code, words in one.message) for one in warnings] == [("not_compiled", True)] * bool(words)


@pytest.mark.parametrize(
    ("inside", "html"),
    [
        ("<mj-text><p style='top:0;\n font:\"A\"'>x</mj-text>", "<p style='top:0;\n font:\"A\"'>x"),
        ("<mj-table><tr><td/></tr></mj-table>", "<tr><td></td></tr>"),
        ("<mj-image src='a.png' alt='\"5\xa0€\"\nनमस्ते' />", 'alt="&quot;5\xa0€&quot;\nनमस्ते"'),
        ("<mj-text>{% if a %}<b>{% else %}<i>{% endif %}x</mj-text>", "<b>{% else %}<i>"),
    ],
)
def test_html_and_attributes_stay_as_written(inside: str, html: str) -> None:
    """Line breaks, quotes and combining marks get no backslash, and HTML need not be XML."""
    assert html in str(form(mjml=page(in_column(inside))).html)


@pytest.mark.parametrize("gap", [" ", "\t", " \n", "\r\n  "])
def test_any_white_space_may_stand_between_mjml_elements(gap: str) -> None:
    """Spaces at the end of a line, and the line ends of Windows, are not an error."""
    assert form(mjml=page(TEXT.format("x"), "<mj-title>t</mj-title>").replace("><", f">{gap}<")).text == "x\n"


def test_links_of_a_navbar_stand_apart() -> None:
    """The labels of a navbar do not become one word."""
    links = "<mj-navbar-link>Terms</mj-navbar-link><mj-navbar-link>Privacy</mj-navbar-link>"
    assert form(mjml=page(in_column(f"<mj-navbar>{links}</mj-navbar>"))).text == "Terms Privacy\n"


def test_names_of_classes_and_fonts_may_have_any_letters() -> None:
    """An `mj-class` and an `mj-font` apply if their names are not ASCII."""
    source = (
        '<mjml><mj-head><mj-attributes><mj-class name="grün" color="green"/></mj-attributes>'
        '<mj-font name="Söhne" href="https://fonts.example/a.css"/></mj-head><mj-body><mj-section><mj-column>'
        '<mj-text mj-class="grün" font-family="Söhne, Arial">x</mj-text></mj-column></mj-section></mj-body>'
        "</mjml>"
    )
    html = str(rendered(compiled(mjml=source)).html)
    assert "color:green" in html
    assert "https://fonts.example/a.css" in html


def test_warning_about_a_condition_around_a_style() -> None:
    """MJML collects its styles whatever stands around them, so publishing warns."""
    head = "<mj-raw>{% if a %}</mj-raw><mj-style>p { color: red }</mj-style><mj-raw>{% endif %}</mj-raw>"
    [warning] = compile_content(content(mjml=page(TEXT.format("Hi"), head)), {}).warnings
    assert "a condition around <mj-style>" in warning.message


def test_condition_in_a_value_leaves_other_rules_inlined() -> None:
    """Only a statement between rules keeps an inline style sheet from being inlined."""
    sheet = "i { color: {% if a %}{{ c }}{% else %}red{% endif %} } b { top: 0 }"
    mjml = page(TEXT.format("<b>Hi</b>"), f"<mj-style inline='inline'>{sheet}</mj-style>")
    assert re.search(r'<b style="top: ?0', str(form(mjml=mjml).html))
