"""Accepts other spellings of a value if they have only one meaning.

This applies to times (`2027-01-31T09:00`), bytes (base64 with line breaks), and text fields whose
`Meta.extra` names one of `SPELLINGS`, such as an id that is given as a number.

It also checks `longest` in `Meta.extra`. Unlike `max_length`, that limit only applies to values that arrive,
so stored values and messages of the same type can still be read.
"""

import re
from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from msgspec import ValidationError, inspect, json

from tidings.kit.formats.language_tags import normalize_tag
from tidings.kit.formats.time_suffixes import strip_zone_suffix

Normalizer = Callable[[Any], Any]

_TIME = re.compile(
    r"\s*(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)? ?(?:(Z|UTC|GMT)|([+-]\d\d):?(\d\d)?)?\s*",
    re.ASCII | re.IGNORECASE,
)
_DATA_URL = re.compile(r"data:[^,]{0,500};base64,")
_URL_SAFE = str.maketrans("-_", "+/")


def normalize_input(value: Any, kind: object) -> Any:  # noqa: ANN401 - plain values of JSON
    """Convert all values in `value`, which will become a `kind`, to the spelling that msgspec reads.

    `value` is changed in place. Unknown spellings stay, so that msgspec rejects them.

    Raises:
        ValidationError: a value is longer than its `longest`. The message ends with the path, as in msgspec.
    """
    normalize = _cached_normalizer(kind)
    return normalize(value) if normalize else value


def _strip_byte_order_mark(text: str) -> str:
    """Remove the byte-order mark. Editors add it, and it does not belong to the template."""
    return text.removeprefix("\ufeff")


def _normalize_id(value: object) -> object:
    """Convert a whole number to its digits. `true` is an `int` in Python, but it is not an id."""
    return str(value) if type(value) is int else value


def _string_normalizer(spelling: Callable[[str], str]) -> Normalizer:
    return lambda value: spelling(value) if isinstance(value, str) else value


SPELLINGS: Mapping[str, Normalizer] = {
    "language tag": _string_normalizer(normalize_tag),
    "source": _string_normalizer(_strip_byte_order_mark),
    "id": _normalize_id,
    "as the gateway read it": lambda value: value,
}


def _normalize_time(text: str) -> str:
    """Convert ISO 8601 without seconds, RFC 9557 and the output of `date` to RFC 3339. No offset is added."""
    found = _TIME.fullmatch(strip_zone_suffix(text))
    if found is None:
        return text
    day, minute, second, fraction, utc, hours, minutes = found.groups()
    offset = "Z" if utc else f"{hours}:{minutes or '00'}" if hours else ""
    return f"{day}T{minute}:{second or '00'}{'.' + fraction if fraction else ''}{offset}"


def _normalize_base64(text: str) -> str:
    """Convert base64 to one line of the standard alphabet (RFC 4648, section 4), with padding."""
    found = _DATA_URL.match(text)
    text = text[found.end() :] if found else text
    if any(space in text for space in "\n\r\t "):
        text = "".join(text.split())
    if "-" in text or "_" in text:
        text = text.translate(_URL_SAFE)
    return text + "=" * (-len(text) % 4) if len(text) % 4 else text


@lru_cache(maxsize=1_024)
def _cached_normalizer(kind: object) -> Normalizer | None:
    return _build_normalizer(inspect.type_info(kind))


def _build_normalizer(kind: inspect.Type) -> Normalizer | None:
    if isinstance(kind, inspect.Metadata):
        extra = kind.extra or {}
        normalize = SPELLINGS.get(extra.get("spelling", "")) or _build_normalizer(kind.type)
        return (
            _chain_normalizers([_length_validator(extra["longest"]), normalize])
            if "longest" in extra
            else normalize
        )
    if isinstance(kind, inspect.DateTimeType | inspect.BytesType):
        return _string_normalizer(
            _normalize_time if isinstance(kind, inspect.DateTimeType) else _normalize_base64
        )
    return _container_normalizer(kind)


def _length_validator(longest: int) -> Normalizer:
    def check(value: object) -> object:
        length = len(value if isinstance(value, str) else json.encode(value))
        if length > longest:
            unit = "characters" if isinstance(value, str) else "bytes as JSON"
            raise ValidationError(f"It has {length:,} {unit}. The limit is {longest:,}")
        return value

    return check


def _normalize_at_path(step: str, normalize: Normalizer, value: object) -> object:
    """Apply `normalize` to one field or list item of a request body.

    `step` is its place in its parent, such as `.name`. It is put before the path in a validation error.
    """
    try:
        return normalize(value)
    except ValidationError as error:
        message, _, path = str(error).partition(" - at `$")
        raise ValidationError(f"{message} - at `${step}{path or '`'}") from None


def _container_normalizer(kind: inspect.Type) -> Normalizer | None:
    match kind:
        case inspect.UnionType():
            return _chain_normalizers([_build_normalizer(one) for one in kind.types])
        case inspect.StructType():
            return _struct_normalizer(
                {field.encode_name: _build_normalizer(field.type) for field in kind.fields}
            )
        case inspect.CollectionType():
            return _list_normalizer(_build_normalizer(kind.item_type))
        case inspect.DictType():
            return _dict_normalizer(_build_normalizer(kind.key_type), _build_normalizer(kind.value_type))
    return None


def _chain_normalizers(members: list[Normalizer | None]) -> Normalizer | None:
    known = [one for one in members if one]

    def normalize(value: Any) -> Any:  # noqa: ANN401 - plain values of JSON
        for one in known:
            value = one(value)
        return value

    return normalize if known else None


def _struct_normalizer(fields: Mapping[str, Normalizer | None]) -> Normalizer | None:
    known = [(name, f".{name}", one) for name, one in fields.items() if one]

    def normalize(value: Any) -> Any:  # noqa: ANN401 - the same
        if isinstance(value, dict):
            for name, step, one in known:
                if name in value:
                    value[name] = _normalize_at_path(step, one, value[name])
        return value

    return normalize if known else None


def _list_normalizer(item: Normalizer | None) -> Normalizer | None:
    if item is None:
        return None
    return lambda value: (
        [_normalize_at_path(f"[{index}]", item, one) for index, one in enumerate(value)]
        if isinstance(value, list)
        else value
    )


def _dict_normalizer(key: Normalizer | None, member: Normalizer | None) -> Normalizer | None:
    if key is None and member is None:
        return None

    def normalize(value: Any) -> Any:  # noqa: ANN401 - the same
        if not isinstance(value, dict):
            return value
        names = {name: key(name) if key else name for name in value}
        if len(set(names.values())) < len(names):
            return value  # both `pt_BR` and `pt-BR`: the meaning is unclear
        return {
            names[name]: _normalize_at_path("[...]", member, one) if member else one
            for name, one in value.items()
        }

    return normalize
