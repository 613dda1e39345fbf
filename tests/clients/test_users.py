"""The operations on users: their requests, their warnings, and their imitation by the test double."""

import json
from types import SimpleNamespace
from uuid import UUID

import pytest

from client.remote import Remote, Reply, problem
from clients.addresses import CASES
from clients.conftest import ACCEPTED, Both
from tidings_client import AsyncTidings, Refused, tidings
from tidings_client.testing import fake_tidings

ID = ACCEPTED.body["id"]
ADA = "ada@example.com"


async def test_identify_names_only_given_fields(ask: Both, remote: Remote) -> None:
    """The id becomes a text, and an empty detail is cleared. An empty attribute stays."""
    remote.replies(Reply({"id": ID}))
    await ask("identify", 0, phone="", attributes={"note": ""})
    assert remote.asked[0].body == {"external_id": "0", "phone": None, "attributes": {"note": ""}}


@pytest.mark.parametrize("addresses", [ADA, [ADA, "", None], {ADA}])
async def test_erasure_after_a_notification(ask: Both, remote: Remote, addresses) -> None:
    """It takes one address or several, and the result of `send`. A retry has the same key."""
    goodbye = await ask("send", ADA, "goodbye")
    remote.replies(problem(503, "users_unavailable"), Reply({"erased": [ID]}))
    assert (await ask("erase", addresses=addresses, after=goodbye)).erased == [UUID(ID)]
    _, lost, repeated = remote.asked
    assert repeated.body == {"addresses": [ADA], "after": ID}
    assert lost.headers["idempotency-key"] == repeated.headers["idempotency-key"]


async def test_erasure_unsubscribes(ask: Both, remote: Remote) -> None:
    """The option `unsubscribe` is sent if it is set."""
    remote.replies(Reply({"erased": [ID]}))
    await ask("erase", 7, addresses=[], unsubscribe=True)
    assert remote.asked[0].body == {"external_id": "7", "addresses": [], "unsubscribe": True}


async def test_erasure_sends_only_the_callers_decision(ask: Both, remote: Remote) -> None:
    """An empty list and `include_paired=False` leave the guests, so the client never adds or drops them."""
    remote.replies(Reply({"erased": []}))
    for options in ({}, {"addresses": None}, {"addresses": []}, {"addresses": [None]}):
        await ask("erase", 7, **options)
    assert [asked.body.get("addresses", "left out") for asked in remote.asked] == ["left out"] * 2 + [[]] * 2
    remote.replies(Reply(b"", 204))
    for options in ({}, {"include_paired": False}, {"include_paired": True}):
        assert await ask("erase_user", 7, **options) is None
    assert [asked.query.get("include_paired") for asked in remote.asked[-3:]] == [None, "false", "true"]


@pytest.mark.parametrize(
    ("call", "hint"),
    [
        (lambda: tidings.erase(None, addresses=[ADA]), "clears `pk`"),
        (lambda: tidings.erase("", addresses=[ADA]), "not empty"),
        (lambda: tidings.erase(addresses=[""]), "Name the person"),
        (lambda: tidings.erase(SimpleNamespace(pk=1)), "user.pk"),
        (lambda: tidings.erase(1, after=object()), "result of `send`"),
        (lambda: tidings.identify(None, email=ADA), "not None"),
        (lambda: tidings.subscribe("news", ""), "no value"),
        (lambda: tidings.merge(1, from_user=None), "not None"),
        (lambda: tidings.export_user(None), "not None"),
    ],
)
def test_person_without_a_value_is_refused(call, hint: str) -> None:
    """A call that would miss its person is not sent."""
    with fake_tidings() as fake, pytest.raises(Refused, match=hint):
        call()
    assert not fake.calls


async def test_warnings_are_logged(ask: Both, remote: Remote, caplog: pytest.LogCaptureFixture) -> None:
    """The header, an obstacle and an unmerged guest are logged, unless the caller turned the merge off."""
    warning = {"code": "switch_without_effect", "field": "$.email", "message": "It stays off"}
    subscription = {"audience": "news", "category": "marketing", "channel": "email", "subscribed": True}
    guests = [{"id": ID, "reason": reason} for reason in ("bounced", "merge_off")]
    remote.replies(
        Reply({}, headers={"Tidings-Warning": json.dumps([warning])}),
        Reply(subscription | {"obstacle": {"reason": "complaint", "message": "Listed"}}),
        Reply({"id": ID, "unmerged_guests": guests}, headers={"Tidings-Warning": "[{"}),
    )
    await ask("set_preferences", 1, email=True)
    await ask("subscribe", "news", ADA)
    await ask("identify", 1, email=ADA, confirmed=True)
    logged = [one.getMessage() for one in caplog.records if one.name == "tidings_client"]
    for message, word in zip(logged, ("It stays off", "complaint", "bounced"), strict=True):
        assert word in message
        assert ADA not in message


def test_double_keeps_the_category_of_a_list() -> None:
    """A subscription has the category of its list, unless it names one."""
    with fake_tidings():
        assert tidings.put_audience("weekly", "Weekly news", category="weekly").id == "weekly"
        assert tidings.subscribe("weekly", ADA).category == "weekly"
        assert tidings.unsubscribe("weekly", ADA, category="trips").category == "trips"
        assert tidings.subscribe("other", ADA).category == "marketing"


@pytest.mark.parametrize("case", CASES)
async def test_double_follows_the_rule_for_addresses(case) -> None:
    """The double gives the results and refusals that the journeys get from a gateway."""
    with fake_tidings():
        await case(AsyncTidings())


def test_double_keeps_accounts() -> None:
    """The double patches, merges, exports and erases accounts."""
    with fake_tidings():
        ada = tidings.identify(1, email=ADA, confirmed=True, attributes={"plan": "pro", "old": 1})
        same = tidings.identify(1, email=ADA, attributes={"old": None})
        assert (same.id, same.confirmed, same.attributes) == (ada.id, {"email": True}, {"plan": "pro"})
        twin = tidings.identify(2, name="Ada", email="other@example.com")
        assert twin.confirmed == {"email": False}
        assert tidings.merge(1, from_user=2, dry_run=True).user.name == "Ada"
        assert tidings.find_user(1).name is None
        assert tidings.merge(1, from_user=2) == tidings.merge(1, from_user=2)
        assert tidings.export_user(2)["user"]["email"] == ADA
        assert tidings.subscribe("news", 2).user_id == ada.id
        assert not tidings.unsubscribe("news", ADA).subscribed
        with pytest.raises(Refused, match="same_user"):
            tidings.merge(1, from_user=ada.id)
        with pytest.raises(Refused, match="Unknown field"):
            tidings.identify(1, verified=True)
        for erase in (tidings.erase, tidings.erase_user):
            with pytest.raises(Refused, match="merged_user"):
                erase(2)
        assert tidings.erase(1, unsubscribe=True).erased == [ada.id, twin.id]
        assert (tidings.find_user(2), tidings.erase(1).erased) == (None, [])
