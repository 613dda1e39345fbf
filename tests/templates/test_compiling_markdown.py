"""Markdown as the source of an email."""

import re
from importlib.resources import files

import pytest

from templates.compiling import compiled, content, faults, form
from tidings.contracts.email import RenderedEmail
from tidings.contracts.templates import TemplateContent
from tidings.rendering import Renderer, RenderError
from tidings.templates.compiling.content import compile_content
from tidings.templates.publishing.advice import compile_with_advice

pytestmark = pytest.mark.expensive

PARTIALS = files("tidings.templates") / "ready_made" / "partials"
FIELD = "$.content.en.email.markdown"
UNSUBSCRIBE = "https://example.com/unsubscribe/abc"
PREFERENCES = "https://example.com/preferences/abc"


@pytest.fixture
def partials():
    """The ready-made layout, with a company's name and address."""
    layout = (PARTIALS / "email-layout.mjml").read_text()
    return {"email-layout": layout, "brand": "Tea Ltd", "postal-address": "5 Leaf Road"}


def sent(template, variables=None, link=UNSUBSCRIBE):
    links = {"unsubscribe_url": link, "preferences_url": PREFERENCES}
    return Renderer().render(RenderedEmail, template, variables or {}, (), links)


def body(markdown, **variables):
    """The rendered HTML of the text alone, without styles and line ends."""
    html = sent(compiled(markdown=markdown, category="security"), variables).html
    return re.search('<div class="markdown">(.*)</div></div>', re.sub(r' style="[^"]*"|\n', "", html))[1]


@pytest.mark.parametrize(
    ("typed", "html"),
    [
        ("# A\r\n**b** _c_\r\nd", "<h1>A</h1><p><strong>b</strong> <em>c</em><br>d</p>"),
        ("a < b & <b>c", "<p>a &lt; b &amp; &lt;b&gt;c</p>"),
        ("2*3 or 4*5, $5* or $6*, a_b_c", "<p>2*3 or 4*5, $5* or $6*, a_b_c</p>"),
        ("•\ta\n•\tb", "<ul><li>a</li><li>b</li></ul>"),
        ("\tIndented\n\u00a0\n[1]: note\n--", "<p>Indented</p><p>[1]: note<br>--</p>"),
        (
            "(https://a.bc/-_d_-?e&f).",
            '<p>(<a href="https://a.bc/-_d_-?e&amp;f">https://a.bc/-_d_-?e&amp;f</a>).</p>',
        ),
        ("**www.a.bc**", '<p><strong><a href="https://www.a.bc">www.a.bc</a></strong></p>'),
        ("[a](a.bc) [b](b@c.de)", '<p><a href="https://a.bc">a</a> <a href="mailto:b@c.de">b</a></p>'),
        ("[a](javascript:b)", "<p>[a](javascript:b)</p>"),
        ('![a "b"](https://a.bc/d.png)', '<p><img src="https://a.bc/d.png" alt="a &quot;b&quot;"></p>'),
        ("{% raw %}`${#a[@]}`{% endraw %}", "<p><code>$&#123;#a[@]}</code></p>"),
        ("{% raw %}{{ a }} <b>{% endraw %}", "<p>&#123;&#123; a }} &lt;b&gt;</p>"),
        ("•\ta\no b\no\tc\n•\td", "<ul><li>a<ul><li>b</li><li>c</li></ul></li><li>d</li></ul>"),
        ("1.\ta\no\tb", "<ol><li>a<ul><li>b</li></ul></li></ol>"),
        ("o sol\n- a\no mar", "<p>o sol</p><ul><li>a<br>o mar</li></ul>"),
        ("[a](https://a.bc/My File (1).pdf)", '<p><a href="https://a.bc/My%20File%20(1).pdf">a</a></p>'),
        ("[a](https://a.bc 'b c') [1](see b)", '<p><a href="https://a.bc" title="b c">a</a> [1](see b)</p>'),
        ("`[a](www.b c) **d:**e`", "<p><code>[a](www.b c) **d:**e</code></p>"),
        ("**A:**b **C: **d**(e)**", "<p><strong>A:</strong>b <strong>C: </strong>d<strong>(e)</strong></p>"),
        ("**a *b*** 2 ** 3 ** 4", "<p><strong>a <em>b</em></strong> 2 ** 3 ** 4</p>"),
        ("&#116;dg0z *|FNAME|*", "<p>tdg0z *|FNAME|*</p>"),
        ("**[a](https://a.bc)**'s", '<p><strong><a href="https://a.bc">a</a></strong>\'s</p>'),
        (
            "[请](https://a.bc?u=www.d)**名**额",
            '<p><a href="https://a.bc?u=www.d">请</a><strong>名</strong>额</p>',
        ),
        ("*[www.a.bc](www.a.bc)*'s", '<p><em><a href="https://www.a.bc">www.a.bc</a></em>\'s</p>'),
        ("[a][G]\n[g]: <https://a.bc/_d_> 'e'", '<p><a href="https://a.bc/_d_" title="e">a</a></p>'),
        ("[p]: www.a.bc/p.png\n\n![a][p]", '<p><img src="https://www.a.bc/p.png" alt="a"></p>'),
        ("[a][]\n\n[b]: tel:1\n[a]: tel:2", '<p><a href="tel:2">a</a></p><p>[b]: tel:1</p>'),
        (
            "[1] [a]\n\n[1]: Mainland\n[a]: javascript:b",
            "<p>[1] [a]</p><p>[1]: Mainland<br>[a]: javascript:b</p>",
        ),
        ("[a]\n\n{% if true %}\n[a]: tel:1\n{% endif %}", "<p>[a]</p><p>[a]: tel:1<br></p>"),
        ("[a]\n\n[a]: tel:1 (b) c (d)", "<p>[a]</p><p>[a]: tel:1 (b) c (d)</p>"),
        ("[//]: # (a)\n[comment]: <> (b)\n\nc\n\n[1]: # of cups", "<p>c</p><p>[1]: # of cups</p>"),
        ("<!-- a\n\nb <!-- c -->d", "<p>&lt;!-- a</p><p>b d</p>"),
        ("[a]\n```\n[a]: tel:1\n```", "<p>[a]</p><pre>[a]: tel:1</pre>"),
        (
            "`<!-- a -->` ``b`<!-- c -->``",
            "<p><code>&lt;!-- a --&gt;</code> <code>b`&lt;!-- c --&gt;</code></p>",
        ),
        ("> ~~~\n> <!-- a -->\n> ~~~\n<!-- b -->", "<blockquote><pre>&lt;!-- a --&gt;</pre></blockquote>"),
        ("\\<!-- a --> <!-- b", "<p>&lt;!-- a --&gt; &lt;!-- b</p>"),
    ],
)
def test_what_writers_type(typed, html):
    """Line breaks, prices, addresses and pasted text come out as they were meant. HTML is text."""
    assert body(typed) == html


@pytest.mark.parametrize(
    "place", ["…", "a … b", "# a …", "- a\n…\n- b", "|a|\n|-|\n|b …|\n…\n|c|", "a`b\n…\nc`d", "`a\nb` … `c`"]
)
@pytest.mark.parametrize("comment", ["<!--Booked-->", "<!-- `a | {{ b }}\n\n```\n- Booked\n-->"])
def test_comments_are_left_out(place, comment):
    """A comment and the tags in it reach neither the HTML nor the text."""
    email = sent(compiled(markdown=f"{place.replace('…', comment)}\n\nEnd", category="security"))
    assert "Booked" not in email.html + email.text
    assert email.text.split()[-1] == "End"


def test_values_are_not_comments_or_definitions():
    """A value cannot hide text or define a link."""
    html = body("{{ a }} [b] {{ c }}\n\n{{ d }}", a="<!--", c="-->", d="[b]: tel:1")
    assert html == "<p>&lt;!-- [b] --&gt;</p><p>[b]: tel:1</p>"


def test_repeated_references_are_limited():
    """References that repeat a long address stay text before they fill the memory."""
    html = body(f"{'[a] ' * 10_000}\n\n[a]: https://a.bc/{'d' * 200_000}")
    assert (html.count("<a "), html.count("[a]")) == (1, 9_999)


def test_html_of_markdown_is_limited():
    """A source whose HTML is too long to render is rejected."""
    assert "as HTML, it is longer than" in faults(markdown="&" * 240_000)[FIELD]


@pytest.mark.parametrize("person", [{}, {"first_name": None}, {"first_name": ""}])
def test_default_in_curly_quotes(person):
    """A default that a word processor has changed serves users without the field."""
    assert body("Hi {{ person.first_name or “there” }}", person=person) == "<p>Hi there</p>"


@pytest.mark.parametrize(
    ("person", "shown"), [({}, "you"), ({"b": "Bo"}, "Bo"), ({"a": "Al", "b": "Bo"}, "Al")]
)
def test_missing_attributes_before_or(person, shown):
    """The same form works in a subject and in HTML, also with several attributes."""
    tag = "{{ person.a or person.b or 'you' }}"
    email = sent(compiled(subject=tag, html=tag), {"person": person})
    assert email.subject == email.html == shown


@pytest.mark.parametrize(
    "fields",
    [
        {"html": '{% include "greeting" %}'},
        {"html": '{% from "macros" import greet %}{{ greet() }}'},
        {"markdown": "Tea"},
    ],
)
def test_missing_attributes_in_partials(fields):
    """The form also works in a partial, a macro and the layout, and gets no warning there."""
    tag = "Hi {{ person.first_name or 'there' }}"
    partials = {
        "greeting": tag,
        "macros": f"{{% macro greet() %}}{tag}{{% endmacro %}}",
        "email-layout": f"{tag} {{% block body %}}{{% endblock %}}",
    }
    warnings = compile_with_advice("tea", content(**fields), partials).warnings
    assert {one.code for one in warnings} <= {"missing_unsubscribe_link"}
    assert "Hi there" in sent(compiled(partials, **fields), {"person": {}}).html


@pytest.mark.parametrize(
    "place",
    [
        *("…", "# …", "- …", "> …", "`…`", "```\n…\n```", "|a|\n|-|\n|…|"),
        *("[…](/a)", '[a](/b "…")', "![…](/a)"),
    ],
)
def test_tags_and_values_are_not_markdown(place):
    """A tag works in every place, and its value is shown literally."""
    tag = '{{ (a_b_ ~ "*c*")|trim }}'
    markdown = place.replace("…", tag)
    assert tag in form(markdown=markdown).html
    assert "**x** [a](http://b) &lt;b&gt;*c*" in body(markdown, a_b_="**x** [a](http://b) <b>")


@pytest.mark.parametrize(
    "tag",
    ["{{ a }}", "{{ a|urlencode }}", '{{ person.a or "" }}', "{{ person.b or a }}", "{{ a if a else 1 }}"],
)
@pytest.mark.parametrize(
    "place",
    [
        *("[x](https://a.bc/s?e=…)", "[x](a.bc/…)", "[x](https://a.bc#…)", "[x]({{ site }}/…)"),
        *("[x](mailto:a@b.cd?subject=…)", "https://a.bc/?e=…", "<https://a.bc/…>", "![x](https://a.bc/…)"),
        "[x]\n\n[x]: {{ site }}/…",
    ],
)
def test_values_in_addresses_are_encoded(place, tag):
    """A value in a path, a query or a fragment is encoded once, in the HTML and in the text."""
    value = "Jö O'N & a+b@c#?%"
    template = compiled(markdown=place.replace("…", tag), category="security")
    email = sent(template, {"a": value, "person": {"a": value}, "site": "https://a.bc"})
    encoded = "J%C3%B6%20O%27N%20%26%20a%2Bb%40c%23%3F%25"
    assert f'{encoded}"' in email.html
    assert email.text.count(encoded) == (0 if place.startswith("!") else 1)
    assert "Jö" not in email.html + email.text


@pytest.mark.parametrize(
    ("target", "value", "address"),
    [
        ("https://{{ a }}/b", "a.bc:81", "https://a.bc:81/b"),
        ("https://a.bc{{ a }}", "/b?c=d", "https://a.bc/b?c=d"),
        ("https://a.bc/{{ a|safe }}", "b?c=%20", "https://a.bc/b?c=%20"),
        ("mailto:{{ a }}", "a+b@c.de", "mailto:a+b@c.de"),
        ("{% if not a %}https://a.bc/{% else %}{{ a }}{% endif %}", "https://d.ef/?g", "https://d.ef/?g"),
        ("{{ unsubscribe_url }}?a={{ a }}", 1, f"{UNSUBSCRIBE}?a=1"),
    ],
)
def test_values_that_are_not_encoded(target, value, address):
    """Hosts, whole addresses, Tidings' own links and values with `safe` stay as they are."""
    assert body(f"[x]({target})", a=value) == f'<p><a href="{address}">x</a></p>'


def test_missing_value_in_an_address():
    """A link is not sent without its value."""
    with pytest.raises(RenderError, match=r"person\.code"):
        body("[x](https://a.bc/{{ person.code }})", person={})


def test_text_of_items_with_paragraphs():
    """In the plain text, the words of an item follow its mark."""
    template = compiled(markdown="•\ta\n•\tb\n\n\tc\n\n1.\n2. d\n\n3. e", category="security")
    lines = [line.strip() for line in sent(template).text.splitlines() if line]
    assert lines == ["- a", "- b", "c", "1.", "2. d", "3. e"]


@pytest.mark.parametrize(
    "target", ["{{ a }}", "{{ none }}{{ a }}", "<{% if a %}{{ a }}{% endif %}>", "j{{ a[1:] }}"]
)
@pytest.mark.parametrize(
    "value", ["javascript:b", "jAvaScript:b//https://c", " javascript:b", "data:text/html,b"]
)
def test_values_cannot_choose_a_scheme(target, value):
    """Whatever a value is, a link that begins with it leads to the web."""
    assert body(f"[x]({target})", a=value).startswith('<p><a href="https://')
    assert body("[x]\n\n[x]: {{ a }}", a=value).startswith('<p><a href="https://')


@pytest.mark.parametrize("target", ["{{ a }}", "{% if a %}{{ a }}{% endif %}"])
@pytest.mark.parametrize("value", ["https://a.bc/d?e=1", "HTTP://a.bc", "mailto:a@b.cd", "tel:+4412"])
def test_values_as_addresses(target, value):
    """A value that is an ordinary address is the link's target."""
    assert body(f"[x]({target})", a=value) == f'<p><a href="{value}">x</a></p>'


@pytest.mark.parametrize(
    ("typed", "html"),
    [
        ("1. a\n{% for i in l %}\n1. {{ i }}\n{% endfor %}", "<ol><li>a</li><li>1</li><li>2</li></ol>"),
        ("{% for i in l %}\n\n{{ i }}\n\n{% endfor %}", "<p>1</p><p>2</p>"),
        ("a\n{% if not l %}\nb\n{% endif %}\nc", "<p>a<br>c</p>"),
        ("{% if not l %}\n> a\n{% else %}\n# b\n{% endif %}", "<h1>b</h1>"),
        ("{% if l %}**a!**{% endif %}", "<p><strong>a!</strong></p>"),
        ("{% if not l %}\n|a|\n|-|\n|b|\n{% endif %}", ""),
        (
            "|a|\n|-|\n{% for i in l %}\n|{{ i }}|\n{% endfor %}",
            (
                '<div class="table-frame"><div><table><thead><tr><th>a</th></tr></thead>'
                "<tbody><tr><td>1</td></tr><tr><td>2</td></tr></tbody></table></div></div>"
            ),
        ),
    ],
)
def test_conditions_and_loops(typed, html):
    """Statements on their own lines enclose lines, items, rows and whole elements."""
    assert body(typed, l=[1, 2]) == html


@pytest.mark.parametrize(
    ("mistake", "words"),
    [
        ("{{ a|nope }}", "nope"),
        ("{% block foot %}{% endblock %}", "cannot be used in Markdown"),
        ("{% if a %}**b{% endif %}**", "on a line of its own"),
        (">" * 40 + " a", "nested too deeply"),
    ],
)
def test_faults_name_the_line(partials, mistake, words):
    """A source that cannot work is rejected with the line of the Markdown."""
    message = faults(partials, markdown=f"# A\n\n{mistake}")[FIELD]
    assert "line 3: " in message
    assert words in message


def test_render_errors_name_the_line(partials):
    """A missing value is reported once, with the line of the Markdown."""
    markdown = "a\nb\n\n- c\n\n```\nd\n```\n\n|e|\n|-|\n|f|\n\n{% if a %}\n> {{ a.b.c }}\n{% endif %}"
    with pytest.raises(RenderError) as raised:
        sent(compiled(partials, markdown=markdown, preheader="P"), {"a": 1})
    (fault,) = raised.value.faults
    assert fault.message.startswith("email.markdown (en), line 15: ")


def test_lines_after_comments_and_definitions():
    """Comments and definitions count as lines, although they are not shown."""
    with pytest.raises(RenderError, match="line 7: "):
        body("[a] <!--\n{{ b\n}}\n-->\n[a]: tel:1\n\n{{ a.b.c }}", a=1)


def test_messages_name_the_markdown():
    """Errors and warnings name the field that the author wrote, not the HTML or the text made from it."""
    source = content(markdown="*|PLAN|* {{ person.city }} {{ price|currency('EUR') }}", category="security")
    advised = compile_with_advice("tea", source, {"email-layout": "{% block body %}{% endblock %}"})
    assert {one.code: one.field for one in advised.warnings} == {"merge_tag": FIELD, "missing_default": FIELD}

    template = advised.template("tea", 1, source)
    with pytest.raises(RenderError) as missing:
        sent(template, {"person": {"city": "Bath"}})
    assert missing.value.faults[0].message.endswith("It is used by email.markdown")
    with pytest.raises(RenderError) as invalid:
        sent(template, {"person": {"city": "Bath"}, "price": "much"})
    assert [fault.path for fault in invalid.value.faults] == [FIELD]


def test_layout(partials):
    """The text gets the layout, inlined styles, a title, a language and a foot, all before it is sent."""
    template = compiled(partials, subject="Tea & {{ a }}", markdown="![b](https://a.bc/d.png) [c]({{ a }})")
    email = sent(template, {"a": "<more>"})
    assert "<title>Tea &amp; &lt;more&gt;</title>" in email.html
    assert '<html lang="en"' in email.html
    assert re.search('<img style="[^"]*max-width: 100%', email.html)
    assert email.text.startswith("Tea Ltd\n")
    assert email.text.split()[-5:] == ["Unsubscribe", f"({UNSUBSCRIBE})", "5", "Leaf", "Road"]
    assert template.partials.keys() == partials.keys()
    assert not template.forms["en"].email.text_late


def test_table_styles():
    """A table scrolls instead of breaking words. Only a cell with a long address may break anywhere."""
    html = form(markdown="|€1,249.00|www.a.bc|https://example.com/a/long/path|\n|-|-|-|").html
    assert re.search('<div style="[^"]*overflow-x: auto; ?word-break: normal"><table', html)
    assert ["break-word" in cell for cell in re.findall("<th [^>]*>", html)] == [False, False, True]


@pytest.mark.parametrize(
    ("locale", "is_mirrored"), [("ar", True), ("he-IL", True), ("de", False), ("xx", False)]
)
def test_right_to_left(partials, locale, is_mirrored):
    """The text and its lists run in the direction of the language."""
    email = content(markdown="- a").content["en"]
    source = TemplateContent(content={locale: email}, default_locale=locale, category="news")
    html = compile_content(source, partials).forms[locale].email.html
    assert bool(re.search('dir="rtl" style="[^"]*text-align: right', html)) == is_mirrored
    assert ("padding: 0 26px 0 0" in html) == is_mirrored


@pytest.mark.parametrize(
    "layout",
    [
        "<html><body>Ours {% block body %}{% endblock %}</body></html>",
        "<p>Ours</p>{% block body %}{% endblock %}<p>{% block foot %}{% endblock %}</p>",
        "<mjml><mj-body><mj-raw>Ours</mj-raw>{% block body %}{% endblock %}</mj-body></mjml>",
        "<mjml><mj-body><mj-text>Ours {% block body %}{% endblock %}</mj-text></mj-body></mjml>",
        'Ours {% block body %}{% endblock %} {{ unsubscribe_url }} {% include "postal-address" %}',
    ],
)
def test_own_layouts(partials, layout):
    """A company's layout only needs the block `body`. The link and the address appear once."""
    template = compiled(partials | {"email-layout": layout}, markdown="**Tea**")
    email = sent(template)
    for part in (email.html, email.text):
        assert [part.count(words) for words in ("Ours", "Tea", UNSUBSCRIBE, "Leaf Road")] == [1, 1, 1, 1]
    assert template.forms["en"].email.ignored == []


@pytest.mark.parametrize(("layouts", "words"), [({}, "does not exist"), ({"email-layout": "<p>"}, "has no")])
def test_without_a_usable_layout(layouts, words):
    """The email is a plain page with its foot, and a warning says why."""
    template = compiled(layouts, markdown="Tea")
    assert sent(template).text.split() == ["Tea", "Unsubscribe", f"({UNSUBSCRIBE})"]
    assert f"email-layout {words}" in template.forms["en"].email.ignored[0]


@pytest.mark.parametrize("text", [None, "Tea"])
def test_foot_follows_the_category(partials, text):
    """Both parts get the foot, unless recipients cannot turn the category off."""
    optional = compiled(partials, markdown="Tea", text=text)
    security = compiled(partials, markdown="Tea", text=text, category="security")
    for email, expected in ((sent(optional), 1), (sent(optional, link=PREFERENCES), 0), (sent(security), 0)):
        for part in (email.html, email.text):
            assert (part.count("Unsubscribe"), part.count("Leaf Road")) == (expected, expected)


def test_own_unsubscribe_link(partials):
    """A text with its own link gets no second one."""
    email = sent(compiled(partials, markdown="[Leave]({{ unsubscribe_url }})"))
    assert email.html.count(UNSUBSCRIBE) == email.text.count(UNSUBSCRIBE) == 1


async def test_markdown_in_the_api(templates, fresh_id):
    """The source is stored and rendered. The field is left out while unused, and excludes `html`."""
    path = f"/templates/{fresh_id()}"

    async def put(**fields):
        return await templates.put(
            path,
            json={
                "category": "general",
                "content": {"de": {"email": {"subject": "s", **fields}}},
                "default_locale": "de",
            },
        )

    assert "markdown" not in (await put(text="a", markdown=None)).json()["content"]["de"]["email"]
    assert (await put(markdown="**Tee**")).json()["content"]["de"]["email"]["markdown"] == "**Tee**"
    shown = (await templates.post(f"{path}/render", json={})).json()
    assert "<strong>Tee</strong>" in shown["email"]["html"]
    assert "Abbestellen" in shown["email"]["text"]
    refused = await put(markdown="a", html="b")
    assert (refused.status_code, refused.json()["errors"][0]["field"]) == (422, "$.content.de.email")


@pytest.mark.parametrize(
    ("markdown", "is_mirrored"),
    [
        ("![](https://a.bc/d.png)\n\n# 2 {{ name }} & Acme שלום לכולם", True),
        ("مرحبا", True),
        ("שלום means hello", False),
    ],
)
def test_letters_can_set_the_direction(markdown, is_mirrored):
    """A text also runs from right to left if its footer is in English."""
    assert ('dir="rtl"' in form(markdown=markdown).html) == is_mirrored


@pytest.mark.parametrize(
    ("locale", "word"),
    [
        ("pl", "Anuluj subskrypcję"),
        ("ja", "配信を停止する"),
        ("pt-BR", "Cancelar inscrição"),
        ("zh-CN", "退订"),
        ("zh-TW", "取消訂閱"),
        ("zh-HK", "取消訂閱"),
        ("fi", "Unsubscribe"),
    ],
)
async def test_language_of_the_link_to_unsubscribe(templates, locale, word):
    """The link has the language and the script of the text. English stands in for unknown languages."""
    content = {locale: {"email": {"subject": "Tea", "markdown": "Tea"}}}
    name = f"link-in-{locale.lower()}"
    template = {"id": name, "category": "marketing", "default_locale": locale, "content": content}
    (await templates.post("/templates", json=template)).raise_for_status()
    shown = (await templates.post(f"/templates/{name}/render", json={})).json()["email"]
    assert f">{word}</a>" in shown["html"]
    assert word in shown["text"]
