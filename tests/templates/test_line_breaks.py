"""A text of several lines keeps them in an email, and stays text."""

import re

import pytest

from templates.compiling import compiled, faults, rendered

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
