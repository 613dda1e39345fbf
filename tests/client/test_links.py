"""The links in a message for its recipient."""

from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.client.internal.links import (
    PREFERENCES,
    UNSUBSCRIBE,
    LinkOfTest,
    RecipientLink,
    preferences_path,
    read_link,
    unsubscribe_path,
    with_inert_links,
)
from tidings.contracts.codes import Channel
from tidings.kit.security.signed_links import InvalidLink, read, sign, split_token

SECRET = "a secret that is long enough for tests"
SLUGS = st.none() | st.from_regex(r"[a-z0-9][a-z0-9_.-]{0,99}", fullmatch=True)


def token_of(path: str) -> str:
    return path.rsplit("/", 1)[-1]


@given(user_id=st.uuids(), category=SLUGS)
def test_token_of_an_unsubscribe_link(user_id: UUID, category: str | None) -> None:
    """The token of an unsubscribe link contains the user and the category, in fewer than 200 characters."""
    path = unsubscribe_path(SECRET, user_id, category)
    assert path.startswith("/unsubscribe/")
    assert len(token_of(path)) < 200
    assert read_link([SECRET], UNSUBSCRIBE, token_of(path)) == RecipientLink(user_id, category)


@given(user_id=st.uuids())
def test_token_of_a_preference_link(user_id: UUID) -> None:
    """The link to the preference centre contains the user, and does not unsubscribe."""
    path = preferences_path(SECRET, user_id)
    assert path.startswith("/preferences/")
    assert read_link([SECRET], PREFERENCES, token_of(path)) == RecipientLink(user_id)
    with pytest.raises(InvalidLink):
        read_link([SECRET], UNSUBSCRIBE, token_of(path))


@pytest.mark.parametrize("claims", [{}, {"u": ""}, {"u": "A"}, {"u": "A" * 40}])
def test_link_without_a_user_is_rejected(claims: dict[str, str]) -> None:
    """A link without a user is rejected, even with a valid signature."""
    with pytest.raises(InvalidLink):
        read_link([SECRET], UNSUBSCRIBE, sign(SECRET, UNSUBSCRIBE, claims))


USER = UUID("0198c0de-0000-7000-8000-000000000001")
ADDRESSES = {Channel.EMAIL: "zoë@example.com", Channel.SMS: "+447700900123"}


@pytest.mark.parametrize("channel", Channel)
@pytest.mark.parametrize("sender", [None, "bank"])
def test_link_has_channel_and_encrypted_address(channel: Channel, sender: str | None) -> None:
    """Only the service can read the address, also after its secret was replaced."""
    address = ADDRESSES.get(channel)
    token = token_of(unsubscribe_path(SECRET, USER, "news", sender, channel=channel, address=address))
    link = read_link(["the next secret", SECRET], UNSUBSCRIBE, token)
    assert link == RecipientLink(USER, "news", sender, channel, address)
    for readable in (b"example", b"7700900", (447700900123).to_bytes(5)):
        assert readable not in split_token(token)[1]


def test_earlier_releases_can_read_links_in_emails() -> None:
    """They read named claims, and ignore those that they do not know."""
    old, new = (
        read([SECRET], UNSUBSCRIBE, token_of(unsubscribe_path(SECRET, USER, "news", address=address)))
        for address in (None, "ada@example.com")
    )
    assert old == {"u": "AZjA3gAAcACAAAAAAAAAAQ", "c": "news"}
    assert old.items() < new.items()


@pytest.mark.parametrize(("category", "prefix"), [("news", "acme/"), ("marketing", None)])
def test_workspace_in_a_link(category: str, prefix: str | None) -> None:
    """Only the first prefix is in it. In `marketing` there is none, because 2.0 would mute it."""
    link = read_link(
        [SECRET], UNSUBSCRIBE, token_of(unsubscribe_path(SECRET, USER, category, topic="acme/a/1"))
    )
    assert (link.topic, link.is_from_workspace) == (prefix, prefix is not None)


def test_links_in_text_messages_are_short() -> None:
    """With the channel and the phone number, a token has at most 80 characters."""
    path = unsubscribe_path(SECRET, USER, "marketing", channel=Channel.SMS, address=ADDRESSES[Channel.SMS])
    assert len(token_of(path)) <= 80


@pytest.mark.parametrize("channel", Channel)
def test_links_in_a_copy_are_inert(channel: Channel) -> None:
    """Similar links of the application stay as they are."""
    own = f"https://shop.example/unsubscribe/{'0123456789abcdef' * 4}"
    path = unsubscribe_path(SECRET, USER, "news", channel=channel)
    texts = [own, path, path.replace("/", "%2F"), preferences_path(SECRET, USER)]
    kept, inert, encoded, preferences = with_inert_links(texts)
    assert (kept, len(inert), encoded) == (own, len(path), inert.replace("/", "%2F"))
    for purpose, one in ((UNSUBSCRIBE, inert), (PREFERENCES, preferences)):
        with pytest.raises(LinkOfTest):
            read_link([SECRET], purpose, token_of(one))


@pytest.mark.parametrize(
    ("channel", "address"), [(Channel.EMAIL, "ada@example.com"), (Channel.SMS, "+447900900123")]
)
@pytest.mark.parametrize("address_only", [True, False])
def test_link_for_an_address_only(channel, address, address_only):
    """Links in emails and in text messages say whether they act only for their address."""
    path = unsubscribe_path(
        SECRET, UUID(int=1), "news", channel=channel, address=address, address_only=address_only
    )
    link = read_link([SECRET], UNSUBSCRIBE, token_of(path))
    assert (link.address, link.address_only) == (address, address_only)
