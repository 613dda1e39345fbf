"""Generates lives. A life is a list of moments, and a moment is a list of steps that run at the same time."""

from functools import partial
from itertools import permutations

from hypothesis import strategies as st

from users.lives.steps import (
    ACCOUNTS,
    EMAILS,
    PHONES,
    STYLES,
    Click,
    Erase,
    PutSwitches,
    SayNo,
    SayYes,
    Store,
    Visit,
    channel_of,
)

STEPS = 18


def lives(at_once):
    """Lives with up to `at_once` steps in a moment.

    One string of bytes decides a life. With a draw for each step, most examples would be near copies.
    """
    size = 2 + 2 * STEPS
    return st.binary(min_size=size, max_size=size).map(partial(_build_life, at_once=at_once))


def _build_life(choices, at_once):
    remaining = iter(choices)

    def pick(options):
        return options[next(remaining) % len(options)]

    addresses = pick([EMAILS, PHONES, (EMAILS[0], PHONES[0]), EMAILS + PHONES])
    styles = pick([*([style] for style in STYLES), STYLES])
    kinds = _list_kinds(addresses, styles)
    # Most steps need an account, so more of the first ones are sign-ups.
    steps = [pick(pick(kinds[:5] if number < 4 else kinds)) for number in range(STEPS)]
    life = []
    for start in range(0, STEPS, at_once):
        moment = [step for step in steps[start : start + at_once] if step]
        if len(moment) > 1 and not any(_can_interleave(*pair) for pair in permutations(moment, 2)):
            life.append(moment)
        else:
            life += [[step] for step in moment]
    return life


def _can_interleave(step, other):
    """Whether `other` can run between two parts of `step`, with a harmless result that no order has."""
    match step, other:
        case SayNo(address, _, "list"), SayYes() | Click(resumes=True):
            return address not in ACCOUNTS  # the members who have typed the address leave afterwards
        case Erase(who, "DELETE", guests), Store():
            return who == other.who and guests not in {"undecided", "leave"}  # it reads the addresses first
        case SayYes(who), Erase() | Store():
            return (
                isinstance(other, Erase) or who not in ACCOUNTS
            )  # it can lose its user, and is then refused
    return False


def _list_kinds(addresses, styles):
    """All steps by their kind. A frequent kind is repeated. The first is no step, so that lives shrink."""
    pairs = [(who, address) for who in ACCOUNTS for address in addresses]
    channels = [(who, channel_of(address)) for who, address in pairs]
    stores = [Store(*pair, style) for pair in pairs for style in styles]
    confirmations = [Store(*pair, style, confirmed=True) for pair in pairs for style in styles]
    visits = [Visit(address, way) for address in addresses for way in ("receipt", "import")]
    account_nos = [SayNo(*one, way) for one in channels for way in ("category", "channel", "list")]
    account_nos += [SayNo(who, "email", "import") for who in ACCOUNTS]
    account_nos += [Store(who, one, "import", unsubscribed=True) for who, one in pairs if one in EMAILS]
    address_nos = [SayNo(one, channel_of(one), way) for one in addresses for way in ("list", "import")]
    account_yeses = [SayYes(*one, way) for one in channels for way in ("switches", "list")]
    address_yeses = [SayYes(one, channel_of(one), "list") for one in addresses]
    switches = [PutSwitches(who, off) for who, channel in channels for off in (channel, channel, None)]
    clicks = [Click(number, resumes) for number in range(6) for resumes in (False, False, True)]
    erasures = [Erase(who, "erase", "unsubscribe") for who in ACCOUNTS] + [
        Erase(who, way, guests)
        for who, address in pairs
        for way in ("erase", "DELETE")
        for guests in ("undecided", "leave", address)
    ]
    return [
        [None],
        *[stores] * 3,
        visits,
        *[confirmations, account_nos, account_yeses, clicks] * 2,
        visits,
        address_nos,
        address_yeses,
        switches,
        erasures,
    ]
