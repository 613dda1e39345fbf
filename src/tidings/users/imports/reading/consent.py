"""Reads consent from exports: opt-outs from emails and text messages, and addresses that bounced."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto
from functools import lru_cache

from tidings.contracts.codes import Channel
from tidings.contracts.users import SuppressionReason
from tidings.contracts.users.imports import AS_CATEGORY
from tidings.users.imports.reading.names import (
    EVERYTHING,
    MAY_REFUSE,
    TEXTS,
    ColumnPart,
    plain,
)
from tidings.users.opt_outs.rules import Choice
from tidings.users.readings.dates import is_date
from tidings.users.readings.words import boolean_of, is_nothing, tags_of

_LONGEST_CHOICE = 60
"""A longer cell is a note, even if it mentions consent."""
_REFUSING_CELL = re.compile(
    r"(?:dnc|werbesperre|keinewerbung|no(?:e?mails?|marketing|contact|consent)|nepascontacter|nocontactar|optin)"
)
_LETTERS = re.compile(r"[^\W\d_]{2}")
_FIRST_WORD = re.compile(r"([^\W\d_]{2,})[, !]")
_WORD = re.compile(r"[^\W\d_][^\W\d_A-Z]*")
_NUMBER = re.compile(r"-?[0-9][0-9.,]*")
_CODE = re.compile(r"[^\W\d_]{1,2}")
"""Letters such as those of a gender or a country."""
_MIN_SHARE_OF_ANSWERS = 0.1
"""The share of a column's filled lines that must answer, if some say yes and others no."""


class Answer(Enum):
    """A cell in a column in which yes would be consent."""

    YES = auto()
    NO = auto()
    EMPTY = auto()
    OTHER = auto()


class _Meaning(Enum):
    NOTHING = auto()
    YES = auto()
    NO = auto()
    AGREED = auto()
    NEVER_AGREED = auto()
    REFUSED = auto()
    BLOCKED = auto()
    """Refused, and never for only one category."""
    BOUNCED = auto()
    COMPLAINED = auto()


_CLEAR = {
    _Meaning.AGREED: "subscribed optedin abonniert abonne suscrito allow",
    _Meaning.NEVER_AGREED: "notsubscribed nonsubscribed neversubscribed notoptedin",
    _Meaning.REFUSED: "unsubscribed unsubscribe optedout optout abgemeldet abbestellt desabonne "
    "desinscrit dadodebaja donotallow",
    _Meaning.BLOCKED: "blocklisted blacklisted suppressed usersuppressed",
    _Meaning.BOUNCED: "cleaned bounced bounce hardbounce hardbounced invalidemail undeliverable",
    _Meaning.COMPLAINED: "complained spamcomplaint spamreport markedasspam",
}
"""Words that are about consent in any column."""
_OF_ACCOUNTS = {
    _Meaning.AGREED: "active enabled confirmed granted valid verified delivered cold aktiv actif activo "
    "marketingcontact",
    _Meaning.NEVER_AGREED: "unconfirmed unactivated pending validating needsattention needsapproval "
    "transactional notset notspecified nonmarketingcontact",
    _Meaning.REFUSED: "denied revoked stop stopped inactive cancelled removed baja cancelado",
    _Meaning.BLOCKED: "blocked disabled redacted spammy",
    _Meaning.BOUNCED: "invalid",
    _Meaning.COMPLAINED: "complaint spam abuse junk",
}
"""Words that can also describe an account, so they only count in a column that is clearly about consent."""
_UNCLEAR = frozenset({"canceled", "paused"})
"""Words that often describe only a payment, as in Stripe. Only the caller can make them opt-outs."""
_ENDED = frozenset({"inactive", "cancelled", "removed"})
"""Below a column such as `do not email`, these words can describe the subscription or the opt-out."""
_SWITCHES = {_Meaning.YES: "on", _Meaning.NO: "off none never ☐"}
_SIGNS = dict.fromkeys("xX✓✔☑✅", _Meaning.YES) | dict.fromkeys("❌✗✘", _Meaning.NEVER_AGREED)
"""A cross is not simply a no, because below `unsubscribed` it can mark those who have left."""
_DOUBTING_SIGN = re.compile(r"[?❌✗✘]")


def _by_word(words: dict[_Meaning, str]) -> dict[str, _Meaning]:
    return {word: meaning for meaning, some in words.items() for word in some.split()}


_CLEAR_WORDS = _by_word(_CLEAR)
_STATUS_WORDS = _CLEAR_WORDS | _by_word(_OF_ACCOUNTS)
_WORDS = _STATUS_WORDS | _by_word(_SWITCHES)
_UNSET = re.compile(r"\[\]|\{\}|(?:0001|1970)-01-01(?:[ T]00:00[0:.Z+ UTC]*)?")
"""Empty lists, and the dates that programs write for a time that was never set."""
_DAY_NUMBER = re.compile(r"[345][0-9]{4}(?:[.,][0-9]+)?")
"""A date from 1982 to 2064 that has lost its format in a spreadsheet."""
_REASON = re.compile(r'"reason":\s*"(\w+)"')
"""Klaviyo writes a JSON list of suppressions."""
_CHANNEL = re.compile(r"(?:transactional_)?(email|sms|whatsapp|push)(?:_\w+)?")
"""Brevo lists the channels of which a column is true, as in `['email_marketing', 'sms_marketing']`."""


@dataclass(frozen=True, slots=True)
class Consent:
    """The choices in a line: categories that the person turned off, and why their address is suppressed."""

    refused: frozenset[Choice] = frozenset()
    suppressed: SuppressionReason | None = None
    other_suppressed: tuple[tuple[str, SuppressionReason], ...] = ()
    """Suppressed email addresses that the user does not get, each with its reason."""

    def __or__(self, other: Consent) -> Consent:
        """Combine the choices of two lines."""
        return Consent(
            self.refused | other.refused,
            other.suppressed or self.suppressed,
            self.other_suppressed + other.other_suppressed,
        )


def consent_in(cells: Sequence[tuple[str, str]], *, has_phone: bool, category: str | None = None) -> Consent:
    """Read the choices from cells, each with the field of its column.

    A column that names no channel also counts for text messages, if the line has a phone number and no other
    cell about them. With a `category`, opt-outs are only from that one, unless they say otherwise.

    Raises:
        ValueError: a cell's meaning is unknown.
    """
    consent = Consent()
    cells = [
        one
        for field, cell in cells
        for one in _split_choices(field, cell)
        if _meaning_of(one[1]) is not _Meaning.NOTHING
    ]
    for_all = has_phone and not any(field.startswith(TEXTS) for field, _ in cells)
    for field, cell in cells:
        part = part_of(field)
        about = category_of(field) or category
        if not field.startswith(TEXTS):
            consent |= _parse_consent(Channel.EMAIL, part, cell, about)
        if field.startswith(TEXTS) or (for_all and field.startswith((EVERYTHING, AS_CATEGORY))):
            # A bounce says nothing about the phone number: the column may be about emails.
            consent |= Consent(_parse_consent(Channel.SMS, part, cell, about).refused)
    return consent


def clear_consent_in(
    cells: Sequence[tuple[str, str]], *, has_phone: bool, category: str | None = None
) -> Consent:
    """Like `consent_in`, but cells with an unknown meaning are left out."""
    clear = []
    for choice in (one for field, cell in cells for one in _split_choices(field, cell)):
        with suppress(ValueError):
            consent_in([choice], has_phone=False)
            clear.append(choice)
    return consent_in(clear, has_phone=has_phone, category=category)


def states_consent(cells: Sequence[tuple[str, str]]) -> str | None:
    """The cell which clearly says that a person still wants emails, if no other cell says the opposite.

    A date does not count, because it may be that of a subscription which has ended.
    """
    cells = [one for one in cells if not one[0].startswith((TEXTS, AS_CATEGORY))]
    agreeing = [cell for field, cell in cells if _is_agreement(part_of(field), cell)]
    return agreeing[0] if agreeing and clear_consent_in(cells, has_phone=False) == Consent() else None


def _is_agreement(part: ColumnPart, cell: str) -> bool:
    if part in {ColumnPart.SUBSCRIBED, ColumnPart.STATUS, ColumnPart.STATED_STATUS} and boolean_of(cell):
        return True
    return says_subscribed(cell) or (part is ColumnPart.UNSUBSCRIBED and boolean_of(cell) is False)


def is_choice(field: str, cell: str) -> bool:
    """Whether a cell can stand in a column about consent. An empty one can."""
    return all(_meaning_of(one) for _, one in _split_choices(field, cell))


def is_clear(field: str, cell: str) -> bool:
    """Whether `consent_in` can read a cell."""
    return all(
        _meaning_of(one) is _Meaning.NOTHING or _interpret_cell(part_of(field), one)
        for _, one in _split_choices(field, cell)
    )


def _split_choices(field: str, cell: str) -> list[tuple[str, str]]:
    """The choices in a cell, each with its field. A list has several."""
    listed = [_CHANNEL.fullmatch(one) for one in tags_of(cell)] if cell.startswith("[") else []
    if listed and all(listed) and not category_of(field):
        about = {"email": "", "sms": TEXTS}
        return [(about[one[1]] + part_of(field), "yes") for one in listed if one and one[1] in about]
    return [(field, one) for one in _REASON.findall(cell) or [cell]]


def read_answer(cell: str) -> Answer:
    """What a cell says, if yes is consent."""
    meaning = _meaning_of(cell)
    if meaning in {_Meaning.YES, _Meaning.AGREED}:
        return Answer.YES
    if meaning is _Meaning.NOTHING:
        return Answer.EMPTY
    return Answer.NO if meaning else Answer.OTHER


def has_yes_and_no(counts: Mapping[str, int], others: int) -> bool:
    """Whether a column holds answers, by the number of lines with each cell, and with `others`."""
    filled = {cell: count for cell, count in counts.items() if not is_nothing(cell)}
    answers = {cell: answer for cell in filled if (answer := _read_any_answer(cell)) is not None}
    numbers = set(filter(_NUMBER.fullmatch, filled))
    if not numbers <= answers.keys():  # `0` and `1` beside `2` are counts
        answers = {cell: answer for cell, answer in answers.items() if cell not in numbers}
    codes = set(filter(_CODE.fullmatch, filled))
    if len(codes & answers.keys()) * 2 <= len(codes):  # `F` beside `M` does not mean false
        answers = {cell: answer for cell, answer in answers.items() if cell not in codes}
    needed = _MIN_SHARE_OF_ANSWERS if len(set(answers.values())) > 1 else 0.5
    return sum(map(filled.__getitem__, answers)) > needed * (sum(filled.values()) + others)


def _read_any_answer(cell: str) -> bool | None:
    """Whether a cell is a yes or a tick, or a no; None if it is not an answer."""
    if phrase := _FIRST_WORD.match(cell):  # forms write `No, thanks`
        return boolean_of(phrase[1])
    meaning = _meaning_of(cell)
    is_answer = meaning in {_Meaning.YES, _Meaning.NO, _Meaning.NEVER_AGREED} and not is_date(cell)
    return meaning is _Meaning.YES if is_answer else None


def read_yes_or_no(cell: str) -> bool | None:
    """Whether a cell has a yes, a tick or a date. A cell without a value says no; None for other cells."""
    meaning = _meaning_of(cell)
    return meaning is _Meaning.YES if meaning in {_Meaning.YES, _Meaning.NO, _Meaning.NOTHING} else None


@lru_cache
def part_of(field: str) -> ColumnPart:
    """The meaning of a consent column, on any channel."""
    if field.startswith(AS_CATEGORY):
        return ColumnPart.SUBSCRIBED
    return ColumnPart(field.removeprefix(TEXTS).removeprefix(EVERYTHING))


def category_of(field: str) -> str | None:
    """The category that the caller has named for a consent column."""
    return field.removeprefix(AS_CATEGORY) if field.startswith(AS_CATEGORY) else None


def says_subscribed(cell: str) -> bool:
    """Whether a cell shows that its column `status` is about subscriptions."""
    return _meaning_of(cell) is _Meaning.AGREED and plain(cell) in _CLEAR_WORDS


def may_be_refusal(cell: str) -> bool:
    """Whether a cell of the column `status` is not read as consent, but may mean that its user has left."""
    word = plain(cell)
    if word in _UNCLEAR:
        return True
    return word not in _CLEAR_WORDS and _WORDS.get(word) not in {None, _Meaning.AGREED, _Meaning.YES}


def is_about_consent(cell: str) -> bool:
    """Whether a cell in an unknown column has words such as `unsubscribed` or `do not contact`."""
    if len(cell) > _LONGEST_CHOICE or "@" in cell or "://" in cell or not _LETTERS.search(cell):
        return False
    letters = plain(cell)
    if letters in _CLEAR_WORDS or _REFUSING_CELL.fullmatch(letters):
        return True
    # The refusal has to begin with a word, so that `Gordon Otis` does not say `do not`.
    starts = (word.start() for word in _WORD.finditer(cell))
    return bool(MAY_REFUSE.search(letters)) and any(MAY_REFUSE.match(plain(cell[one:])) for one in starts)


@lru_cache(maxsize=32)  # each cell is judged several times, and most columns have few different ones
def _meaning_of(cell: str) -> _Meaning | None:
    if (boolean := boolean_of(cell.removesuffix(".0"))) is not None:
        return _Meaning.YES if boolean else _Meaning.NO
    if sign := _SIGNS.get(cell.removesuffix("\ufe0f")):  # this selector turns a sign into an emoji
        return sign
    if meaning := _WORDS.get(plain(cell) or cell):
        return None if meaning is _Meaning.AGREED and _DOUBTING_SIGN.search(cell) else meaning
    if is_nothing(cell) or _UNSET.fullmatch(cell):
        return _Meaning.NOTHING
    return _Meaning.YES if is_date(cell) else None


@lru_cache(maxsize=32)
def _parse_consent(channel: Channel, part: ColumnPart, cell: str, category: str | None) -> Consent:
    match _interpret_cell(part, cell):
        case _Meaning.AGREED:
            return Consent()
        case _Meaning.NEVER_AGREED:
            # Shops write `no` for customers who never agreed to marketing. They still get their orders.
            return Consent(frozenset({Choice(channel=channel, category=category or "marketing")}))
        case _Meaning.REFUSED:
            return Consent(frozenset({Choice(channel=channel, category=category)}))
        case _Meaning.BLOCKED:
            return Consent(frozenset({Choice(channel=channel)}))
        case _Meaning.BOUNCED:
            return Consent(suppressed=SuppressionReason.HARD_BOUNCE)
        case _Meaning.COMPLAINED:
            return Consent(frozenset({Choice(channel=channel)}), SuppressionReason.COMPLAINT)
    raise ValueError(f"The meaning of {cell!r} in the column for {part.value!r} is unknown")


_YES_MEANS = {
    ColumnPart.UNSUBSCRIBED: _Meaning.REFUSED,
    ColumnPart.OPT_OUT_REASON: _Meaning.REFUSED,
    ColumnPart.BLOCKED: _Meaning.BLOCKED,
    ColumnPart.NO_MARKETING: _Meaning.NEVER_AGREED,
    ColumnPart.BOUNCED: _Meaning.BOUNCED,
    ColumnPart.BOUNCE_REASON: _Meaning.BOUNCED,
    ColumnPart.COMPLAINED: _Meaning.COMPLAINED,
}
_AS_ANSWER: dict[_Meaning | None, _Meaning] = {
    _Meaning.YES: _Meaning.AGREED,
    _Meaning.NO: _Meaning.NEVER_AGREED,
}
"""Yes and no in a column that asks for consent."""


def _interpret_status(part: ColumnPart, cell: str) -> _Meaning | None:
    """The meaning of a cell in a column of statuses; None if it is unknown."""
    word = plain(cell)
    meaning = _meaning_of(cell)
    if word in _CLEAR_WORDS or meaning is _Meaning.AGREED:
        return meaning
    if part is ColumnPart.CUSTOM_STATUS and any(map(may_be_refusal, [cell, *cell.split()])):
        return None
    if part in {ColumnPart.ACCOUNT_STATUS, ColumnPart.CUSTOM_STATUS}:
        return None if MAY_REFUSE.search(word) else _Meaning.AGREED
    # A date or an `x` can just as well mark the end of a subscription.
    if part is ColumnPart.ANY_STATUS or word == "x" or is_date(cell):
        return None
    has_left = part is ColumnPart.STATED_STATUS and word in _UNCLEAR
    return _Meaning.REFUSED if has_left else _AS_ANSWER.get(meaning, meaning)


def _interpret_cell(part: ColumnPart, cell: str) -> _Meaning | None:
    """The state of the subscription, from a cell and its column; None if it is unknown."""
    meaning = _meaning_of(cell)
    if part is ColumnPart.SUBSCRIBED:
        return _AS_ANSWER.get(meaning, meaning)
    if part not in _YES_MEANS:
        return _interpret_status(part, cell)
    word = plain(cell)
    if meaning is _Meaning.NO or says_subscribed(cell):
        return _Meaning.AGREED
    is_reason = part in {ColumnPart.BOUNCE_REASON, ColumnPart.OPT_OUT_REASON}
    if meaning is _Meaning.YES or is_reason or _DAY_NUMBER.fullmatch(cell):
        return _YES_MEANS[part]
    if meaning in {_Meaning.REFUSED, _Meaning.BLOCKED} and word not in _ENDED:
        return _YES_MEANS[part] if part in {ColumnPart.NO_MARKETING, ColumnPart.BLOCKED} else meaning
    # `active` below `unsubscribed` can describe the subscription or the opt-out.
    return meaning if word in _CLEAR_WORDS or meaning in {_Meaning.BOUNCED, _Meaning.COMPLAINED} else None
