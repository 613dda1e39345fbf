"""Values in Arabic and Hebrew messages read as they were written, as Chromium lays them out."""

from html import escape
from importlib.resources import files

import msgspec
import pytest

from support.browsers import open_browser
from tidings.chat.providers.texts import with_fact_lines
from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED
from tidings.contracts.templates import TemplateContent
from tidings.rendering import Renderer, RenderError
from tidings.templates.compiling.content import compile_content

pytestmark = pytest.mark.expensive

LRM = "\N{LEFT-TO-RIGHT MARK}"
RLM = "\N{RIGHT-TO-LEFT MARK}"
WORDS = {"ar": ("رمزك", "شكرا"), "he": ("הקוד", "תודה")}
CODE, THANKS = WORDS["ar"]
VALUES = [
    *("417 302", "+972 50 123 4567", "#1042-7", "417-302", "2027-01-10", "(555) 010-7788", "-5", "50%", "$5"),
    *(
        "5 kg",
        "C++",
        "Smith & Co.",
        "Tea (green)",
        "050123@example.com",
        "@bo",
        "417302",
        "AB-12 7",
        "1,234.50",
    ),
]
LAYOUT = files("tidings.templates") / "ready_made" / "partials" / "email-layout.mjml"
MJML = '{%% extends "email-layout" %%}{%% block body %%}<mj-text>%s</mj-text>{%% endblock %%}'
POSITIONS = """text => {
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), found = [];
  while (walker.nextNode()) {
    const node = walker.currentNode, begin = node.data.indexOf(text), range = new Range();
    for (let at = begin; begin >= 0 && at < begin + text.length; at++) {
      range.setStart(node, at);
      range.setEnd(node, at + 1);
      found.push(range.getBoundingClientRect().left);
    }
    if (found.length) return found;
  }
  throw new Error(`${text} is not in the page`);
}"""


@pytest.fixture(scope="module")
async def page():
    """An empty page."""
    async with open_browser() as browser:
        yield await browser.new_page()


def publish(locale="ar", **content):
    """A template with the content of one channel, on the ready-made layout."""
    fields = {"content": {locale: content}, "default_locale": locale, "category": "security"}
    source = msgspec.convert(fields, TemplateContent)
    compiled = compile_content(source, {"email-layout": LAYOUT.read_text(), "brand": "Tea"})
    assert not isinstance(compiled, list), compiled
    return compiled.template("t", 1, source)


def render(template, channel="email", **variables):
    return Renderer().render(RENDERED[Channel(channel)], template, variables)


def sms(text, locale="ar", **variables):
    return render(publish(locale, sms={"text": text}), "sms", **variables).text


def as_page(text):
    """Plain text as phones and the bell show it, in the direction of its first letter."""
    return f'<p dir="auto" style="white-space: pre">{escape(text)}</p>'


async def runs_left_to_right(page, html, *texts):
    """Whether the characters of a single text, or else the starts of the texts, stand in this order."""
    await page.set_content(html)
    found = [await page.evaluate(POSITIONS, text) for text in texts]
    positions = found[0] if len(texts) == 1 else [one[0] for one in found]
    return positions == sorted(positions)


@pytest.mark.parametrize("locale", WORDS)
@pytest.mark.parametrize("kind", ["markdown", "mjml"])
async def test_values_in_emails(page, locale, kind):
    """The HTML, the plain text and the subject keep the order of a value. The HTML needs no marks."""
    sentence = " {{ value }} ".join(WORDS[locale])
    body = MJML % sentence if kind == "mjml" else sentence
    template = publish(locale, email={"subject": sentence, kind: body})
    for value in VALUES:
        email = render(template, value=value)
        assert LRM not in email.html
        for html in (email.html, as_page(email.text), as_page(email.subject)):
            assert await runs_left_to_right(page, html, value), value


@pytest.mark.parametrize("locale", WORDS)
@pytest.mark.parametrize(
    "form", ["A {{ value }} B", "{{ value }} A B", "A B: {{ value }}.", "A\n{{ value }}\nB"]
)
async def test_values_get_marks_only_if_they_need_them(page, locale, form):
    """Wherever a value stands, it and its sentence read rightly. If they do without marks, there are none."""
    first, last = WORDS[locale]
    source = form.replace("A", first).replace("B", last)
    template = publish(locale, sms={"text": source})
    for value in VALUES:
        text = render(template, "sms", value=value).text
        assert await runs_left_to_right(page, as_page(text), value), value
        assert await page.evaluate("document.querySelector('p').matches(':dir(rtl)')"), value
        if LRM in text and form.startswith("A {{"):
            assert not await runs_left_to_right(page, as_page(text.replace(LRM, "")), value), value


@pytest.mark.parametrize("start", ["Tea: ", "Tea\n", "{{ name }} ", "{{ name }}\n"])
async def test_sentence_after_a_latin_name(page, start):
    """The halves of a sentence stay in order around a value, although the first letter is Latin."""
    text = sms(f"{start}{CODE} {{{{ code }}}} {THANKS}", name="Bo", code="417 302")
    assert await runs_left_to_right(page, as_page(text), THANKS, "417", "302", CODE)


async def test_number_after_a_value_stays_in_its_place(page):
    """A mark does not draw the next number into the value."""
    text = sms(f"{CODE} {{{{ code }}}}. 10 {THANKS}", code="417 302")
    assert await runs_left_to_right(page, as_page(text), THANKS, "10", "417", "302", CODE)


@pytest.mark.parametrize(
    ("tags", "shown"),
    [
        ("#{{ a }}-{{ b }}", "#417-302"),
        ("{{ a }} {{ b }}", "417 302"),
        ("+{{ a }}", "+417"),
        ("{{ n }} {{ n }}s", "Bo Bos"),
    ],
)
async def test_value_in_parts(page, tags, shown):
    """Values that follow each other, and the sign before them, read as one."""
    email = render(
        publish(email={"subject": "s", "markdown": f"{CODE} {THANKS} {tags}"}), a=417, b=302, n="Bo"
    )
    assert await runs_left_to_right(page, email.html, shown)
    assert await runs_left_to_right(page, as_page(email.text), shown)


@pytest.mark.parametrize("locale", ["ar", "en"])
async def test_mjml_runs_from_right_to_left(page, locale):
    """A Latin name does not swap the halves of a sentence, and the text begins at the right edge."""
    template = publish(locale, email={"subject": "s", "mjml": MJML % f"{CODE} {{{{ name }}}} {THANKS}"})
    assert await runs_left_to_right(page, render(template, name="Bo").html, THANKS, "Bo", CODE)
    assert min(await page.evaluate(POSITIONS, THANKS)) > page.viewport_size["width"] / 2


@pytest.mark.parametrize(
    ("locale", "text"), [("ar", f'<p dir="rtl">{CODE}</p>'), ("ar", "Hello"), ("en", "Hello")]
)
def test_layout_that_is_not_mirrored(locale, text):
    """MJML stays as it is if its text is left-to-right, or its author has set the direction."""
    assert "direction:rtl" not in render(publish(locale, email={"subject": "s", "mjml": MJML % text})).html


@pytest.mark.parametrize("channel", ["push", "chat", "inbox"])
def test_only_texts_of_cards_get_marks(channel):
    """Links and data stay as they are."""
    text = f"{CODE} {{{{ code }}}}"
    link = f"https://example.com/{CODE}/{{{{ number }}}}"
    button = {"title": text, "link": link} | ({} if channel == "chat" else {"id": "open"})
    data = {} if channel == "chat" else {"data": {"text": text}}
    template = publish(**{channel: {"title": text, "body": text, "link": link, "actions": [button], **data}})
    card = render(template, channel, code="417 302", number="1-2")
    assert {card.title, card.body, card.actions[0].title} == {f"{CODE} {LRM}417 302"}
    assert {card.link, card.actions[0].link} == {f"https://example.com/{CODE}/1-2"}
    assert channel == "chat" or card.data == {"text": f"{CODE} 417 302"}


async def test_fields_of_a_chat_message(page):
    """A value keeps its order if a service shows it in one line with its name."""
    assert await runs_left_to_right(page, as_page(with_fact_lines("", [(CODE, "417 302")])), "417 302")
    assert with_fact_lines("", [("Code", "417 302")]) == "Code: 417 302"


@pytest.mark.parametrize(
    ("tags", "value", "printed"),
    [
        ("{{ v }}", "417302", "417302"),
        ("{{ v }}", "AB12-CD", "AB12-CD"),
        ("{{ v }}", "••••", "••••"),
        ("{{ v }}", f"{THANKS} 1 2", f"{THANKS} 1 2"),
        ("\n\n@example.com #{{ v }}", "417302", "\n\n@example.com #417302"),
        ("{{ v }}", "https://example.com/a/", "https://example.com/a/"),
        ("example.com/{{ v }}", "1-a_", "example.com/1-a_"),
        (f"https://example.com/{THANKS}/{{{{ v }}}}", "1-2", f"https://example.com/{THANKS}/1-2"),
        ("{% set q %}{{ v }}{% endset %}https://a.bc/{{ q|urlencode }}", "1 2", "https://a.bc/1%202"),
        (": {{- v -}} .", "7", ":7."),
    ],
)
def test_codes_and_links_stay_clean(tags, value, printed):
    """What reads rightly, and what programs look for, is printed without marks."""
    assert sms(f"{CODE} {tags}", v=value) == f"{CODE} {printed}"


@pytest.mark.parametrize(
    ("locale", "text"), [("en", "Your code for {{ name }}: {{ code }}"), ("ar", "Code {{ name }} {{ code }}")]
)
def test_left_to_right_text_gets_no_marks(locale, text):
    """Neither the locale nor a right-to-left value changes that."""
    assert not {LRM, RLM} & set(sms(text, locale, name=THANKS, code="417 302"))


def test_single_value_keeps_its_direction():
    """A text that is just an English comment stays left-to-right, even if it quotes an Arabic word."""
    comment = f"They said {THANKS} to us"
    assert sms("{{ comment }}", comment=comment) == comment


def test_sms_keeps_its_encoding_and_is_still_sent():
    """A text in the GSM alphabet gets no marks, and neither does one that they would make too long."""
    assert sms("{{ code }}", code="417 302") == "417 302"
    template = publish(sms={"text": "{{ words }} {{ code }}", "manner": {"max_parts": 1}})
    for length, mark in ((61, LRM), (62, "")):
        words = CODE[0] * length
        assert render(template, "sms", words=words, code="417 302").text == f"{words} {mark}417 302"


def test_places_in_html():
    """Each line of a value keeps its order. Attributes stay clean, and the preheader is plain text."""
    markdown = f"{CODE} {{{{ lines }}}} [{THANKS}](https://example.com/{{{{ number }}}})"
    template = publish(email={"subject": "s", "preheader": f"{CODE} {{{{ number }}}}", "markdown": markdown})
    html = render(template, lines="1 2\n3 <4", number="5-6").html
    assert '<span dir="ltr">1 2</span><br>\n<span dir="ltr">3 &lt;4</span>' in html
    assert 'href="https://example.com/5-6"' in html
    assert f"{CODE} {LRM}5-6" in html


def test_value_cannot_add_an_element_to_an_attribute():
    """The characters that Tidings puts around values have no effect in a caller's value."""
    template = publish(email={"subject": "s", "html": f'<p title="{{{{ v }}}}">{CODE} > {{{{ code }}}}</p>'})
    html = render(template, v="\ufdd41 2\ufdd5", code="417 302").html
    assert html == f'<p title="\ufdd41 2\ufdd5">{CODE} > <span dir="ltr">417 302</span></p>'


def test_text_that_is_made_from_each_email():
    """A plain text that depends on the values gets marks, too."""
    html = f"<p>{CODE} {{{{ code }}}}</p>{{{{ more|safe }}}}"
    template = publish(email={"subject": "s", "html": html})
    assert template.forms["ar"].email.text_late
    email = render(template, code="417 302", more="<p>1 2</p>")
    assert email.text.strip().split("\n\n") == [f"{CODE} {LRM}417 302", "1 2"]
    assert email.html.endswith('<span dir="ltr">417 302</span></p><p>1 2</p>')


@pytest.mark.parametrize("order", [{}, {"code": None}])
def test_missing_value_stays_an_error(order):
    """A missing value or a null is refused as in other languages."""
    with pytest.raises(RenderError) as raised:
        sms(f"{CODE} {{{{ order.code }}}}", order=order)
    assert [fault.variable for fault in raised.value.faults] == ["order.code"]
