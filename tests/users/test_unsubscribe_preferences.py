"""The preference centre, which needs no account and no script."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any
from uuid import UUID, uuid4

import httpx
import msgspec
import pytest

from support.servers import SERVICE_SECRET, client_of
from tidings.client.internal.links import preferences_path, unsubscribe_path
from tidings.users.app import open_app
from tidings.users.settings import UsersSettings
from users.obstacles import identify
from users.pages import Page, page_of

AddUser = Callable[..., Awaitable[str]]

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
USUAL = ["digest", "general", "hostile", "marketing"]


@pytest.fixture(autouse=True, scope="module")
async def categories(users: httpx.AsyncClient) -> None:
    """Two more categories: one that is off by default, and one with hostile texts."""
    bodies: dict[str, dict[str, Any]] = {
        "digest": {"name": "Weekly digest", "push": False},
        "hostile": {"name": "</legend><script>alert(1)</script>", "description": '"><img src=x>'},
    }
    for category_id, body in bodies.items():
        answer = await users.put(f"/categories/{category_id}", json=body)
        assert answer.is_success, answer.text


@pytest.fixture
async def user_id(add_user: AddUser) -> str:
    return await add_user(time_zone="Asia/Tokyo")


@pytest.fixture
def path(user_id: str) -> str:
    """The path of the user's preference centre."""
    return preferences_path(SERVICE_SECRET, UUID(user_id))


async def opened(users: httpx.AsyncClient, path: str) -> Page:
    answer = await users.get(path)
    assert answer.status_code == 200
    return page_of(answer)


async def held(users: httpx.AsyncClient, user_id: str) -> dict[str, Any]:
    return dict((await users.get(f"/users/{user_id}")).json()["preferences"])


async def test_preference_centre_shows_switches(users: httpx.AsyncClient, user_id: str, path: str) -> None:
    """Channels and categories have switches that show what arrives, except required ones."""
    choices = {"push": False, "categories": {"marketing": {"email": False}}}
    await users.put(f"/users/{user_id}/preferences", json=choices)
    page = await opened(users, path)
    assert page.switches == {
        ("channel", "email"): True,
        ("channel", "push"): False,
        ("on", "general/email"): True,
        ("on", "general/push"): False,
        ("on", "marketing/email"): False,
        ("on", "marketing/push"): False,
        ("on", "digest/email"): True,
        ("on", "digest/push"): False,
        ("on", "hostile/email"): True,
        ("on", "hostile/push"): False,
    }
    assert page.words.count("Always on") == 2


async def test_switch_of_a_channel_says_what_it_turns_on(
    users: httpx.AsyncClient, user_id: str, path: str
) -> None:
    """While a channel is off, its categories look off too, so the page says that they come back with it."""
    note = "you get the messages above again"
    assert note not in (await opened(users, path)).words
    await users.put(f"/users/{user_id}/preferences", json={"push": False})
    assert note in (await opened(users, path)).words


async def test_switches_for_optional_channels(
    users_settings: UsersSettings, user_id: str, users: httpx.AsyncClient, path: str
) -> None:
    """If the installation has an in-app inbox or text messages, recipients can choose what they get there."""
    here = "http://127.0.0.1:1"
    settings = msgspec.structs.replace(users_settings, inbox_url=here, sms_url=here)
    async with open_app(settings, background=False) as app, client_of(app) as visitor:
        page = await opened(visitor, path)
        await visitor.post(path, data=page.form(marketing_inbox=False, marketing_sms=False))
    assert "In the app" in page.words
    assert "Text messages" in page.words
    marketing = (await held(users, user_id))["categories"]["marketing"]
    assert (marketing["inbox"], marketing["sms"]) == (False, False)


async def test_looking_and_saving_unchanged_keeps_everything(
    users: httpx.AsyncClient, user_id: str, path: str
) -> None:
    """Switches that were not touched continue to follow the defaults, even if those change."""
    before = await held(users, user_id)
    page = await opened(users, path)
    assert (await users.post(path, data=page.form())).status_code == 200
    assert await held(users, user_id) == before


async def test_saving_preferences(users: httpx.AsyncClient, user_id: str, path: str) -> None:
    """Only turned switches become choices, and the response confirms them."""
    page = await opened(users, path)
    sent = page.form(marketing_email=False, digest_push=True, channel_push=False)
    answer = await users.post(path, data=sent)
    shown = page_of(answer)

    assert answer.status_code == 200
    assert "Your settings are saved" in shown.words
    on = {value for (_, value), is_on in shown.switches.items() if is_on}
    assert on == {"email", "general/email", "digest/email", "hostile/email"}
    after = await held(users, user_id)
    assert (after["email"], after["push"]) == (True, False)
    assert after["categories"] == {
        "marketing": {"email": False, "push": None, "inbox": None, "sms": None, "chat": None, "every": None},
        "digest": {"email": None, "push": True, "inbox": None, "sms": None, "chat": None, "every": None},
    }


async def test_quiet_hours_are_kept(users: httpx.AsyncClient, user_id: str, path: str) -> None:
    """Saving the page does not change preferences that it does not show."""
    wishes = {
        "quiet_hours": [{"start": "22:00", "end": "07:00"}],
        "frequency_caps": [{"most": 1, "per": "day"}],
    }
    before = (await users.put(f"/users/{user_id}/preferences", json=wishes)).json()
    page = await opened(users, path)
    await users.post(path, data=page.form(channel_email=False))
    assert await held(users, user_id) == before | {"email": False}


@pytest.fixture
async def subscriber(users: httpx.AsyncClient) -> AsyncIterator[tuple[str, str]]:
    """The id and address of a guest who is on the list `weekly`, has left `left`, and is not on `unknown`."""
    address = f"{uuid4().hex}@example.com"
    for name in ("weekly", "left", "unknown", "marketing"):
        (await users.put(f"/audiences/{name}", json={"name": name, "category": name})).raise_for_status()
    for action, name in (("subscribe", "weekly"), ("subscribe", "left"), ("unsubscribe", "left")):
        response = await users.post(f"/audiences/{name}/{action}", json={"to": address})
    yield response.raise_for_status().json()["user_id"], address
    for name in ("weekly", "left", "unknown"):
        await users.delete(f"/audiences/{name}")
        await users.delete(f"/categories/{name}")


async def test_other_newsletters_are_folded_away(
    users: httpx.AsyncClient, subscriber: tuple[str, str]
) -> None:
    """A list's category comes first for members and leavers. Others have a switch too, behind a fold."""
    guest, _ = subscriber
    path = preferences_path(SERVICE_SECRET, UUID(guest))
    page = await opened(users, path)
    choices = (await users.get(f"/users/{guest}/choices")).json()
    assert page.hidden["shown"] == ["left", "weekly", *USUAL, "unknown"]
    assert "Other newsletters unknown" in page.words
    assert (choices["newsletters"], choices["other_newsletters"]) == (["left", "weekly"], ["unknown"])

    for is_on in (True, False):
        page = page_of(await users.post(path, data=page.form(unknown_email=is_on)))
        assert page.switches["on", "unknown/email"] is is_on
    assert (await held(users, guest))["categories"]["unknown"]["email"] is False

    (href,) = (await opened(users, unsubscribe_path(SERVICE_SECRET, UUID(guest), "unknown"))).links
    from_that_category = await opened(users, href.removeprefix(".."))
    assert "unknown" in from_that_category.hidden["shown"]
    assert "Other newsletters" not in from_that_category.words


async def test_newsletters_are_not_revealed(users: httpx.AsyncClient, subscriber: tuple[str, str]) -> None:
    """The lists of an address need a link that arrived there. A link to a former address shows none."""
    guest, address = subscriber
    former = await opened(users, preferences_path(SERVICE_SECRET, UUID(guest), address="old@example.com"))
    assert former.hidden["shown"] == sorted([*USUAL, "left", "unknown", "weekly"])

    account = await identify(users, uuid4().hex, email=address)
    without_address = await opened(users, preferences_path(SERVICE_SECRET, UUID(account)))
    with_address = await opened(users, preferences_path(SERVICE_SECRET, UUID(account), address=address))
    assert account != guest
    assert "newsletters" not in (await users.get(f"/users/{account}/choices")).json()
    assert without_address.hidden["shown"] == [*USUAL, "left", "unknown", "weekly"]
    assert with_address.hidden["shown"] == ["left", "weekly", *USUAL, "unknown"]


async def test_saving_an_outdated_page(users: httpx.AsyncClient, user_id: str, path: str) -> None:
    """After a one-click unsubscribe, an older page does not subscribe again."""
    page = await opened(users, path)
    await users.post(unsubscribe_path(SERVICE_SECRET, UUID(user_id), "digest"))
    await users.post(path, data=page.form(marketing_push=False))
    assert (await held(users, user_id))["categories"] == {
        "marketing": {"email": None, "push": False, "inbox": None, "sms": None, "chat": None, "every": None},
        "digest": {"email": False, "push": None, "inbox": None, "sms": None, "chat": None, "every": None},
    }


async def test_category_missing_in_form_is_not_turned_off(
    users: httpx.AsyncClient, user_id: str, path: str
) -> None:
    """A category that was added while the page was open is not in the form, so it does not change."""
    page = await opened(users, path)
    await users.put("/categories/added-later", json={"name": "Added later"})
    await users.post(path, data=page.form(marketing_email=False))
    await users.delete("/categories/added-later")
    assert (await held(users, user_id))["categories"] == {
        "marketing": {"email": False, "push": None, "inbox": None, "sms": None, "chat": None, "every": None}
    }


@pytest.mark.parametrize(
    "sent",
    [
        "channel=email&channel=push&shown=security&shown=transactional",
        "channel=email&channel=push&shown=unknown&on=unknown/email&on=marketing&on=/&x=%00",
    ],
    ids=["required ones off", "what there is not"],
)
async def test_forged_form(users: httpx.AsyncClient, user_id: str, path: str, sent: str) -> None:
    """Required categories stay on, and unknown fields are ignored."""
    before = await held(users, user_id)
    assert (await users.post(path, content=sent, headers=FORM)).status_code == 200
    assert await held(users, user_id) == before


async def test_texts_of_categories_are_escaped(users: httpx.AsyncClient, path: str) -> None:
    """A category's name and description are always shown as text."""
    answer = await users.get(path)
    assert "<script" not in answer.text
    assert "<img" not in answer.text
    assert "</legend><script>alert(1)</script>" in page_of(answer).words


async def test_link_to_the_preference_centre(users: httpx.AsyncClient, user_id: str) -> None:
    """It is relative, so it works behind a proxy that serves the gateway below a path."""
    path = preferences_path(SERVICE_SECRET, UUID(user_id), "default", category="marketing")
    asked = await users.get(unsubscribe_path(SERVICE_SECRET, UUID(user_id), "marketing"))
    (href,) = page_of(asked).links
    assert href.startswith("../")
    assert (
        httpx.URL(f"https://example.com/notify{asked.request.url.path}").join(href).path == f"/notify{path}"
    )


async def test_unsubscribe_link_does_not_open_preferences(users: httpx.AsyncClient, user_id: str) -> None:
    """An email program with the unsubscribe link cannot change anything else."""
    token = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "marketing").rsplit("/", 1)[-1]
    for answer in (await users.get(f"/preferences/{token}"), await users.post(f"/preferences/{token}")):
        assert answer.status_code == 404


async def test_concurrent_save_and_unsubscribe(users: httpx.AsyncClient, user_id: str, path: str) -> None:
    """Both changes are stored."""
    page = await opened(users, path)
    digest = unsubscribe_path(SERVICE_SECRET, UUID(user_id), "digest")
    sent = page.form(marketing_push=False)
    sent["shown"] = ["marketing"]
    await asyncio.gather(
        *(users.post(path, data=sent) for _ in range(3)), *(users.post(digest) for _ in range(3))
    )
    assert (await held(users, user_id))["categories"] == {
        "marketing": {"email": None, "push": False, "inbox": None, "sms": None, "chat": None, "every": None},
        "digest": {"email": False, "push": None, "inbox": None, "sms": None, "chat": None, "every": None},
    }
