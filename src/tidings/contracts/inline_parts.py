"""Turns the content of a message back into the form that it had in its request, so that it can be changed."""

from typing import Any

import msgspec

from tidings.contracts.base import RenderedMessage
from tidings.contracts.chat import RenderedChat
from tidings.contracts.contents import INLINE
from tidings.contracts.push import RenderedPush


def as_inline(part: RenderedMessage) -> Any:  # noqa: ANN401 - each channel has types of its own
    """One channel's part of a message, as in the `content` of a request."""
    # An attribute that is `UNSET` cannot be converted.
    if isinstance(part, RenderedChat):
        return msgspec.convert(msgspec.to_builtins(part), INLINE[part.channel])
    if isinstance(part, RenderedPush):
        part = msgspec.structs.replace(part, manner=msgspec.to_builtins(part.manner))
    return msgspec.convert(part, INLINE[part.channel], from_attributes=True)
