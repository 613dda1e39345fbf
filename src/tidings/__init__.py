"""Tidings: self-hosted notification infrastructure."""

lazy from importlib import metadata


def __getattr__(name: str) -> str:
    """The version as `__version__`, which is read when it is first needed.

    Reading it takes a third of the time in which a command starts.
    """
    if name != "__version__":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    found = globals()[name] = metadata.version("tidings")
    return found
