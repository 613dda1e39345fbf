"""The content of an email: its text, its HTML and its files.

Every part becomes a piece of the body or a file. Otherwise the email is rejected.
"""

import mimetypes
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from html import escape
from itertools import islice

from tidings.contracts.email import MAX_TEXT_CHARS
from tidings.intake.mime.charsets import text_of
from tidings.intake.mime.markup import hides_what_follows, with_own_ids
from tidings.intake.mime.parts import (
    MAX_ALL_HEADS_BYTES,
    MAX_DEPTH,
    MAX_PARTS,
    EmailTooLarge,
    Part,
    UnreadableEmail,
    parameter_text,
)
from tidings.kit.mail.headers import MAX_FILENAME_CHARS, check_content_type, on_one_line

_SEALED = frozenset({"multipart/signed", "multipart/encrypted"})
_SEALED_WHOLE = frozenset({"application/pkcs7-mime", "application/x-pkcs7-mime"})
_EMAILS = frozenset({"message/rfc822", "message/global"})
_REFERENCES = frozenset({"message/external-body", "message/partial"})
"""The parameters of these types say where the content is."""
_KEPT_PARAMETERS = ("charset", "method")
_CHARSET = re.compile(rb"<meta[^>]{0,200}charset\s*=\s*[\"']?([A-Za-z0-9_.:-]{1,40})", re.IGNORECASE)
_META_BYTES = 2_048
_LONGEST_TYPE = 500
_MAX_BYTES_PER_CHAR = 8
"""ISO-2022 needs so many if it switches the character set for each character."""


@dataclass(frozen=True, slots=True)
class File:
    """An attachment, or an image in the HTML if it has a `content_id`."""

    filename: str
    content_type: str | None
    content: bytes
    content_id: str | None = None
    location: str | None = None


@dataclass(frozen=True, slots=True)
class Content:
    """The content of an email. `text` or `html` is None if the email does not have it."""

    text: str | None = None
    html: str | None = None
    files: tuple[File, ...] = ()

    @property
    def has_body(self) -> bool:
        return self.text is not None or self.html is not None


def content_of(email: Part) -> Content:
    """The content of an email. Images get new ids, because programs invent others for each attempt.

    Raises:
        UnreadableEmail: it is signed, encrypted or damaged, or has too many parts.
    """
    if email.kind in _SEALED_WHOLE:
        raise _build_sealed_email_error()
    content = _Collector(email.head_bytes).collect(email, MAX_DEPTH)
    return _with_own_ids(replace(content, files=tuple(_each_once(content.files))))


def text_file(name: str, text: str, kind: str = "plain") -> File:
    """A text that has no place in the email, as a file."""
    return File(name, f"text/{kind}; charset=utf-8", text.encode())


class _Collector:
    def __init__(self, head_bytes: int) -> None:
        self._parts = 0
        self._head_bytes = head_bytes

    def collect(self, part: Part, depth: int, *, attached: bool = False) -> Content:
        self._parts += 1
        if self._parts > MAX_PARTS or not depth:
            raise UnreadableEmail(f"An email can have up to {MAX_PARTS} parts in {MAX_DEPTH} levels")
        if part.kind in _SEALED:
            raise _build_sealed_email_error()
        children = list(map(self._count_header_bytes, islice(part.children(), MAX_PARTS)))
        if not children:
            return self._collect_leaf(part, attached=attached)
        if part.kind == "multipart/related" and not attached:
            return self._collect_related_parts(part, children, depth - 1)
        contents = [self.collect(child, depth - 1, attached=attached) for child in children]
        return _one_of(contents) if part.kind == "multipart/alternative" else _one_after_the_other(contents)

    def _count_header_bytes(self, part: Part) -> Part:
        self._head_bytes += part.head_bytes
        if self._head_bytes > MAX_ALL_HEADS_BYTES:
            limit = MAX_ALL_HEADS_BYTES // 1024
            raise EmailTooLarge(f"The headers of an email and its parts can have up to {limit} KiB together")
        return part

    def _collect_related_parts(self, part: Part, children: list[Part], depth: int) -> Content:
        """A page with its images. Its `start` is the first part, unless the parameter says otherwise."""
        start = (part.parameter("start") or "").strip("<> ")
        root = next((number for number, one in enumerate(children) if start and one.content_id == start), 0)
        page = self.collect(children.pop(root), depth)
        others = [self.collect(child, depth, attached=page.html is not None) for child in children]
        return _one_after_the_other([page, *others])

    def _collect_leaf(self, part: Part, *, attached: bool) -> Content:
        attached = attached or part.headers.get_content_disposition() == "attachment" or bool(part.filename)
        if attached or part.kind not in {"text/plain", "text/html"}:
            return Content(files=(self._read_file(part),))
        text = _read_text(part)
        return Content(html=text) if part.kind == "text/html" else Content(text=text)

    def _read_file(self, part: Part) -> File:
        name = on_one_line(part.filename or "")[:MAX_FILENAME_CHARS] or _name_for(part.kind, self._parts)
        content_type = _content_type(part)
        if content_type is None and part.kind in _REFERENCES:
            raise UnreadableEmail(f"The parameters of {part.kind} cannot be kept. Attach the file itself")
        content = part.content_with_lf() or part.content()
        return File(name, content_type, content, part.content_id, part.location)


def _build_sealed_email_error() -> UnreadableEmail:
    return UnreadableEmail(
        "Signed and encrypted emails cannot be sent through Tidings, because it writes the MIME structure "
        "again, which would break the signature. Turn off S/MIME or PGP for this email, or send it through "
        "another server"
    )


def _read_text(part: Part) -> str:
    data = part.content()
    charset = part.parameter("charset")
    _check_length(len(data) // _MAX_BYTES_PER_CHAR)
    if part.kind == "text/html" and charset is None and (named := _CHARSET.search(data[:_META_BYTES])):
        charset = named[1].decode()
    text = text_of(data, charset).replace("\0", "").replace("\r\n", "\n")
    _check_length(len(text))
    if part.kind == "text/plain" and (part.parameter("format") or "").lower() == "flowed":
        text = _joined_lines(text, delete_space=(part.parameter("delsp") or "").lower() == "yes")
        _check_length(len(text))  # quoted lines get a space
    return text


def _join_within_limit(texts: Iterable[str]) -> str:
    """The texts as one, which is rejected as soon as it is too long."""
    kept = []
    length = -1
    for text in texts:
        length += len(text) + 1
        _check_length(length)
        kept.append(text)
    return "\n".join(kept)


def _check_length(chars: int) -> None:
    if chars > MAX_TEXT_CHARS:
        raise EmailTooLarge(
            f"The text and the HTML can have up to {MAX_TEXT_CHARS:,} characters each. Attach long texts and "
            "images as files"
        )


def _one_of(contents: Sequence[Content]) -> Content:
    """Alternatives: the first text and the last HTML that are not empty. Other forms become files."""
    texts = [one.text for one in contents if one.text is not None]
    pages = [one.html for one in reversed(contents) if one.html is not None]
    text, html = (next(filter(str.strip, forms), forms[0]) if forms else None for forms in (texts, pages))
    files = [file for one in contents for file in one.files]
    files += _other_forms(one for one in texts if one != text)
    files += _other_forms((one for one in pages if one != html), "html")
    return Content(text, html, tuple(files))


def _other_forms(texts: Iterable[str], kind: str = "plain") -> list[File]:
    name = "text.html" if kind == "html" else "text.txt"
    return [text_file(name, text, kind) for text in texts if text.strip()]


def _each_once(files: Sequence[File]) -> Iterable[File]:
    """The files without the second copy of an invitation, which some programs add for old readers."""
    invitations = {file.content for file in files if _is_invitation(file)}
    invitations |= {one.replace(b"\r\n", b"\n") for one in invitations}  # only a calendar keeps its CRLF
    return [file for file in files if _is_invitation(file) or file.content not in invitations]


def _is_invitation(file: File) -> bool:
    return file.content_type is not None and file.content_type.startswith("text/calendar")


def _one_after_the_other(contents: Sequence[Content]) -> Content:
    """Texts between attachments, such as the footer of a mailing list, belong to one body.

    Texts become files if the HTML before them would hide them.
    """
    files = tuple(file for one in contents for file in one.files)
    bodies = [one for one in contents if one.has_body]
    shown = next(
        (n for n, one in enumerate(bodies[:-1], 1) if hides_what_follows(one.html or "")), len(bodies)
    )
    for one in bodies[shown:]:
        files += (*_other_forms([one.text or ""]), *_other_forms([one.html or ""], "html"))
    del bodies[shown:]
    if len(bodies) <= 1:
        return replace(bodies[0], files=files) if bodies else Content(files=files)
    pages = None
    if any(one.html is not None for one in bodies):
        pages = _join_within_limit(
            _as_html(one.text or "") if one.html is None else one.html for one in bodies
        )
    texts = [one.text for one in bodies if one.text is not None]
    if len(texts) == len(bodies):
        return Content(_join_within_limit(texts), pages, files)
    # The text is then generated from the HTML, which lacks the texts that were alternatives.
    alternatives = (one.text for one in bodies if one.text is not None and one.html is not None)
    return Content(None, pages, (*files, *_other_forms(alternatives)))


def _as_html(text: str) -> str:
    return f'<div style="white-space: pre-wrap">{escape(text)}</div>'


def _with_own_ids(content: Content) -> Content:
    """Number the images that the HTML shows. Files that it does not show are normal attachments."""
    html, ids = with_own_ids(content.html or "", [(file.content_id, file.location) for file in content.files])
    files = tuple(replace(file, content_id=ids.get(number)) for number, file in enumerate(content.files))
    return Content(content.text, None if content.html is None else html, files)


def _name_for(kind: str, number: int) -> str:
    main, _, sub = kind.partition("/")
    if kind == "text/calendar":
        return "invite.ics"
    if kind in _EMAILS:
        return f"message-{number}.eml"
    unknown = ".html" if sub.endswith("html") else ".txt" if main in {"text", "message"} else ".bin"
    return f"attachment-{number}{mimetypes.guess_extension(kind) or unknown}"


def _content_type(part: Part) -> str | None:
    """The media type with the parameters that programs need, such as the method of an invitation."""
    written = part.kind
    if written.startswith("text/"):
        for name in _KEPT_PARAMETERS:
            if value := part.parameter(name):
                written += f"; {name}={value}"
    elif written in _REFERENCES:
        for name, given in (part.headers.get_params() or [])[1:]:
            value = parameter_text(given).replace('"', "'")
            written += f'; {name}="{value}"' if name else ""
    try:
        check_content_type(written)
    except ValueError:
        return None
    return written if len(written) <= _LONGEST_TYPE else None


def _joined_lines(text: str, *, delete_space: bool) -> str:
    """Join the lines of `format=flowed` (RFC 3676) into paragraphs. `delete_space` is its `DelSp`."""
    lines: list[list[str]] = []
    open_depth = -1
    for line in text.split("\n"):
        content = line.lstrip(">")
        depth = len(line) - len(content)
        content = content.removeprefix(" ")
        flows = content.endswith(" ") and content != "-- "
        if flows and delete_space:
            content = content[:-1]
        if open_depth == depth and content != "-- ":
            lines[-1].append(content)
        else:
            lines.append([f"{'>' * depth} " if depth else "", content])
        open_depth = depth if flows else -1
    return "\n".join(map("".join, lines))
