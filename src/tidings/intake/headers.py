"""The headers of an email, as options of the API."""

import re
from collections.abc import Sequence
from email.header import Header
from itertools import islice

from tidings.contracts.base import is_slug
from tidings.contracts.codes import Priority
from tidings.contracts.email import MAX_REPLY_TO, MAX_SHOWN, EmailOptions, ShownAddress
from tidings.intake.mime.addresses import Mailbox, mailboxes
from tidings.intake.mime.charsets import decoded
from tidings.intake.mime.parts import Part, UnreadableEmail
from tidings.kit.mail.headers import (
    MAX_HEADERS,
    MAX_VALUE_CHARS,
    allowed_header,
    check_header,
    is_structured,
    on_one_line,
)

CATEGORY_HEADER = "X-Tidings-Category"
PRIORITY_HEADER = "X-Tidings-Priority"
CONFIDENTIAL_HEADER = "X-Tidings-Confidential"
UNUSABLE_HEADER = "X-Unusable-Addresses"
FROM_HEADER = "X-Submitted-From"
"""`X-Original-From` belongs to mail servers, so the API rejects it."""
SUBJECTS_HEADER = "X-Other-Subjects"
DEFAULT_CATEGORY = "transactional"
_OWN_HEADERS = {CATEGORY_HEADER.lower(), PRIORITY_HEADER.lower(), CONFIDENTIAL_HEADER.lower()}
_PHRASE = re.compile(r'<[^<>]*>|"?([^<>()"]+)"?')
"""A name or a comment, outside the angle brackets that programs read."""


def addresses_in(email: Part, name: str, most: int = MAX_SHOWN) -> list[Mailbox]:
    """The addresses of all headers with this name, up to the first one that exceeds `most`."""
    found = (one for header in email.headers.get_all(name, []) for one in mailboxes(header))
    return list(islice(found, most + 1))


def options_of(email: Part) -> EmailOptions:
    """The addresses and the other headers. Values that their header cannot keep get one of their own.

    Raises:
        UnreadableEmail: there are too many addresses or subjects, or a header for Tidings is misspelt.
    """
    kept: dict[str, list[Mailbox]] = {}
    unusable = []
    for name, most in (("To", MAX_SHOWN), ("Cc", MAX_SHOWN), ("Reply-To", MAX_REPLY_TO)):
        found, kept[name] = addresses_in(email, name, most), []
        if len(found) > most:
            raise UnreadableEmail(f"{name} can have up to {most:,} addresses")
        for one in found:
            if one.public or (name != "Reply-To" and one.is_writable):
                kept[name].append(one)
            else:
                unusable.append(f"{name}: {one}")
    authors = _texts_of(email, "From")
    if not _is_accepted(FROM_HEADER, ", ".join(authors)):
        authors = [str(one) for one in addresses_in(email, "From")]  # this shortens long names
    headers = {}
    for name, values, too_long in (
        (UNUSABLE_HEADER, unusable, "Too many addresses in To, Cc and Reply-To are not valid. Correct them"),
        (FROM_HEADER, authors, "From is too long. Write only one name and one address there"),
        (
            SUBJECTS_HEADER,
            _texts_of(email, "Subject")[1:],
            "There are several Subject headers. Write only one",
        ),
    ):
        if value := on_one_line(", ".join(filter(None, values))):
            if not _is_accepted(name, value):
                raise UnreadableEmail(too_long)
            headers[name] = value
    return EmailOptions(
        reply_to=[str(one) for one in kept["Reply-To"]] or None,
        shown_to=[ShownAddress(address=one.address, name=one.name) for one in kept["To"]],
        shown_cc=[ShownAddress(address=one.address, name=one.name) for one in kept["Cc"]],
        headers=_with_others(headers, email),
    )


def warnings_about(email: Part, options: EmailOptions) -> list[str]:
    """A warning if `options` lack headers that callers may set: too many, or with a value that is invalid."""
    kept = set(map(str.lower, options.headers))
    written = {name.lower(): name for name, value in email.headers.items() if value.strip()}
    lost = [name for known, name in written.items() if allowed_header(name) and known not in kept]
    text = f"Custom headers were left out, because they are too many, too long or not ASCII: {len(lost):,}"
    return [f"{text}, starting with {lost[0]} (headers_left_out)"] if lost else []


def _texts_of(email: Part, name: str) -> list[str]:
    """The different texts of all headers with this name."""
    return list(dict.fromkeys(on_one_line(decoded(one)) for one in email.headers.get_all(name, [])))


def priority_of(email: Part) -> Priority | None:
    value = email.headers.get(PRIORITY_HEADER, "").lower()
    if not value:
        return None
    try:
        return Priority(value)
    except ValueError as error:
        raise UnreadableEmail(f"{PRIORITY_HEADER} must be one of: {', '.join(Priority)}") from error


def category_of(email: Part) -> str | None:
    value = email.headers.get(CATEGORY_HEADER, "")
    if not value:
        return None
    if not is_slug(value):
        raise UnreadableEmail(f"{CATEGORY_HEADER} must be the id of a category, such as {DEFAULT_CATEGORY}")
    return value


def confidential_of(email: Part) -> bool | None:
    """None leaves it to the category. If one header is `true`, no other header takes that back."""
    values = {value.strip().lower() for value in email.headers.get_all(CONFIDENTIAL_HEADER, [])}
    if not values <= {"true", "false"}:
        raise UnreadableEmail(f"{CONFIDENTIAL_HEADER} must be true or false")
    return "true" in values if values else None


def _with_others(first: dict[str, str], email: Part) -> dict[str, str]:
    """The `first` headers, and those of the email that the API accepts. It takes each name only once."""
    headers = dict(first)
    spellings = {name.lower(): name for name in first}
    for written_name, written in email.headers.items():
        known = written_name.lower()
        if known.startswith("x-tidings-") and known not in _OWN_HEADERS:
            raise UnreadableEmail(
                f"There is no header {written_name}. Use {CATEGORY_HEADER}, {PRIORITY_HEADER} or "
                f"{CONFIDENTIAL_HEADER}"
            )
        name = spellings.setdefault(known, written_name)
        value = on_one_line(decoded(written))
        if is_structured(name) and not value.isascii():
            value = " ".join(_PHRASE.sub(_in_ascii, value).split())
        if known == "references":
            value = shortened(value.split())
        if name in headers:
            if is_structured(name) or not value:
                continue
            value = f"{headers[name]}, {value}"
        # One place stays free for References.
        has_room = name in headers or known == "references" or len(headers) < MAX_HEADERS - 1
        if has_room and _is_accepted(name, value):
            headers[name] = value
    return headers


def _in_ascii(found: re.Match[str]) -> str:
    """A phrase as encoded words (RFC 2047), because the API accepts only ASCII in headers for programs."""
    phrase = found[1] or ""
    # Words at the end are neither a name nor a comment, but the value, which no program would decode.
    if phrase.isascii() or len(phrase) > MAX_VALUE_CHARS or found.end() == len(found.string):
        return found[0]
    return f" {Header(phrase.strip(), 'utf-8').encode()} "


def _is_accepted(name: str, value: str) -> bool:
    try:
        check_header(name, value)
    except ValueError:
        return False
    return True


def shortened(references: Sequence[str]) -> str:
    """A long thread keeps its first email and the newest ones, as RFC 5537 (section 3.4.4) recommends."""
    first, *others = references or [""]
    left = MAX_VALUE_CHARS - len(first)
    newest: list[str] = []
    for one in reversed(others):
        left -= len(one) + 1
        if left < 0:
            break
        newest.insert(0, one)
    return " ".join([first, *newest])
