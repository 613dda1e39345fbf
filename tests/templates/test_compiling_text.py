import pytest
from hypothesis import given
from hypothesis import strategies as st

from templates.compiling import compiled, form, rendered
from tidings.rendering.plaintext.conversion import text_from_rendered_html


@pytest.mark.parametrize(
    ("html", "text"),
    [
        (
            "<h1>Hi {{ name }}</h1><p>One\n two</p><p>Three &amp; four</p>",
            "Hi {{ name }}\n\nOne two\n\nThree & four",
        ),
        ("a<br>b<div>c</div>d<hr>e", "a\nb\nc\nd\n---\ne"),
        ('<a href="{{ url }}">Click</a>.', "Click ({{ url }})."),
        ("<a href=https://x.example/?a=1&amp;b=2>Go</a>", "Go (https://x.example/?a=1&b=2)"),
        ("<a href='https://x.example'>https://x.example</a>", "https://x.example"),
        ("<a href='mailto:a@x.example'>a@x.example</a> <a href='#top'>Up</a>", "a@x.example Up"),
        ("<a href='https://x.example'><img src=x alt='Our logo'></a>", "Our logo (https://x.example)"),
        ("<a href='https://x.example'><img src=x></a>", "https://x.example"),
        ("<ul><li>a</li><li>b<ul><li>c</li></ul></li></ul>d", "- a\n- b\n- c\n\nd"),
        ("<ol><li>a<li>b</ol>", "1. a\n2. b"),
        ("<table><tr><th>a</th><td>b</td></tr><tr><td>c</td></tr></table>", "a b\nc"),
        ("<head><title>t</title><body><style>p{}</style><p hidden>x</p>y", "y"),
        ("<div style='display: none'><b>x<br></b></div><!-- z -->y", "y"),
        (
            "<p>Hello&nbsp;{{ name }}, total:&nbsp;<b>5 EUR</b>&#160;<i>net</i></p>",
            "Hello {{ name }}, total: 5 EUR net",
        ),
        ("<p>a</p><p>&nbsp;</p><p>b</p>", "a\n\nb"),
        (
            "<p>Run</p><pre>\nmake up\n  <b>make</b> test\n\nexit\n</pre><p>and wait\nfor it</p>",
            "Run\n\nmake up\n  make test\n\nexit\n\nand wait for it",
        ),
        (
            "a<pre>{% for l in ls %}{{ l }}\n{% endfor %}</pre>b",
            "a\n\n{% for l in ls %}{{ l }}\n{% endfor %}\nb",
        ),
        ("<div style='white-space: pre-line'>1 High Street\n   London</div>UK", "1 High Street\nLondon\nUK"),
        ("tick {{ '✓' }} 🎉 שלום", "tick {{ '✓' }} 🎉 שלום"),
        (
            "<!doctype html><!-- {% if true %} --><p>x</p><!-- {% endif %} -->",
            "{% if true %}x\n\n{% endif %}",
        ),
        ("19<sup>99</sup> H<sub>2</sub>O 1<sup>st</sup>", "19⁹⁹ H₂O 1st"),
        ("19<sup>{{ cents }}</sup>, now", "19^{{ cents }}, now"),
        ("<s>29.99</s> 19.99 Donau&shy;dampf", "~~29.99~~ 19.99 Donaudampf"),
        ("<div style='max-height:0;overflow:hidden'>Preview&#847;</div>x", "x"),
        ("<div style='font-size:0'>x</div><p style='opacity:0.9'>y</p>", "x\n\ny"),
        ("<style>.preview{display:none}</style><p class='preview'>Preview</p>x", "x"),
        ("{# note #}a&#123;&#123; b }}", 'a{{ "{" }}{{ "{" }} b }}'),
    ],
)
def test_text_reads_as_the_page_does(html: str, text: str) -> None:
    """Blocks stand apart, links keep their address, lists their bullets, and what is hidden stays hidden."""
    assert form(html=html).text == f"{text}\n"


@pytest.mark.parametrize(
    ("html", "marks"),
    [
        ("<ol start='4'><li>x</li><li>x</li><li value='9'>x</li><li>x</li></ol>", "4. 5. 9. 10."),
        ("<ol reversed><li>x<li>x<li>x</ol>", "3. 2. 1."),
        ("<ol type='a' start='26'><li>x</li><li>x</li></ol>", "z. aa."),
        ("<ol type='I'><li>x</li><li value='1999'>x</li></ol>", "I. MCMXCIX."),
        ("<style>ol{list-style-type:lower-roman}</style><ol start='4'><li>x</li></ol>", "iv."),
        ("<ol style='list-style:none'><li>x</li></ol>", "-"),
        ("<ol><li>x<ol type='A'><li>x</li></ol></li><li>x</li></ol>", "1. A. 2."),
        ("<ol start='3'><li>x</li>{% for i in items %}<li>x</li>{% endfor %}</ol>", "3. 4. 5."),
        ("<ol>{% for i in items %}<li>x</li>{% endfor %}<li>x</li></ol>", "1. 2. 3."),
        ("<ol>{% for i in items %}{% if i %}<li>x</li>{% endif %}{% endfor %}</ol>", "1. 2."),
        ("<ol>{% if items %}<li>x</li>{% endif %}<li>x</li></ol>", "1. 2."),
        ("<ol>{% for i in items %}<li value='{{ i }}'>x</li>{% endfor %}</ol>", "7. 8."),
        ("<ol start='{{ items[0] }}'><li>x</li></ol>", "7."),
    ],
)
def test_numbers_of_lists(html: str, marks: str) -> None:
    """Items have the numbers that browsers show, also if the values decide them."""
    text = rendered(compiled(html=html), {"items": [7, 8]}).text or ""
    assert [line.removesuffix(" x") for line in text.strip().splitlines()] == marks.split()


def test_loops_and_branches_leave_no_gaps() -> None:
    """Items of a loop stand one a line, and a branch not taken leaves no hole."""
    html = (
        "<p>Order</p><ul>{% for i in items %}<li>{{ i }}</li>{% endfor %}</ul>"
        "{% if note %}<p>{{ note }}</p>{% else %}<p>No note</p>{% endif %}"
        "<p>Hi{%- if x %}, {{ x }}{% endif -%} !</p>"
    )
    template = compiled(html=html)
    assert rendered(template, {"items": ["a", "b"], "note": "N", "x": "Ada"}).text == (
        "Order\n\n- a\n- b\n\nN\n\nHi, Ada!\n"
    )
    assert (
        rendered(template, {"items": ["a"], "note": "", "x": ""}).text == "Order\n\n- a\n\nNo note\n\nHi!\n"
    )


def test_given_text_is_used_as_it_is() -> None:
    """A text form of the author's own is never replaced."""
    email = form(html="<p>x</p>", text=" own\n\n\n")
    assert (email.text, email.text_made) == (" own\n\n\n", False)
    assert form(html="<p>x</p>").text_made


@given(words=st.lists(st.text(st.characters(categories=("L", "N")), min_size=1), min_size=1))
def test_no_word_of_the_page_is_lost(words: list[str]) -> None:
    """Every word of the page is in its text form, in its order."""
    tags = ["<p>", "</p>", "<ul><li>", "<td>", "<br>", "</a>", "<a href='#'>", "{% if true %}", "{% endif %}"]
    html = "{% if true %}".join(f"{tags[at % 7]}{word} " for at, word in enumerate(words))
    html += "{% endif %}" * (len(words) - 1)
    text = rendered(compiled(html=html)).text or ""
    kept = [word for word in text.split() if word != "-"]
    assert kept == [part for word in words for part in word.split()]


BUTTON = '{% macro button(url, label) %}<a class="button" href="{{ url }}">{{ label }}</a>{% endmacro %}'
VALUES = {"yes": True, "no": False, "url": "https://a.example", "note": "<p>Bo's</p>", "cells": [2, 15]}
ONLY_AFTER_RENDERING = {
    '{% if yes %}<a href="{{ url }}">{% else %}<a href="/in">{% endif %}Go</a>': "Go (https://a.example)",
    '<a {% if yes %}href="/a"{% else %}href="/b"{% endif %}>Go</a>': "Go (/a)",
    '<p style="{% if no %}display:none{% endif %}">x</p>': "x",
    "<p {% if yes %}hidden{% endif %}>x</p>y": "y",
    "<p style=\"display:{{ 'none' if yes else 'block' }}\">x</p>y": "y",
    "{% if no %}<div hidden>{% else %}<div>{% endif %}x</div>": "x",
    '{% from "parts" import button %}<p>{{ button(url, "Pay") }}</p>': "Pay (https://a.example)",
    "{% macro line(x) %}<p>{{ x }}</p>{% endmacro %}{{ line(1) }}{{ line(2) }}": "1\n\n2",
    "{{ note|safe }}": "Bo's",
    "{{ note|escape }}": "<p>Bo's</p>",
    "{% autoescape false %}{{ note }}{% endautoescape %}": "Bo's",
    "{% raw %}<b>{{ x }}</b>{% endraw %}": "{{ x }}",
    "<table><tr><th>a</th></tr><tr>{% for c in cells %}<td>{{ c }}</td>{% endfor %}</tr></table>": "a\n2 15",
    "2{% if no %}<p>x</p>{% endif %}<p>15</p>": "2\n\n15",
}


@pytest.mark.parametrize(("html", "text"), ONLY_AFTER_RENDERING.items())
def test_text_follows_the_values(html: str, text: str) -> None:
    """If the values decide which elements there are, the text says what the rendered HTML says."""
    assert rendered(compiled({"parts": BUTTON}, html=html, preheader="Hi"), VALUES).text == f"{text}\n"


@pytest.mark.parametrize(
    "html",
    [
        '<p style="color:{{ brand }}">Hi {{ name|default("e-mail") }}</p><a href="{{ url }}">Go</a>',
        "<table>{% for r in rows %}<tr class='{{ r.kind }}'><td>{{ r.a }}</td></tr>{% endfor %}</table>",
        "<p>a</p>{% if b %}<p>b</p>{% elif c %}<p><a href='{{ c }}'>c</a></p>{% endif %}<p>d</p>",
        "<ol>{% for i in items %}<li>{{ i }}</li>{% endfor %}</ol>{% set n = 1 %}",
    ],
)
def test_ordinary_text_is_made_only_once(html: str) -> None:
    """Loops and conditions around whole elements cost nothing when the email is sent."""
    assert not form(html=html).text_late


MARKUP = st.sampled_from(
    ["a", " ", "{{ url }}", "<br>", "<p>b</p>", "<td>c</td>", "<div>", "</div>", "<li>d", "<b>e</b>"]
) | st.sampled_from(
    ["1", "{{ 2 }}", "<small>3</small>", "<i style='display:block'>4</i>", "<i style='margin:1px'>5</i>"]
)
BLOCKS = [
    "{% if yes %}@{% endif %}",
    "{% if no %}@{% endif %}",
    "{% if yes %}@{% else %}@{% endif %}",
    "{% if no %}@{% else %}@{% endif %}",
    "{% for c in cells %}@{% endfor %}",
    "{% for c in [] %}@{% else %}@{% endfor %}",
    "<p hidden>@</p>@",
    "@@",
]
PAGES = st.recursive(
    MARKUP,
    lambda inside: st.tuples(st.sampled_from(BLOCKS), inside, inside).map(
        lambda parts: parts[0].replace("@", parts[1], 1).replace("@", parts[2])
    ),
    max_leaves=12,
)


@given(html=st.lists(PAGES, min_size=1, max_size=3).map("".join))
def test_text_has_the_words_of_the_rendered_html(html: str) -> None:
    """On every way through its loops and conditions, the text joins, adds and loses no words."""
    email = rendered(compiled(html=html), VALUES)
    assert (email.text or "").split() == text_from_rendered_html(email.html or "").split()
