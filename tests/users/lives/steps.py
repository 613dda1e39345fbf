"""The steps of a life. `who` is one of the two accounts, or an address alone."""

from dataclasses import dataclass

ACCOUNTS = ("ada", "bob")
EMAILS = ("email 1", "email 2")
PHONES = ("phone 1", "phone 2")
STYLES = ("identify", "to", "PUT", "POST and PATCH", "import")


def channel_of(address):
    return "email" if address in EMAILS else "sms"


@dataclass(frozen=True)
class Store:
    """The application stores an account with an address, which may be anyone's.

    A line of an import can also say that the account is `unsubscribed`.
    """

    who: str
    address: str
    style: str
    confirmed: bool = False
    unsubscribed: bool = False


@dataclass(frozen=True)
class Visit:
    """An address alone gets a `receipt`, or joins the list by `import`."""

    who: str
    way: str


@dataclass(frozen=True)
class SayNo:
    """An opt-out by `list` or `import`. An account also has the switches `category` and `channel`."""

    who: str
    channel: str
    way: str


@dataclass(frozen=True)
class SayYes:
    """A subscription to the `list`. An account also has the `switches`."""

    who: str
    channel: str
    way: str


@dataclass(frozen=True)
class PutSwitches:
    """The application replaces an account's preferences, with the newsletter `off` on one channel or none."""

    who: str
    off: str | None


@dataclass(frozen=True)
class Click:
    """A recipient unsubscribes, or `resumes`, by the link in an earlier message. The newest link is 0."""

    link: int
    resumes: bool = False


@dataclass(frozen=True)
class Erase:
    """An erasure by `erase` or `DELETE`. `guests` is `undecided`, `leave`, `unsubscribe` or an address."""

    who: str
    way: str
    guests: str
