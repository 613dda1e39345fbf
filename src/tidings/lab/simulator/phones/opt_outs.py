"""Numbers that sent STOP, and the keywords that providers recognise by default."""

from datetime import datetime
from typing import Final, Literal

from tidings.kit.ids import now
from tidings.lab.simulator.phones.messages import SmsProvider

Keyword = Literal["STOP", "START", "HELP"]

# https://www.twilio.com/docs/messaging/tutorials/advanced-opt-out
# https://docs.aws.amazon.com/sms-voice/latest/userguide/keywords-required.html
_KEYWORDS: Final[dict[SmsProvider, dict[Keyword, frozenset[str]]]] = {
    "twilio": {
        "STOP": frozenset({"STOP", "UNSUBSCRIBE", "END", "QUIT", "STOPALL", "REVOKE", "OPTOUT", "CANCEL"}),
        "START": frozenset({"START", "YES", "UNSTOP"}),
        "HELP": frozenset({"HELP", "INFO"}),
    },
    # Only a keyword that you register yourself removes a number from the list again.
    "aws-sms": {
        "STOP": frozenset(
            ("ARRET", "CANCEL", "END", "OPT-OUT", "OPTOUT", "QUIT", "REMOVE", "STOP", "TD", "UNSUBSCRIBE")
        ),
        "HELP": frozenset({"HELP"}),
    },
}


class OptOuts:
    """The numbers that a provider blocks, and since when, for each of its senders or lists."""

    def __init__(self) -> None:
        self._lists: dict[tuple[SmsProvider, str], dict[str, datetime]] = {}

    def follow(self, provider: SmsProvider, sender: str, phone: str, text: str) -> Keyword | None:
        """Block or unblock a number if its text is a keyword. Returns the kind of the keyword."""
        word = text.strip().upper()
        kinds = _KEYWORDS.get(provider, {}).items()
        found = next((kind for kind, keywords in kinds if word in keywords), None)
        if found == "STOP":
            self.blocked(provider, sender)[phone] = now()
        elif found == "START":
            self.blocked(provider, sender).pop(phone, None)
        return found

    def blocked(self, provider: SmsProvider, sender: str) -> dict[str, datetime]:
        """The blocked numbers of a sender or list. You can change them."""
        return self._lists.setdefault((provider, sender), {})

    def clear(self) -> None:
        """Unblock all numbers."""
        self._lists.clear()
