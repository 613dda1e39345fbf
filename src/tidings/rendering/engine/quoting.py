"""Quotes values in the errors of filters."""

MAX_SHOWN = 80


def short_repr(value: object) -> str:
    """A value as an error quotes it."""
    return truncate_text(repr(value))


def truncate_text(text: str) -> str:
    """A text that is short enough for an error."""
    return text if len(text) <= MAX_SHOWN else f"{text[: MAX_SHOWN - 1]}…"
