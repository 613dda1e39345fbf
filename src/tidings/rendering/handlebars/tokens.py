"""Splits a Handlebars source into text and tags."""

from collections.abc import Iterator
from dataclasses import dataclass, replace


class ConvertError(ValueError):
    """A Handlebars construct cannot be translated. `line` is its line in the source."""

    def __init__(self, message: str, line: int) -> None:
        super().__init__(message)
        self.line = line


@dataclass(frozen=True, slots=True)
class Token:
    """Text or a tag. A tag has a `sigil` (`#`, `^`, `/`, `>`, `!`, `&` or none) and the words after it.

    `raw`: the value is not escaped. `trims`: whether a `~` removes the white space before and after.
    """

    text: str
    line: int
    is_tag: bool = False
    sigil: str = ""
    raw: bool = False
    trims: tuple[bool, bool] = (False, False)

    @property
    def as_written(self) -> str:
        """The tag as the author wrote it, for error messages."""
        return f"{{{{{self.sigil}{self.text}}}}}"


def tokenize(source: str, *, escapes: bool) -> Iterator[Token]:
    """Split a Handlebars source into text and tags. `escapes`: a backslash turns the next tag into text.

    Raises:
        ConvertError: a tag is not closed.
    """
    at = 0
    line = 1
    while (begin := source.find("{{", at)) >= 0:
        before = source[at:begin]
        end = _find_tag_end(source, begin, line + before.count("\n"))
        if escapes and before.endswith("\\"):
            before = before[:-1] + source[begin:end]
            begin = end
        if before:
            yield Token(before, line)
        line += source.count("\n", at, begin)
        if begin < end:
            yield _parse_tag_token(source[begin:end], line)
            line += source.count("\n", begin, end)
        at = end
    if source[at:]:
        yield Token(source[at:], line)


def strip_standalone_lines(found: list[Token]) -> list[Token]:
    """Remove the white space of lines that only contain a block's tag, which Handlebars does not print."""
    kept = list(found)
    for at, token in enumerate(found):
        before = found[at - 1] if at else None
        after = found[at + 1] if at + 1 < len(found) else None
        if _is_block_tag(token) and _ends_line(before, first=at <= 1) and _begins_line(after):
            if before:
                kept[at - 1] = replace(kept[at - 1], text=kept[at - 1].text.rstrip(" \t"))
            if after:
                kept[at + 1] = replace(kept[at + 1], text=kept[at + 1].text.lstrip(" \t")[1:])
    return kept


def _is_block_tag(token: Token) -> bool:
    is_else = token.text.partition(" ")[0] == "else"
    return token.is_tag and (is_else or (token.sigil != "" and token.sigil in "#^/!>"))


def _ends_line(before: Token | None, *, first: bool) -> bool:
    """Whether the token before a tag leaves that tag at the start of a line."""
    if before is None:
        return True
    text = before.text.rstrip(" \t")
    return not before.is_tag and (text.endswith("\n") or (first and not text))


def _begins_line(after: Token | None) -> bool:
    """Whether the token after a tag leaves that tag at the end of a line."""
    if after is None:
        return True
    text = after.text.lstrip(" \t")
    return not after.is_tag and (text.startswith("\n") or not text)


def _find_tag_end(source: str, begin: int, line: int) -> int:
    opened = source[begin : begin + 6].replace("~", "")
    if opened.startswith("{{{{"):
        raise ConvertError("a raw block, {{{{…}}}}, is not translated", line)
    close = "--" if opened.startswith("{{!--") else "}" if opened.startswith("{{{") else ""
    for mark in (f"{close}}}}}", f"{close}~}}}}"):
        end = source.find(mark, begin)
        if end >= 0 and (not close or mark.find("~") < 0 or source.find(f"{close}}}}}", begin, end) < 0):
            return end + len(mark)
    raise ConvertError("a tag is opened with {{ and not closed", line)


def _parse_tag_token(written: str, line: int) -> Token:
    inner = written[2:-2]
    trims = (inner.startswith("~"), inner.endswith("~"))
    inner = inner.removeprefix("~").removesuffix("~")
    raw = inner.startswith("{")
    inner = (inner[1:-1] if raw else inner).strip()
    sigil = inner[0] if inner and inner[0] in "#^/>!&" else ""
    text = inner[1:].strip() if sigil else inner
    return Token(text, line, is_tag=True, sigil=sigil, raw=raw or sigil == "&", trims=trims)
