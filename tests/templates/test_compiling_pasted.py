"""Sources as they come out of mail programs, word processors and editors of HTML."""

import pytest

from templates.compiling import compiled, faults, rendered

WORD = """\ufeff<html xmlns:o="urn:schemas-microsoft-com:office:office">\r
<!--[if gte mso 9]><xml><o:AllowPNG/></xml><![endif]-->\r
<p class=MsoNormal>Dear {{<span\r
class=SpellE>first_name</span>}}, it\u2019s “spring”<o:p></o:p></p>\r
</html>\r
"""


@pytest.mark.parametrize(
    "tag",
    [
        "{{<b>name</b>}}",
        "{{ name<br> }}",
        "{{&nbsp;name&nbsp;}}",
        "{{\u00a0name\u00a0}}",
        "{{ name|default(“you”) }}",
        "{{ name|default(&quot;you&quot;) }}",
        "{% if count &gt; 1 %}{{ name }}{% endif %}",
        "{% if name == \u2018Ada\u2019 %}Ada{% endif %}",
    ],
)
def test_tags_are_read_as_editors_leave_them(tag):
    """Markup, entities and typographic quotes inside a tag do not keep it from being filled in."""
    email = rendered(compiled(html=f"<p>{tag}!</p>", subject=tag), {"name": "Ada", "count": 2})
    assert (email.subject, email.text) == ("Ada", "Ada!\n")


def test_a_letter_from_word_is_an_email():
    """Tags that the spelling check has marked are filled in, and the words keep their quotes."""
    email = rendered(compiled(html=WORD), {"first_name": "Ada"})
    assert email.text == "Dear Ada, it\u2019s “spring”\n"


@pytest.mark.parametrize(
    "source",
    [
        '{{ name|default("“<b>you</b>”&nbsp;")|safe }}',
        "{% raw %}{{ “name” }}{% endraw %}",
        '{% if least <breadth and depth> 1 %}{{ "</b>" }}{% endif %}',
    ],
)
def test_readable_tags_stay_as_they_are(source):
    """A text in straight quotes, and what stands in a raw block, is the author's."""
    email = compiled(subject=source, text="t").forms["en"].email
    assert email.subject == source


def test_html_is_distinguished_from_mjml():
    """HTML that is given as MJML is refused with a hint."""
    assert "For HTML, use `html`" in faults(mjml="<p>Hello</p>")["$.content.en.email.mjml"]
