"""An OpenID provider from an independent library, in a separate process."""

import asyncio
import sys
from base64 import urlsafe_b64encode
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from hashlib import sha256
from urllib.parse import parse_qs, urlsplit

import httpx

from support.polling import eventually
from support.ports import free_port
from support.timeouts import TIMEOUT

CLIENT = "tidings"
SECRET = "s" * 43
BACK = "http://console.example/done"


class OpenIdProviderProcess:
    """A running provider. Its own name is the one in the request."""

    def __init__(self, port: int) -> None:
        self.url = f"http://127.0.0.1:{port}"
        self.other_url = f"http://localhost:{port}"
        self._http = httpx.AsyncClient(timeout=TIMEOUT)

    async def add(self, subject: str, **claims: object) -> None:
        """Add a person who can sign in there."""
        answer = await self._http.put(f"{self.url}/users/{subject}", json=claims)
        assert answer.is_success, answer.text

    async def id_token(self, subject: str, **options: str) -> str:
        """The ID token of a person who signs in to a client."""
        return (await self.tokens(subject, **options))["id_token"]

    async def tokens(
        self, subject: str, *, url: str = "", client: str = CLIENT, secret: str = SECRET
    ) -> dict[str, str]:
        """All tokens for a client after a person has signed in."""
        url = url or self.url
        nonce = urlsafe_b64encode(sha256(secret.encode()).digest()).rstrip(b"=").decode()
        asked = {
            "response_type": "code",
            "client_id": client,
            "redirect_uri": BACK,
            "scope": "openid email profile",
            "nonce": nonce,
        }
        answer = await self._http.post(f"{url}/oauth2/authorize", params=asked, data={"sub": subject})
        (code,) = parse_qs(urlsplit(answer.headers["location"]).query)["code"]
        form = {"grant_type": "authorization_code", "code": code, "redirect_uri": BACK}
        tokens = await self._http.post(f"{url}/oauth2/token", data=form, auth=(client, "any"))
        assert tokens.is_success, tokens.text
        return dict(tokens.json())

    async def is_up(self) -> bool:
        """Whether the provider responds."""
        try:
            return (await self._http.get(f"{self.url}/jwks")).is_success
        except httpx.TransportError:
            return False

    async def close(self) -> None:
        """Close its connections."""
        await self._http.aclose()


@asynccontextmanager
async def openid_provider(*options: str) -> AsyncIterator[OpenIdProviderProcess]:
    """A provider that runs for as long as the block. `options` are those of its command."""
    port = free_port()
    command = [sys.executable, "-m", "oidc_provider_mock", "--port", str(port), *options]
    process = await asyncio.create_subprocess_exec(
        *command, stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL
    )
    provider = OpenIdProviderProcess(port)
    try:
        await eventually(provider.is_up)
        yield provider
    finally:
        await provider.close()
        process.terminate()
        await process.wait()
