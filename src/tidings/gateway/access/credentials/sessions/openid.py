"""Reads the person and their role from an ID token.

OpenID Connect Core 1.0, section 3.1.3.7, https://openid.net/specs/openid-connect-core-1_0.html
"""

import hmac
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

import jwt
import structlog

from tidings.contracts.scopes import Role
from tidings.kit.errors import Unauthenticated
from tidings.kit.security.access_tokens import KeyRing
from tidings.kit.security.openid import OpenIdProvider, VerificationKeyOfProvider, nonce_of

LEEWAY_SECONDS: Final = 60
"""Maximum difference between the provider's clock and ours."""
REQUIRED: Final = ["iss", "sub", "aud", "exp", "iat", "nonce"]
NAMES: Final = ("email", "preferred_username", "name", "sub")
UNVERIFIED: Final = (False, "false")
"""Some providers send this claim as text."""
NAME_CHARS: Final = 100

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Identity:
    """A person who signed in with the OpenID provider, with their role here.

    `issuer` and `subject` identify the person; `name` is only shown. `claimed` is the text of the roles
    claim.
    """

    issuer: str
    subject: str
    name: str
    role: Role | None
    claimed: str


class IdTokenVerifier:
    """Checks ID tokens of one provider for one client, and maps the roles claim to a role.

    `roles` are `<value of the claim>=<role>`. If several match, the role with the most permissions applies.
    """

    def __init__(
        self, provider: OpenIdProvider, client_id: str, *, roles_claim: str, roles: Sequence[str]
    ) -> None:
        self._provider = provider
        self._issuer = provider.issuer
        self._keys: KeyRing[VerificationKeyOfProvider] = KeyRing(provider.keys)
        self._client_id = client_id
        self._roles_claim = roles_claim
        pairs = (pair.rpartition("=") for pair in roles)
        self._roles = {value: Role(role) for value, _, role in pairs}

    async def check(self, token: str, nonce_secret: str, access_token: str | None = None) -> Identity:
        """Verify an ID token and return the person's identity.

        If the ID token contains no roles, they are read from the provider's userinfo with the `access_token`.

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
        if access_token and not claim_values(claims, self._roles_claim):
            claims = await self._with_userinfo(claims, access_token)
        values = claim_values(claims, self._roles_claim)
        return Identity(
            issuer=self._issuer,
            subject=str(claims["sub"]),
            name=_display_name(claims, urlsplit(self._issuer).hostname or self._issuer),
            role=next((role for role in Role if role in {self._roles.get(value) for value in values}), None),
            claimed=f"the claim {self._roles_claim} contains {', '.join(values) or 'nothing'}",
        )

    async def _with_userinfo(self, claims: Mapping[str, Any], access_token: str) -> Mapping[str, Any]:
        """The claims, completed from the userinfo endpoint (OpenID Connect Core 1.0, section 5.3)."""
        info = await self._provider.userinfo(access_token)
        if info and info.get("sub") != claims["sub"]:
            raise _invalid_token_error("the access token belongs to another account")
        return {**info, **claims}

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


def _display_name(claims: Mapping[str, Any], host: str) -> str:
    """The person's name in the audit log. It must never look like an API key or a service."""
    unproven = {"email"} if claims.get("email_verified") in UNVERIFIED else set()
    claim = next(claim for claim in NAMES if claims.get(claim) and claim not in unproven)
    name = " ".join(str(claims[claim]).split())[:NAME_CHARS]
    # Only the claim `email` is a verified address. In the other claims, people may have entered another
    # person's.
    is_clear = claim == "email" if "@" in name else " " in name
    return name if is_clear else f"{name} ({host})"[:NAME_CHARS]


def _invalid_token_error(why: str) -> Unauthenticated:
    log.warning("id_token_refused", why=why)
    return Unauthenticated(f"The ID token is not valid: {why}", code="invalid_id_token")
