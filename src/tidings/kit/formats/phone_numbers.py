"""Phone numbers: validation, the form in which they are stored (E.164), and their countries."""

import re
import unicodedata
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

import phonenumbers
from phonenumbers import NumberParseException, PhoneNumber, PhoneNumberFormat, PhoneNumberType

LONGEST: Final = 50
"""More characters than people write in a number."""
SANDBOX_PREFIX: Final = "+1500555000"
"""Numbers of simulated recipients. No phone can have them, and Twilio uses the same ones for tests."""

_DOUBLE_ZERO: Final = re.compile(r"^(\(?)00(?=[1-9])")
_INTERNATIONAL: Final = re.compile(r"\(?(\+|00[1-9][\d\s()./-]{6,}$)")

_CANNOT_RECEIVE_SMS: Final = {
    PhoneNumberType.FIXED_LINE: "a landline",
    PhoneNumberType.TOLL_FREE: "a free service number",
    PhoneNumberType.PREMIUM_RATE: "a premium-rate number",
    PhoneNumberType.SHARED_COST: "a service number",
    PhoneNumberType.UAN: "a service number",
    PhoneNumberType.PAGER: "a pager",
    PhoneNumberType.VOICEMAIL: "a voicemail number",
}
"""Numbers that cannot receive text messages."""
_MOBILE_VARIANTS: Final = {
    52: (re.compile(r"1(\d{10})"), r"\1"),  # Mexico has dropped the 1 before mobile numbers.
    54: (re.compile(r"([1-3]\d{9})"), r"9\1"),  # In Argentina, only the optional 9 marks a mobile number.
    55: (re.compile(r"(\d\d)([6-9]\d{7})"), r"\g<1>9\2"),  # Brazil has added a ninth digit.
}
"""Other common spellings of mobile numbers, by calling code, and how they become the stored one."""
_MAINLANDS: Final = {
    **dict.fromkeys(("PR", "GU", "VI", "AS", "MP"), "US"),
    **dict.fromkeys(("JE", "GG", "IM"), "GB"),
}


class NoCountryCode(ValueError):
    """A phone number lacks its country code, and no country is given."""


def normal_phone(text: str, country: str | None = None) -> str:
    """A mobile phone number in the form `+447900900123`.

    A number without its country's code belongs to `country` (ISO 3166-1 alpha-2), if there is one. Otherwise,
    `00` in front means the same as `+`.

    Raises:
        ValueError: the number is not valid, or cannot receive text messages. The message is for the caller.
    """
    text = bare_phone(text)
    if any(map(str.isalpha, text)) and any(map(str.isdigit, text)):  # the library reads letters as keys
        raise ValueError("A phone number cannot contain letters or an extension. An example is +447900900123")
    if country is None:
        text = _DOUBLE_ZERO.sub(r"\1+", text)
    try:
        number = phonenumbers.parse(text[:LONGEST], country)
    except NumberParseException as error:
        if error.error_type == NumberParseException.INVALID_COUNTRY_CODE and not text.strip().startswith("+"):
            raise NoCountryCode(
                "The number has no country code. Write it like this: +447900900123"
            ) from error
        raise ValueError("This is not a phone number. An example is +447900900123") from error
    has_extension = bool(number.extension)
    number = _canonical_mobile_number(number)
    if len(text) > LONGEST or has_extension or not phonenumbers.is_valid_number(number):
        raise ValueError("There is no such phone number. An example is +447900900123")
    if kind := _CANNOT_RECEIVE_SMS.get(phonenumbers.number_type(number)):
        raise ValueError(f"This is {kind}, which cannot receive text messages")
    return phonenumbers.format_number(number, PhoneNumberFormat.E164)


def candidate_numbers(text: str, countries: Iterable[str]) -> list[str]:
    """List the international mobile numbers that `text`, as reported by a phone network, may stand for.

    Networks can leave out the plus sign or the country code, so several readings are possible. `countries`
    are those in which the number is expected.
    """
    text = bare_phone(text)
    expected = list(countries)
    abroad = _parse_for_countries(f"+{re.sub('^(00|011)', '', text).lstrip('+')}", [None])
    if text.startswith("+") or any(country_of(one) in expected for one in abroad):
        return abroad
    return list(dict.fromkeys(abroad + _parse_for_countries(text, expected)))


def _parse_for_countries(text: str, countries: Iterable[str | None]) -> list[str]:
    found = []
    for country in countries:
        with suppress(ValueError):
            found.append(normal_phone(text, country))
    return found


def bare_phone(text: str) -> str:
    """The text without `tel:`, and without the invisible marks of a copied contact."""
    visible = "".join(one for one in text if unicodedata.category(one) != "Cf")
    return re.sub(r"(?i)^tel[:.]\s*", "", visible.replace("\uff0b", "+").strip())


def _canonical_mobile_number(number: PhoneNumber) -> PhoneNumber:
    """Convert a country's alternative form of a mobile number to the standard one. Others do not change."""
    pattern, replacement = _MOBILE_VARIANTS.get(number.country_code or 0, (None, ""))
    found = pattern and pattern.fullmatch(phonenumbers.national_significant_number(number))
    if not found or phonenumbers.number_type(number) == PhoneNumberType.MOBILE:
        return number
    meant = PhoneNumber(number.country_code, int(found.expand(replacement)))
    return meant if phonenumbers.is_valid_number(meant) else number


def mainland_of(country: str) -> str:
    """The country whose numbers and rules for senders a territory shares; otherwise the country itself."""
    return _MAINLANDS.get(country, country)


def country_of(phone: str) -> str | None:
    """The country of a number in the form `+447900900123`, as two letters; None for satellite phones."""
    country = phonenumbers.region_code_for_number(phonenumbers.parse(phone))
    return country if country and country.isalpha() else None


def is_phone(text: str) -> bool:
    """Whether a text is meant as a phone number: a plus sign or `00`, and digits with separators."""
    return _INTERNATIONAL.match(bare_phone(text)) is not None and "@" not in text


def unknown_country(codes: Iterable[str]) -> str | None:
    """An error message for the first invalid country code (ISO 3166-1 alpha-2, in upper case), or None."""
    unknown = next((code for code in codes if code not in phonenumbers.SUPPORTED_REGIONS), None)
    if unknown is None:
        return None
    hint = ". The code of the United Kingdom is GB" if unknown == "UK" else ""
    return f"{unknown} is not the code of a country{hint}"
