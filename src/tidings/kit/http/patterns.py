"""Explains regular expressions in words, so that error messages need not show them."""

import re
from ast import literal_eval

_NAMED = re.compile(r"matching regex ('.*'|\".*\")")

LINE_END = r"(?!\n)$"
"""The end of our patterns, because Python's `$` also matches before a line end. Descriptions contain only
`$`: in JSON Schema, it does not match there, and regular expressions in Go have no look-ahead."""

_TAG = (
    r"([A-Za-z]{2,3}(-[A-Za-z0-9]{2,8})*(-[A-WYZa-wyz0-9](-[A-Za-z0-9]{2,8})+)*"
    r"(-[Xx](-[A-Za-z0-9]{1,8})+)?|[IiXx](-[A-Za-z0-9]{1,8})+)"
)
_IS_TAG = "that is a language tag (BCP 47), such as `en` or `pt-BR`"

WORDS = {
    rf"^{_TAG}(?!\n)$": _IS_TAG,
    rf"^{_TAG}?(?!\n)$": _IS_TAG,
    r"^[a-z0-9][a-z0-9_.-]{0,99}(?!\n)$": (
        "of at most 100 lower-case letters, digits, `_`, `.` and `-`, the first a letter or a digit"
    ),
    r"^[a-z0-9][a-z0-9_.-]{0,99}$": (
        "of at most 100 lower-case letters, digits, `_`, `.` and `-`, the first a letter or a digit"
    ),
    r"^[a-z0-9][a-z0-9_.-]{0,99}(?:, ?[a-z0-9][a-z0-9_.-]{0,99}){0,49}(?!\n)$": (
        "that is the id of a category, or up to 50 ids with commas between them"
    ),
    r"^(sender:)?[a-z0-9][a-z0-9_.-]{0,99}(?!\n)$": (
        "that is the id of a category, or `sender:` and the id of a sender"
    ),
    r"^1\.[0-5]$": "that is a version from `1.0` to `1.5`",
    r"\S": "that is not blank",
    r"^[!-~]+$": "of visible ASCII characters",
    r"^https?://\S+$": "that is an http or https URL without spaces",
    r"^(https?|discord)://\S+$": "that is an http, https or discord URL without spaces",
    r"^(https?|tg)://\S+$": "that is an http, https or tg URL without spaces",
    r"^[\w.-]{0,100}(?!\n)$": "of at most 100 letters, digits, `_`, `.` and `-`",
    r"^[A-Za-z_][A-Za-z0-9_]{0,99}(?!\n)$": (
        "that is the name of a variable without braces, such as `valid_minutes`, or a number without quotes"
    ),
    r"^[a-z_]{1,100}(?!\n)$": "of 1 to 100 lower-case letters and `_`",
    r"^[^\x00@]{1,500}(?!\n)$": "of 1 to 500 characters, none of them `@` or U+0000, on one line",
    r"^[\w.-]{1,100}(?!\n)$": "of 1 to 100 letters, digits, `_`, `.` and `-`",
    r"^[^\x00]*$": "without the character U+0000",
    r"^\s*[^\s\x00][^\x00]*$": "that is not only white space, and without the character U+0000",
    r"^[^\x00]{1,100}(?!\n)$": "of 1 to 100 characters, none of them U+0000, on one line",
    r"^[^\s\x00-\x1f\x7f]([^\x00-\x1f\x7f]*[^\s\x00-\x1f\x7f])?(?!\n)$": (
        "on one line that is not empty, without control characters, and without a space at either end"
    ),
    r"^[^\x00]{1,255}(?!\n)$": "of 1 to 255 characters, none of them U+0000, on one line",
    r"^[^\x00-\x1f\x7f]{1,200}(?<!/\*)(?!\n)$": (
        "of 1 to 200 characters, none of them a control character. A prefix ends with `/`, not with `/*`"
    ),
    r"^[^\x00-\x1f\x7f]{1,200}(?<!/)(?<!/\*)(?!\n)$": (
        "that is a topic: 1 to 200 characters, no control characters, and no `/` or `/*` at the end"
    ),
    r"^([1-9][0-9]{0,5}[smhd]|now|hour|day|week)(?!\n)$": (
        "that is `now`, `hour`, `day`, `week`, or a number with `s`, `m`, `h` or `d`, such as `10m`"
    ),
    r"^[0-9a-f]{12}(?!\n)$": "of 12 hexadecimal digits, as the `group` of a dead letter has it",
    r"^https?://[^\s\x00-\x1f\x7f]+(?!\n)$": "that is an http or https URL without spaces",
    r"^https?://[^\s\x00-\x1f\x7f][^\s\x00-\x1f\x7f/]*(/[^\x00-\x1f\x7f]*)?(?!\n)$": (
        "that is an http or https URL on one line, without a space in its host"
    ),
    r"^https://[^\s\x00-\x1f\x7f]+(?!\n)$": "that is an https URL without spaces",
    r"^#[0-9A-Fa-f]{6}(?!\n)$": "that is a colour of six hexadecimal digits, such as #0a7f5a",
    r"^(https://|http://(localhost|127\.0\.0\.1|\[::1\])[:/])": (
        "that is an https URL; http goes to this machine only"
    ),
    r"^https?://[^/\s]\S*$": "that is an http or https URL without spaces",
    r"^[A-Za-z]{1,60}$": "of 1 to 60 letters",
    r"^[ -~]+$": "of ASCII characters that can be printed, on one line",
    r"^[A-Za-z0-9_:-]{20,4096}$": "of 20 to 4,096 letters, digits, `_`, `:` and `-`",
    r"^arn:aws:sns:[a-z0-9-]+:\d{12}:[A-Za-z0-9_-]{1,256}$": (
        "that is the ARN of a topic, such as `arn:aws:sns:us-east-1:000000000000:events`"
    ),
    r"^whsec_[A-Za-z0-9+/]+={0,2}$": "that is `whsec_` and base64",
    r"^whsec_([A-Za-z0-9+/]{4}){8,21}([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?(?!\n)$": (
        "that is `whsec_` and base64 of 24 to 64 bytes"
    ),
    r"^([01][0-9]|2[0-3]):[0-5][0-9](?!\n)$": "that is a time of day from `00:00` (midnight) to `23:59`",
    r"^([A-Z]{2}|default)(?!\n)$": "that is `default` or the code of a country, such as `GB`",
    r"^\+?[1-9][0-9]{1,18}$": "that is a phone number, such as `+447900900123`",
    r"^[0-9]{0,2}\.[0-9]{1,5}$": "that is a price, such as `0.05`",
    r"^[A-Za-z0-9_:/+-]+$": "of letters, digits, `_`, `:`, `/`, `+` and `-`",
    r"^\S+$": "without spaces",
    r"^(?!\s*$)[\s\S]+$": "that is not blank",
    r"^(?!\s)[\s\S]+(?<!\s)$": "that does not begin or end with a space",
}
"""The words for every pattern of our contracts and query parameters."""


def in_words(message: str) -> str:
    """Replace a known regular expression in a validation error of msgspec with a description in words."""
    return _NAMED.sub(lambda quoted: WORDS.get(literal_eval(quoted[1]), quoted[0]), message)
