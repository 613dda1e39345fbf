"""Reads the phone numbers in requests."""

import re
from unicodedata import normalize

from phonenumbers import country_code_for_region, supported_calling_codes

from tidings.kit.formats.phone_numbers import bare_phone, normal_phone

_PART = re.compile(r"[*•]{0,15}(?P<plus>\(?\+)?[0-9()./\u2010-\u2015\u2212-]{3,30}")
_MIN_LAST = 4
_MIN_NATIONAL = 6
"""With fewer digits, a zero in front is more likely one of the last digits."""
_TRUNK = re.compile(r"^(0|8(?=\d{10}$))")
"""What people dial first within their own country."""


class PhoneNumbers:
    """Phone numbers as people write them.

    A number without its country's code belongs to `country` (ISO 3166-1 alpha-2), if there is one.
    """

    def __init__(self, country: str | None = None) -> None:
        self.country = country

    def normal(self, text: str) -> str:
        """The number in the form in which it is stored.

        Raises:
            ValueError: the number is not valid, or cannot get text messages. The message is for the caller.
        """
        return normal_phone(text, self.country)

    def beginnings(self, text: str) -> list[str]:
        """The stored forms of the beginning of a number; none if the text is something else."""
        digits = _extract_digits(text)
        if not digits or digits.startswith(("+", "00")):
            return [re.sub("^00", "+", digits)] if digits else []
        codes = [country_code_for_region(self.country)] if self.country else []
        if not codes and digits.startswith("0") and len(digits) >= _MIN_NATIONAL:
            codes = sorted(supported_calling_codes())
        return [f"+{digits}", *(f"+{code}{digits.removeprefix('0')}" for code in codes)]


def endings(text: str) -> list[str]:
    """The digits with which the stored number may end, whatever its country is."""
    digits = _extract_digits(text)
    if digits.startswith("+") or len(digits) < _MIN_LAST:
        return []
    return sorted({digits, _TRUNK.sub("", digits) if len(digits) >= _MIN_NATIONAL else digits})


def _extract_digits(text: str) -> str:
    """The digits of a part of a number, with its plus sign. It is empty if the text is something else."""
    found = _PART.fullmatch("".join(normalize("NFKC", bare_phone(text)).split()).replace("(0)", ""))
    digits = "".join(filter(str.isdigit, found[0])) if found else ""
    return f"+{digits}" if found and found["plus"] and digits else digits


def escaped(text: str) -> str:
    """A number from a query string, where a plus sign that is not escaped means a space."""
    return f"+{text[1:]}" if text.startswith(" ") else text
