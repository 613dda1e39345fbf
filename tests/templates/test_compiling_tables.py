"""In the generated text, a figure stays in the column of its heading."""

import pytest

from templates.compiling import compiled, form, rendered
from tidings.rendering.plaintext.conversion import text_from_rendered_html
from tidings.rendering.weight import NEVER, max_light_bytes

HEAD = "<tr><th>Item</th><th>Out</th><th>In</th></tr>"
VALUES = {"empty": "", "zero": 0, "no": False, "cells": ["Pay", " ", 20]}
ROWS = {
    "<td>Pay</td><td></td><td>20</td>": "Pay [ ] 20",
    "<td>&nbsp;</td><td><b> </b></td><td>20</td>": "[ ] [ ] 20",
    "<td colspan='2'></td><td>20</td>": "[ ] [ ] 20",
    "<td colspan='2'>Total</td><td>20</td>": "Total 20",
    "<td>Rent</td><td>20</td><td>{{ empty }}</td>": "Rent 20",
    "<td>Pay</td><td hidden></td><td>1</td><td>20</td>": "Pay 1 20",
    "<td>Pay</td><td>{{ empty }}</td><td>20</td>": "Pay [ ] 20",
    "<td>{{ empty }} {{ empty }}</td><td>{{ zero }}</td><td>20</td>": "[ ] 0 20",
    "<td>{{ 'Pay' if no }}</td><td>{{ empty }} EUR</td><td>20</td>": "[ ] EUR 20",
    "<td>Pay</td><td>{% if no %}1{% endif %}</td><td>20</td>": "Pay [ ] 20",
    "{% for cell in cells %}<td>{{ cell }}</td>{% endfor %}": "Pay [ ] 20",
    "<td>&#123;</td><td></td><td>20</td>": "{ [ ] 20",
    "<td></td><td></td><td></td></tr><tr><td>Rent</td>": "Rent",
}


@pytest.mark.parametrize(("row", "text"), ROWS.items())
def test_empty_cell_keeps_its_column(row, text):
    """An empty cell before a filled one is marked, also if a value leaves it empty, in HTML and in MJML."""
    rows = f"{HEAD}<tr>{row}</tr>"
    column = f"<mj-section><mj-column><mj-table>{rows}</mj-table></mj-column></mj-section>"
    for source in ({"html": f"<table>{rows}</table>"}, {"mjml": f"<mjml><mj-body>{column}</mj-body></mjml>"}):
        email = rendered(compiled(**source), VALUES)
        for found in (email.text, text_from_rendered_html(email.html)):
            assert [line.split() for line in found.splitlines()] == [["Item", "Out", "In"], text.split()]


@pytest.mark.parametrize(
    ("html", "text"),
    [
        ("<table><thead><tr><td>a<td>b</thead><tr><td><td>1</table>", "a b\n[ ] 1"),
        ("<table><tr><th>a<th width=9><th>b<tr><td>1<td width=9><td>2</table>", "a b\n1 2"),
        ("<table><tr><td>a<td>b<tr><td><td>1</table>", "a b\n1"),
        ("<table><tr><th colspan=2>a<tr><td width=9><td>1</table>", "a\n1"),
        ("<table><tr><th>a<th>b<tr><th><img src=a.png><th>1</table>", "a b\n1"),
        ("<table role=presentation><tr><th>a<th>b<tr><td><td>1</table>", "a b\n1"),
        ("<table><tr><th>a<th>b<tr><td><table><tr><td><td>1</table><td>2</table>", "a b\n\n1\n\n2"),
    ],
)
def test_only_columns_with_a_heading_are_marked(html, text):
    """Spacer cells and layout tables get no marks."""
    assert form(html=html).text == f"{text}\n"


def test_cell_is_evaluated_once():
    """A cell that only names a new group gets no mark beside that name."""
    row = "<tr><td>{{ group if loop.changed(group) }}</td><td>1</td></tr>"
    email = compiled(html=f"<table>{HEAD}{{% for group in groups %}}{row}{{% endfor %}}</table>")
    assert rendered(email, {"groups": ["A", "A"]}).text == "Item Out In\nA 1\n[ ] 1\n"


def test_rows_from_a_loop_stay_cheap():
    """The text of an ordinary table is generated only once, and needs no separate process."""
    row = "<tr><td>{{ r.a }} {{ r.b }}</td><td>{{ r.c|number if r.c }}</td><td>{{ r.d }}</td></tr>"
    email = form(html=f"<table>{HEAD}{{% for r in rows %}}{row}{{% endfor %}}</table>")
    assert not email.text_late
    assert max_light_bytes(email.text) != NEVER
