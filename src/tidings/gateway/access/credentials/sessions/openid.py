"""Reads the person and their role from an ID token.

OpenID Connect Core 1.0, section 3.1.3.7, https://openid.net/specs/openid-connect-core-1_0.html

The role applies until the session ends. If each request asked the provider, every page would depend on it.
"""

import hmac
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

import jwt
import structlog

from tidings.contracts.scopes import Role, Scope
from tidings.kit.errors import Unauthenticated
from tidings.kit.security.access_tokens import KeyRing
from tidings.kit.security.openid import OpenIdProvider, VerificationKeyOfProvider, nonce_of

LEEWAY_SECONDS: Final = 60
"""Maximum difference between the provider's clock and ours."""
REQUIRED: Final = ["iss", "sub", "aud", "exp", "iat", "nonce"]
NAMES: Final = ("email", "preferred_username", "name", "sub")
ADDRESSES: Final = ("email", "phone_number")
"""The claims that a provider can mark, with `email_verified` and `phone_number_verified`."""
UNVERIFIED: Final = ("false", "0")
"""Marks are compared as text, because some providers, such as Amazon Cognito, send them as text."""
NAME_CHARS: Final = 100

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Identity:
    """A person who signed in with the OpenID provider, with their role here.

    `issuer` and `subject` identify the person; `name` is only shown. `scopes` are added to those of the
    role. `claimed` says what the roles claim contains, and which of its values do not count.
    """

    issuer: str
    subject: str
    name: str
    role: Role | None
    claimed: str
    scopes: tuple[str, ...] = ()


class IdTokenVerifier:
    """Checks ID tokens of one provider for one client, and maps the roles claim to a role.

    `roles` are `<value of the claim>=<role>`. If several match, the role with the most permissions applies.
    In place of a role, `content:read` adds that scope.
    """

    def __init__(
        self, provider: OpenIdProvider, client_id: str, *, roles_claim: str, roles: Sequence[str]
    ) -> None:
        self._provider = provider
        self._issuer = provider.issuer
        self._keys: KeyRing[VerificationKeyOfProvider] = KeyRing(provider.keys)
        self._client_id = client_id
        self._roles_claim = roles_claim
        self._grants = [pair.rpartition("=") for pair in roles]

    async def check(self, token: str, nonce_secret: str, access_token: str | None = None) -> Identity:
        """Verify an ID token and return the person's identity.

        If the ID token has no roles, or an address gives one, the provider's userinfo is read with the
        `access_token`. An address that either marks as unverified gives no role, whichever claim contains it.

        Raises:
            Unauthenticated: the token is not from the provider, is for another application, has expired, or
                belongs to another sign-in.
            Unavailable: the provider is not responding.
        """
        try:
            claims = await self._decode_claims(token)
        except jwt.PyJWTError as error:
            raise _invalid_token_error(str(error)) from error
        if not hmac.compare_digest(str(claims["nonce"]).encode(), nonce_of(nonce_secret).encode()):
            raise _invalid_token_error("its nonce belongs to another sign-in")
        info: Mapping[str, Any] = {}
        values = claim_values(claims, self._roles_claim)
        marks = {_mark_of(value) for value, _, _ in self._grants if value in values} - {""}
        if access_token and (marks or not values):
            info = await self._read_userinfo(claims["sub"], access_token)
        elif any(claims.get(mark) is None for mark in marks):
            raise _invalid_token_error(
                "it does not say whether its address is verified. Send `access_token` too"
            )
        # A mark in one of the two must not hide the one in the other.
        unverified = _unverified_addresses({**info, **claims}) | _unverified_addresses({**claims, **info})
        claims = {**info, **claims}
        values = claim_values(claims, self._roles_claim)
        granted = {
            grant for value, _, grant in self._grants if value in values and value.lower() not in unverified
        }
        return Identity(
            issuer=self._issuer,
            subject=str(claims["sub"]),
            name=_display_name(claims, unverified, urlsplit(self._issuer).hostname or self._issuer),
            role=next((role for role in Role if role in granted), None),
            scopes=tuple(granted & {Scope.CONTENT_READ}),
            claimed=_describe_claim(self._roles_claim, values, unverified),
        )

    async def _read_userinfo(self, subject: object, access_token: str) -> Mapping[str, Any]:
        """The person's claims at the userinfo endpoint (OpenID Connect Core 1.0, section 5.3)."""
        info = await self._provider.userinfo(access_token)
        if info and info.get("sub") != subject:
            raise _invalid_token_error("the access token belongs to another account")
        return info

    async def _decode_claims(self, token: str) -> Mapping[str, Any]:
        key = await self._keys.find(str(jwt.get_unverified_header(token).get("kid", "")))
        if key is None:
            raise jwt.InvalidTokenError("it was not signed with a key of the provider")
        claims = jwt.decode(
            token,
            key.key,
            algorithms=key.algorithms,
            audience=self._client_id,
            issuer=self._issuer,
            leeway=LEEWAY_SECONDS,
            options={"require": REQUIRED},
        )
        # A token can be for several applications. `azp` then names the one that it was issued for.
        several = isinstance(claims["aud"], list) and len(claims["aud"]) > 1
        if claims.get("azp", None if several else self._client_id) != self._client_id:
            raise jwt.InvalidTokenError("it was issued for another client")
        return claims


def claim_values(claims: Mapping[str, Any], name: str) -> list[str]:
    """The values of a claim. Dots lead to nested claims, such as `realm_access.roles`."""
    found: Any = claims.get(name)
    if found is None:
        found = claims
        for part in name.split("."):
            found = found.get(part) if isinstance(found, Mapping) else None
    return [str(value) for value in (found if isinstance(found, list) else [found]) if value is not None]


def _mark_of(value: str) -> str:
    """The claim that says whether `value` is verified; empty if it is no address."""
    if "@" in value:
        return "email_verified"
    return "phone_number_verified" if value.startswith("+") else ""


def _unverified_addresses(claims: Mapping[str, Any]) -> set[str]:
    """The addresses that are marked as unverified, in lower case. Many providers send no mark at all."""
    marked = (name for name in ADDRESSES if str(claims.get(f"{name}_verified")).lower() in UNVERIFIED)
    return {address.lower() for name in marked for address in claim_values(claims, name)}


def _describe_claim(name: str, values: Sequence[str], unverified: set[str]) -> str:
    text = f"the claim {name} contains {', '.join(values) or 'nothing'}"
    if ignored := ", ".join(value for value in values if value.lower() in unverified):
        return (
            f"{text}, but the provider marks {ignored} as unverified. Verify it there, or give roles by group"
        )
    return text


def _display_name(claims: Mapping[str, Any], unverified: set[str], host: str) -> str:
    """The person's name in the audit log. It must never look like an API key or a service."""
    unproven = {"email"} if str(claims.get("email")).lower() in unverified else set()
    claim = next(claim for claim in NAMES if claims.get(claim) and claim not in unproven)
    name = " ".join(str(claims[claim]).split())[:NAME_CHARS]
    # Only the claim `email` is a verified address. In the other claims, people may have entered another
    # person's.
    is_clear = claim == "email" if "@" in name else " " in name
    return name if is_clear else f"{name} ({host})"[:NAME_CHARS]


def _invalid_token_error(why: str) -> Unauthenticated:
    log.warning("id_token_refused", why=why)
    return Unauthenticated(f"The ID token is not valid: {why}", code="invalid_id_token")
