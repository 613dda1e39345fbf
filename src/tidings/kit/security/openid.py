"""An OpenID provider: its metadata, and the keys with which it signs.

OpenID Connect Discovery 1.0, https://openid.net/specs/openid-connect-discovery-1_0.html
"""

from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256
from time import monotonic
from typing import Annotated, Any, Final

import aiohttp
import jwt
import msgspec
import structlog
from msgspec import Meta

from tidings.kit.errors import Unavailable
from tidings.kit.security.signed_links import as_text
from tidings.kit.settings import HttpSettings, SettingsError

TIMEOUT: Final = 5.0
METADATA_SECONDS: Final = 3_600.0
RSA_ALGORITHMS: Final = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]
ADDRESS: Final = r"^(https://[^/]|http://(localhost|127\.0\.0\.1|\[::1\])[:/])"
"""Only a provider on this machine may do without TLS: an attacker who can respond for it can sign in as any
person."""


log = structlog.get_logger(__name__)


OpenIdIssuer = Annotated[
    str,
    Meta(
        pattern=ADDRESS,
        description="`issuer` of the OpenID provider with which colleagues sign in to the console, "
        "as in its metadata; needed by the console and the gateway",
        examples=["https://login.example.com/realms/staff"],
    ),
]
OpenIdClientId = Annotated[
    str,
    Meta(min_length=1, description="client id of the console at the OpenID provider", examples=["tidings"]),
]


class OpenIdSettings(HttpSettings, frozen=True, kw_only=True):
    """The settings that name the OpenID Connect provider that people sign in with.

    The gateway's settings repeat these fields, because a msgspec struct can inherit fields from only one
    class.
    """

    openid_issuer: OpenIdIssuer | None = None
    openid_client_id: OpenIdClientId | None = None

    def __post_init__(self) -> None:
        check_openid(self.openid_issuer, self.openid_client_id)


def check_openid(issuer: str | None, client_id: str | None) -> None:
    """Check that the OpenID issuer and client id are either both set or both missing.

    Raises:
        SettingsError: one of them is not set.
    """
    if (issuer is None) != (client_id is None):
        raise SettingsError(
            "TIDINGS_OPENID_ISSUER and TIDINGS_OPENID_CLIENT_ID go together. Set both, or neither"
        )


@dataclass(frozen=True, slots=True)
class VerificationKeyOfProvider:
    """A public key with its permitted algorithms. The header of a token is not trusted for that."""

    key: Any
    algorithms: list[str]


class _KeySet(msgspec.Struct, frozen=True):
    keys: list[dict[str, Any]]


class ProviderMetadata(msgspec.Struct, frozen=True, kw_only=True):
    """The parts of a provider's metadata that we need."""

    issuer: str
    authorization_endpoint: str
    token_endpoint: str
    jwks_uri: str
    userinfo_endpoint: str | None = None
    token_endpoint_auth_methods_supported: tuple[str, ...] = ("client_secret_basic",)


class OpenIdProvider:
    """A provider, over HTTP. Its metadata is cached for an hour."""

    def __init__(self, http: aiohttp.ClientSession, issuer: str) -> None:
        self._http = http
        self.issuer = issuer
        """The provider's name, which its tokens contain."""
        self._metadata: ProviderMetadata | None = None
        self._fresh_until = monotonic()

    async def metadata(self) -> ProviderMetadata:
        """The provider's metadata.

        Raises:
            Unavailable: the provider is not responding, or the response comes from another one.
        """
        if self._metadata is None or monotonic() >= self._fresh_until:
            url = f"{self.issuer.rstrip('/')}/.well-known/openid-configuration"
            found = await self.ask("GET", url, ProviderMetadata)
            if found.issuer != self.issuer:
                raise _report_unavailable(f"{url} is that of another issuer", found.issuer)
            self._metadata = found
            self._fresh_until = monotonic() + METADATA_SECONDS
        return self._metadata

    async def keys(self) -> Mapping[str, VerificationKeyOfProvider]:
        """The keys with which the provider signs, by id. A single key may have no id.

        Raises:
            Unavailable: the provider is not responding, or has no keys.
        """
        found = await self.ask("GET", (await self.metadata()).jwks_uri, _KeySet)
        keys = {
            str(data.get("kid", "")): key
            for data in found.keys
            if (key := _parse_public_key(data)) is not None
        }
        return keys | ({"": next(iter(keys.values()))} if len(keys) == 1 else {})

    async def userinfo(self, access_token: str) -> Mapping[str, Any]:
        """The provider's data about the person who signed in; empty if there is no userinfo endpoint.

        Raises:
            Unavailable: the provider is not responding, or rejects the token.
        """
        endpoint = (await self.metadata()).userinfo_endpoint
        if endpoint is None:
            return {}
        headers = {"Authorization": f"Bearer {access_token}"}
        found: Mapping[str, Any] = await self.ask("GET", endpoint, dict[str, Any], headers=headers)
        return found

    async def ask(self, method: str, url: str, kind: type[Any], **content: Any) -> Any:  # noqa: ANN401 - what `kind` says
        """Send a request and decode the response as `kind`.

        Raises:
            Unavailable: no response, an error, or a response of another kind.
        """
        timeout = aiohttp.ClientTimeout(total=TIMEOUT)
        try:
            async with self._http.request(
                method, url, timeout=timeout, allow_redirects=False, **content
            ) as response:
                body = await response.read()
            if not response.ok:
                raise _report_unavailable(
                    f"{url} answers {response.status}", body[:1_000].decode(errors="replace")
                )
            return msgspec.json.decode(body, type=kind)
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise _report_unavailable(f"{url} does not answer", repr(error)) from error
        except msgspec.DecodeError as error:
            raise _report_unavailable(
                f"{url} answers something else than a provider does", str(error)
            ) from error


def nonce_of(secret: str) -> str:
    """Derive the OpenID nonce from a secret by hashing it.

    ID tokens contain the nonce, and others may read them (Core 1.0, section 15.5.2).
    """
    return as_text(sha256(secret.encode()).digest())


def _parse_public_key(data: Mapping[str, Any]) -> VerificationKeyOfProvider | None:
    """A public key of a set (RFC 7517). Symmetric keys are ignored: everyone who reads them could sign."""
    if data.get("use", "sig") != "sig":
        return None
    try:
        key = jwt.PyJWK(dict(data))
    except jwt.PyJWTError:
        return None
    possible = {"RSA": RSA_ALGORITHMS, "EC": [key.algorithm_name], "OKP": ["EdDSA"]}.get(
        str(key.key_type), []
    )
    algorithms = [one for one in possible if data.get("alg", one) == one]
    return VerificationKeyOfProvider(key.key, algorithms) if algorithms else None


def _report_unavailable(what: str, why: str) -> Unavailable:
    log.warning("openid_unavailable", what=what, why=why)
    return Unavailable(f"The OpenID provider is not responding: {what}", code="openid_unavailable")
