"""Base classes and types for the bodies of all HTTP APIs.

Requests reject unknown fields, so that a misspelt field is noticed.
"""

import re
from collections.abc import Callable, Iterator
from functools import cache
from typing import Annotated, Any, ClassVar, cast
from unicodedata import normalize

import msgspec
from msgspec import UNSET, Meta, structs

from tidings.contracts.codes import Channel

LONGEST_TAG = 2_668
"""The most characters that fit into the index `users_by_locale`. A tag with all usual parts has 35."""
_TAG = (
    r"([A-Za-z]{2,3}(-[A-Za-z0-9]{2,8})*(-[A-WYZa-wyz0-9](-[A-Za-z0-9]{2,8})+)*"
    r"(-[Xx](-[A-Za-z0-9]{1,8})+)?|[IiXx](-[A-Za-z0-9]{1,8})+)"
)
_LANGUAGE = Meta(
    description="Language, as a BCP 47 tag. Extensions such as `-u-fw-mon` are ignored",
    examples=["pt-BR"],
    extra={"spelling": "language tag", "longest": LONGEST_TAG},
)
# Python's `$` lets a line end pass, hence the look-ahead.
Locale = Annotated[str, Meta(pattern=rf"^{_TAG}(?!\n)$"), _LANGUAGE]
LocaleOrBlank = Annotated[str, Meta(pattern=rf"^{_TAG}?(?!\n)$"), _LANGUAGE]
"""The locale in a user's profile, where an empty text means null."""
Slug = Annotated[str, Meta(pattern=r"^[a-z0-9][a-z0-9_.-]{0,99}(?!\n)$", examples=["welcome"])]
DOTS = "••••••"
"""The text that replaces a secret value."""
LONGEST_HTML = 500_000
Html = Annotated[str, Meta(max_length=LONGEST_HTML, extra={"spelling": "source"})]
Line = Annotated[str, Meta(max_length=2_000)]
_ACCENTS = re.compile(r"[\u0300-\u036f]+")
_NO_SLUG = re.compile(r"[^a-z0-9_.-]+")
WALL_CLOCK = {"format": "date-time-local"}
"""For descriptions: a time without an offset is no `date-time` of JSON Schema (RFC 3339 wants one)."""


def is_slug(text: str) -> bool:
    """Whether a text can name a template, a partial or a category."""
    try:
        msgspec.convert(text, Slug)
    except msgspec.ValidationError:
        return False
    return True


def slug_of(name: str) -> str | None:
    """A slug from a name: `Frühling 2026` becomes `fruhling-2026`.

    None if no letter from a to z and no digit is left.
    """
    plain = _ACCENTS.sub("", normalize("NFKD", name.strip().casefold()))
    return _NO_SLUG.sub("-", plain).strip("-._")[:100] or None


class Incoming(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Base of requests."""


def as_written[Request: Incoming](kind: type[Request]) -> type[Request]:
    """Make a request tell a field that was left out from one that was given its default, such as None.

    The attribute of such a field returns the default. The struct itself contains `UNSET`, so the field stays
    out of the JSON, also after `structs.replace`. Fields whose default is empty, such as `{}`, do not change.
    """
    fields = [one for one in structs.fields(kind) if one.default is not msgspec.NODEFAULT]
    written = msgspec.defstruct(
        kind.__name__,
        [(one.name, one.type, UNSET) for one in fields],
        bases=(kind,),
        module=kind.__module__,
        namespace={"__doc__": kind.__doc__},
        kw_only=True,
        repr_omit_defaults=True,
    )
    for one in fields:
        setattr(written, one.name, _with_default(getattr(kind, one.name).__get__, one.default))
    return cast("type[Request]", written)


def _with_default(stored: Callable[[object], object], default: object) -> property:
    return property(lambda request: default if (value := stored(request)) is UNSET else value)


_fields = cache(structs.fields)  # msgspec reads the annotations again for each call


def given(value: object) -> object:
    """The body of a request to another service: only the fields that differ from their defaults.

    During a deploy, an older process rejects fields that it does not know, even if they are null. A request
    that is `as_written` keeps all fields that it was given.
    """
    if isinstance(value, list):
        return [given(one) for one in value]
    if not isinstance(value, Incoming):
        return value
    fields = zip(_fields(type(value)), structs.astuple(value), strict=True)
    return {one.encode_name: given(chosen) for one, chosen in fields if chosen != default_of(one)}


def default_of(field: structs.FieldInfo) -> object:
    """The value that a field has if it is not given."""
    return field.default if field.default_factory is msgspec.NODEFAULT else field.default_factory()


class Outgoing(msgspec.Struct, frozen=True, kw_only=True):
    """Base of responses. Readers ignore fields that they do not know."""


class RenderedMessage(Outgoing, frozen=True, kw_only=True):
    """Base of the content for one channel, with its variables filled in."""

    channel: ClassVar[Channel]

    def warnings(self) -> Iterator[tuple[str, str, str]]:
        """Warnings about the message: the code, the field and a message."""
        return iter(())


class UnfitText(ValueError):
    """The text of a rendered field is not valid there."""

    def __init__(self, field: str, message: str, *, is_too_long: bool = False) -> None:
        super().__init__(message)
        self.field = field
        self.is_too_long = is_too_long


class ByChannel:
    """Base of structs with a field for each channel."""

    __slots__ = ()

    def on(self, channel: Channel) -> Any:  # noqa: ANN401 - each channel has types of its own
        """The field for `channel`; None if it is empty."""
        return getattr(self, channel)
