"""Explains mistakes in a source to its author, including those that the engine does not notice."""

import re
from typing import Final, NamedTuple

from tidings.rendering.faults import CONVERTIBLE, Fault
from tidings.rendering.syntax.tags import STRING, tag_contents

LARGEST_COUNT: Final = 100_000
"""Maximum number of repetitions by a number that is written in the source."""
CONVERT: Final = "`tidings templates convert` translates it"
"""The advice for sources that are Handlebars."""
_JOIN_OR_CONVERT = f"write {{{{ first_name }}}}. Or if it calls a helper of Handlebars, {CONVERT}"
_LANGUAGES = "each language has its own files in Tidings"
_ADDRESS = "the address is a variable: {{ link }}"
_LINE_BREAKS = r'write replace("\n", "<br>"|safe), which keeps the text escaped'


class Mistake(NamedTuple):
    """The explanation of an error, and whether translating the source would correct it."""

    message: str
    is_convertible: bool = False

    def as_fault(self, path: str, place: str) -> Fault:
        """The error at a JSONPath. `place` begins its message."""
        code = CONVERTIBLE if self.is_convertible else None
        return Fault(path=path, message=f"{place}, {self.message}", code=code)


# Patterns for text that the engine cannot read; the first match counts. Each begins where the other language
# begins.
_OTHER_LANGUAGES = (
    (re.compile(r"\{\{\{|\{\{~?\s*+(?:[#/^>&@]|!(?!=)|\.\./|else\b)"), "Handlebars or Mustache", CONVERT),
    (re.compile(r"\{\{\s*+\.Subscriber\."), "listmonk's language", CONVERT),
    (
        re.compile(r"\{\{-?\s*+(?:\.\w|(?:range|with|if|template|block|define)\s++[.$\"])"),
        "a Go template",
        "write {{ name }}, and {% for item in items %}…{% endfor %}",
    ),
    (re.compile(r"\{\{-?\s*+\$|\{!!"), "Blade, Smarty or PHP", "write {{ name }}"),
    (re.compile(r"\{\{\s*+(?:var|data):"), "Mailjet's language", 'write {{ name|default("…") }}'),
    (re.compile(r"\{\{\s*+pm:"), "Postmark's language", CONVERT),
    (
        re.compile(r"\{\{\s*+[A-Za-z]++(?:\s++[A-Za-z]++)++\s*+\}\}"),
        "not a variable name, because it contains spaces",
        _JOIN_OR_CONVERT,
    ),
    (re.compile(r"\{\{\s*+\w++\s++[\w\"']"), "Handlebars", CONVERT),
    (re.compile(r"\|\s*+default\s*+:"), "Liquid or Django", 'write default("friend")'),
    (
        re.compile(r"\|\s*+\w++\s*+:"),
        "Liquid or Django",
        'write it with parentheses: date("d MMMM y")',
    ),
    (re.compile(r"&&|\|\||\?\?|\?:"), "JavaScript or Twig", "write and, or, default(…)"),
    (re.compile(r"\{\{[^{}?]*+\?"), "JavaScript or Twig", 'write {{ "a" if b else "c" }}'),
)
_UNKNOWN = re.compile(r"unknown statement (?:end)?(\w++)|(\b\w++) is unknown\Z")
_STATEMENTS = {
    "assign": ("Liquid", "write {% set name = value %}"),
    "capture": ("Liquid", "write {% set name %}…{% endset %}"),
    "unless": ("Liquid", "write {% if not … %}…{% endif %}"),
    "elsif": ("Liquid", "write {% elif … %}"),
    "elseif": ("Twig", "write {% elif … %}"),
    "case": ("Liquid", "write {% if … %}…{% elif … %}…{% endif %}"),
    "when": ("Liquid", "write {% elif … %}"),
    "comment": ("Liquid or Django", "write {# … #}"),
    "render": ("Liquid", 'write {% include "name" %}'),
    "embed": ("Twig", 'write {% include "name" %}'),
    "verbatim": ("Twig or Django", "write {% raw %}…{% endraw %}"),
    "load": ("Django", "remove it, because nothing needs to be loaded"),
    "trans": ("Django or Twig", _LANGUAGES),
    "translate": ("Django", _LANGUAGES),
    "blocktrans": ("Django", _LANGUAGES),
    "blocktranslate": ("Django", _LANGUAGES),
    "url": ("Django", _ADDRESS),
    "static": ("Django", _ADDRESS),
    "now": ("Django", 'the time is a variable: {{ at|date("long") }}'),
    "empty": ("Django", "write {% else %}"),
    "ifequal": ("Django", "write {% if a == b %}…{% endif %}"),
}
_FILTERS = {
    "upcase": ("Liquid", "write upper"),
    "downcase": ("Liquid", "write lower"),
    "size": ("Liquid", "write length"),
    "money": ("Liquid", 'write currency("EUR")'),
    "strip": ("Liquid", "write trim"),
    "newline_to_br": ("Liquid", _LINE_BREAKS),
    "url_encode": ("Liquid or Twig", "write urlencode"),
    "capfirst": ("Django", "write capitalize"),
    "floatformat": ("Django", "write number(2)"),
    "intcomma": ("Django", "write number"),
    "default_if_none": ("Django", "write default(…)"),
    "linebreaks": ("Django", _LINE_BREAKS),
    "linebreaksbr": ("Django", _LINE_BREAKS),
    "nl2br": ("Twig", _LINE_BREAKS),
    "number_format": ("Twig", "write number(2)"),
    "format_number": ("Twig", "write number"),
    "format_currency": ("Twig", 'write currency("EUR")'),
    "format_date": ("Twig", 'write date("long")'),
    "format_datetime": ("Twig", 'write datetime("long", "Europe/London")'),
    "raw": ("Twig", "write safe"),
    "trans": ("Twig", _LANGUAGES),
    "strftime": ("Jinja", 'write date("d MMMM y")'),
}
_BLOCK: Final = re.compile(r"\{%[-+]?\s*+(end)?(if|for|block|macro|filter|with|call|autoescape)\b[^{}]*+\}")
_HINTS: Final = (
    (re.compile(r"unexpected `=`"), "write == to compare"),
    (re.compile(r"filter first_name is unknown"), "it only works directly after person: person|first_name"),
    (
        re.compile(r"unexpected (?:`\}`|end of input), expected end of variable block"),
        "a variable ends with two braces: }}",
    ),
    (re.compile(r"unknown statement end(?:if|for)\Z"), "there is no open block that it could end"),
    (re.compile(r"unknown statement end\Z"), "write {% endif %} or {% endfor %}"),
)
_LINK_OF_POSTMARK = re.compile(r"\{\{\{\s*+pm:")
_FORMAT_WIDTH = re.compile(r"%[-+ #0]*(\d{4,})|:[^}\d]{0,3}(\d{4,})[a-zA-Z]?\}|%[-+ #0]*\*")
_STRING = re.compile(STRING)
_THREE_PLURAL_FORMS = re.compile(r"\|\s*+pluralize\s*+\((?:\s*+''\s*+,){2}\s*+''")
_UNSAFE_LINE_BREAKS = re.compile(r"""(?i)\\n["']\s*+,\s*+["']<br[^"']{0,9}["']\s*+\)\s*+\|\s*+safe\b""")
_ESCAPING = re.compile(r"\|\s*+(?:e|escape)\s*+\|\s*+replace\b")
_COUNT = re.compile(r"(?:\*|[(,]|(?<![=!<>])=)\s*([\d_]+)(?![\d_.])|(?<![\d_.])([\d_]+)\s*\*")


def explain_error(message: str, source: str, line: int | None) -> Mistake:
    """The engine's error message for a source, with advice on what to write instead."""
    foreign = _explain_foreign_syntax(message, source, line)
    return foreign or Mistake(_explain_common_mistake(message, source) or message)


def find_unnoticed_mistake(source: str) -> Mistake | None:
    """A mistake that the engine accepts, with its line: another language, or too large a multiplication.

    The engine counts steps and output, but one step can make a hundred million characters. Only numbers that
    are written in the source are checked. Authors are trusted with what they multiply by a variable.
    """
    if found := _LINK_OF_POSTMARK.search(source):  # the engine reads it as an object
        line = _line_number_at(source, found.start())
        return Mistake(f"line {line}: `{{{{{{ pm:…` is Postmark's language: {CONVERT}", is_convertible=True)
    for begin, inner in tag_contents(source):
        if any(_FORMAT_WIDTH.search(text) for text in _STRING.findall(inner)):
            what = "a format width of four or more digits, or from a value"
        elif "**" in (bare := _STRING.sub("''", inner)):
            what = "a power (**)"
        elif any(_parse_integer(found[1] or found[2]) > LARGEST_COUNT for found in _COUNT.finditer(bare)):
            what = f"a count or factor above {LARGEST_COUNT:,}"
        else:
            continue
        return Mistake(
            f"line {_line_number_at(source, begin)}: {what} could use too much memory. "
            "Compute the value in your application"
        )
    return None


def line_of_unsafe_line_breaks(source: str) -> int | None:
    """The first line that turns line breaks into `<br>`, and marks unescaped text as safe."""
    for begin, inner in tag_contents(source):
        if _UNSAFE_LINE_BREAKS.search(inner) and not _ESCAPING.search(inner):
            return _line_number_at(source, begin)
    return None


def line_of_third_plural_form(source: str) -> int | None:
    """The first line that gives `pluralize` more than its two forms. The source must compile."""
    for begin, inner in tag_contents(source):
        if _THREE_PLURAL_FORMS.search(_STRING.sub("''", inner)):
            return _line_number_at(source, begin)
    return None


def _explain_foreign_syntax(message: str, source: str, line: int | None) -> Mistake | None:
    """Add advice to an error that the syntax of another template language, such as Liquid, has caused."""
    unknown = _UNKNOWN.search(message)
    if unknown:
        known = _STATEMENTS.get(unknown[1] or "") or _FILTERS.get(unknown[2] or "")
        return Mistake(f"{message}; that is {known[0]}: {known[1]}") if known else None
    lines = source.split("\n")
    where = lines[line - 1] if line and line <= len(lines) else source
    for pattern, language, advice in _OTHER_LANGUAGES:
        if found := pattern.search(where):
            shown = where[found.start() :][:30].partition("}}")[0].strip()
            is_convertible = advice in {CONVERT, _JOIN_OR_CONVERT}
            return Mistake(f"{message}; `{shown}` is {language}: {advice}", is_convertible)
    return None


def _explain_common_mistake(message: str, source: str) -> str | None:
    if "end of input, expected end of block" in message:
        return _describe_unclosed_block(source)
    if "unknown statement end" in message:
        unclosed = _describe_unclosed_block(source, before_others=True)
        if unclosed:
            return unclosed
    return next((f"{message}; {here}" for pattern, here in _HINTS if pattern.search(message)), None)


def _describe_unclosed_block(source: str, *, before_others: bool = False) -> str | None:
    """The last block that is still open at the end of the source, or where another block ends around it."""
    opened = list[re.Match[str]]()
    for found in _BLOCK.finditer(source):
        if not found[1]:
            opened.append(found)
        elif opened and opened[-1][2] == found[2]:
            opened.pop()
        elif before_others:
            if not any(one[2] == found[2] for one in opened):
                return None  # this end is the mistake
            break
    else:
        opened = [] if before_others else opened
    if not opened:
        return None
    last = opened[-1]
    line = _line_number_at(source, opened[-1].start())
    return f"line {line}: `{last[0][:60]}` is not closed. Write {{% end{last[2]} %}} where it ends"


def _line_number_at(source: str, at: int) -> int:
    return source.count("\n", 0, at) + 1


def _parse_integer(digits: str) -> int:
    # Python refuses to read numbers of more than 4,300 digits.
    return int(digits.replace("_", "")[:20] or 0)
