"""An API key that is limited to one brand's sender cannot send as another brand."""

from collections.abc import AsyncIterator
from typing import Any

import asyncpg
import httpx
import msgspec
import pytest

from gateway.access.credentials.conftest import bearer
from gateway.conftest import NewBody
from gateway.sending.schedules.conftest import made_by, read_schedule, turn_back, wall
from gateway.sending.senders.conftest import Brands, put
from support.polling import eventually
from support.world import World
from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE

pytestmark = pytest.mark.expensive

SEND = "/v1/notifications"
NOT_ALLOWED = (403, "sender_not_allowed")
TEXT = {"email": {"subject": "News", "text": "There is news."}}
ON_CHANNEL = {
    channel: {"channel": channel, "content": {channel: msgspec.to_builtins(INLINE[channel].saying("News"))}}
    for channel in Channel
}

FOREIGN: dict[str, dict[str, Any]] = {
    "sender of the request": {"email": {"sender": "club"}},
    "default sender": {"email": {"sender": "default"}},
    **{f"category on {channel}": body | {"category": "club"} for channel, body in ON_CHANNEL.items()},
    "category of an event": {"category": "club", "topic": "issue:17"},
    "email as fallback": {
        "channel": "push",
        "content": TEXT | {"push": {"title": "News"}},
        "category": "club",
        "fallback": {"channel": "email"},
    },
}
OWN: dict[str, dict[str, Any]] = {
    "sender of the request": {"email": {"sender": "shop"}, "category": "club"},
    "sender of the category": {"category": "shop"},
    "sender of the API key": {},
    "sender of the API key in an event": {"topic": "issue:17"},
}


@pytest.fixture
def news(new_body: NewBody) -> NewBody:
    """Creates a request with content of its own and the given changes."""

    def make(**changed: object) -> dict[str, Any]:
        return new_body(
            template_id=None, variables=None, **{"content": TEXT, "category": "general", **changed}
        )

    return make


def result(answer: httpx.Response) -> tuple[int, str | None]:
    """The status and the code of a response."""
    return answer.status_code, answer.json().get("code")


@pytest.mark.parametrize("changed", FOREIGN.values(), ids=FOREIGN)
async def test_foreign_sender_is_rejected(brands: Brands, news: NewBody, changed: dict[str, Any]) -> None:
    """Single requests, batches, dry runs and access tokens are rejected, but not keys without a limit."""
    single = await brands.shop.post(SEND, json=news(**changed))
    dry = await brands.shop.post(SEND, json=news(**changed), params={"dry_run": "true"})
    batch = await brands.shop.post(f"{SEND}/batch", json={"notifications": [news(**changed), news()]})
    together = {"notifications": [news(), news(**changed)], "all_or_nothing": True}
    joint = await brands.shop.post(f"{SEND}/batch", json=together)
    token = (await brands.shop.post("/v1/tokens", json={"scopes": ["*"]})).json()["access_token"]
    with_token = await brands.shop.post(
        SEND, json=news(**changed), headers={"Authorization": f"Bearer {token}"}
    )
    unlimited = await brands.admin.post(SEND, json=news(**changed))
    assert [result(response) for response in (single, joint, with_token)] == [NOT_ALLOWED] * 3
    assert (dry.json()["would"], dry.json()["code"]) == ("not_send", "sender_not_allowed")
    foreign, own = batch.json()["items"]
    assert (foreign["problem"]["code"], own["status"]) == ("sender_not_allowed", "accepted")
    assert unlimited.status_code == 202, unlimited.text


@pytest.mark.parametrize("changed", OWN.values(), ids=OWN)
async def test_own_sender_is_accepted(brands: Brands, news: NewBody, changed: dict[str, Any]) -> None:
    """The request's sender comes first, then the category's, then the API key's."""
    response = await brands.shop.post(SEND, json=news(**changed))
    assert response.status_code == 202, response.text


async def test_unknown_sender(brands: Brands, news: NewBody) -> None:
    """The response names the field. A new sender can be used immediately."""
    body = news(email={"sender": "new-brand"})
    unknown = await brands.admin.post(SEND, json=body)
    await put(brands.admin, "/v1/senders/new-brand", {"address": "new@mail.example.com", "name": "New"})
    known = await brands.admin.post(SEND, json=body)
    assert result(unknown) == (422, "unknown_sender")
    assert unknown.json()["errors"][0]["field"] == "$.email.sender"
    assert known.status_code == 202, known.text


async def test_sender_is_part_of_the_request(brands: Brands, news: NewBody) -> None:
    """The same `request_id` with another sender is another request."""
    body = news(email={"sender": "shop"})
    sent = [await brands.admin.post(SEND, json=body | {"email": {"sender": one}}) for one in ("shop", "club")]
    assert [result(response) for response in sent] == [(202, None), (422, "idempotency_key_reused")]


@pytest.mark.parametrize("channel", Channel)
async def test_foreign_notification_cannot_be_sent_again(
    brands: Brands, news: NewBody, channel: Channel
) -> None:
    """A limited key can send notifications of others again only if they come from one of its senders."""
    responses = []
    for changed in ({"category": "club"}, {}, {"category": "shop"}):
        sent = (await brands.admin.post(SEND, json=news(**ON_CHANNEL[channel], **changed))).json()["id"]
        responses.append(await brands.shop.post(f"{SEND}/{sent}/repeat", json={}))
    assert [result(response) for response in responses] == [NOT_ALLOWED] * 2 + [(202, None)]


async def test_schedule_keeps_the_limit_of_its_key(
    brands: Brands, news: NewBody, user_id: str, admin: asyncpg.Connection
) -> None:
    """A schedule is rejected like a request. Its occurrences are, if the category gets a foreign sender."""
    notification = {"channel": "email", "user_id": user_id, "content": TEXT}
    schedule = {"rrule": "FREQ=HOURLY", "start_at_local": wall(days=-1), "time_zone": "UTC"}
    foreign = schedule | {"notification": notification | {"category": "club"}}
    rejected = await brands.shop.post("/v1/schedules", json=foreign)
    await put(brands.admin, "/v1/categories/moving", {"name": "Moving", "sender": "shop"})
    own = schedule | {"notification": notification | {"category": "moving"}}
    added = await brands.shop.post("/v1/schedules", json=own)
    assert result(rejected) == NOT_ALLOWED
    assert added.status_code == 201, added.text
    await brands.admin.put("/v1/categories/moving", json={"name": "Moving", "sender": "club"})

    async def is_known() -> bool:
        response = await brands.shop.post(SEND, json=news(category="moving"), params={"dry_run": "true"})
        return bool(response.json().get("code") == "sender_not_allowed")

    async def is_refused() -> bool:
        found = await read_schedule(brands.shop, added.json()["id"])
        return bool((found["last_problem"] or {}).get("code") == "sender_not_allowed")

    await eventually(is_known)
    await turn_back(admin, added.json()["id"], hours=1)
    await eventually(is_refused)
    assert await made_by(brands.shop, added.json()["id"]) == []


async def test_foreign_schedule_cannot_be_resumed(brands: Brands, user_id: str) -> None:
    """A limited key resumes the schedules of other keys only if they send as one of its senders."""
    responses = []
    for category in ("club", "general", "shop"):
        notification = {"channel": "email", "user_id": user_id, "content": TEXT, "category": category}
        schedule = {
            "rrule": "FREQ=DAILY",
            "start_at_local": wall(days=1),
            "time_zone": "UTC",
            "notification": notification,
        }
        path = (await brands.admin.post("/v1/schedules", json=schedule)).headers["Location"]
        await brands.admin.post(f"{path}/pause")
        responses.append(await brands.shop.post(f"{path}/resume"))
    assert [result(response) for response in responses] == [NOT_ALLOWED, NOT_ALLOWED, (200, None)]


async def test_keys_pass_on_their_limit(brands: Brands) -> None:
    """A limited key creates keys with its own limit or a narrower one. It cannot rotate an unlimited key."""
    unlimited = (await brands.new_key()).json()
    unknown = await brands.new_key(senders=["shop", "nobody"])
    inherited = await brands.shop.post("/v1/api-keys", json={"name": "a", "scopes": ["*"]})
    foreign = await brands.shop.post("/v1/api-keys", json={"name": "b", "scopes": ["*"], "senders": ["club"]})
    rotated = await brands.shop.post(f"/v1/api-keys/{unlimited['id']}/rotate", json={})
    assert unlimited["senders"] is None
    assert result(unknown) == (422, "unknown_sender")
    assert inherited.json()["senders"] == ["shop"]
    assert [result(response) for response in (foreign, rotated)] == [(403, "cannot_grant")] * 2


async def test_removed_sender_stops_working(brands: Brands, news: NewBody) -> None:
    """A key and its token lose the sender. The token gains none, and stops when it has none left."""
    key = (await brands.new_key(senders=["shop", "club"])).json()
    tokens = [
        (await brands.admin.post("/v1/tokens", json=body, headers=bearer(key["key"]))).json()["access_token"]
        for body in ({"scopes": ["*"]}, {"recipient": "ada"})
    ]

    async def status_as(sender: str, credential: str) -> int:
        body = news(email={"sender": sender})
        return (await brands.admin.post(SEND, json=body, headers=bearer(credential))).status_code

    path = f"/v1/api-keys/{key['id']}"
    await brands.admin.patch(path, json={"senders": ["shop", "default"]})
    for credential, statuses in ((key["key"], [202, 403, 202]), (tokens[0], [202, 403, 403])):
        assert [await status_as(sender, credential) for sender in ("shop", "club", "default")] == statuses
    await brands.admin.patch(path, json={"senders": ["default"]})
    assert await status_as("default", tokens[0]) == 401
    assert (await brands.admin.get("/v1/inbox/preferences", headers=bearer(tokens[1]))).status_code == 401


async def test_changed_key_keeps_the_sender_of_its_category(brands: Brands) -> None:
    """Otherwise, all its emails over SMTP would be rejected."""
    path = (await brands.new_key(smtp_category="club")).headers["Location"]
    responses = [await brands.admin.patch(path, json={"senders": [sender]}) for sender in ("shop", "club")]
    await brands.admin.delete(path)
    assert [result(response) for response in responses] == [NOT_ALLOWED, (200, None)]


async def test_limited_key_cannot_change_senders(brands: Brands) -> None:
    """Otherwise it could give its own sender the address of another. It finds its sender by the address."""
    body = {"address": "club@mail.example.com", "name": "Shop"}
    changes = [
        await brands.shop.put("/v1/senders/shop", json=body),
        await brands.shop.delete("/v1/senders/club"),
        await brands.shop.put("/v1/categories/shop", json={"name": "Shop", "sender": "club"}),
    ]
    found = [
        await brands.shop.get("/v1/senders", params={"address": f"{name}@mail.example.com"})
        for name in ("Shop", "club")
    ]
    assert [result(response) for response in changes] == [NOT_ALLOWED] * 3
    assert [[one["id"] for one in page.json()["senders"]] for page in found] == [["shop"], []]


async def test_limited_key_changes_only_its_own_categories(brands: Brands) -> None:
    """It cannot take, change or delete the category of another brand, or one that all brands share."""
    for category in ("club", "marketing"):
        path = f"/v1/categories/{category}"
        before = (await brands.admin.get(path)).json()
        responses = [
            await brands.shop.put(path, json={"name": "Mine", "sender": "shop"}),
            await brands.shop.put(path, json={"name": "Mine"}),
            await brands.shop.delete(path),
        ]
        assert [result(response) for response in responses] == [NOT_ALLOWED] * 3
        assert (await brands.admin.get(path)).json() == before
    built_in = {"name": "Mine", "required": True, "sender": "shop"}
    assert result(await brands.shop.put("/v1/categories/transactional", json=built_in)) == NOT_ALLOWED
    allowed = [
        await brands.shop.put("/v1/categories/shop-offers", json={"name": "Offers", "sender": "shop"}),
        await brands.shop.put("/v1/categories/shop-offers", json={"name": "Sales", "sender": "shop"}),
        await brands.shop.delete("/v1/categories/shop-offers"),
        await brands.shop.put("/v1/categories/shop-tips", json={"name": "Tips"}),
        await brands.shop.put("/v1/categories/shop-tips", json={"name": "Tips"}),
    ]
    assert [response.status_code for response in allowed] == [201, 200, 204, 201, 200]


async def test_sender_with_unknown_domain(brands: Brands) -> None:
    """The response says where to add the domain. Subdomains are domains of their own."""
    responses = [
        await brands.admin.put("/v1/senders/other", json={"address": f"hello@{domain}", "name": "Other"})
        for domain in ("other.example", "sub.mail.example.com", "MAIL.example.com")
    ]
    assert [result(response) for response in responses] == [(422, "unknown_domain")] * 2 + [(201, None)]
    assert '[domains."other.example"]' in responses[0].json()["detail"].partition("TIDINGS_EMAIL_SENDER")[2]


async def test_sender_whose_domain_was_removed(brands: Brands, written_world: World) -> None:
    """The diagnosis names a sender whose emails wait, because the settings no longer contain its domain."""
    # Without the gateway, the domain is not checked.
    users = written_world.users.http
    await put(users, "/senders/moved", {"address": "hello@old.example", "name": "Moved"})
    findings = (await brands.admin.get("/v1/diagnosis")).json()["findings"]
    (found,) = [one for one in findings if one["subject"] == "sender moved"]
    assert found["severity"] == "error"
    assert '[domains."old.example"]' in found["remedy"]
    assert (await users.delete("/senders/moved")).status_code == 204


async def test_sender_that_is_too_long(brands: Brands) -> None:
    """The gateway reads no more than a sender can need, even if the request does not declare its length."""

    async def endless() -> AsyncIterator[bytes]:
        for _ in range(100):
            yield b" " * 1024

    response = await brands.admin.put("/v1/senders/long", content=endless())
    assert result(response) == (413, "body_too_large")


async def test_used_sender_cannot_be_deleted(brands: Brands) -> None:
    """The response names the API keys and the categories. Without them, the sender can be deleted."""
    await put(brands.admin, "/v1/senders/short-lived", {"address": "a@mail.example.com", "name": "A"})
    await put(brands.admin, "/v1/categories/news-of-a", {"name": "News of A", "sender": "short-lived"})
    key = (await brands.new_key(name="the key of A", senders=["short-lived", "shop"])).json()
    by_both = await brands.admin.delete("/v1/senders/short-lived")
    await brands.admin.delete(f"/v1/api-keys/{key['id']}")
    by_category = await brands.admin.delete("/v1/senders/short-lived")
    await brands.admin.delete("/v1/categories/news-of-a")
    deleted = await brands.admin.delete("/v1/senders/short-lived")
    assert [result(response) for response in (by_both, by_category)] == [(409, "sender_in_use")] * 2
    assert [name in by_both.json()["detail"] for name in ("the key of A", "news-of-a")] == [True, True]
    assert "news-of-a" in by_category.json()["detail"]
    assert deleted.status_code == 204, deleted.text


async def test_smtp_defaults_of_a_key(brands: Brands) -> None:
    """A key can have options for SMTP. It needs the category and the category's sender."""
    await put(brands.admin, "/v1/categories/alerts", {"name": "Alerts", "sender": "shop"})
    defaults = {"smtp_category": "alerts", "smtp_priority": "critical", "smtp_confidential": True}
    made = await brands.new_key(name="grafana", senders=["shop"], **defaults)
    own = await brands.admin.get("/v1/api-keys/current", headers=bearer(made.json()["key"]))
    unknown = await brands.new_key(smtp_category="unknown")
    foreign = await brands.new_key(senders=["shop"], smtp_category="club")
    assert made.json().items() >= defaults.items()
    assert own.json() == {name: value for name, value in made.json().items() if name != "key"}
    assert result(unknown) == (422, "unknown_category")
    assert unknown.json()["errors"][0]["field"] == "$.smtp_category"
    assert result(foreign) == NOT_ALLOWED

    in_use = await brands.admin.delete("/v1/categories/alerts")
    # The services drop this code point from the parameters of a path.
    assert result(await brands.admin.delete("/v1/categories/alerts%EF%B7%91")) == (409, "category_in_use")
    await brands.admin.delete(f"/v1/api-keys/{made.json()['id']}")
    deleted = await brands.admin.delete("/v1/categories/alerts")
    assert (result(in_use), "grafana" in in_use.json()["detail"]) == ((409, "category_in_use"), True)
    assert deleted.status_code == 204, deleted.text


async def test_domain_cannot_be_checked_without_the_email_service(
    gateway: httpx.AsyncClient,
) -> None:
    """A gateway that cannot ask the email service stores no sender."""
    response = await gateway.put("/v1/senders/unchecked", json={"address": "a@b.example", "name": "A"})
    assert result(response) == (503, "email_unavailable")


async def test_foreign_dead_letter_cannot_be_replayed(
    brands: Brands, news: NewBody, written_world: World
) -> None:
    """A limited key replays only emails that come from its senders, one by one and in a job."""
    nobody = await written_world.add_user(name="Without an address")
    for sender in ("club", "shop"):
        body = news(user_id=nobody, email={"sender": sender})
        assert (await brands.admin.post(SEND, json=body)).status_code == 202
    letters: list[dict[str, Any]] = []

    async def are_dead() -> bool:
        response = await brands.shop.get("/v1/dead-letters", params={"user_id": nobody})
        letters[:] = response.json()["dead_letters"]
        return len(letters) == 2

    await eventually(are_dead)
    started = await brands.shop.post("/v1/dead-letters/replays", json={"filter": {"user_id": nobody}})
    job = started.json()["id"]

    async def is_completed() -> bool:
        found = (await brands.shop.get(f"/v1/dead-letters/replays/{job}")).json()
        outcome = found["state"], found["replayed"], found["skipped"]
        return outcome == ("completed", 1, {"sender_not_allowed": 1})

    await eventually(is_completed)
    responses = [
        await brands.shop.post(f"/v1/dead-letters/{one['id']}/replay", json={"again": True})
        for one in letters
    ]
    assert sorted(map(result, responses), key=str) == [(202, None), NOT_ALLOWED]
