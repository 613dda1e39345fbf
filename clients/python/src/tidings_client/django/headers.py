"""The headers of Django's messages, which mean what they mean to the SMTP intake.

The API rejects a whole email for one header, so this file repeats its rules. A header that the API accepts
must stay unchanged, because it is part of the fingerprint of a repeated message.
"""

import logging
import re
from collections.abc import Iterable, Mapping
from email.header import Header
from typing import Final, cast
from uuid import NAMESPACE_URL, uuid5

from tidings_client.django.senders import KEY_FOR_EACH
from tidings_client.errors import invalid
from tidings_client.options import NewNotification

MAX_HEADERS: Final = 50
MAX_VALUE_CHARS: Final = 2_000
MAX_WORD_CHARS: Final = 900
CONTROLS: Final = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029]+")

_STRUCTURED = re.compile(
    "archived-at|auto-submitted|feedback-id|importance|in-reply-to|list-(archive|help|id|owner|post|subscribe)"
    "|list-unsubscribe(-post)?|precedence|priority|references|sensitivity|thread-index"
)
"""Headers for programs, in ASCII."""
_OTHERS = re.compile(
    "comments|keywords|organization|thread-topic|x-(?!amz|authentic|envelope|forwarded|google|mailgun|mailin"
    "|mc-|mj-|ms-exchange|msys|original|pm-|received|sender|ses-|sg-|sib-|smtp|spam|tidings)"
    "[a-z0-9][a-z0-9_-]{0,73}"
)
_PHRASE = re.compile(r'<[^<>]*>|"?([^<>()"]+)"?')
"""A name or a comment, outside the angle brackets that programs read."""
_MESSAGE_ID = re.compile(r"<[!-;=?-~]{1,250}>")

_log = logging.getLogger("tidings_client")


def options_in(headers: Mapping[str, object], options: NewNotification) -> NewNotification:
    """The options, with those that headers set. No header undoes the option `confidential`.

    Raises:
        Refused: `invalid_request`: a header for Tidings is misspelt, or its value is not valid.
    """
    found: dict[str, object] = {}
    is_readable = False
    for name, written in headers.items():
        value = on_one_line(str(written))
        match name.lower(), value.lower():
            case "x-tidings-category" | "x-tidings-priority", "":
                pass
            case "x-tidings-category", _ if re.fullmatch("[a-z0-9][a-z0-9_.-]{0,99}", value):
                found["category"] = value
            case "x-tidings-priority", "critical" | "normal" | "bulk":
                found["priority"] = value.lower()
            case "x-tidings-confidential", "true":
                found["confidential"] = True
            case "x-tidings-confidential", "false":
                is_readable = True
            case "idempotency-key", _ if value and not options.get("request_id"):
                found["request_id"] = str(uuid5(NAMESPACE_URL, ascii(value)))
                found["metadata"] = {**options.get("metadata", {}), KEY_FOR_EACH: "yes"}
            case known, _ if known.startswith("x-tidings-"):
                raise invalid(
                    f"The header `{name}: {value}` is not valid. Use X-Tidings-Category (the id of a "
                    "category), X-Tidings-Priority (critical, normal, bulk) or X-Tidings-Confidential "
                    "(true, false)"
                )
    options = options | cast("NewNotification", found)
    if is_readable and options.get("confidential") is None:
        options["confidential"] = False
    return options


def accepted(headers: Iterable[tuple[str, object]]) -> dict[str, str]:
    """The headers that the API accepts, or accepts once they are repaired. It takes each name only once."""
    kept: dict[str, str] = {}
    spellings: dict[str, str] = {}
    wanted: dict[str, None] = {}
    for written_name, written in headers:
        name, value = spellings.setdefault(written_name.lower(), written_name), str(written)
        if not _is_accepted(name, value):
            value = _shorten_references(value.split()) if name.lower() == "references" else on_one_line(value)
        if _STRUCTURED.fullmatch(name.lower()) and not value.isascii():
            value = " ".join(_PHRASE.sub(_in_ascii, value).split())
        if value and _is_allowed(name):
            wanted[name] = None
        if name in kept:
            if _STRUCTURED.fullmatch(name.lower()) or not value:
                continue
            value = f"{kept[name]}, {value}"
        if _is_accepted(name, value):
            kept[name] = value
    kept = dict(list(kept.items())[:MAX_HEADERS])
    if lost := [name for name in wanted if name not in kept]:
        _log.warning("Headers were left out, because they are too many, too long or not ASCII: %s", lost)
    return kept


def with_reference(headers: Mapping[str, str], message_id: str) -> Mapping[str, str]:
    """The headers with a message's own id in `References`. The email gets a new id, but keeps its thread."""
    found = _MESSAGE_ID.search(message_id) or _MESSAGE_ID.fullmatch(f"<{message_id.strip()}>")
    if found is None:
        return headers
    name = next((one for one in headers if one.lower() == "references"), "References")
    return accepted({**headers, name: " ".join([*headers.get(name, "").split(), found[0]])}.items())


def on_one_line(text: str) -> str:
    """A text with spaces for line breaks and other control characters."""
    return CONTROLS.sub(" ", text).strip()


def _in_ascii(found: re.Match[str]) -> str:
    """A phrase as encoded words (RFC 2047). Words at the end are the value, which no program would decode."""
    phrase = found[1] or ""
    if phrase.isascii() or len(phrase) > MAX_VALUE_CHARS or found.end() == len(found.string):
        return found[0]
    return f" {Header(phrase.strip(), 'utf-8').encode()} "


def _is_allowed(name: str) -> bool:
    return name.isascii() and bool(_OTHERS.fullmatch(name.lower()) or _STRUCTURED.fullmatch(name.lower()))


def _is_accepted(name: str, value: str) -> bool:
    if not _is_allowed(name) or not value.strip() or len(value) > MAX_VALUE_CHARS or CONTROLS.search(value):
        return False
    if value.isascii():
        return max(map(len, value.split())) <= MAX_WORD_CHARS
    return not _STRUCTURED.fullmatch(name.lower())


def _shorten_references(references: list[str]) -> str:
    """A long thread keeps its first email and the newest ones."""
    while len(" ".join(references)) > MAX_VALUE_CHARS and len(references) > 1:
        del references[1]
    return " ".join(references)
