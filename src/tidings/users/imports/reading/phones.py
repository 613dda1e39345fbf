"""Phone numbers as spreadsheets and address books write them."""

import re
from contextlib import suppress

from tidings.kit.errors import FieldFault, FixableValueError, suggest
from tidings.kit.formats.phone_numbers import NoCountryCode, country_of
from tidings.users.phone_numbers import PhoneNumbers

_ROUNDED = re.compile(r"[0-9](?:[.,][0-9]+)?E\+[0-9]+")
_DIGITS = re.compile(r"[1-9][0-9]+")
_GIVE_COUNTRY = suggest("phone_country", "<country>", "give its country, such as phone_country=GB")


class ImportedPhones(PhoneNumbers):
    """Also reads numbers that have lost their plus sign, and says where that is a guess."""

    def normal(self, text: str) -> str:
        """The number in the form in which it is stored.

        Raises:
            ValueError: the number is not valid, or cannot get text messages. The message is for the caller.
        """
        if _ROUNDED.fullmatch(text):
            message = (
                f"A spreadsheet has changed this phone number to {text}. Format the column as text, enter "
                "the numbers again, and save the file"
            )
            raise ValueError(message)
        try:
            return super().normal(_strip_spreadsheet_marks(text))
        except ValueError as error:
            if with_plus := self._with_plus(text):
                return with_plus
            if isinstance(error, NoCountryCode):
                raise FixableValueError(f"{error}, or {_GIVE_COUNTRY}", _GIVE_COUNTRY) from error
            raise

    def guesses(self, text: str | None, stored: str | None) -> list[FieldFault]:
        """The warning for a number whose country is a guess; none for other numbers."""
        with_plus = self._with_plus(text) if text and stored else None
        if not (text and stored and with_plus):
            return []
        country = country_of(stored)
        if with_plus != stored:
            doubt = f"It can also be {with_plus} ({country_of(with_plus)})"
        elif self.country and country == self.country:
            return []
        else:
            doubt = "It can also be a number of another country, without its country code"
        message = (
            f"{_strip_spreadsheet_marks(text)} has no plus sign, and is read as {stored} ({country}). "
            f"{doubt}. To be sure, write it with + and its country code"
        )
        return [FieldFault(field="$.phone", message=message)]

    def _with_plus(self, text: str) -> str | None:
        if _DIGITS.fullmatch(digits := _strip_spreadsheet_marks(text)):
            with suppress(ValueError):
                return super().normal(f"+{digits}")
        return None


def _strip_spreadsheet_marks(text: str) -> str:
    return text.removeprefix("'").removesuffix(".0")  # an apostrophe marks text, and `.0` a number
