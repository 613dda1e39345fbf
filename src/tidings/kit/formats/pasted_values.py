"""Values as forms, env files and copy-and-paste deliver them: removes wrappings, and explains mistakes."""

import re

_INVISIBLE = "\u00ad\u200b\u200c\u200d\u200e\u200f\u202a\u202c\u2060\u2066\u2069\ufeff"
_MISTAKES = {
    r"^(export +)?(PORT|[A-Z]+_[A-Z_]+) *(=|: )": "begins with the name of a variable. Set only the value",
    r"^(psql|(redis|valkey)-cli|openssl|echo) ": "is a command. Set only its URL, or its output",
    r"\$[{(].*[})]|^\$[A-Z_]+$": "has a variable or command after $ that was not replaced. Set its result",
    r"^\w+://\w+://": "begins with two schemes. Remove one",
    r"\s#(?!\d)": "has a comment. Move that to a line of its own",
    r"^[“”„‘’`]\S*$|[“”‘’`]$": "has curly quotes or backticks. Remove them",  # noqa: RUF001 - as editors write them
    r"""^(["']).*\1$|^["'][^"']*$|^[^"']*["']$""": "has quotes that count as part of it. Remove them",
    r'\\"': "has a backslash before a quote. Remove the backslash",
    r"<[\w .-]+>|\[[A-Z_-]+\]|…|\.\.\.|\*\*\*": "has a placeholder. Replace it with your own value",
    rf"^\s|\s$|[\r\n\u00a0{_INVISIBLE}]": "has a space, line break or invisible character. Type it again",
    "[\udc80-\udcff]": "is not text in UTF-8. Type it again",
}


def unwrap_value(text: str) -> str:
    """A value without the spaces, line ends, invisible characters and one pair of quotes around it."""
    text = text.strip().strip(_INVISIBLE).strip() or text
    is_quoted = len(text) > len("''") and text[0] == text[-1] and text[0] in "\"'"
    return text[1:-1] if is_quoted else text


def find_paste_mistake(text: str) -> str | None:
    """Describe a likely pasting mistake and its remedy. The text quotes nothing of the value."""
    return next((f"the value {why}" for sign, why in _MISTAKES.items() if re.search(sign, text)), None)
