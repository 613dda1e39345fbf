"""The application for django-allauth stores and erases accounts."""

import re
from collections.abc import Iterator
from uuid import uuid4

import pytest
from django.conf import settings
from django.contrib.auth import get_user_model
from django.core import mail
from django.core.exceptions import ImproperlyConfigured
from django.db import connections, transaction
from django.test import Client, override_settings
from django.utils.functional import SimpleLazyObject

from client.remote import Remote, Reply
from clients.django_site import in_django, set_up_site
from tidings.contracts.users.erasures import MAX_ADDRESSES
from tidings_client import Unavailable, tidings
from tidings_client.django.accounts import delete_account, identify
from tidings_client.testing import FakeTidings, fake_tidings

pytestmark = [
    pytest.mark.expensive,
    pytest.mark.filterwarnings("ignore:The default argument for algorithm in salted_hmac"),  # allauth's call
]

APPLICATION = "tidings_client.django.accounts"
PASSWORD = "a long password"


@pytest.fixture(scope="module", autouse=True)
def site() -> Iterator[None]:
    """The site with the application. Other modules share the process, so its signals are restored."""
    set_up_site()
    from allauth.account import signals  # noqa: PLC0415 - only once Django is set up

    with pytest.MonkeyPatch.context() as patch:
        for name in ("user_signed_up", "email_changed", "email_confirmed", "email_removed"):
            patch.setattr(getattr(signals, name), "receivers", list(getattr(signals, name).receivers))
        with override_settings(INSTALLED_APPS=[*settings.INSTALLED_APPS, APPLICATION]):
            yield
    connections.close_all()


@pytest.fixture
def fake() -> Iterator[FakeTidings]:
    with fake_tidings() as fake:
        yield fake


@pytest.fixture
def address() -> str:
    return f"{uuid4().hex}@example.com"


def create_user(address: str, **fields: str):
    user = get_user_model().objects.create(username=address, email=address, **fields)
    user.emailaddress_set.create(email=address, verified=True, primary=True)
    return user


def sign_up(browser: Client, address: str):
    fields = {"username": address, "email": address, "password1": PASSWORD, "password2": PASSWORD}
    assert browser.post("/accounts/signup/", fields).status_code == 302
    return get_user_model().objects.get(username=address)


def read_address(user) -> tuple[str | None, bool | None]:
    stored = tidings.find_user(user.pk)
    return stored.email, stored.confirmed.get("email")


def open_link(browser: Client, fake: FakeTidings) -> None:
    link = re.search(r"/accounts/confirm-email/\S+", fake.sent[-1]["content"]["email"]["text"])[0]
    assert browser.post(link).status_code == 302


def test_primary_address_is_stored(fake: FakeTidings, address: str) -> None:
    """Tidings follows the primary address through a sign-up, a confirmation and a change."""
    browser = Client()
    second = f"second-{address}"
    user = sign_up(browser, address)
    assert read_address(user) == (address, False)
    open_link(browser, fake)
    assert read_address(user) == (address, True)
    browser.post("/accounts/email/", {"action_add": "", "email": second})
    open_link(browser, fake)
    assert read_address(user) == (address, True)
    browser.post("/accounts/email/", {"action_primary": "", "email": second})
    assert read_address(user) == (second, True)


@pytest.mark.usefixtures("fake")
def test_removed_address_is_cleared(address: str) -> None:
    """An account without an address gets no more emails."""
    browser = Client()
    user = sign_up(browser, address)
    browser.post("/accounts/email/", {"action_remove": "", "email": address})
    assert read_address(user) == (None, None)


@override_settings(ACCOUNT_EMAIL_VERIFICATION="mandatory", ACCOUNT_EMAIL_VERIFICATION_BY_CODE_ENABLED=True)
def test_confirmation_by_code(fake: FakeTidings, address: str) -> None:
    """A code confirms an address as a link does."""
    browser = Client()
    user = sign_up(browser, address)
    code = browser.session["account_email_verification_code"]["code"]
    assert code in fake.sent[-1]["content"]["email"]["text"]
    browser.post("/accounts/confirm-email/", {"code": code})
    assert read_address(user) == (address, True)


def test_account_is_stored_after_the_commit(fake: FakeTidings, address: str) -> None:
    """A rollback stores nothing. The address may be in upper case, and the name too long for Tidings."""
    user = create_user(address.upper(), first_name="A" * 150, last_name="L" * 150)
    with transaction.atomic():
        identify(user)
        transaction.set_rollback(True)
    assert not fake.calls
    identify(user)
    assert read_address(user) == (address, True)
    assert len(tidings.find_user(user.pk).name) == 200


def test_outage_is_only_logged(fake: FakeTidings, address: str, caplog: pytest.LogCaptureFixture) -> None:
    """An outage does not interrupt allauth, whose change is stored already."""
    fake.be_unavailable()
    identify(create_user(address))
    assert "The fake is unavailable" in caplog.text


def test_deletion_names_only_verified_addresses(fake: FakeTidings, address: str) -> None:
    """One call deletes `request.user`, and erases the account after the goodbye."""
    user = create_user(address)
    external_id = str(user.pk)
    user.emailaddress_set.create(email=f"stranger-{address}")
    delete_account(SimpleLazyObject(lambda: user), after=mail.send_mail("Goodbye", "Bye", None, [address]))
    erasure = {"external_id": external_id, "addresses": [address], "unsubscribe": True}
    assert fake.calls[-1].body == erasure | {"after": fake.sent[0]["id"]}
    assert not get_user_model().objects.filter(username=address).exists()


def test_deletion_covers_more_addresses_than_one_erasure(fake: FakeTidings, address: str) -> None:
    """Each call stays within the gateway's limit, and the result names all guests."""
    user = create_user(address)
    others = [f"{number}-{address}" for number in range(2 * MAX_ADDRESSES)]
    for one in others:
        user.emailaddress_set.create(email=one, verified=True)
    guests = [tidings.subscribe("news", one).user_id for one in (address, *others)]
    assert sorted(delete_account(user).erased) == sorted(guests)
    assert max(len(call.body.get("addresses", ())) for call in fake.calls) == MAX_ADDRESSES


@pytest.mark.usefixtures("fake")
def test_deletion_leaves_the_guest_at_an_unverified_address(address: str) -> None:
    """A sign-up with a stranger's address can be deleted, and the stranger stays."""
    stranger = tidings.subscribe("news", address)
    assert stranger.user_id not in delete_account(sign_up(Client(), address)).erased
    assert tidings.erase(addresses=address).erased == [stranger.user_id]


@pytest.mark.usefixtures("fake")
def test_deletion_of_a_merged_account_erases_nothing(address: str) -> None:
    """The duplicate is deleted in Django, and its data stays with the remaining account."""
    duplicate = create_user(address)
    identify(duplicate)
    tidings.merge("remaining", from_user=duplicate.pk)
    assert delete_account(duplicate).erased == []
    assert not get_user_model().objects.filter(username=address).exists()
    assert tidings.find_user("remaining").email == address


def test_failed_erasure_keeps_the_user(fake: FakeTidings, address: str) -> None:
    """After an outage, the user and the verified address remain for another try."""
    user = create_user(address)
    fake.be_unavailable()
    with pytest.raises(Unavailable):
        delete_account(user)
    fake.recover()
    delete_account(user)
    assert fake.calls[-1].body["addresses"] == [address]


def test_account_is_not_stored_again_after_its_deletion(fake: FakeTidings, address: str) -> None:
    """`identify` waits for the commit, which comes after the erasure."""
    user = create_user(address)
    with transaction.atomic():
        identify(user)
        delete_account(user)
    assert [call.body["addresses"] for call in fake.calls] == [[address]]


async def test_gateway_of_the_emails_is_used(remote: Remote, address: str) -> None:
    """A site that names the gateway in its settings needs no environment variables."""
    remote.replies(Reply({"erased": []}))
    with override_settings(TIDINGS_EMAIL={"url": remote.url, "api_key": "tdg_live_of_site"}):
        await in_django(lambda: delete_account(create_user(address)))
    assert remote.asked[0].headers["authorization"] == "Bearer tdg_live_of_site"


def test_site_without_allauth() -> None:
    """The error names the missing package."""
    with pytest.raises(ImproperlyConfigured, match="needs django-allauth"):
        override_settings(INSTALLED_APPS=[APPLICATION]).enable()
