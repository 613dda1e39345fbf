"""Replaces lone surrogates with U+FFFD, the replacement character.

JavaScript's `slice` can cut an emoji in half. JSON may contain such a half (RFC 8259, section 8.2), but UTF-8
cannot, and `msgspec` rejects it.
"""

import re
from typing import Any

import msgspec

_HIGH = rb"[89ab][0-9a-f]{2}"
_LOW = rb"[c-f][0-9a-f]{2}"
_LONE = re.compile(rb"\\u(?i:d(?:%b(?!\\ud%b)|%b(?<!\\ud%b\\ud%b)))" % (_HIGH, _LOW, _LOW, _HIGH, _LOW))


def replace_lone_surrogates(body: bytes) -> bytes:
    """The JSON with U+FFFD for each lone surrogate. The time grows only with its length."""
    if b"\0" in body:  # This is not JSON anyway.
        return body
    # While escaped backslashes are hidden, every backslash begins an escape.
    return _LONE.sub("\ufffd".encode(), body.replace(b"\\\\", b"\0\0")).replace(b"\0\0", b"\\\\")


def encode_json(value: object) -> bytes:
    """The JSON of a value whose texts may contain lone surrogates."""
    try:
        return msgspec.json.encode(value)
    except UnicodeEncodeError:
        return msgspec.json.encode(
            _replace_surrogates_in_value(msgspec.to_builtins(value, builtin_types=[bytes]))
        )


def _replace_surrogates_in_value(value: Any) -> Any:  # noqa: ANN401 - plain values of JSON
    if isinstance(value, str):
        return value.encode("utf-16", "surrogatepass").decode("utf-16", "replace")
    if isinstance(value, dict):
        return {
            _replace_surrogates_in_value(name): _replace_surrogates_in_value(one)
            for name, one in value.items()
        }
    return [_replace_surrogates_in_value(one) for one in value] if isinstance(value, list | tuple) else value
