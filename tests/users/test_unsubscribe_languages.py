"""The recipient's pages in the recipient's language."""

import re
import tomllib
from collections.abc import Awaitable, Callable
from importlib.resources import files
from uuid import UUID

import httpx
import pytest
from hypothesis import given
from hypothesis import strategies as st

from support.languages import LANGUAGES, SIMPLIFIED_CHINESE, TRADITIONAL_CHINESE
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import preferences_path, unsubscribe_path
from tidings.kit.settings import load_settings
from tidings.users.settings import UsersSettings
from tidings.users.unsubscribe.words import language_for
from users.pages import page_of

REQUIRED = {
    "TIDINGS_SERVICE_SECRET": SERVICE_SECRET,
    "TIDINGS_DATABASE_URL": "postgresql://u:p@127.0.0.1/t",
    "TIDINGS_CACHE_URL": "redis://127.0.0.1",
}
AddUser = Callable[..., Awaitable[str]]


@pytest.mark.parametrize(
    ("locale", "accept", "expected"),
    [
        ("de", "fr", ("de", "ltr")),
        ("pt-BR", "", ("pt", "ltr")),
        ("ar-EG", "en", ("ar", "rtl")),
        (None, "es-MX,es;q=0.9,en;q=0.8", ("es", "ltr")),
        (None, "en;q=0.1, fr;q=0.9, de;q=0", ("fr", "ltr")),
        ("is", "fr", ("fr", "ltr")),
        ("is", "is, *", ("en", "ltr")),
        (None, "", ("en", "ltr")),
        (None, "UK-ua", ("uk", "ltr")),
        (None, "zh-CN,zh;q=0.9,zh-TW;q=0.8", ("zh", "ltr")),
        (None, "zh-TW,zh;q=0.9,ja;q=0.8", ("ja", "ltr")),
    ],
)
async def test_language_of_the_page(
    users: httpx.AsyncClient, add_user: AddUser, locale: str | None, accept: str, expected: tuple[str, str]
) -> None:
    """It is the user's own language, otherwise the browser's, otherwise English."""
    user_id = UUID(await add_user(locale=locale))
    headers = {"Accept-Language": accept}
    for path in (
        unsubscribe_path(SERVICE_SECRET, user_id, "marketing"),
        preferences_path(SERVICE_SECRET, user_id),
    ):
        answer = await users.get(path, headers=headers)
        page = page_of(answer)
        assert (page.language, page.direction) == expected
        assert answer.headers["content-language"] == expected[0]


@pytest.mark.parametrize("tag", SIMPLIFIED_CHINESE + TRADITIONAL_CHINESE)
def test_chinese_scripts(tag: str) -> None:
    """Readers of traditional characters do not get simplified ones, even if their browser also names `zh`."""
    expected = "zh" if tag in SIMPLIFIED_CHINESE else "en"
    assert language_for(tag, "zh").tag == expected
    assert language_for(None, f"{tag},zh;q=0.9").tag == expected


def placeholders_in(texts: dict) -> dict:
    """The placeholders of each text that is not empty."""
    return {
        name: placeholders_in(text) if isinstance(text, dict) else sorted(re.findall(r"\{.*?\}", text))
        for name, text in texts.items()
        if text
    }


def test_each_language_has_every_text() -> None:
    """Each language has the texts that English has, with the same placeholders."""
    found = {
        file.name.removesuffix(".toml"): placeholders_in(tomllib.loads(file.read_text("utf-8")))
        for file in files("tidings.users.unsubscribe.words").iterdir()
        if file.name.endswith(".toml")
    }
    assert found == dict.fromkeys(LANGUAGES, found["en"])


async def test_language_of_an_invalid_link(users: httpx.AsyncClient) -> None:
    """Without a user, the browser's language is used."""
    page = page_of(await users.get("/unsubscribe/x", headers={"Accept-Language": "de-AT"}))
    assert page.language == "de"
    assert "Dieser Link funktioniert nicht" in page.words


@given(locale=st.none() | st.text(), accept=st.text() | st.lists(st.text()).map(",".join))
def test_any_header_finds_a_language(locale: str | None, accept: str) -> None:
    """For any header or stored locale, there is a page to read."""
    assert language_for(locale, accept).words.unsubscribe


@given(weights=st.lists(st.floats(0.001, 1), min_size=5, max_size=5, unique=True))
def test_preferred_language_of_the_browser(weights: list[float]) -> None:
    """Of the available languages, the one with the highest weight is used."""
    weighed = dict(zip(["ar", "de", "es", "fr", "pt"], weights, strict=True))
    header = ", ".join(f"{tag};q={weight}" for tag, weight in weighed.items())
    assert language_for(None, header).tag == max(weighed, key=lambda tag: weighed[tag])


async def test_translated_categories(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Built-in categories are translated, others have their own translations, and renamed ones stay."""
    message = {"name": "Trips", "description": "Where to go", "translations": {"de": {"name": "Reisen"}}}
    await users.put("/categories/trips", json=message)
    await users.put("/categories/offers", json={"name": "Offers"})
    user_id = UUID(await add_user(locale="de-AT"))
    page = page_of(await users.get(preferences_path(SERVICE_SECRET, user_id)))
    for shown in ("Neues und Angebote Was es Neues gibt und was im Angebot ist", "Reisen", "Offers"):
        assert shown in page.words
    for hidden in ("News and offers", "Trips", "Where to go"):
        assert hidden not in page.words
    assert "Reisen" in page_of(await users.get(unsubscribe_path(SERVICE_SECRET, user_id, "trips"))).words
    general = {"name": "Everything else", "description": "Everything that is in no other category"}
    await users.put("/categories/general", json=general)
    page = page_of(await users.get(preferences_path(SERVICE_SECRET, user_id)))
    assert "Everything else Sonstige Mitteilungen" in page.words


async def test_built_in_categories_have_words_in_every_language(
    users: httpx.AsyncClient, add_user: AddUser
) -> None:
    """The texts that a new service has are replaced by the recipients' words, which each language has."""
    path = f"/users/{await add_user()}/choices"
    texts = []
    for tag in LANGUAGES:
        shown = {
            one["id"]: one for one in (await users.get(path, params={"locale": tag})).json()["categories"]
        }
        for category in ("transactional", "security", "marketing"):
            words = language_for(tag, "").words.built_in[category]
            assert (shown[category]["name"], shown[category]["description"]) == (
                words.name,
                words.description,
            )
            texts += [(tag, words.name), (tag, words.description)]
    english = {text for tag, text in texts if tag == "en"}
    assert "Receipts and order updates" in english
    assert not english & {text for tag, text in texts if tag != "en"}


async def test_pages_name_sender_and_address(users: httpx.AsyncClient, add_user: AddUser) -> None:
    """Users with several addresses see which one the page is about. Special characters in names stay text."""
    user_id = UUID(await add_user(locale="de", email="ada+b@example.com"))
    for path in (
        unsubscribe_path(SERVICE_SECRET, user_id, "marketing", address="ada+b@example.com"),
        preferences_path(SERVICE_SECRET, user_id, address="ada+b@example.com"),
    ):
        page = page_of(await users.get(path))
        assert page.words.endswith("Von: Example & Sons An: ada+b@example.com")
    nobody = UUID(await add_user(locale="de", email=None))
    page = page_of(await users.get(preferences_path(SERVICE_SECRET, nobody)))
    assert page.words.endswith("Von: Example & Sons")


@pytest.mark.parametrize(
    ("sender", "name"),
    [
        ("Example Ltd", "Example Ltd"),
        ("Example <hello@example.com>", "Example"),
        ('"Doe, Ann" <a@example.com>', "Doe, Ann"),
        ("hello@example.com", "hello@example.com"),
        (None, None),
    ],
)
def test_sender_on_the_pages(sender: str | None, name: str | None) -> None:
    """The pages show the sender's name, otherwise the address."""
    given = {"TIDINGS_SENDER": sender} if sender else {}
    assert load_settings(UsersSettings, "users", given | REQUIRED).sender_name == name
