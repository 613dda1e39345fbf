"""The files of Django's messages."""

import re
from email.message import Message
from mimetypes import guess_extension
from typing import Any

from django.core.mail import EmailMessage

from tidings_client.django.headers import CONTROLS
from tidings_client.options import Attachment
from tidings_client.values import well_formed

ANY_BYTES = "application/octet-stream"
MAX_NAME_CHARS = 255

_EMAILS = frozenset({"message/rfc822", "message/global"})
_TOKEN = re.compile(r"[\w!#$&^.+-]{1,127}", re.ASCII)
_QUOTABLE = re.compile(r"[ !#-:<-\[\]-~]{0,200}")
"""Characters that the API accepts in a quoted parameter."""


def attachment_of(attached: Any) -> Attachment:  # noqa: ANN401 - a MIME part, or three values
    """An entry of `attachments`, with the parameters of its type, such as the method of an invitation."""
    file = _read_attachment(attached)
    kind = attached.get_content_type() if isinstance(attached, Message) else attached[2]
    return file | {"content_type": kind} if kind in _EMAILS else file


def _read_attachment(attached: Any) -> Attachment:  # noqa: ANN401 - as above
    if not isinstance(attached, Message):
        return file_of(*attached)
    if attached.is_multipart():  # an email that is passed on, or parts that belong together
        inner = attached.get_payload(0) if attached.get_content_maintype() == "message" else attached
        return file_of(attached.get_filename(), inner, None)
    content = attached.get_payload(decode=True)
    file = file_of(attached.get_filename(), content or b"", _type_of(attached))
    if content_id := attached.get("Content-ID"):
        file["content_id"] = str(content_id).strip("<> ")
    return file


def file_of(name: str | None, content: Any, kind: str | None) -> Attachment:  # noqa: ANN401 - text, bytes or a message
    """A file. Text is written in the charset that its type names, or in UTF-8."""
    if isinstance(content, EmailMessage):
        content = content.message()
    if isinstance(content, Message):
        name, content, kind = name or "message.eml", content.as_bytes(), ANY_BYTES
    kind = str(kind or ANY_BYTES)
    if not isinstance(content, bytes | bytearray | memoryview):
        content, kind = _encode_text(well_formed(str(content)), kind)
    extension = guess_extension(kind.partition(";")[0].strip()) or ""
    name = CONTROLS.sub(" ", str(name or ""))[-MAX_NAME_CHARS:]  # the ending tells the type
    name = name if name.strip() else f"attachment{extension}"
    return {"filename": name, "content": bytes(content), "content_type": kind}


def _encode_text(text: str, kind: str) -> tuple[bytes, str]:
    described = Message()
    described["Content-Type"] = kind
    try:
        return text.encode(described.get_content_charset("utf-8")), _with_charset(described)
    except UnicodeEncodeError, LookupError:
        described.set_param("charset", "utf-8")
        return text.encode(), _type_of(described)


def _with_charset(described: Message) -> str:
    if described.get_content_maintype() == "text" and described.get_content_charset() is None:
        described.set_param("charset", "utf-8")
    return _type_of(described)


def _type_of(part: Message) -> str:
    """The type with those parameters that belong to the content, and not to how it travels."""
    parameters: list[tuple[str, Any]] = part.get_params([])[1:]  # a value may be three: RFC 2231
    kept = [
        f"{name}={value}" if _TOKEN.fullmatch(value) else f'{name}="{value}"'
        for name, value in parameters
        if name.lower() not in {"name", "boundary"} and isinstance(value, str) and _QUOTABLE.fullmatch(value)
    ]
    return "; ".join([part.get_content_type(), *kept])
