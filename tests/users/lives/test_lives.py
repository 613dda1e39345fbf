"""Two people share, mistype and change addresses, and the user service follows the model of the rule.

For a longer search, add `--hypothesis-profile fuzz` and another `--seed`.
"""

import asyncio
from copy import deepcopy
from itertools import permutations

import pytest
from hypothesis import given, settings

from users.lives.application import LIST, MARKETING, Application
from users.lives.model import Link, Model
from users.lives.steps import (
    ACCOUNTS,
    EMAILS,
    PHONES,
    STYLES,
    Click,
    Erase,
    SayNo,
    SayYes,
    Store,
    Visit,
    channel_of,
)
from users.lives.strategies import lives

pytestmark = pytest.mark.expensive


@pytest.fixture(scope="module", autouse=True)
async def _list(users):
    body = {"name": "Weekly", "category": MARKETING.id}
    (await users.put(f"/audiences/{LIST}", json=body)).raise_for_status()


@pytest.mark.parametrize("style", STYLES)
@pytest.mark.parametrize(("own", "mistyped"), [EMAILS, PHONES])
async def test_life_with_a_mistyped_address(users, style, own, mistyped):
    """A sign-up with a stranger's address restarts, takes and erases nothing. Random lives can miss this."""
    channel = channel_of(own)
    life = [
        Visit(mistyped, "receipt"),
        SayNo(mistyped, channel, "list"),
        Store("ada", mistyped, style),
        SayYes("ada", channel, "switches"),
        Store("ada", own, style),
        Click(0),
        SayYes("ada", channel, "list"),
        Visit(own, "receipt"),
        SayNo("ada", channel, "category"),
        Store("ada", own, style, confirmed=True),
        Store("bob", mistyped, style),
        Erase("bob", "erase", "undecided"),
        Erase("bob", "DELETE", "leave"),
    ]
    await play(users, [[step] for step in life])


@settings(max_examples=max(16, settings().max_examples))
@given(life=lives(at_once=1))
async def test_lives(users, life):
    """No account gets a guest's data without a confirmation, and newsletters stop exactly as people say."""
    await play(users, life)


@given(life=lives(at_once=2))
async def test_lives_with_concurrent_writes(users, life):
    """Two steps at the same time have the result of one after the other."""
    await play(users, life)


async def play(users, life):
    """Take the steps. After each moment, some order of its steps must explain all that the service shows."""
    application = Application(users)
    models = [Model()]
    for moment in life:
        refusals = await asyncio.gather(*map(application.is_refused, moment))
        newsletters = await application.try_newsletters()
        with_new_link = [one for one in newsletters if application.keep_link(one)]
        remaining = {}
        faults = set()
        for order in permutations(zip(moment, refusals, strict=True)):
            for model in deepcopy(models):
                if fault := follow(model, order) or compare(model, newsletters):
                    faults.add(fault)
                else:
                    model.links += map(to_link, with_new_link)
                    remaining[repr(model)] = model
        assert remaining, f"After {moment}: {faults}"
        models = list(remaining.values())
    for who in ACCOUNTS:
        export = await application.export(who)
        assert any(has_only_own_data(export, model.accounts.get(who)) for model in models), export


def to_link(newsletter):
    account = None if newsletter.is_other_address else newsletter.account
    return Link(account, newsletter.address, is_of_guest=newsletter.account is None)


def follow(model, order):
    """Apply the steps to the model, and return the first fault."""
    for step, is_refused in order:
        if is_refused not in model.may_refuse(step):
            return f"{step} is {'refused' if is_refused else 'accepted'}"
        model.apply(step, is_refused=is_refused)
    return None


def compare(model, newsletters):
    """The first difference between the model and the newsletters."""
    stored = {(one.to, one.address) for one in newsletters if one.to in ACCOUNTS}
    if stored != {(who, one) for who, its in model.accounts.items() for one in its.addresses.values()}:
        return f"The accounts have the addresses {stored}"
    for one in newsletters:
        if one.to not in ACCOUNTS and one.account != model.owner_of(one.to):
            return f"{one.to} alone names {one.account or 'a guest'}"
        if not one.account and not is_expected_guest(model, one.to, one.user_id):
            return f"{one.to} has {'an unexpected' if one.user_id else 'lost its'} guest"
        if one.arrives not in model.arrives(one.account, one.address):
            return f"The newsletter to {one.to} {'reaches' if one.arrives else 'misses'} {one.address}"
    return None


def is_expected_guest(model, address, user_id):
    """Whether an address still has the same guest, or still none. The model learns a new guest's id here."""
    if address not in model.guests:
        return user_id is None
    model.guests[address] = model.guests[address] or user_id
    return user_id is not None and user_id == model.guests[address]


def has_only_own_data(export, account):
    """Whether an export has no data of guests, except of those whom a confirmation has merged."""
    if export is None or account is None:
        return export is account
    user = export["user"]
    return (
        len(user.get("merged_ids", [])) == len(account.merged)
        and user["attributes"].get("ordered at") in {None, *account.merged}
        and (account.may_be_member or not export["audiences"])
    )
