"""Phone numbers."""

import pytest

from tidings.kit.formats.phone_numbers import SANDBOX_PREFIX, country_of, normal_phone


@pytest.mark.parametrize(
    ("text", "country", "stored"),
    [
        ("+44 7900 900-123", None, "+447900900123"),
        ("(0)7900 900123", "GB", "+447900900123"),
        ("0044 7900 900123", "GB", "+447900900123"),
        ("0044 7900 900123", None, "+447900900123"),
        ("+49 1511 2345678", "GB", "+4915112345678"),
        ("٠٧٩٠٠٩٠٠١٢٣", "GB", "+447900900123"),
        ("+54 11 4345 6789", None, "+5491143456789"),
        ("+54 9 11 4345 6789", None, "+5491143456789"),
        ("0351 15 234 5678", "AR", "+5493512345678"),
        ("+52 1 55 1234 5678", None, "+525512345678"),
        ("+55 11 8765 4321", None, "+5511987654321"),
        (f"{SANDBOX_PREFIX}6", None, "+15005550006"),
    ],
)
def test_normal_form_of_phone_number(text, country, stored):
    """Different spellings of a number are stored in the same form."""
    assert normal_phone(text, country) == stored


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("07900 900123", "The number has no country code"),
        ("+49 30 123456", "This is a landline"),
        ("+55 11 3765 4321", "This is a landline"),
        ("+54 800 123 4567", "This is a free service number"),
        ("+52 1 55 1234 5678 ext. 5", "A phone number cannot contain letters"),
        ("+44 7900", "There is no such phone number"),
        ("+44 7900 900123 ext. 5", "A phone number cannot contain letters"),
        ("+44" + "9" * 1_000_000, "This is not a phone number"),
        ("Ada", "This is not a phone number"),
        ("", "This is not a phone number"),
    ],
)
def test_numbers_without_text_messages(text, message):
    """Numbers that cannot receive text messages are rejected, with the reason."""
    with pytest.raises(ValueError, match=message):
        normal_phone(text)


@pytest.mark.parametrize(
    ("phone", "country"), [("+447900900123", "GB"), ("+12025550123", "US"), ("+881612345678", None)]
)
def test_countries(phone, country):
    """Each number has the country whose price applies; a satellite phone has none."""
    assert country_of(phone) == country
