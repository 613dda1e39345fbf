"""Finds rendered messages with nothing in them, as a false condition around all fields leaves them."""

import re
from html import unescape
from typing import Final

from tidings.contracts.base import RenderedMessage, UnfitText
from tidings.contracts.cards import RenderedCard
from tidings.contracts.contents import Form
from tidings.contracts.email import EmailForm, RenderedEmail
from tidings.contracts.push import RenderedPush
from tidings.contracts.sms import RenderedSms
from tidings.rendering.syntax.markup import scan_markup
from tidings.rendering.syntax.tags import tag_contents

_CONDITION: Final = re.compile(r"[-+]?\s*+if\b(.*)", re.DOTALL)
_FOOT: Final = "margin: 32px 0 0; font-size: 13px"
"""The style of the foot that follows the Markdown, if the layout has no block for it."""
_ADVICE: Final = (
    "A condition in a template cannot stop a notification. Send it only to those who should get it, or "
    "cancel it"
)


def check_not_blank(message: RenderedMessage, form: Form, *, strict: bool) -> None:
    """Raise `UnfitText` if a message that was rendered from `form` has nothing to show.

    With `strict`, an email's HTML also counts as blank if the condition that has emptied the subject stands
    in it too. What remains is then the layout, which only Markdown keeps apart from the text.
    """
    if isinstance(message, RenderedEmail) and message.subject:
        return
    match message:
        case RenderedEmail() if isinstance(form, EmailForm):
            is_layout = strict and form.from_markdown is not True and _shares_condition(form)
            if is_layout or _has_blank_body(message, form):
                raise UnfitText("subject", f"is empty, and so is the body. {_ADVICE}")
        case RenderedSms() if not message.text.strip():
            raise UnfitText("text", f"is empty. {_ADVICE}")
        case RenderedPush() if message.manner.silent or message.badge is not None:
            pass
        case RenderedCard() if not (message.title.strip() or message.body.strip()):
            raise UnfitText("title", f"is empty, and so is the body. {_ADVICE}")


def _shares_condition(form: EmailForm) -> bool:
    return not _list_conditions(form.subject).isdisjoint(_list_conditions(form.html or ""))


def _list_conditions(source: str) -> set[str]:
    found = (_CONDITION.match(code) for _, code in tag_contents(source))
    return {one[1].strip("-+ \n") for one in found if one}


def _has_blank_body(email: RenderedEmail, form: EmailForm) -> bool:
    if form.from_markdown is True:  # its plain text has the layout's foot
        return _is_blank_html(_cut_out_markdown(email.html or ""))
    return _is_blank_html(email.html or "") and (form.text_made or not (email.text or "").strip())


def _cut_out_markdown(html: str) -> str:
    """The part of a page that was made from Markdown, without the layout and the foot."""
    begin = 0
    depth = 0
    for piece in scan_markup(html):
        if depth and piece.name == "p" and _FOOT in piece.head:
            return html[begin : piece.begin]
        if piece.name != "div":
            continue
        if depth:
            depth += 1 if piece.kind == "start" else -1
            if not depth:
                return html[begin : piece.begin]
        elif any((one.name, one.text) == ("class", "markdown") for one in piece.attributes()):
            begin = piece.end
            depth = 1
    return html


def _is_blank_html(html: str) -> bool:
    at = 0
    for piece in scan_markup(html):
        if piece.name == "img" or unescape(html[at : piece.begin]).strip():
            return False
        at = piece.end
    return not unescape(html[at:]).strip()
