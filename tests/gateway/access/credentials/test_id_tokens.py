"""Rules for ID tokens that the test provider never violates, tested with our own keys."""

import hmac
from base64 import urlsafe_b64encode
from collections.abc import Mapping
from datetime import timedelta

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from tidings.contracts.scopes import Role
from tidings.gateway.access.credentials.sessions.openid import Identity, IdTokenVerifier, claim_values
from tidings.kit.errors import Unauthenticated
from tidings.kit.ids import now
from tidings.kit.security.openid import VerificationKeyOfProvider, nonce_of

ISSUER = "https://login.example.com/"
SECRET = "s" * 43
ADA = "ada@example.com"
PHONE = "+447400123456"
KEY = rsa.generate_private_key(65537, 2048)


class Provider:
    """A provider with one key that names no algorithm. `info` is its userinfo response."""

    issuer = ISSUER

    def __init__(self, **info: object) -> None:
        self._info = {"sub": "7", **info}

    async def userinfo(self, _access_token: str) -> Mapping[str, object]:
        return self._info

    async def keys(self) -> Mapping[str, VerificationKeyOfProvider]:
        return {"one": VerificationKeyOfProvider(KEY.public_key(), ["RS256", "PS256"])}


@pytest.fixture
def id_tokens() -> IdTokenVerifier:
    return IdTokenVerifier(Provider(), "tidings", roles_claim="app.roles", roles=["a=b=viewer", "boss=admin"])  # type: ignore[arg-type]  # the only method that is used


def signed(**changed: object) -> str:
    moment = now()
    claims = {
        "iss": ISSUER,
        "sub": "7",
        "aud": "tidings",
        "iat": moment,
        "exp": moment + timedelta(hours=1),
        "nonce": nonce_of(SECRET),
        "app": {"roles": ["a=b", "boss"]},
        **changed,
    }
    return jwt.encode(claims, KEY, algorithm="RS256", headers={"kid": "one"})


@pytest.mark.parametrize(
    ("claims", "name"),
    [
        ({}, "7 (login.example.com)"),
        ({"preferred_username": "gateway"}, "gateway (login.example.com)"),
        ({"email": "ada@example.com", "name": "Ada"}, "ada@example.com"),
        ({"email": "boss@example.com", "email_verified": False, "name": "Ada  Lovelace"}, "Ada Lovelace"),
        ({"email": "boss@example.com", "email_verified": "false"}, "7 (login.example.com)"),
        ({"preferred_username": "boss@example.com"}, "boss@example.com (login.example.com)"),
        ({"name": "boss@example.com of sales"}, "boss@example.com of sales (login.example.com)"),
    ],
)
async def test_name_and_role_of_a_person(
    id_tokens: IdTokenVerifier, claims: dict[str, object], name: str
) -> None:
    """The name is a verified address or a full name, never that of a key. The best role counts."""
    identity = Identity(ISSUER, "7", name, Role.ADMIN, "the claim app.roles contains a=b, boss")
    assert await id_tokens.check(signed(**claims), SECRET) == identity


@pytest.mark.parametrize(
    ("claim", "in_token", "in_userinfo", "role"),
    [
        ("email", {"email": ADA}, {}, Role.ADMIN),
        ("email", {"email": ADA, "email_verified": True}, {}, Role.ADMIN),
        ("email", {}, {"email": ADA, "email_verified": "true"}, Role.ADMIN),
        ("email", {"email": ADA, "email_verified": True, "phone_number_verified": False}, {}, Role.ADMIN),
        ("groups", {"email": ADA, "email_verified": False, "groups": ["boss"]}, {}, Role.ADMIN),
        ("email", {"email": ADA, "email_verified": False}, {"email": ADA}, None),
        ("email", {"email": ADA, "email_verified": "False"}, {}, None),
        ("email", {}, {"email": ADA, "email_verified": "false"}, None),
        ("email", {"email_verified": False}, {"email": ADA}, None),
        ("email", {"email_verified": True}, {"email": ADA, "email_verified": False}, None),
        ("email", {"email": ADA}, {"email": ADA, "email_verified": False}, None),
        ("email", {"email": ADA, "email_verified": True}, {"email_verified": False}, None),
        ("upn", {"upn": ADA}, {"email": ADA, "email_verified": False}, None),
        ("phone_number", {"phone_number": PHONE}, {"phone_number_verified": False}, None),
        ("upn", {"upn": ADA, "email": ADA.title(), "email_verified": False}, {}, None),
        ("phone_number", {"phone_number": PHONE, "phone_number_verified": False}, {}, None),
    ],
)
async def test_role_from_an_address(claim, in_token, in_userinfo, role) -> None:
    """An address gives no role, in any claim, if the ID token or userinfo marks it as unverified."""
    roles = [f"{value}=admin" for value in (ADA, PHONE, "boss")]
    id_tokens = IdTokenVerifier(Provider(**in_userinfo), "tidings", roles_claim=claim, roles=roles)
    identity = await id_tokens.check(signed(**in_token), SECRET, "an access token")
    assert identity.role == role
    advice = "as unverified. Verify it there, or give roles by group"
    assert identity.claimed.endswith(advice) == (role is None)


@pytest.mark.parametrize("others", [{}, {"email_verified": None}, {"phone_number_verified": True}])
async def test_address_without_a_mark_needs_the_access_token(others) -> None:
    """Leaving out the access token does not hide the mark in userinfo."""
    provider = Provider(email=ADA, email_verified=False)
    id_tokens = IdTokenVerifier(provider, "tidings", roles_claim="email", roles=[f"{ADA}=admin"])
    with pytest.raises(Unauthenticated, match="Send `access_token` too"):
        await id_tokens.check(signed(email=ADA, **others), SECRET)
    assert (await id_tokens.check(signed(email=ADA, email_verified=True), SECRET)).role == Role.ADMIN


async def test_group_needs_no_access_token(id_tokens: IdTokenVerifier) -> None:
    """Another group's name may look like an address, as that of a mailing list does."""
    token = signed(app={"roles": ["boss", "all@example.com"]})
    assert (await id_tokens.check(token, SECRET)).role == Role.ADMIN


@pytest.mark.parametrize(
    ("claims", "why"),
    [
        ({"aud": ["tidings", "shop"]}, "another client"),
        ({"aud": ["tidings", "shop"], "azp": "shop"}, "another client"),
        ({"azp": "shop"}, "another client"),
        ({"nonce": None}, "nonce"),
    ],
)
async def test_id_token_for_another_client(
    id_tokens: IdTokenVerifier, claims: dict[str, object], why: str
) -> None:
    """A token for another client, or without a sign-in, is rejected."""
    with pytest.raises(Unauthenticated, match=why):
        await id_tokens.check(signed(**claims), SECRET)


async def test_public_key_as_hs256_secret(id_tokens: IdTokenVerifier) -> None:
    """ID tokens signed with HS256 and the public key are rejected."""
    public = KEY.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    parts = signed().split(".")
    header = urlsafe_b64encode(b'{"alg":"HS256","kid":"one"}').rstrip(b"=").decode()
    content = f"{header}.{parts[1]}"
    signature = urlsafe_b64encode(hmac.digest(public, content.encode(), "sha256")).rstrip(b"=").decode()
    with pytest.raises(Unauthenticated, match="alg"):
        await id_tokens.check(f"{content}.{signature}", SECRET)


def test_claim_with_roles() -> None:
    """The claim can have dots in its name or be nested, and can be a single text."""
    assert claim_values({"https://a.example/roles": "admin"}, "https://a.example/roles") == ["admin"]
    assert claim_values({"realm_access": {"roles": ["a", "b"]}}, "realm_access.roles") == ["a", "b"]
    assert claim_values({"roles": "admin"}, "roles.more") == []
