"""A text of several lines keeps them in an email, and stays text."""

import re

import pytest

from templates.compiling import compiled, faults, rendered
from tidings.rendering import RenderError

FILTER = r'replace("\n", "<br>"|safe)'
TAG = f"{{{{ comment|{FILTER} }}}}"
MJML = "<mjml><mj-body><mj-section><mj-column><mj-text>%s</mj-text></mj-column></mj-section></mj-body></mjml>"


@pytest.mark.parametrize("name", ["nl2br", "linebreaks", "linebreaksbr", "newline_to_br"])
def test_filters_of_other_languages_name_the_safe_form(name):
    """The error for an unknown filter for line breaks says what to write instead."""
    assert FILTER in faults(html=f"{{{{ comment|{name} }}}}")["$.content.en.email.html"]


@pytest.mark.parametrize("end", ["\n", "\r\n"])
@pytest.mark.parametrize("source", [{"html": f"<p>{TAG}</p>"}, {"markdown": TAG}, {"mjml": MJML % TAG}])
def test_line_breaks_are_the_only_markup(source, end):
    """The HTML and the generated text have the lines, and the user's own HTML is escaped."""
    template = compiled(**source)
    for other in ("a text", None):
        email = rendered(template, {"comment": f"Try <b>{end}Save & go<br>", "other": other})
        assert re.search(r"Try &lt;b&gt;\s*<br>Save &amp; go&lt;br&gt;", email.html)
        assert "Try <b>\nSave & go<br>" in email.text


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("place", ["…", "# …", "- **…**", "> …", "|a|\n|-|\n|…|", "[…](https://a.bc)"])
def test_markdown_keeps_the_lines_of_a_value(place, end):
    """A value needs no filter anywhere in the text, and its own HTML stays text."""
    template = compiled(markdown=place.replace("…", "{{ comment }}"))
    email = rendered(template, {"comment": f"Try <b>{end}{end}Save & go"})
    assert "Try &lt;b&gt;<br>\n<br>\nSave &amp; go" in email.html
    assert re.search("(?s)Try.*go", email.text)[0].splitlines() == ["Try <b>", "", "Save & go"]


@pytest.mark.parametrize(
    "markdown",
    [
        TAG,
        r'{{ comment|replace("\n", "<br>\n"|safe) }}',
        f"{{% set lines = comment|{FILTER} %}}{{{{ lines }}}}",
        "{% set lines %}{{ comment }}{% endset %}{{ lines }}",
        "{% macro quote(words) %}{{ words }}{% endmacro %}{{ quote(comment) }}",
        r'{{ comment|split("\n")|join("\n") }}',
    ],
)
def test_each_line_break_counts_once(markdown):
    """A value that passes a filter, a variable or a macro gets no second break."""
    email = rendered(compiled(markdown=markdown, category="security"), {"comment": "One\nTwo"})
    assert re.search(r"One<br>\s*Two", email.html)
    assert "One\nTwo" in email.text


@pytest.mark.parametrize(
    "markdown",
    ["```\n{{ v }}\n```", "![{{ v }}](https://a.bc/d.png)", '[a](https://a.bc "{{ v }}")', "{{ h|safe }}"],
)
def test_places_without_breaks(markdown):
    """Code, attributes, HTML from `safe`, the title and the layout get no `<br>`."""
    layout = "<title>{% block title %}{% endblock %}</title><div>{% block body %}{% endblock %}{{ v }}</div>"
    template = compiled({"email-layout": layout}, subject="{{ v }}", markdown=markdown, category="security")
    assert "<br>" not in rendered(template, {"v": "One\nTwo", "h": "<b>One</b>\n<b>Two</b>"}).html


@pytest.mark.parametrize("order", [{}, {"note": None}])
def test_missing_value_stays_an_error(order):
    """Keeping lines does not turn a missing value or a null into an empty text."""
    with pytest.raises(RenderError) as raised:
        rendered(compiled(markdown="{{ order.note }}"), {"order": order})
    assert [fault.variable for fault in raised.value.faults] == ["order.note"]


def test_lines_do_not_lower_the_limits():
    """The work for line breaks does not count against the limits on steps and length."""
    template = compiled(markdown="{% for one in many %}{{ one }}{% endfor %}", category="security")
    assert rendered(template, {"many": ["x" * 50] * 15_000}).html.count("x" * 50) == 15_000
