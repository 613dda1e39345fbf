"""Warns if a request's own content seems to be a sign-in link, a code or a receipt, but is not treated so.

The rules only know English words. They prefer a missed secret to a warning about ordinary content.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Final

from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.notifications import NewNotification
from tidings.contracts.templates import DEFAULT_CATEGORY
from tidings.contracts.users.consent import SECURITY
from tidings.contracts.warnings import RequestWarning
from tidings.rendering.lint.receipts import is_receipt_subject
from tidings.rendering.lint.secret_names import is_for_signing_in

MAX_SEARCHED_CHARS: Final = 50_000
"""How much of each text is searched, so that a long one does not delay other requests."""

_TEXT_FIELDS: Final = ("subject", "title", "text", "html", "body", "link")
"""The fields that are searched. The first one that a channel has says what its notification is about."""
_LINK: Final = re.compile(r"https?://[^\s\"'<>/]{1,255}+(/[^\s\"'<>]{0,2000})")
_TOKEN_IN_QUERY: Final = re.compile(r"(?:token|token_hash|code|ticket|otp|[?&;]key)=[^&]")
_TOKEN_IN_PATH: Final = re.compile(
    r"(?:reset|recover|verif|confirm|activat|magic|log-?in|sign-?in)[a-z_-]{0,20}/[^?.\d]{0,80}\d"
)
_PUBLIC_LINK: Final = re.compile(r"unsubscribe|preferences|\.(?:gif|jpe?g|png|svg|webp)\b")
_TAG: Final = re.compile(r"<[^<>]*+>")
_DIGITS: Final = r"(?<![\w#+])(?!20\d\d\b)\d{3}[ -]?\d{1,5}\b"
"""Four to eight digits that are not a year, a colour or the beginning of a phone number."""
_CODE: Final = re.compile(rf"\b(?:code|passcode|pin|otp)\b\D{{0,40}}{_DIGITS}|{_DIGITS} is your\b")

_UNMARKED_SECRET: Final = RequestWarning(
    code="unmarked_secret",
    field="$.confidential",
    message="The content seems to contain a sign-in link or a code, which colleagues can read in the "
    "history. Set `confidential` to true, or to false if the content is not secret",
)


def sensitive_content_warnings(request: NewNotification) -> Iterator[RequestWarning]:
    """Warn about a `confidential` or a `category` that is left out. Any value silences its warning."""
    content = request.content
    if content is None or (request.confidential is not None and request.category is not None):
        return
    has_secret = _has_secret(content, is_security=request.category == SECURITY.id)
    if has_secret and request.confidential is None:
        yield _UNMARKED_SECRET
    if request.category is not None:
        return
    if has_secret:
        yield _default_category_warning("a sign-in link or a code", SECURITY.id)
    elif content.email and is_receipt_subject(content.email.subject):
        yield _default_category_warning("about a payment or an order", "transactional")


def _default_category_warning(kind: str, category_id: str) -> RequestWarning:
    message = (
        f"This seems to be {kind}, but users who have turned off the default category, {DEFAULT_CATEGORY}, "
        f"do not get it. Set `category` to `{category_id}`, or to `{DEFAULT_CATEGORY}` if you want that"
    )
    return RequestWarning(code="default_category", field="$.category", message=message)


def _has_secret(content: InlineContent, *, is_security: bool) -> bool:
    """Whether content is about signing in, and has a code or a link with a token. An alert has neither."""
    return any(
        _contains_secret(text[:MAX_SEARCHED_CHARS])
        for texts in _texts_by_channel(content)
        if is_security or is_for_signing_in(texts[0])
        for text in texts
    )


def _texts_by_channel(content: InlineContent) -> Iterator[list[str]]:
    """The texts of each channel that has any."""
    for part in filter(None, map(content.on, Channel)):
        if texts := [text for name in _TEXT_FIELDS if (text := getattr(part, name, None))]:
            yield texts


# A search can take milliseconds, and the notifications of a batch often have the same few texts.
@lru_cache(maxsize=16)
def _contains_secret(text: str) -> bool:
    text = text.lower()
    links = (one for one in _LINK.findall(text) if not _PUBLIC_LINK.search(one))
    if any(_TOKEN_IN_QUERY.search(one) or _TOKEN_IN_PATH.search(one) for one in links):
        return True
    return _CODE.search(" ".join(_TAG.sub(" ", text).split())) is not None
