"""Unsubscribe links: the page, its button, and the one click of email programs."""

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any
from uuid import UUID, uuid4

import httpx
import msgspec
import pytest

from support.servers import SERVICE_SECRET, client_of
from tidings.client.internal.links import TEST_USER, preferences_path, unsubscribe_path
from tidings.contracts.codes import Channel
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.pages import page_of

AddUser = Callable[..., Awaitable[str]]

ONE_CLICK = {"List-Unsubscribe": "One-Click"}
NEW_SECRET = "the secret that came after the first one"


@pytest.fixture(scope="module")
async def browser(users_settings: UsersSettings) -> AsyncIterator[httpx.AsyncClient]:
    """A recipient without a credential. The service has replaced its secret before it started."""
    settings = msgspec.structs.replace(
        users_settings, service_secret=NEW_SECRET, old_service_secrets=("x" * 32, SERVICE_SECRET)
    )
    async with open_app(settings, background=False) as app, client_of(app) as client:
        yield client


@pytest.fixture(scope="module")
async def news(users: httpx.AsyncClient) -> str:
    """A category that is on by default, with markup in its name."""
    body = {"name": '<b>News</b> & "offers"', "description": "<script>alert(1)</script>"}
    answer = await users.put("/categories/news", json=body)
    assert answer.is_success, answer.text
    return "news"


def link(user_id: str | UUID, category: str | None, secret: str = SERVICE_SECRET) -> str:
    return unsubscribe_path(secret, UUID(str(user_id)), category)


async def wishes(users: httpx.AsyncClient, user_id: str) -> dict[str, Any]:
    """The preferences in the user's contact, which services apply."""
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    return dict(contact["preferences"])


async def test_opening_the_page_changes_nothing(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str
) -> None:
    """GET names the category and shows a button, because scanners open links too."""
    user_id = await add_user()
    before = (await users.get(f"/users/{user_id}")).json()
    for _ in range(2):
        answer = await browser.get(link(user_id, news))
        page = page_of(answer)
        assert (answer.status_code, page.buttons) == (200, 1)
        assert '<b>News</b> & "offers"' in page.words
    assert (await users.get(f"/users/{user_id}")).json() == before


@pytest.mark.parametrize(
    "body",
    [
        {"data": ONE_CLICK},
        {"files": {"List-Unsubscribe": (None, "One-Click")}},
        {},
    ],
    ids=["one click, url-encoded", "one click, multipart", "the page's button"],
)
async def test_unsubscribing(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str, body: dict[str, Any]
) -> None:
    """POST needs no redirect or cookie, and turns off only emails of that category. Twice is harmless."""
    user_id = await add_user()
    assert (await wishes(users, user_id))["categories"] == {}
    for _ in range(2):
        answer = await browser.post(link(user_id, news), **body)
        assert (answer.status_code, page_of(answer).buttons) == (200, 1)
        assert "Get these emails again" in page_of(answer).words
        assert "set-cookie" not in answer.headers
        after = await wishes(users, user_id)
        assert (after["email"], after["push"]) == (True, True)
        assert after["categories"] == {
            news: {"email": False, "push": None, "inbox": None, "sms": None, "chat": None, "every": None}
        }


async def test_browsers_get_the_result_of_a_form(
    browser: httpx.AsyncClient, add_user: AddUser, news: str
) -> None:
    """They are redirected to it, so that Back does not send the form again. Mail programs are not."""
    path = link(await add_user(), news)
    for form, words in [({}, "Get these emails again"), ({"resume": "1"}, "You will get these emails again")]:
        answer = await browser.post(
            path, data=form, headers={"Sec-Fetch-Mode": "navigate"}, follow_redirects=True
        )
        assert [one.status_code for one in answer.history] == [303]
        assert words in page_of(answer).words
    one_click = {"List-Unsubscribe": "One-Click"}
    answer = await browser.post(path, data=one_click, headers={"Sec-Fetch-Mode": "navigate"})
    assert answer.status_code == 200


@pytest.mark.parametrize("category", ["news", None])
async def test_subscribing_again(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str, category: str | None
) -> None:
    """The page has a button for users who unsubscribed by mistake."""
    assert news
    user_id = await add_user()
    before = await wishes(users, user_id)
    await browser.post(link(user_id, category))
    undone = page_of(await browser.post(link(user_id, category), data={"resume": "1"}))
    after = await wishes(users, user_id)
    assert "You will get these emails again" in undone.words
    assert "Unsubscribe" in undone.words
    assert after["email"] == before["email"]
    assert after["categories"].get(news, {}).get("email") in {None, True}


@pytest.mark.parametrize("category", ["news", None])
@pytest.mark.parametrize(
    ("channel", "name"),
    [(Channel.SMS, "Text messages"), (Channel.PUSH, "Push notifications"), (Channel.INBOX, "In the app")],
)
@pytest.mark.usefixtures("news")
async def test_link_turns_off_its_own_channel(
    users: httpx.AsyncClient, add_user: AddUser, channel: Channel, name: str, category: str | None
) -> None:
    """Each page names the channel, and none speaks of emails. Undoing turns it on again."""
    user_id = await add_user()
    path = unsubscribe_path(SERVICE_SECRET, UUID(user_id), category, channel=channel)
    for method, form, off in (("GET", None, []), ("POST", None, [channel]), ("POST", {"resume": "1"}, [])):
        words = page_of(await users.request(method, path, data=form)).words
        assert name in words
        assert "email" not in words.lower()
        opt_outs = (await users.get(f"/users/{user_id}")).json()["opt_outs"]
        assert [one["channel"] for one in opt_outs] == off


@pytest.mark.parametrize(
    ("channel", "field", "old", "new"),
    [
        (Channel.EMAIL, "email", "Former@example.com", "present@example.com"),
        (Channel.SMS, "phone", "+447911123401", "+447911123402"),
    ],
)
@pytest.mark.usefixtures("news")
async def test_link_at_a_former_address(
    users: httpx.AsyncClient, add_user: AddUser, *, channel: Channel, field: str, old: str, new: str
) -> None:
    """No page shows the user's new address. Choices also apply to whoever has the old one, now or later."""
    user_id, successor = await add_user(**{field: new}), await add_user(**{field: old.lower()})
    path = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "news", channel=channel, address=old)
    centre = page_of(await users.get(path)).links[0].removeprefix("..")
    for one in (path, centre, link(user_id, "news"), preferences_path(SERVICE_SECRET, UUID(user_id))):
        words = page_of(await users.get(one)).words
        assert (old in words, new in words) == (one in {path, centre}, False)

    async def is_off(one: str) -> bool:
        return (await wishes(users, one))["categories"].get("news", {}).get(channel) is False

    assert not await is_off(successor)  # the contact is cached from here on
    await users.post(path, data=ONE_CLICK)
    assert [await is_off(user_id), await is_off(successor)] == [True, True]
    await users.post(path, data={"resume": "1"})
    assert [await is_off(user_id), await is_off(successor)] == [False, False]
    assert (await users.delete(f"/users/{successor}")).is_success
    # The preference centre has no switches for text messages, because this installation sends none.
    await users.post(
        centre if channel is Channel.EMAIL else path, data={"was": "news/email", "shown": "news"}
    )
    assert await is_off(await add_user(**{field: old}))


async def test_subscribing_again_to_one_category(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str
) -> None:
    """It has no button if all emails are off, because the link is only about one category."""
    user_id = await add_user()
    await browser.post(link(user_id, None))
    answer = await browser.post(link(user_id, news), data={"resume": "1"})
    page = page_of(answer)
    assert (page.buttons, len(page.links)) == (0, 1)
    assert "You have unsubscribed" in page.words
    assert not (await wishes(users, user_id))["email"]


async def test_link_without_category(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser
) -> None:
    """It ends all emails, and so does a link whose category was deleted."""
    for category in (None, "deleted-since"):
        user_id = await add_user()
        assert "Stop all emails?" in page_of(await browser.get(link(user_id, category))).words
        answer = await browser.post(link(user_id, category), data=ONE_CLICK)
        after = await wishes(users, user_id)
        assert (answer.status_code, after["email"], after["push"]) == (200, False, True)
        assert after["categories"] == {}


async def test_link_for_required_category(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser
) -> None:
    """The page has no button, and a click gets an error."""
    user_id = await add_user()
    asked = await browser.get(link(user_id, "security"))
    clicked = await browser.post(link(user_id, "security"), data=ONE_CLICK)
    assert (asked.status_code, clicked.status_code) == (200, 409)
    assert page_of(asked).buttons == page_of(clicked).buttons == 0
    assert "always sent" in page_of(clicked).words
    assert (await wishes(users, user_id))["categories"] == {}


async def test_unsubscribing_keeps_other_preferences(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str
) -> None:
    """All other preferences stay the same."""
    user_id = await add_user(time_zone="Asia/Tokyo")
    held = {
        "push": False,
        "categories": {"marketing": {"email": False}, news: {"push": False}},
        "quiet_hours": [{"start": "22:00", "end": "07:00"}],
        "frequency_caps": [{"most": 1, "per": "day"}],
    }
    before = (await users.put(f"/users/{user_id}/preferences", json=held)).json()
    await browser.post(link(user_id, news), data=ONE_CLICK)
    before["categories"][news]["email"] = False
    assert await wishes(users, user_id) == before


async def test_invalid_unsubscribe_link(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str
) -> None:
    """A truncated or forged link shows a page that says so, and changes nothing."""
    user_id = await add_user()
    whole = link(user_id, news)
    for path in (
        whole[:-1],
        f"{whole}A",
        "/unsubscribe/x",
        "/unsubscribe/%00",
        link(user_id, news, "y" * 32),
    ):
        for answer in (await browser.get(path), await browser.post(path, data=ONE_CLICK)):
            assert answer.status_code == 404
            assert "This link does not work" in page_of(answer).words
    assert (await wishes(users, user_id))["categories"] == {}


async def test_links_after_changed_secret(browser: httpx.AsyncClient, add_user: AddUser, news: str) -> None:
    """Links that were signed with the old or the new secret work."""
    user_id = await add_user()
    for secret in (SERVICE_SECRET, NEW_SECRET):
        assert (await browser.get(link(user_id, news, secret))).status_code == 200


async def test_link_of_erased_user(
    users: httpx.AsyncClient, browser: httpx.AsyncClient, add_user: AddUser, news: str
) -> None:
    """A link without an address stores nothing for an erased or unknown user, and says so."""
    erased = await add_user()
    assert (await users.delete(f"/users/{erased}")).status_code == 204
    for user_id in (erased, str(uuid4())):
        path = link(user_id, news)
        answers = await browser.get(path), await browser.post(path, data=ONE_CLICK)
        assert [one.status_code for one in answers] == [200, 410]
        assert all("This link no longer changes anything" in page_of(one).words for one in answers)


async def test_link_of_a_test_notification(browser: httpx.AsyncClient, news: str) -> None:
    """The links in test notifications lead to a page that says so."""
    path = link(str(TEST_USER), news)
    for answer in (await browser.get(path), await browser.post(path, data=ONE_CLICK)):
        assert answer.status_code == 200
        assert "This link is from a test message" in page_of(answer).words


async def test_page_is_private(browser: httpx.AsyncClient, add_user: AddUser, news: str) -> None:
    """No cache, referrer or search engine gets the address, and the page loads nothing."""
    answer = await browser.get(link(await add_user(), news))
    policy = answer.headers["content-security-policy"]
    assert policy.startswith("default-src 'none'; style-src 'sha256-")
    assert "frame-ancestors 'none'" in policy
    assert answer.headers["cache-control"] == "no-store"
    assert answer.headers["referrer-policy"] == "no-referrer"
    assert "noindex" in answer.headers["x-robots-tag"]
    assert "<script" not in answer.text


async def test_too_large_form(browser: httpx.AsyncClient, add_user: AddUser, news: str) -> None:
    """A form of more than 64 KiB is rejected with a page."""
    answer = await browser.post(link(await add_user(), news), data={"x": "x" * 70_000})
    assert answer.status_code == 413
    assert "went wrong" in page_of(answer).words
