"""The outcome of an accepted text message, which the recipient's number selects."""

from typing import Final, Literal

SmsOutcome = Literal["delivered", "unreachable", "unknown", "landline", "blocked", "expired"]

# The last digits are those of Twilio's error code, without a zero: 30003 is an unreachable phone.
_OUTCOMES: Final[dict[str, SmsOutcome]] = {
    "+15005553003": "unreachable",
    "+15005553005": "unknown",
    "+15005553006": "landline",
    "+15005553007": "blocked",
    "+15005553036": "expired",
    # https://docs.aws.amazon.com/sms-voice/latest/userguide/test-phone-numbers.html
    "+14254147167": "blocked",
    "+447860019067": "blocked",
}


def outcome_of(number: str) -> SmsOutcome:
    """The outcome for a number in international format, with or without its plus sign."""
    return _OUTCOMES.get(f"+{number.removeprefix('+')}", "delivered")
