"""Pasting formatted text into a text area for Markdown."""

from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import NewTemplate

pytestmark = pytest.mark.long

PLAIN = "plain *text*"
COPY = """(forms) => {
    document.addEventListener("copy", (event) => {
        for (const [type, text] of Object.entries(forms)) event.clipboardData.setData(type, text);
        event.preventDefault();
    }, { once: true });
}"""


def word_item(level, mark, words):
    return (
        f"<p class=MsoListParagraph style='text-indent:-.25in;mso-list:l0 level{level} lfo1'>"
        f"<![if !supportLists]><span><span style='mso-list:Ignore'>{mark}<span>&nbsp; </span></span></span>"
        f"<![endif]>{words}<o:p></o:p></p>"
    )


WORD = (
    "<html><head><style>p { margin: 0 }</style></head><body><h1>News</h1><p class=MsoNormal>Our <b>new\n"
    'teas </b>are <a href="https://example.com/a (1)">here</a>.</p><p class=MsoNormal><o:p>&nbsp;</o:p></p>'
    f"{word_item(1, '·', 'Green')}{word_item(2, 'o', '<i>Sencha</i>')}{word_item(2, 'o', 'Matcha')}"
    f"<p>Then</p>{word_item(1, '1.', 'Boil')}{word_item(1, '2.', 'Pour')}</body></html>"
)
GOOGLE_DOCS = (
    '<b style="font-weight:normal"><h2><span style="font-weight:700">News</span></h2>'
    '<p><span style="font-weight:700;white-space:pre-wrap">Hi </span>'
    '<span style="font-weight:700">all</span></p>'
    '<br><ol><li aria-level="1"><p>One</p></li><ul><li aria-level="2"><p>Sub</p></li></ul>'
    '<li aria-level="1"><p><span style="font-style:italic">Two</span></p></li></ol></b>'
)
WEB_PAGE = (
    '<p>A<br><a href="https://example.com/?e={{ person.email }}"><strong>[b]</strong></a> '
    '<a href="javascript:void(0)">c</a><img src="/pasted.png"><script>document.title = "ran"</script></p>'
    "<ul><li>d<ul><li>e</li></ul></li></ul>"
)
PASTED = {
    WORD: (
        "# News\n\nOur **new teas** are [here](https://example.com/a%20\\(1\\)).\n\n"
        "- Green\n    - *Sencha*\n    - Matcha\n\nThen\n\n1. Boil\n2. Pour"
    ),
    GOOGLE_DOCS: "## News\n\n**Hi all**\n\n1. One\n    - Sub\n2. *Two*",
    WEB_PAGE: "A\n[**\\[b\\]**](https://example.com/?e={{ person.email }}) c\n\n- d\n    - e",
    '<div style="white-space: pre"><div><span style="font-weight: bold"># a</span></div></div>': PLAIN,
    '<span style="color: red">a</span>': PLAIN,
    "": PLAIN,
}


@pytest.fixture
async def source(tidings, page):
    """The text area of an email in Markdown, with its text selected."""
    name = f"tea-{uuid4().hex[:8]}"
    content = {"en": LocalContent(email=EmailContent(subject="Tea", markdown="Green"))}
    await tidings.authoring.create(NewTemplate(id=name, category="marketing", content=content))
    await page.goto(f"/templates/{name}/edit")
    area = page.get_by_role("textbox", name="Email", exact=True)
    await area.select_text()
    return area


async def paste(page, html, plain=PLAIN, keys="ControlOrMeta+v"):
    await page.evaluate(COPY, {"text/html": html, "text/plain": plain})
    await page.keyboard.press("ControlOrMeta+c")
    await page.keyboard.press(keys)


async def test_formatted_text_becomes_markdown(page, source):
    """Headings, emphasis, links and lists are kept, nothing is loaded, and one undo removes the text."""
    requested = []
    page.on("request", lambda request: requested.append(request.url))
    for html, markdown in PASTED.items():
        await source.select_text()
        await paste(page, html)
        await expect(source).to_have_value(markdown)
        await page.keyboard.press("ControlOrMeta+z")
        await expect(source).to_have_value("Green")
    assert not [url for url in requested if "pasted" in url]
    assert await page.title() != "ran"


async def test_plain_text_where_it_is_wanted(page, source):
    """Pasting without formatting, and pasting into HTML, give the plain text."""
    await paste(page, WORD, keys="ControlOrMeta+Shift+v")
    await expect(source).to_have_value(PLAIN)
    await page.get_by_label("Format").select_option("HTML")
    await source.select_text()
    await paste(page, WORD, "other")
    await expect(source).to_have_value("other")


async def test_address_after_the_link_button(page, source):
    """An address that is pasted behind the button's `https://` replaces it."""
    await page.get_by_role("group", name="Insert into the email").get_by_role("button", name="Link").click()
    await page.keyboard.press("ArrowRight")
    await paste(page, '<a href="https://example.com/">Shop</a>', "https://example.com/")
    await expect(source).to_have_value("[Green](https://example.com/)")
