"""The recipients' pages in an installation with two brands."""

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any
from uuid import UUID

import httpx
import pytest

from support.servers import SERVICE_SECRET
from tidings.client.internal.links import preferences_path, unsubscribe_path
from users.obstacles import obstacles_of
from users.pages import Page, page_of

AddUser = Callable[..., Awaitable[str]]

ONE_CLICK = {"List-Unsubscribe": "One-Click"}
LOGO = "https://cdn.shop.example/logo.png"
SENDERS = {
    "shop": {"address": "hello@shop.example", "name": "Shop & Co", "logo_url": LOGO, "color": "#fffef0"},
    "books": {"address": "hello@books.example", "name": "كتب"},
}


@pytest.fixture(autouse=True, scope="module")
async def brands(users: httpx.AsyncClient) -> AsyncIterator[None]:
    """Two senders, with a category each."""
    for name, body in SENDERS.items():
        (await users.put(f"/senders/{name}", json=body)).raise_for_status()
        category = {"name": f"News of {name}", "sender": name}
        (await users.put(f"/categories/{name}-news", json=category)).raise_for_status()
    yield
    for name in SENDERS:
        (await users.delete(f"/categories/{name}-news")).raise_for_status()
        (await users.delete(f"/senders/{name}")).raise_for_status()


@pytest.fixture
async def user_id(add_user: AddUser) -> UUID:
    return UUID(await add_user())


async def choices(users: httpx.AsyncClient, user_id: UUID) -> dict[str, Any]:
    """The user's preferences, as workers apply them."""
    contact = (await users.get(f"/users/{user_id}/contact")).json()
    return dict(contact["preferences"])


async def centre(users: httpx.AsyncClient, user_id: UUID, sender: str | None) -> Page:
    """The preference centre to which emails of the sender link."""
    return page_of(await users.get(preferences_path(SERVICE_SECRET, user_id, sender)))


async def test_page_has_the_look_of_the_sender(users: httpx.AsyncClient, user_id: UUID) -> None:
    """It shows the name and the logo, and may load images only from the logo's host."""
    for path in (
        unsubscribe_path(SERVICE_SECRET, user_id, "shop-news"),
        unsubscribe_path(SERVICE_SECRET, user_id, "marketing", "shop"),
        preferences_path(SERVICE_SECRET, user_id, "shop"),
    ):
        answer = await users.get(path)
        page = page_of(answer)
        assert page.images == {LOGO: "Shop & Co"}
        assert "From: Shop & Co" in page.words
        assert "img-src data: https://cdn.shop.example;" in answer.headers["content-security-policy"]
    other = await users.get(unsubscribe_path(SERVICE_SECRET, user_id, "books-news"))
    assert "img-src data:;" in other.headers["content-security-policy"]
    assert (page_of(other).images, "From: كتب" in page_of(other).words) == ({}, True)


@pytest.mark.parametrize("body", [ONE_CLICK, {}], ids=["one click", "the page's button"])
async def test_unsubscribing_from_one_brand(
    users: httpx.AsyncClient, user_id: UUID, body: dict[str, str]
) -> None:
    """The other brand's categories stay on, and its pages offer to unsubscribe as before."""
    await users.post(unsubscribe_path(SERVICE_SECRET, user_id, "shop-news", "shop"), data=body)
    assert (await choices(users, user_id))["categories"] == {
        "shop-news": {"email": False, "push": None, "inbox": None, "sms": None, "chat": None, "every": None}
    }
    other = page_of(await users.get(unsubscribe_path(SERVICE_SECRET, user_id, "books-news", "books")))
    assert "Stop these emails?" in other.words


async def test_preference_centre_of_one_brand(users: httpx.AsyncClient, user_id: UUID) -> None:
    """It shows the brand's categories and the shared ones, and its channels only concern this brand."""
    page = await centre(users, user_id, "shop")
    assert ("on", "shop-news/email") in page.switches
    assert ("on", "marketing/email") in page.switches
    assert "books" not in page.words
    assert "How \u2068Shop & Co\u2069 can contact you" in page.words
    assert "Unsubscribe from \u2068Shop & Co\u2069" in page.words

    path = preferences_path(SERVICE_SECRET, user_id, "shop")
    saved = page_of(await users.post(path, data=page.form(channel_email=False)))
    assert not saved.switches["channel", "email"]
    after = await choices(users, user_id)
    off = {name for name, choice in after["categories"].items() if choice["email"] is False}
    assert (after["email"], off) == (True, {"sender:shop", "shop-news", "general", "marketing"})
    for other in ("books", None):
        assert (await centre(users, user_id, other)).switches["channel", "email"]

    await users.post(path, data=saved.form(channel_email=True))
    assert (await centre(users, user_id, "shop")).switches["channel", "email"]


async def save(users: httpx.AsyncClient, user_id: UUID, **turned: bool) -> Page:
    """Save the shop's preference centre."""
    form = (await centre(users, user_id, "shop")).form(**turned)
    return page_of(await users.post(preferences_path(SERVICE_SECRET, user_id, "shop"), data=form))


@pytest.mark.parametrize("has_device", [False, True], ids=["the button", "the channel's switch"])
async def test_leaving_a_brand_stops_what_its_page_lists(users, user_id, has_device):
    """The page says so. No other sender can send these categories, but each still sends its own."""
    if has_device:
        device = {"provider": "fcm", "token": user_id.hex}
        (await users.post(f"/users/{user_id}/tokens", json=device)).raise_for_status()
    page = await centre(users, user_id, "shop")
    assert ("applies to other senders" in page.words, page.only_channel is None) == (True, has_device)
    await save(users, user_id, channel_email=False)
    assert set(await obstacles_of(users, user_id)) == {"shop-news", "general", "marketing"}
    assert set((await obstacles_of(users, user_id, "push")).values()) <= {"no_address"}


@pytest.mark.parametrize("way_back", ["page", "link"])
@pytest.mark.parametrize("is_saved", [True, False])
async def test_returning_to_a_brand_keeps_other_choices(users, user_id, is_saved, way_back):
    """A category that the recipient has turned off, before leaving or in the same form, stays off."""
    if is_saved:
        await save(users, user_id, marketing_email=False)
    form = (await centre(users, user_id, "shop")).form(marketing_email=False, channel_email=False)
    for _ in range(2):
        await users.post(preferences_path(SERVICE_SECRET, user_id, "shop"), data=form)
    if way_back == "page":
        await save(users, user_id, channel_email=True)
    else:
        await users.post(unsubscribe_path(SERVICE_SECRET, user_id, None, "shop"), data={"resume": "1"})
    assert set(await obstacles_of(users, user_id)) == {"marketing"}


async def test_returning_to_a_brand_twice(users, user_id):
    """A recipient who came back for one category, and left again, gets only that one back."""
    await save(users, user_id, channel_email=False)
    await save(users, user_id, general_email=True)
    await save(users, user_id, channel_email=False)
    await save(users, user_id, channel_email=True)
    assert set(await obstacles_of(users, user_id)) == {"shop-news", "marketing"}


async def test_category_added_after_leaving_a_brand(users, user_id):
    """One that is off by default does not come on when the recipient returns."""
    await save(users, user_id, channel_email=False)
    category = {"name": "Sales", "sender": "shop", "email": False}
    (await users.put("/categories/sales", json=category)).raise_for_status()
    await save(users, user_id, channel_email=True)
    stopped = set(await obstacles_of(users, user_id))
    await users.delete("/categories/sales")
    assert stopped == {"sales"}


async def test_link_for_all_emails_of_one_brand(users: httpx.AsyncClient, user_id: UUID) -> None:
    """If its category was deleted, the link stops this brand's emails, and offers to undo that."""
    path = unsubscribe_path(SERVICE_SECRET, user_id, "deleted-since", "shop")
    assert "Stop all emails from \u2068Shop & Co\u2069?" in page_of(await users.get(path)).words
    stopped = page_of(await users.post(path, data=ONE_CLICK))
    assert "\u2068Shop & Co\u2069 will no longer send you emails" in stopped.words
    assert not (await centre(users, user_id, "shop")).switches["channel", "email"]
    assert (await centre(users, user_id, "books")).switches["channel", "email"]
    # Other categories are also off, so the link for one of them cannot turn it on alone.
    news = page_of(await users.get(unsubscribe_path(SERVICE_SECRET, user_id, "shop-news", "shop")))
    assert ("You have unsubscribed" in news.words, news.buttons) == (True, 0)
    await users.post(path, data={"resume": "1"})
    assert (await centre(users, user_id, "shop")).switches["channel", "email"]


async def test_turning_on_one_brand_after_all_were_off(users: httpx.AsyncClient, user_id: UUID) -> None:
    """Recipients who had turned off all emails get those of this brand again, and no others."""
    (await users.put(f"/users/{user_id}/preferences", json={"email": False})).raise_for_status()
    page = await centre(users, user_id, "shop")
    assert not page.switches["channel", "email"]
    path = preferences_path(SERVICE_SECRET, user_id, "shop")
    await users.post(path, data=page.form(channel_email=True))
    on = [
        (await centre(users, user_id, name)).switches["channel", "email"] for name in ("shop", "books", None)
    ]
    assert on == [True, False, False]


async def test_links_of_a_deleted_sender(users: httpx.AsyncClient, user_id: UUID) -> None:
    """They still unsubscribe, and show the name of no other sender."""
    for path in (
        unsubscribe_path(SERVICE_SECRET, user_id, "marketing", "gone"),
        unsubscribe_path(SERVICE_SECRET, user_id, "deleted-since", "gone"),
    ):
        answer = await users.post(path, data=ONE_CLICK)
        assert (answer.status_code, "From:" in page_of(answer).words) == (200, False)
    after = (await choices(users, user_id))["categories"]
    assert {name for name, choice in after.items() if choice["email"] is False} == {
        "marketing",
        "sender:gone",
    }


async def test_opt_outs_from_senders_in_the_api(users: httpx.AsyncClient, user_id: UUID) -> None:
    """They are listed, and callers can write back what they read, but not name an unknown sender."""
    await users.post(unsubscribe_path(SERVICE_SECRET, user_id, "deleted-since", "shop"), data=ONE_CLICK)
    user = (await users.get(f"/users/{user_id}")).json()
    assert [one["category"] for one in user["opt_outs"]] == ["sender:shop"]
    path = f"/users/{user_id}/preferences"
    assert (await users.put(path, json=user["preferences"])).json() == user["preferences"]
    answer = await users.patch(path, json={"categories": {"sender:toys": {"email": False}}})
    (fault,) = answer.json()["errors"]
    assert fault["message"].startswith("This sender does not exist. Use one of: sender:books, sender:default")
