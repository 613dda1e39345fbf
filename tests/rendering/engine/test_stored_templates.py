"""Stored templates keep their results. Each case here has another result in minijinja 3.1."""

import pytest

from tidings.contracts.email import RenderedEmail
from tidings.rendering import Renderer

VALUES = {
    "street": "Mill & Main",
    "town": "Leeds",
    "offers": [{"name": "first", "price": 5}, {"name": "last", "price": 5}],
    "nothing": None,
    "rows": [{"id": number} for number in range(40_000)],
}


@pytest.mark.parametrize(
    ("source", "html"),
    [
        ("{{ (street|e ~ '<br>' ~ town|e)|safe }}", "Mill &amp; Main<br>Leeds"),
        ("{% set bold %}<b>{{ town }}</b>{% endset %}{{ (bold ~ '<br>')|safe }}", "<b>Leeds</b><br>"),
        ("{{ (offers|max(attribute='price')).name }}", "last"),
        ("[{{ nothing|reverse|join }}]", "[]"),
        ("{{ 2.0 is divisibleby 0 }}", "False"),
        ("{{ rows|tojson|length }}", "588890"),
    ],
)
def test_stored_template_keeps_its_result(make_email, source, html):
    """A release of the engine changes neither the escaping, nor a result, nor the number of steps."""
    rendered = Renderer().render(RenderedEmail, make_email(html=source), VALUES, ["en"])
    assert rendered.html == html
