"""Generates ordinary MJML documents, on one line or indented as formatters write them.

In the patterns, `_` is a gap, `@` text, `%` text without links, `#` a block of HTML, and `$` an element.
"""

# ruff: noqa: S311 - no secrets

from random import choice, choices, randint

WORDS = [
    "Order",
    "2",
    "15 EUR",
    "Größe",
    "&amp;",
    "&nbsp;",
    "5\xa0€",
    "it's",
    '"so"',
    "a &lt; b",
    "🎉",
    "R&D",
    "5 > 4",
]
GAPS = ["", "", " ", "  ", "\n", "\n    ", "\t", "\r\n"]
URLS = [
    "https://shop.example/a",
    "https://shop.example/?a=1&amp;b=2",
    "https://shop.example/?a=1&b=2",
    "tel:+4930123",
]
INLINE = ["<b>@</b>", "<em>@</em>", '<span class="a">@</span>', '<a href="URL">@</a>', "<sup>@</sup>"]
EMPTY = [
    "<br>",
    "<br />",
    '<img src="URL" alt="A picture">',
    "<!-- a note -->",
    "<span> </span>",
    "<span>\xa0</span>",
]
BLOCKS = ["<p>@</p>", "<h2>@</h2>", "<pre>@</pre>", "<ul>_<li>@</li>_<li>@</li>_</ul>", "@"]
ELEMENTS = [
    "<mj-text>_#_#_</mj-text>",
    '<mj-text mj-class="small" align="right">@</mj-text>',
    '<mj-button href="URL">_%_</mj-button>',
    "<mj-button>%</mj-button>",
    '<mj-image src="URL" alt="Our\xa0shop,\n नमस्ते" width="200px" />',
    '<mj-image src="URL" href="URL" />',
    "<mj-table>_<tr>_<th>@</th>_</tr>_<tr>_<td>@</td>_<td>@</td>_</tr>_</mj-table>",
    "<mj-raw>_<div>@</div>_</mj-raw>",
    "<mj-raw>%</mj-raw>_<mj-raw>%</mj-raw>",
    "<mj-divider />",
    '<mj-spacer height="20px" />',
    "<!-- a note -->",
    '<mj-navbar>_<mj-navbar-link href="URL">%</mj-navbar-link>_</mj-navbar>',
    "<mj-navbar><mj-navbar-link>%</mj-navbar-link>_<mj-navbar-link>%</mj-navbar-link></mj-navbar>",
    '<mj-navbar base-url="https://shop.example">_<mj-navbar-link href="/a">%</mj-navbar-link>_</mj-navbar>',
    '<mj-social>_<mj-social-element name="github" href="URL">%</mj-social-element>_</mj-social>',
    '<mj-social>_<mj-social-element name="facebook" href="URL">%</mj-social-element>_</mj-social>',
    '<mj-social>_<mj-social-element name="x" href="URL" />_<mj-social-element src="URL" />_</mj-social>',
    (
        "<mj-accordion>_<mj-accordion-element>_<mj-accordion-title>%</mj-accordion-title>_"
        "<mj-accordion-text>@</mj-accordion-text>_</mj-accordion-element>_</mj-accordion>"
    ),
    '<mj-carousel>_<mj-carousel-image src="URL" href="URL" />_<mj-carousel-image src="URL" />_</mj-carousel>',
]
COLUMN = "<mj-column>_$_$_</mj-column>"
SECTIONS = [
    f"<mj-section>_{COLUMN}_</mj-section>",
    f'<mj-section full-width="full-width" background-color="white">_{COLUMN}_{COLUMN}_</mj-section>',
    f"<mj-section>_<mj-group>_{COLUMN}_{COLUMN}_</mj-group>_</mj-section>",
    f"<mj-wrapper>_<mj-section>_{COLUMN}_</mj-section>_</mj-wrapper>",
    "<mj-hero>_$_</mj-hero>",
]
HEADS = [
    "",
    "<mj-title>Your order</mj-title>_<mj-preview>It is on its way</mj-preview>",
    '<mj-attributes>_<mj-class name="small" color="red" />_<mj-all font-family="Arial" />_</mj-attributes>',
    '<mj-style inline="inline">.a { color: red }</mj-style>',
]


def document() -> str:
    sections = "_".join(choices(SECTIONS, k=randint(1, 2)))
    return _filled(f"<mjml>_<mj-head>_{choice(HEADS)}_</mj-head>_<mj-body>_{sections}_</mj-body>_</mjml>")


def _filled(pattern: str) -> str:
    first, *others = pattern.split("URL")
    return "".join(map(_part, first + "".join(choice(URLS) + one for one in others)))


def _part(sign: str) -> str:
    if sign == "_":
        return choice(GAPS)
    if sign in "#$":
        return _filled(choice(BLOCKS if sign == "#" else ELEMENTS))
    if sign not in "@%":
        return sign
    inline = [one.replace("@", f"_{choice(WORDS)}_") for one in INLINE if sign == "@" or "URL" not in one]
    return _filled("_".join(choices([*WORDS, *EMPTY, *inline * 3], k=randint(1, 4))))
