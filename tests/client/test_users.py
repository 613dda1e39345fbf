"""Looking up many users at the same time."""

import asyncio
from uuid import UUID, uuid4

import msgspec
import pytest

from client.remote import Remote, Reply, problem
from support.polling import eventually
from support.servers import PATIENCE
from tidings.client.http import RemoteUnavailable, ServiceHttp
from tidings.client.internal.recipients import MAX_FAILURES, MAX_REGISTERED
from tidings.client.internal.users import UsersClient
from tidings.contracts.recipients import WantedRecipient
from tidings.contracts.users import SuppressionReason

ADA = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")
CONTACT = {"user_id": str(ADA), "email": "ada@example.com", "preferences": {"email": True, "push": False}}


@pytest.fixture
def users(http: ServiceHttp) -> UsersClient:
    return UsersClient(http)


async def test_concurrent_look_ups_share_requests(users: UsersClient, remote: Remote) -> None:
    """Look-ups that start together are one request."""
    remote.replies(Reply({"contacts": {str(ADA): CONTACT}}))
    asked_for = [str(ADA), "nobody", *(str(uuid4()) for _ in range(40))]
    found = await asyncio.gather(*(users.contact(user_id) for user_id in asked_for))
    assert [contact.user_id if contact else None for contact in found] == [ADA, *[None] * 41]
    assert len(remote.asked) == 1
    assert {(asked.method, asked.path) for asked in remote.asked} == {("POST", "/contacts")}


async def test_simultaneous_look_ups_of_a_user_share_a_request(users: UsersClient, remote: Remote) -> None:
    """Callers that want the same contact in one request all get it."""
    remote.replies(Reply({"contacts": {str(ADA): CONTACT}}))
    found = await asyncio.gather(*(users.contact(str(ADA)) for _ in range(10)))
    assert [contact and contact.email for contact in found] == ["ada@example.com"] * 10
    assert all(asked.body == {"user_ids": [str(ADA)]} for asked in remote.asked)


async def test_many_look_ups_are_split_into_requests(users: UsersClient, remote: Remote) -> None:
    """More than 500 look-ups become several requests."""
    remote.replies(Reply({"contacts": {}}))
    await asyncio.gather(*(users.contact(str(number)) for number in range(1_200)))
    sizes = [len(asked.body["user_ids"]) for asked in remote.asked]
    assert sum(sizes) == 1_200
    assert max(sizes) <= 500


async def test_look_up_during_an_outage(users: UsersClient, remote: Remote) -> None:
    """Callers do not notice a short outage. In a longer one, every caller gets the error."""
    remote.replies(problem(503, "database_unavailable"), Reply({"contacts": {}}))
    assert await users.contact("nobody") is None
    remote.replies(problem(503, "database_unavailable"))
    results = await asyncio.gather(*(users.contact("nobody") for _ in range(3)), return_exceptions=True)
    assert [type(result) for result in results] == [RemoteUnavailable] * 3


async def test_new_category(users: UsersClient, remote: Remote) -> None:
    """It is requested once, and stays known while look-ups of contacts still leave it out."""
    without = Reply({"contacts": {}, "categories": {}})
    remote.replies(without, Reply({"id": "news", "name": "News", "sender": "shop"}), without)
    for _ in range(2):
        found = await users.category("news")
        assert found is not None
        assert found.sender == "shop"
    await users.contact("nobody")
    assert users.categories["news"] == found
    assert [asked.path for asked in remote.asked].count("/categories/news") == 1


async def test_removed_token_has_a_reason(users: UsersClient, remote: Remote) -> None:
    """The request names the device and the reason, and is retried."""
    token_id = uuid4()
    remote.replies(problem(503, "database_unavailable"), Reply())
    await users.remove_token(ADA, token_id, reason="unregistered")
    assert [(asked.method, asked.path, asked.query) for asked in remote.asked] == [
        ("DELETE", f"/users/{ADA}/tokens/{token_id}", {"reason": "unregistered"})
    ] * 2


async def test_suppressed_address_has_a_reason(users: UsersClient, remote: Remote) -> None:
    """The request contains the address, the reason and the source, shortened if necessary, and is retried."""
    remote.replies(problem(503, "database_unavailable"), Reply())
    await users.suppress(
        email="ada@example.com", reason=SuppressionReason.HARD_BOUNCE, source="550 \0" + "x" * 600
    )
    sent = {
        "email": "ada@example.com",
        "reason": "hard_bounce",
        "source": "550 " + "x" * 496,
    }
    assert [(asked.method, asked.path, asked.body) for asked in remote.asked] == [
        ("POST", "/suppressions", sent)
    ] * 2


async def test_suppressed_push_token(users: UsersClient, remote: Remote) -> None:
    """A device is identified by its token."""
    await users.suppress(token="device-1", reason=SuppressionReason.INVALID, source="fcm")
    assert remote.asked[0].body["token"] == "device-1"
    assert "email" not in remote.asked[0].body


async def test_delivered_address_is_reported(users: UsersClient, remote: Remote) -> None:
    """The request names the address that accepted a message. If the service stays down, the call fails."""
    remote.replies(Reply(status=204))
    await users.succeeded(email="ada@example.com")
    assert [(asked.method, asked.path, asked.body) for asked in remote.asked] == [
        ("POST", "/suppressions/success", {"email": "ada@example.com"})
    ]
    remote.replies(problem(503, "database_unavailable"))
    with pytest.raises(RemoteUnavailable):
        await users.succeeded(email="ada@example.com")


@pytest.mark.parametrize(
    "refusal",
    [[problem(500, "internal_error")] * 3, [problem(422, "invalid_request")]],
    ids=["bug", "invalid"],
)
async def test_bad_recipient_fails_no_other(users: UsersClient, remote: Remote, refusal) -> None:
    """The shared call is halved until the recipient that the service cannot handle is alone."""
    found = {"user_id": str(ADA)}
    two, one = Reply({"recipients": [found] * 2}), Reply({"recipients": [found]})
    remote.replies(*refusal, two, refusal[0], refusal[0], one)
    wanted = [WantedRecipient(to=f"{name}@example.com", actor="shop") for name in ("a", "b", "bad", "d")]
    *firsts, bad, last = await asyncio.gather(*map(users.recipients.find, wanted), return_exceptions=True)
    assert [one.user_id for one in (*firsts, last)] == [ADA] * 3
    assert bad.problem.status == refusal[0].status
    assert [one["to"] for one in remote.asked[-2].body["recipients"]] == ["bad@example.com"]


async def test_waiting_for_a_change_holds_no_other_caller(users: UsersClient, remote: Remote) -> None:
    """If changed details only count later, their caller waits, and the next look-up does not."""
    found = {"recipients": [{"user_id": str(ADA)}]}
    remote.replies(Reply(found | {"wait_seconds": 86_400}), Reply(found))
    wanted = WantedRecipient(to="ada@example.com", actor="shop")

    async def is_asked() -> bool:
        return bool(remote.asked)

    changing = asyncio.create_task(users.recipients.find(wanted))
    await eventually(is_asked)
    assert (await asyncio.wait_for(users.recipients.find(wanted), PATIENCE)).user_id == ADA
    assert changing.cancel()


async def test_halving_ends_if_every_call_fails(users: UsersClient, remote: Remote) -> None:
    """A service that has a bug for all recipients is not asked about each of them."""
    remote.replies(problem(500, "internal_error"))
    wanted = [WantedRecipient(to=f"{number}@example.com", actor="shop") for number in range(200)]
    errors = await asyncio.gather(*map(users.recipients.find, wanted), return_exceptions=True)
    assert {one.problem.status for one in errors} == {500}
    assert len(remote.asked) == MAX_FAILURES + 2  # the first call has two retries


@pytest.mark.parametrize("is_list", [False, True])
async def test_destinations_are_stored_in_short_calls(users: UsersClient, remote: Remote, is_list) -> None:
    """The service stores destinations one by one, so each call has only as many as fit its time limit."""
    remote.replies(Reply({"recipients": [{"user_id": str(ADA)}] * MAX_REGISTERED}))
    to = {"external_id": "ada", "destinations": [{"provider": "webhook", "address": "https://example.com"}]}
    wanted = [msgspec.convert({"to": to, "actor": "shop"}, WantedRecipient)] * 4 * MAX_REGISTERED
    if is_list:
        await users.recipients.find_all(wanted, dry_run=False)
    else:
        await asyncio.gather(*map(users.recipients.find, wanted))
    assert [len(one.body["recipients"]) for one in remote.asked] == [MAX_REGISTERED] * 4


@pytest.mark.parametrize("bad", [range(6), range(90, 130), range(0, 200, 10)], ids=str)
async def test_many_bad_recipients_fail_no_other(session, remote: Remote, bad) -> None:
    """Whether the bad recipients are adjacent or spread, each of the others gets its own user."""

    def reply(body):
        numbers = [int(one["to"].partition("@")[0]) for one in body["recipients"]]
        found = Reply({"recipients": [{"user_id": UUID(int=number)} for number in numbers]})
        return problem(500, "internal_error") if set(numbers) & set(bad) else found

    remote.replies(reply)
    users = UsersClient(ServiceHttp(session, remote.url, lambda: "", seconds=PATIENCE))
    wanted = [WantedRecipient(to=f"{number}@example.com", actor="shop") for number in range(200)]
    found = await asyncio.gather(*map(users.recipients.find, wanted), return_exceptions=True)
    numbers = [None if isinstance(one, RemoteUnavailable) else one.user_id.int for one in found]
    assert numbers == [None if number in bad else number for number in range(200)]
