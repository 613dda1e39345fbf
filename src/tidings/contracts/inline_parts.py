"""Turns the content of a message back into the form that it had in its request, so that it can be changed."""

from typing import Any

import msgspec

from tidings.contracts.base import RenderedMessage
from tidings.contracts.contents import INLINE
from tidings.contracts.push import RenderedPush


def as_inline(part: RenderedMessage) -> Any:  # noqa: ANN401 - each channel has types of its own
    """One channel's part of a message, as in the `content` of a request."""
    if isinstance(part, RenderedPush):
        part = msgspec.structs.replace(part, manner=msgspec.to_builtins(part.manner))
    kind = INLINE[part.channel]
    # An attribute that is `UNSET` cannot be converted.
    values = {one.encode_name: getattr(part, one.name, msgspec.UNSET) for one in msgspec.structs.fields(kind)}
    given = {name: value for name, value in values.items() if value is not msgspec.UNSET}
    return msgspec.convert(given, kind, from_attributes=True)
