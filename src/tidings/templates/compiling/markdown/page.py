"""Puts the HTML of a Markdown source into the company's layout, and adds a link to unsubscribe."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from html import escape
from typing import Final

from tidings.rendering.direction import is_right_to_left
from tidings.rendering.engine.babel_locales import babel_locale
from tidings.rendering.lint.source import PREFERENCE_LINKS
from tidings.rendering.locales import unsubscribe_word
from tidings.rendering.plaintext.conversion import text_from_html
from tidings.rendering.syntax.markup import scan_markup
from tidings.rendering.syntax.tags import TAGS, tag_contents
from tidings.templates.compiling.css import inline_css
from tidings.templates.compiling.expansion import Expansion
from tidings.templates.compiling.markdown.translation import check_length, translate_markdown
from tidings.templates.compiling.mjml import translate_mjml
from tidings.templates.compiling.tags import Tokens

LAYOUT: Final = "email-layout"
ADDRESS: Final = "postal-address"

_IF_OPTIONAL: Final = '{% if "/preferences/" not in unsubscribe_url %}'
"""In a category that recipients cannot turn off, the link leads to their preferences."""
_PLAIN_LAYOUT: Final = (
    '<!doctype html><html lang="{% block lang %}{% endblock %}"><head><meta charset="utf-8">'
    '<meta name="viewport" content="width=device-width, initial-scale=1">'
    '<meta name="color-scheme" content="light dark"><title>{% block title %}{% endblock %}</title></head>'
    '<body><div style="max-width:560px;margin:0 auto;padding:16px;font:16px/1.6 Helvetica,Arial,sans-serif">'
    "{% block body %}{% endblock %}</div></body></html>"
)
_AROUND_TEXT: Final = {
    **dict.fromkeys(("mj-column", "mj-hero"), ("mj-text",)),
    **dict.fromkeys(("mj-section", "mj-group"), ("mj-column", "mj-text")),
    **dict.fromkeys(("mj-body", "mj-wrapper"), ("mj-section", "mj-column", "mj-text")),
}
"""The elements that MJML needs between each of these and a text."""
_LINE: Final = "solid #c4c9d1; border-color: rgba(128, 138, 153, 0.35)"
_SHADE: Final = "background-color: rgba(128, 138, 153, 0.14)"
_MONO: Final = "font-family: ui-monospace, Menlo, Consolas, monospace; font-size: 14px"
_STYLES: Final = {
    "p": "margin: 0 0 16px",
    "h1": "margin: 0 0 16px; font-size: 26px; line-height: 1.25",
    "h2": "margin: 28px 0 12px; font-size: 20px; line-height: 1.3",
    "h3, h4, h5, h6": "margin: 24px 0 8px; font-size: 17px; line-height: 1.4",
    "h2:first-child, h3:first-child": "margin-top: 0",
    "ul, ol": "margin: 0 0 16px; padding: 0 0 0 26px",
    "li": "margin: 0 0 4px",
    "li > ul, li > ol": "margin: 4px 0 0",
    "blockquote": f"margin: 0 0 16px; padding: 0 0 0 16px; border-left: 4px {_LINE}",
    "hr": f"margin: 24px 0; border: 0; border-top: 1px {_LINE}",
    "img": "max-width: 100%; height: auto; border: 0; vertical-align: middle",
    "code": f"padding: 2px 4px; border-radius: 4px; {_SHADE}; {_MONO}",
    "pre": f"margin: 0 0 16px; padding: 12px; border-radius: 8px; white-space: pre-wrap; {_SHADE}; {_MONO}",
    "table": "width: 100%; margin: 0 0 16px; border-collapse: collapse; font-size: 15px; line-height: 1.5",
    "th, td": f"padding: 8px; border-bottom: 1px {_LINE}; text-align: left; vertical-align: top",
    "th": _SHADE,
    # Words in a table stay whole, so a wide table scrolls. The fixed frame keeps it from widening the layout.
    ".table-frame": "display: table; table-layout: fixed; width: 100%; margin: 0 0 16px",
    ".table-frame > div": "overflow-x: auto; word-break: normal",
    ".table-frame table": "margin: 0",
    ".long-address": "min-width: 100px; word-break: break-word",
}
"""Text and links keep the layout's colours. Translucent greys suit light and dark backgrounds."""
_BODY: Final = 'style="word-break: break-word"'
_FOOT: Final = 'style="display: block"'
_RIGHT_TO_LEFT_BODY: Final = 'dir="rtl" style="word-break: break-word; text-align: right"'
_RIGHT_TO_LEFT_FOOT: Final = 'style="display: block; text-align: right; unicode-bidi: plaintext"'
"""Each line has its own direction, because the postal address is the same in all languages."""
_RIGHT_TO_LEFT_STYLES: Final = {
    "ul, ol": "padding: 0 26px 0 0",
    "blockquote": f"padding: 0 16px 0 0; border-left: 0; border-right: 4px {_LINE}",
    "th, td": "text-align: right",
    "code": "direction: ltr; unicode-bidi: embed",
    "pre": "direction: ltr; text-align: left",
}
_NAMES_LINK: Final = re.compile(rf"\b(?:{'|'.join(sorted(PREFERENCE_LINKS))})\b")


@dataclass(frozen=True, slots=True)
class Page:
    """The HTML of an email, with its CSS inlined. `remarks` say what did not go as the author may expect."""

    html: str
    remarks: list[str]


class MarkdownPages:
    """Makes the emails of one template. `expansion` learns which of the `partials` they use.

    `required`: recipients can never turn the template's category off, so its emails get no foot.
    """

    def __init__(self, partials: Mapping[str, str], expansion: Expansion, *, required: bool) -> None:
        self._partials = partials
        self._expansion = expansion
        self._required = required

    def page(self, markdown: str, subject: str, locale: str) -> Page:
        """The email for a Markdown source. Its line numbers stay, because the layout is put on one line.

        Raises:
            MarkdownError, ExpansionError, MjmlError, NestedTooDeep: the source or a partial has a fault.
        """
        body = self._expansion.expand(translate_markdown(markdown))
        is_mirrored = babel_locale(locale).text_direction == "rtl" or is_right_to_left(
            body, locale, is_html=True
        )
        tokens = Tokens("".join((body, subject, *self._partials.values())))
        words = {name: tokens.hide(name) for name in ("title", "body", "foot")}
        layout, remarks = self._fill_layout(words, locale)
        foot = self._html_foot(layout + body, locale)
        if foot and words["foot"] not in layout:
            body += f'<p style="margin: 32px 0 0; font-size: 13px">{foot}</p>'
        body_style = _RIGHT_TO_LEFT_BODY if is_mirrored else _BODY
        foot_style = _RIGHT_TO_LEFT_FOOT if is_mirrored else _FOOT
        parts = {
            "title": _as_title(subject),
            "body": f'<div class="markdown" {body_style}>{body}</div>',
            "foot": f"<span {foot_style}>{foot}</span>" if foot else "",
        }
        sheet = None
        if "<mjml" in layout:
            layout, sheet, _ = translate_mjml(_with_text_elements(layout, (words["body"], words["foot"])))
        html = tokens.pattern.sub(lambda word: parts[tokens.tag(word)], _on_one_line(layout))
        own_sheet = _style_sheet(_STYLES) + (_style_sheet(_RIGHT_TO_LEFT_STYLES) if is_mirrored else "")
        # The layout's rules are inlined first, so that they win.
        html = inline_css(inline_css(html, sheet and _on_one_line(sheet)), own_sheet)
        check_length(len(html))
        return Page(html, remarks)

    def text_with_foot(self, text: str, locale: str) -> str:
        """A plain text that the author has written, with the foot that the HTML gets."""
        if self._required or _has_link(text):
            return text
        address = self._expand_missing_address(text)
        link = f"{unsubscribe_word(locale)}: {{{{ unsubscribe_url }}}}"
        lines = "\n".join(filter(None, (link, address and text_from_html(address)[0].strip())))
        return f"{text.rstrip()}\n{_IF_OPTIONAL}\n--\n{lines}\n{{% endif %}}"

    def _fill_layout(self, words: Mapping[str, str], locale: str) -> tuple[str, list[str]]:
        """The layout with `words` in its blocks, or a plain page and the reason for it."""
        blocks = {**words, "lang": locale, "foot": f"{{{{ super() }}}}{words['foot']}"}
        filled = "".join(f"{{% block {name} %}}{text}{{% endblock %}}" for name, text in blocks.items())
        source = f'{{% extends "{LAYOUT}" %}}{filled}'
        problem = "does not exist. Add it with a `{% block body %}`"
        if LAYOUT in self._partials:
            layout = self._expansion.expand(source)
            if words["body"] in layout:
                return layout, []
            problem = "has no `{% block body %}`. Add one where the text belongs"
        plain = Expansion({LAYOUT: _PLAIN_LAYOUT}).expand(source)
        return plain, [f"is sent without your design, because the partial {LAYOUT} {problem}"]

    def _html_foot(self, page: str, locale: str) -> str:
        if self._required:
            return ""
        link = f'<a href="{{{{ unsubscribe_url }}}}">{unsubscribe_word(locale)}</a>'
        lines = "<br>".join(
            filter(None, ("" if _has_link(page) else link, self._expand_missing_address(page)))
        )
        return lines and f"{_IF_OPTIONAL}{_on_one_line(lines)}{{% endif %}}"

    def _expand_missing_address(self, page: str) -> str:
        """The company's postal address, unless the page shows it already."""
        address = self._expansion.expand(f'{{% include "{ADDRESS}" ignore missing %}}').strip()
        return "" if address in page else address


def _style_sheet(styles: Mapping[str, str]) -> str:
    """CSS that applies the `styles` to the text, but not to the layout."""
    return " ".join(
        f"{', '.join(f'.markdown {one}' for one in selectors.split(', '))} {{ {rules} }}"
        for selectors, rules in styles.items()
    )


def _has_link(source: str) -> bool:
    return any(_NAMES_LINK.search(inside) for _, inside in tag_contents(source))


def _as_title(subject: str) -> str:
    pieces = enumerate(TAGS.split(subject))
    return _on_one_line("".join(piece if at % 2 else escape(piece) for at, piece in pieces))


def _on_one_line(source: str) -> str:
    return " ".join(line.strip() for line in source.splitlines())


def _with_text_elements(layout: str, words: tuple[str, ...]) -> str:
    """The MJML, with the elements around each of the `words` that a text needs in its place."""
    for word in (word for word in words if word in layout):
        parents = [""]
        for piece in scan_markup(layout[: layout.index(word)]):
            if piece.name.startswith("mj-") and not piece.head.endswith("/"):
                parents = [*parents, piece.name] if piece.kind == "start" else parents[:-1] or [""]
        wrapped = word
        for name in reversed(_AROUND_TEXT.get(parents[-1], ())):
            wrapped = f"<{name}>{wrapped}</{name}>"
        layout = layout.replace(word, wrapped)
    return layout
