"""Shows the changes that the API suggests as options of the command."""

from collections.abc import Sequence

from tidings.kit.errors import Remedy, split_at_remedies

_OPPOSITES = {
    "confirmed": "--unconfirmed",
    "to_current_address": "--to-original-address",
    "content.fill_unsubscribe_url": "--no-fill-unsubscribe-url",
}


def word_for_command(message: str, remedies: Sequence[Remedy]) -> str:
    """A message of the API, with an option in the place of each remedy."""
    parts = split_at_remedies(message, remedies)
    return "".join(part if isinstance(part, str) else f"add {_format_option(part)}" for part in parts)


def _quote(value: str) -> str:
    """A value for the shell. It always has quotes, so that its end is clear in a sentence."""
    return "'" + value.replace("'", "'\\''") + "'"


def _format_option(remedy: Remedy) -> str:
    """An option is named like its parameter, or like the last part of a field such as `filter.reason`."""
    option = "--" + remedy.parameter.rpartition(".")[2].replace("_", "-")
    match remedy.parameter, remedy.value:
        case "charset", encoding:
            return f"--encoding {encoding}"
        case "column" | "value", correction:
            return f"{option} {_quote(correction)}"
        case "phone_country", _:
            return f"its country, such as {option} GB"
        case name, "false" if name in _OPPOSITES:
            return _OPPOSITES[name]
        case _, "true":
            return option
        case _:
            return f"{option} {remedy.value}"
