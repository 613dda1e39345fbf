"""Signed tokens, which cannot be forged."""

from base64 import urlsafe_b64decode, urlsafe_b64encode

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.kit.security.signed_links import InvalidLink, read, sign

SECRET = "a secret of the present, long enough"
OLD_SECRET = "a secret of the past, also long enough"

CLAIMS = st.dictionaries(st.text(), st.text(), max_size=5)
TOKEN = sign(SECRET, "test", {"user": "ada", "category": "news"})


@given(claims=CLAIMS, secret=st.text(), purpose=st.text())
def test_signed_claims_are_read_back(claims: dict[str, str], secret: str, purpose: str) -> None:
    """Whatever the claims contain, the token needs no escaping in a URL."""
    token = sign(secret, purpose, claims)
    assert read([secret], purpose, token) == claims
    assert token.replace("-", "").replace("_", "").isalnum()
    assert token.isascii()


@given(position=st.integers(0, len(TOKEN) - 1), character=st.characters())
def test_changed_token_is_invalid(position: int, character: str) -> None:
    """No character can change, not even where base64 has unused bits."""
    changed = TOKEN[:position] + character + TOKEN[position + 1 :]
    if changed != TOKEN:
        with pytest.raises(InvalidLink):
            read([SECRET], "test", changed)


@given(forged=st.text() | st.binary().map(lambda raw: urlsafe_b64encode(raw).decode()))
def test_other_texts_are_invalid(forged: str) -> None:
    """Every text that we did not sign causes the same error."""
    with pytest.raises(InvalidLink):
        read([SECRET], "test", forged)


@pytest.mark.parametrize("changed", [f"{TOKEN}A", f"{TOKEN}=", f" {TOKEN}", TOKEN[:-1], "", f"{TOKEN}\n"])
def test_token_has_only_one_spelling(changed: str) -> None:
    """Nothing may be added or left out, even if a decoder would ignore it."""
    with pytest.raises(InvalidLink):
        read([SECRET], "test", changed)


def test_each_purpose_has_its_own_key() -> None:
    """A token for one purpose is invalid for another."""
    with pytest.raises(InvalidLink, match="purpose 'other'"):
        read([SECRET], "other", TOKEN)


def test_token_survives_change_of_secret() -> None:
    """A link stays valid as long as its secret is listed among the earlier ones."""
    assert read([OLD_SECRET, SECRET], "test", TOKEN) == {"user": "ada", "category": "news"}
    for secrets in ([OLD_SECRET], []):
        with pytest.raises(InvalidLink):
            read(secrets, "test", TOKEN)


def test_token_does_not_contain_secret() -> None:
    """Everyone can read the claims, but not the secret."""
    raw = urlsafe_b64decode(TOKEN + "=" * (-len(TOKEN) % 4))
    assert b"ada" in raw
    assert b"secret" not in raw
