"""Keeps the order of left-to-right values in right-to-left text, where `417 302` would read `302 417`.

`bound_values` rewrites a source so that it prints where its values begin and end. `keep_directions`
replaces these bounds in the result. Neither happens at publishing, so that they serve every stored version.

Invisible characters get copied with a code, and count towards the length of an SMS. So a value only gets them
if the Unicode Bidirectional Algorithm (https://unicode.org/reports/tr9/) would reorder it, and only outside
it. They are marks, because old phones and mail programs show isolates as boxes. HTML gets elements instead.
"""

import re
import unicodedata
from collections.abc import Collection, Mapping
from html import unescape
from typing import Final

from tidings.rendering.engine.babel_locales import babel_locale
from tidings.rendering.plaintext.conversion import text_from_rendered_html
from tidings.rendering.syntax.markup import scan_markup
from tidings.rendering.syntax.tags import TAGS, Statement

_LRM: Final = "\N{LEFT-TO-RIGHT MARK}"
_RLM: Final = "\N{RIGHT-TO-LEFT MARK}"
_BEGIN: Final = "\ufdd4"
_END: Final = "\ufdd5"

_READ_BY_PEOPLE: Final = re.compile(r"subject|html|text|body|(?:actions\[\d+\]\.)?title|fields\[\d+\]\.\w+")
_RIGHT_TO_LEFT_MARKDOWN: Final = '<div class="markdown" dir="rtl"'
_CAPTURING: Final = frozenset({"call", "filter", "macro", "set"})
_RIGHT_TO_LEFT_SCRIPTS: Final = re.compile(
    r"[\u0590-\u08ff\ufb1d-\ufdcf\ufdf0-\ufdff\ufe70-\ufefc\U00010800-\U00010fff\U0001e800-\U0001efff]"
)
_LINK: Final = re.compile(r"://|www\.|\w\.[a-z]{2,24}/", re.IGNORECASE)
_LINE_END: Final = re.compile(r"([\r\n]++)")
_LINE_BREAK: Final = re.compile(r"(<br>\n?)")
_SPACE: Final = re.compile(r"\s")
_BOUND: Final = re.compile(f"[{_BEGIN}{_END}]")
_BOUNDED_TEXT: Final = re.compile(f"[{_BEGIN}{_END}][^<>]*+")
_VALUE: Final = re.compile(f"{_BEGIN}([^{_BEGIN}{_END}]*+){_END}")
_BETWEEN_PARTS: Final = frozenset({"", " ", ".", "/", ":", "-"})
_SIGN: Final = re.compile(f"([#+]){_BEGIN}")

# The patterns below read the result of `_classify`, which has one of these letters for each character.
_CLASSES: Final = {"L": "L", "R": "R", "AL": "A", "EN": "1", "AN": "2", "CS": ".", "ES": "-", "ET": "%"}
_RIGHT_TO_LEFT: Final = re.compile("[RA]")
_LEFT_TO_RIGHT_VALUE: Final = re.compile("[^RA2L1]*+[L1][^RA2]*+")
"""Marks around a value cannot change the order of Arabic-Indic digits."""
_START_IN_ORDER: Final = {
    "L": re.compile(""),
    "R": re.compile(r"L|%*+1++(?:[.-]1++)*+%*+(?:L|[^L1]*+\Z)"),
    "A": re.compile(r"L|1++(?:\.1++)*+(?:L|[^L1%]*+\Z)"),
}
"""The values whose start needs no mark, by the class of the last letter before them (rules W2 to W7)."""
_END_IN_ORDER: Final = re.compile(r"(?:L|1%?)\Z")
_LETTER_FOLLOWS: Final = re.compile("[^LRA12]*+L")
_NUMBER_FOLLOWS: Final = re.compile("[^LRA12]*+1")


class _ClassTable(dict[int, str]):
    """The letter in `_CLASSES` for each code point. Only the first few are kept, which limits its size."""

    def __missing__(self, code: int) -> str:
        letter = _CLASSES.get(unicodedata.bidirectional(chr(code)), " ")
        if code <= ord(_RLM):
            self[code] = letter
        return letter


_CLASS_TABLE: Final = _ClassTable()


def is_right_to_left(source: str, locale: str, *, is_html: bool) -> bool:
    """Whether the text of a template field runs from right to left.

    Most of its own letters decide. In a right-to-left locale, any such letter does, or having no letters.
    """
    is_expected = babel_locale(locale).text_direction == "rtl"
    if not is_expected and not _RIGHT_TO_LEFT_SCRIPTS.search(source):
        return False
    own, others = _count_letters(_visible_text(source) if is_html else TAGS.sub("", source))
    return own > others or (is_expected and (own > 0 or others == 0))


def bound_values(sources: Mapping[str, str], locale: str) -> dict[str, str]:
    """The fields that people read from right to left, with bounds around their values."""
    return {
        name: _with_bounds(source, is_html=name == "html")
        for name, source in sources.items()
        if _READ_BY_PEOPLE.fullmatch(name)
        and (is_right_to_left(source, locale, is_html=name == "html") or _RIGHT_TO_LEFT_MARKDOWN in source)
    }


def keep_directions(texts: Mapping[str, str], bounded: Collection[str], *, text_late: bool) -> dict[str, str]:
    """The rendered fields, in which the values of the `bounded` ones keep their order.

    With `text_late`, this adds the plain text that is made from the HTML.
    """
    marked = {
        name: _mark_html(texts[name]) if name == "html" else _mark_text(texts[name]) for name in bounded
    }
    if text_late:
        html = _mark_html(texts["html"], with_elements=False) if "html" in bounded else texts["html"]
        text = text_from_rendered_html(html)
        # Its first line is often the Latin name of the brand.
        is_turned = "html" in bounded and _LRM in text and _first_letter(text) == "L"
        marked["text"] = _RLM + text if is_turned else text
    return {**texts, **marked}


def without_bounds(texts: Mapping[str, str], bounded: Collection[str]) -> dict[str, str]:
    """The rendered fields, as their sources would print them without `bound_values`."""
    return {**texts, **{name: _remove_bounds(texts[name]) for name in bounded}}


def join_label(label: str, value: str) -> str:
    """The line `label: value`, in which the value keeps its order after a right-to-left label."""
    if not _RIGHT_TO_LEFT_SCRIPTS.search(label):
        return f"{label}: {value}"
    return _mark_text(f"{label}: {_BEGIN}{value}{_END}")


def _with_bounds(source: str, *, is_html: bool) -> str:
    """The source with bounds around each value in its text. Lines keep their numbers.

    The result of a block such as `set` or `macro` may become a part of a link. So its values get no bounds,
    unless it has begun an element.
    """
    pieces: list[str] = []
    may_mark = [True]
    at = 0
    found = (
        [(piece.begin, piece.end) for piece in scan_markup(source)]
        if is_html
        else [tag.span() for tag in TAGS.finditer(source)]
    )
    for begin, end in found:
        tag = source[begin:end]
        statement = Statement(tag)
        if statement.word in _CAPTURING and not (statement.word == "set" and "=" in statement.rest):
            may_mark.append(False)
        elif statement.word.removeprefix("end") in _CAPTURING and statement.word.startswith("end"):
            may_mark = may_mark[:-1] or [True]
        elif tag.startswith("<"):
            may_mark[-1] = True
        elif tag.startswith("{{") and may_mark[-1]:
            # The bounds stand between a tag and the white space that it trims, so comments do that instead.
            before = "{#- #}" if tag.startswith("{{-") else ""
            after = "{# -#}" if tag.endswith("-}}") else ""
            pieces += [source[at:begin], before, _BEGIN, tag, _END, after]
            at = end
    return "".join([*pieces, source[at:]])


def _remove_bounds(text: str) -> str:
    return _BOUND.sub("", text)


def _mark_text(text: str) -> str:
    """Rendered plain text, with marks instead of bounds.

    Without a right-to-left letter it gets none, so marks never change the encoding of an SMS.
    """
    if _BEGIN not in text or not _RIGHT_TO_LEFT_SCRIPTS.search(text):
        return _remove_bounds(text)
    lines = _LINE_END.split(_bound_each_line(text, _LINE_END))
    # Some programs take the direction of each line on its own, and others that of the whole text.
    marked = [
        _keep_base_direction(line, _mark_values(line)) if _BOUND.search(line) else line for line in lines
    ]
    return _keep_base_direction(text, "".join(marked))


def _mark_html(html: str, *, with_elements: bool = True) -> str:
    html = _bound_each_line(html, _LINE_BREAK)
    pieces: list[str] = []
    at = 0
    while found := _BOUNDED_TEXT.search(html, at):
        begin = max(html.rfind(">", at, found.start()) + 1, at)
        line = html[begin : found.end()]
        # Mail programs show the hidden preheader on its own, as plain text.
        is_preheader = "display:none" in html[max(html.rfind("<", at, begin), at) : begin]
        if "<" in line:  # a value in an attribute contains the character itself
            marked = line
        elif is_preheader and not _RIGHT_TO_LEFT_SCRIPTS.search(line):
            marked = _remove_bounds(line)
        elif is_preheader or not with_elements:
            marked = _keep_base_direction(line, _mark_values(line, is_html=True))
        else:
            marked = _mark_values(line, is_html=True, with_elements=True)
        pieces += [html[at:begin], marked]
        at = found.end()
    return "".join([*pieces, html[at:]])


def _bound_each_line(text: str, line_end: re.Pattern[str]) -> str:
    """The text with bounds around each line of a value."""
    return _VALUE.sub(lambda value: line_end.sub(rf"{_END}\1{_BEGIN}", value[0]), text)


def _split_at_values(line: str) -> list[str]:
    """The texts between the values, alternating with the values.

    A value includes the author's `#` or `+`. Left-to-right values that follow each other directly count as
    one, because they are parts of a code, a number or a name.
    """
    first, *rest = map(_remove_bounds, _VALUE.split(_SIGN.sub(rf"{_BEGIN}\1", line)))
    groups = [[first]]
    can_join = False
    for value, after in zip(rest[::2], rest[1::2], strict=True):
        is_part = not _RIGHT_TO_LEFT.search(_classify(value))
        if can_join and is_part:
            between = groups.pop()
            groups[-1] += [*between, value]
        else:
            groups.append([value])
        groups.append([after])
        can_join = is_part and after in _BETWEEN_PARTS
    return ["".join(group) for group in groups]


def _mark_values(line: str, *, is_html: bool = False, with_elements: bool = False) -> str:
    """A line without bounds, in which each left-to-right value keeps its order."""
    parts = _split_at_values(line)
    texts = [unescape(part) for part in parts] if is_html else [*parts]
    classes = [_classify(text) for text in texts]
    letter = "A"  # the worst case, because a line of HTML may continue another one
    for at in range(1, len(parts), 2):
        letter = _last_letter(classes[at - 1], letter)
        before, value, after = texts[at - 1 : at + 2]
        is_link = _LINK.search(_SPACE.split(before)[-1] + value + _SPACE.split(after)[0]) is not None
        if _LEFT_TO_RIGHT_VALUE.fullmatch(classes[at]):
            start = "" if _START_IN_ORDER[letter].match(classes[at]) else _LRM
            end = "" if _ends_in_order(value, classes[at], classes[at + 1]) else _LRM
            if (start or end) and with_elements and letter != "L" and not _is_in_word(classes[at + 1]):
                parts[at] = f'<span dir="ltr">{parts[at]}</span>'
                continue
            if (start or end) and not is_link:
                parts[at] = f"{start}{parts[at]}{end}"
                number = _NUMBER_FOLLOWS.match(classes[at + 1])
                if number and " " in after[: number.end()]:  # the mark would draw it to the value
                    parts[at + 1] = parts[at + 1].replace(" ", f" {_RLM}", 1)
                    letter = "A"
                    continue
                letter = "L"
        letter = _last_letter(classes[at], letter)
    return "".join(parts)


def _ends_in_order(value: str, classes: str, classes_after: str) -> bool:
    """Whether signs at the end of a value stay there. A closing bracket follows its partner (rule N0)."""
    is_closed = any(value.endswith(pair[1]) and pair[0] in value for pair in ("()", "[]"))
    return is_closed or bool(_END_IN_ORDER.search(classes) or _LETTER_FOLLOWS.match(classes_after))


def _is_in_word(classes_after: str) -> bool:
    """Whether left-to-right text continues directly after a value, so that an element would split it."""
    return classes_after.lstrip(".-")[:1] in {"L", "1"}


def _keep_base_direction(text: str, marked: str) -> str:
    """The `marked` form of a text, with a mark at its start if a value would swap the halves of a sentence.

    That happens if the first letter is left-to-right, because programs take the direction from it.
    """
    if _first_letter(marked) != "L" or _LINK.search(marked.split(maxsplit=1)[0]):
        return marked
    parts = _split_at_values(text)
    values = [_classify(value) for value in parts[1::2]]
    if marked == "".join(parts) and not any("L" in value for value in values):
        return marked
    own, others = _count_letters(" ".join(parts[::2]))
    # The first value does not count, because a text that is just one value has the direction of that.
    return _RLM + marked if own + len(_RIGHT_TO_LEFT.findall("".join(values[1:]))) > others else marked


def _count_letters(text: str) -> tuple[int, int]:
    """The numbers of right-to-left and of left-to-right letters outside links."""
    classes = _classify("".join(word for word in text.split() if not _LINK.search(word)))
    return len(_RIGHT_TO_LEFT.findall(classes)), classes.count("L")


def _first_letter(text: str) -> str:
    """The class of the first character that has a direction; empty if there is none."""
    return next((one for one in map(_classify, text) if one in "LRA"), "")


def _last_letter(classes: str, otherwise: str) -> str:
    return next((one for one in reversed(classes) if one in "LRA"), otherwise)


def _classify(text: str) -> str:
    """The bidirectional class of each character, as a letter of `_CLASSES` or a space."""
    return text.translate(_CLASS_TABLE)


def _visible_text(html: str) -> str:
    pieces = list(scan_markup(html))
    begins = [0, *(piece.end for piece in pieces)]
    ends = [*(piece.begin for piece in pieces), len(html)]
    return unescape(" ".join(html[begin:end] for begin, end in zip(begins, ends, strict=True)))
