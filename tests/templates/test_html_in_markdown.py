"""HTML in the Markdown of an email: `<br>` is a line break, and an end tag is refused."""

import re

import pytest

from templates.compiling import compiled, content, faults, rendered
from templates.test_compiling_markdown import FIELD, body
from tidings.templates.compiling.lost_cells import has_lost_cells

TABLE = "|Item|Price|\n|-|-|\n|…|4|"


@pytest.mark.parametrize(
    ("typed", "html"),
    [
        ("<your name> </3", "<p>&lt;your name&gt; &lt;/3</p>"),
        ("a<br>b<BR/>c<br />d</br>e", "<p>a<br>b<br>c<br>d<br>e</p>"),
        ("a<br>\nb<br>  \n<br>\nc", "<p>a<br>b<br><br>c</p>"),
        ("[a<br>b](tel:1)", '<p><a href="tel:1">a<br>b</a></p>'),
        ("\\<br> &lt;/b> \\</b>", "<p>&lt;br&gt; &lt;/b&gt; &lt;/b&gt;</p>"),
        ("`<br></b>`\n```\n</td>\n```", "<p><code>&lt;br&gt;&lt;/b&gt;</code></p><pre>&lt;/td&gt;</pre>"),
        ("<!-- <b>a</b> -->{{ '</b>' }}", "<p>&lt;/b&gt;</p>"),
    ],
)
def test_break_or_text(typed, html):
    """Only `<br>` is read as HTML. In code, in values and after a backslash, every tag is text."""
    assert body(typed) == html


def test_break_in_a_cell():
    """`<br>` breaks the line in a table's cell, and the plain text has no tag either."""
    email = rendered(compiled(markdown=TABLE.replace("…", "Tea<br>100 g"), category="security"))
    assert "Tea<br>100 g" in email.html
    assert re.search(r"Tea\s+100 g", email.text)


@pytest.mark.parametrize(
    ("typed", "line", "tag"),
    [
        ("<table>\n<tr><td>Tea</td></tr>\n</table>", 2, "</td>"),
        ("a<br>b\n\n- **<b>c</B >**", 3, "</B >"),
        (TABLE.replace("…", "<my-tag>b</my-tag>"), 3, "</my-tag>"),
    ],
)
def test_end_tag_is_refused(typed, line, tag):
    """Readers would see the tags of an HTML element, so the error names the line, and partials."""
    message = faults(markdown=typed)[FIELD]
    assert f"line {line}: readers would see {tag}" in message
    assert "partial" in message


@pytest.mark.parametrize("cell", ["Tea<br>100 g", "<b>Tea</b>"])
def test_stored_tags_are_not_lost_cells(cell):
    """A stored version that shows the tags as text has all its cells."""
    stored = compiled(markdown=TABLE.replace("…", cell.replace("<", "\\<")))
    assert not has_lost_cells(content(markdown=TABLE.replace("…", cell)).content, stored.forms, {})
