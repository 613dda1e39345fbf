"""Conditions on the response of a gateway, and the locations of values in it."""

import re
from collections.abc import Sequence
from functools import cached_property
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from tidings.delivery.providers.http import ApiReply
from tidings.delivery.receipts.fields import Path, Value, as_text, listed, texts_at

Status = Annotated[int, Meta(ge=200, le=599)]

SUCCESS: Final = range(200, 300)


class ResponseBody:
    """The body of a response, as text and as JSON."""

    def __init__(self, reply: ApiReply) -> None:
        self.status = reply.status
        self.text = reply.body.decode(errors="replace")
        self._reply = reply

    @cached_property
    def json(self) -> object:
        return self._reply.decoded(object)


class Condition(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A condition on a response. All fields that are set must apply."""

    status: Status | list[Status] | None = None
    """The HTTP status, or a list."""
    text: Annotated[str, Meta(min_length=1)] | None = None
    """A text that the body contains, in upper or lower case."""
    pattern: str | None = None
    """A regular expression that matches a part of the body."""
    field: Path | None = None
    """A location in the JSON. In `messages.*.status`, `*` stands for each element, and all must match."""
    is_: Value | list[Value] | None = msgspec.field(name="is", default=None)
    """The value of `field`, or a list of allowed values."""

    def __post_init__(self) -> None:
        """Reject conditions that could never apply, or always.

        Raises:
            ValueError: the message says what is missing.
        """
        if (self.field is None) != (self.is_ is None):
            raise ValueError("`field` and `is` belong together: `field` names a value in the JSON")
        if self.status is None and not self.is_about_body:
            raise ValueError("set `status`, `text`, `pattern`, or `field` with `is`")
        compiled(self.pattern or "")

    @property
    def is_about_body(self) -> bool:
        """Whether the condition depends on more than the status."""
        return any(part is not None for part in (self.text, self.pattern, self.field))

    def applies(self, response: ResponseBody) -> bool:
        """Whether the response meets the condition."""
        return (
            (self.status is None or response.status in listed(self.status))
            and (self.text is None or self.text.casefold() in response.text.casefold())
            and (self.pattern is None or re.search(self.pattern, response.text) is not None)
            and (self.field is None or self._has_expected_value(response, self.field))
        )

    def _has_expected_value(self, response: ResponseBody, field: str) -> bool:
        found = texts_at(response.json, field)
        expected = [as_text(value) for value in listed(self.is_)]
        return bool(found) and all(value in expected for value in found)


class ValueLocation(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The location of a value in a response."""

    field: Path | None = None
    """A location in the JSON."""
    pattern: str | None = None
    """A regular expression, whose first group is the value."""

    def __post_init__(self) -> None:
        """Check that there is exactly one way to find the value.

        Raises:
            ValueError: the message says what is wrong.
        """
        if (self.field is None) == (self.pattern is None):
            raise ValueError("set either `field` or `pattern`")
        if self.pattern is not None and compiled(self.pattern).groups == 0:
            raise ValueError("the `pattern` needs a group in parentheses, which is the value")

    def find(self, response: ResponseBody) -> Sequence[str]:
        """The value, or several if `field` contains `*`."""
        if self.field is not None:
            return texts_at(response.json, self.field)
        found = re.search(self.pattern or "", response.text)
        return [found[1]] if found and found[1] else []


def compiled(pattern: str) -> re.Pattern[str]:
    """A regular expression from the settings.

    Raises:
        ValueError: it is malformed.
    """
    try:
        return re.compile(pattern)
    except re.error as error:
        raise ValueError(f"the `pattern` is not a regular expression: {error}") from error
