"""Typed clients of our own services; `Tidings` is the public SDK, with an example in `sdk.py`."""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tidings.client.http import RemoteProblem, RemoteUnavailable
    from tidings.client.sdk import Tidings

__all__ = ["RemoteProblem", "RemoteUnavailable", "Tidings"]

_MODULES = {"RemoteProblem": "http", "RemoteUnavailable": "http", "Tidings": "sdk"}


def __getattr__(name: str) -> object:
    # Every process uses a part of this package, and does not need to load the rest.
    if name in _MODULES:
        return getattr(import_module(f"{__name__}.{_MODULES[name]}"), name)
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
