"""Fingerprints of requests, which tell whether two requests with one key are the same.

This encodes a request, so requests that PostgreSQL or the broker could not store are also rejected here.
"""

import re
from hashlib import sha256
from operator import attrgetter

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.digests import NEVER_HELD
from tidings.contracts.email import EmailOptions
from tidings.contracts.notifications import FOLLOWERS, ORDERED_FIELDS, NewNotification
from tidings.kit.errors import ContentTooLarge, Unprocessable, invalid_field
from tidings.kit.http.service import MAX_BODY_BYTES

MAX_ZEROS = 64 * 1024
"""PostgreSQL writes 1e300 with 300 zeros, and a message goes to the broker as PostgreSQL writes it."""
_SHORT = MAX_ZEROS // 64
"""A request of this size cannot exceed `MAX_ZEROS`, because each number needs at least five bytes."""
_TEXT = re.compile(rb'"[^"\\]*+(?:\\.[^"\\]*+)*+(?:"|\Z)')
_EXPONENT = re.compile(rb"\de[+-]?(\d{1,3})")
_MAX_NAMED_DEPTH = 4
"""An error names a field down to this depth, because each level reads the request again."""

_Ordered = msgspec.defstruct("_Ordered", [*ORDERED_FIELDS, "others"])
"""A request in the form of its fingerprint. `others` contains all further fields that were given, by name."""
_ordered_values = attrgetter(*ORDERED_FIELDS)
_DEFAULTS = NewNotification(channel=Channel.EMAIL)
_OTHER_DEFAULTS = {
    name: getattr(_DEFAULTS, name)
    for name in NewNotification.__struct_fields__
    if name not in {*ORDERED_FIELDS, "written_at"}
}
"""A request that is repeated may have another `written_at`, or none, and is still the same."""
_ENDINGS = [
    "".join(f',"{name}":null' for name in ORDERED_FIELDS[first:]).encode() + b"}"
    for first in range(ORDERED_FIELDS.index("email"), len(ORDERED_FIELDS))
]
"""The empty fields at the end of a request, the longest ending first. Stored fingerprints lack them."""
_EMAIL_ENDINGS = (b',"sender":null', b',"shown_to":[]', b',"shown_cc":[]')
"""The same for the email options."""


def fingerprint_of(request: NewNotification, key: str, digests: msgspec.Raw | None = None) -> bytes:
    """Hash a request, to tell a retry from a different request with the same idempotency key.

    The order of fields and white space make no difference. Attachments cost about 3 ms per MiB: call this
    from a thread if there are any. To hash shared attachments only once, pass the result of
    `encode_with_file_digests` as `digests`.

    Raises:
        ContentTooLarge: `body_too_large`, apart from the attachments.
        Unprocessable: the request or the key contains U+0000.
    """
    request = request.with_content_channel()
    if request.channel is None and not request.channels:
        # Stored fingerprints have `email` for a request that names no channel.
        request = msgspec.structs.replace(request, channel=_DEFAULTS.channel)
    if request.send_at == NEVER_HELD:
        # Stored fingerprints of outbox rows lack this time.
        request = msgspec.structs.replace(request, send_at=None)
    if request.to == FOLLOWERS:
        # Stored fingerprints name followers by the `topic` alone.
        request = msgspec.structs.replace(request, to=None)
    if request.email is not None:
        request = msgspec.structs.replace(request, email=digests or encode_with_file_digests(request.email))
    others = {
        name: value
        for name, default in _OTHER_DEFAULTS.items()
        if (value := getattr(request, name)) != default
    }
    encoded = encode_storable(_Ordered(*_ordered_values(request), others or msgspec.UNSET))
    if "\0" in key:
        raise _nul_character_error("$.request_id")
    for ending in _ENDINGS:
        if encoded.endswith(ending):
            encoded = encoded.removesuffix(ending) + b"}"
            break
    return sha256(encoded).digest()


def encode_storable(request: msgspec.Struct) -> bytes:
    """Encode a request or message as JSON, and check that PostgreSQL and the broker can store it.

    Raises:
        ContentTooLarge: `body_too_large`.
        Unprocessable: it contains U+0000.
    """
    encoded = msgspec.json.encode(request, order="deterministic")
    if len(encoded) > MAX_BODY_BYTES:
        raise ContentTooLarge(
            f"Without its attachments, the request has {len(encoded):,} bytes. The limit is "
            f"{MAX_BODY_BYTES:,} (2 MiB)",
            code="body_too_large",
        )
    if _contains_nul(encoded):
        raise _nul_character_error(_find_field_with_nul(encoded))
    if (
        len(encoded) > _SHORT
        and _count_exponent_zeros(encoded) > MAX_ZEROS
        and _count_exponent_zeros(_TEXT.sub(b"", encoded)) > MAX_ZEROS
    ):
        raise ContentTooLarge(
            "The numbers in the request are too long. Written out, as in 1000 for 1e3, they have "
            f"more than {MAX_ZEROS:,} zeros. Send them as strings",
            code="body_too_large",
        )
    return encoded


def _count_exponent_zeros(encoded: bytes) -> int:
    """Sum the exponents in JSON (300 for `1e300`), to detect numbers that are huge when written out.

    Text that looks like an exponent counts as well.
    """
    return sum(map(int, _EXPONENT.findall(encoded)))


def _contains_nul(encoded: bytes) -> bool:
    return b"\\u0000" in encoded and b"\\u0000" in encoded.replace(b"\\\\", b"")


def _find_field_with_nul(encoded: bytes) -> str:
    """The path of the first field in a JSON object that contains U+0000, such as `$.content.email.html`."""
    names = list[str]()
    while encoded.startswith(b"{") and len(names) < _MAX_NAMED_DEPTH:
        fields = msgspec.json.decode(encoded, type=dict[str, msgspec.Raw])
        name = next((name for name, value in fields.items() if _contains_nul(bytes(value))), None)
        if name is None or "\0" in name:
            break
        if names or name != "others":  # Only `_Ordered` has this field.
            names.append(name)
        encoded = bytes(fields[name])
    return ".".join(["$", *names])


def _nul_character_error(field: str) -> Unprocessable:
    name = field.removeprefix("$.")
    return invalid_field(field, f"`{name}` contains the character U+0000, which cannot be stored. Remove it")


def encode_with_file_digests(email: EmailOptions) -> msgspec.Raw:
    """Email options as they are in a fingerprint: JSON with a hash instead of each file."""
    attachments = [
        one if one.content is None else msgspec.structs.replace(one, content=sha256(one.content).digest())
        for one in email.attachments
    ]
    replaced = msgspec.structs.replace(email, attachments=attachments)
    encoded = msgspec.json.encode(replaced, order="deterministic").removesuffix(b"}")
    for field in reversed(_EMAIL_ENDINGS):
        if not encoded.endswith(field):
            break
        encoded = encoded.removesuffix(field)
    return msgspec.Raw(encoded + b"}")
