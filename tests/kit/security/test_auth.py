"""Authentication and permissions."""

import base64
import json
from collections.abc import Callable
from datetime import timedelta

import httpx
import jwt
import pytest
from hypothesis import given
from hypothesis import strategies as st
from litestar import Litestar

from kit.conftest import KNOWN_KEY
from support.polling import eventually
from support.servers import SERVICE_SECRET, client_of
from tidings.kit.errors import Unauthenticated
from tidings.kit.ids import now
from tidings.kit.security.auth import Authenticator, ServiceTokens

Sign = Callable[..., str]


def claims(**changes: object) -> dict[str, object]:
    moment = now()
    valid = {
        "iss": "tests",
        "sub": "tests",
        "aud": "example",
        "iat": moment,
        "exp": moment + timedelta(days=1),
    }
    return {name: value for name, value in (valid | {"scope": "*"} | changes).items() if value is not None}


def token(secret: str = SERVICE_SECRET, algorithm: str = "HS256", **changes: object) -> str:
    return jwt.encode(claims(**changes), secret, algorithm=algorithm)


def unsigned(header: str) -> str:
    parts = (header.encode(), json.dumps(claims(iat=None, exp=9_999_999_999)).encode(), b"")
    return ".".join(base64.urlsafe_b64encode(part).rstrip(b"=").decode() for part in parts)


async def ask(app: Litestar, credential: str | None, scheme: str = "Bearer") -> httpx.Response:
    headers = {} if credential is None else {"Authorization": f"{scheme} {credential}"}
    async with client_of(app) as client:
        return await client.post("/guarded", headers=headers)


@pytest.mark.parametrize("scheme", ["Bearer", "bearer"])
async def test_service_token_is_accepted(app: Litestar, service_token: Sign, scheme: str) -> None:
    """A token for this service with the shared secret, and with the scope or all, is valid."""
    for scopes in ((), ("things:read", "things:write")):
        answer = await ask(app, service_token("example", *scopes), scheme)
        assert answer.status_code == 200


async def test_api_key_is_accepted(app: Litestar) -> None:
    """A credential in the format of an API key is checked as one."""
    assert (await ask(app, KNOWN_KEY)).status_code == 200


@pytest.mark.parametrize(
    ("credential", "code"),
    [
        (None, "missing_credential"),
        ("", "missing_credential"),
        ("nonsense", "unauthenticated"),
        ("a.b.c", "unauthenticated"),
        ("tdg_test_unknown", "unknown_api_key"),
        (token(secret="another secret of more than 32 bytes"), "unauthenticated"),
        (token(aud="templates"), "unauthenticated"),
        (token(aud=None), "unauthenticated"),
        (token(iss=None), "unauthenticated"),
        (token(sub=None), "unauthenticated"),
        (token(exp=None), "unauthenticated"),
        (token(exp=now() - timedelta(minutes=1)), "unauthenticated"),
        (token(iat=now() + timedelta(hours=1)), "unauthenticated"),
        (token(algorithm="HS512", secret=SERVICE_SECRET * 2), "unauthenticated"),
        (unsigned('{"alg":"none","typ":"JWT"}'), "unauthenticated"),
        (unsigned('{"alg":"HS256","typ":"JWT"}'), "unauthenticated"),
        (unsigned("[" * 5_000), "unauthenticated"),
        (unsigned("1" * 5_000), "unauthenticated"),
    ],
)
async def test_other_credentials_are_rejected(app: Litestar, credential: str | None, code: str) -> None:
    """A missing, forged or expired credential, or one for another service, is a 401 with the reason."""
    answer = await ask(app, credential)
    assert (answer.status_code, answer.json()["code"]) == (401, code)
    assert answer.headers["www-authenticate"] == "Bearer"


@pytest.mark.long
async def test_accepted_token_is_rejected_once_it_has_expired():
    """A service remembers the tokens that it has checked, but not beyond their end."""
    tokens = ServiceTokens("example", SERVICE_SECRET)
    # The test takes 12 s: a token is accepted for ten more seconds, because clocks differ.
    ending = token(exp=now() + timedelta(seconds=2))
    assert tokens.check(ending).owner == "tests"

    def is_rejected():
        try:
            tokens.check(ending)
        except Unauthenticated:
            return True
        return False

    await eventually(is_rejected)


async def test_missing_scope_is_rejected(app: Litestar, service_token: Sign) -> None:
    """A caller without the scope gets a 403 that names it."""
    answer = await ask(app, service_token("example", "things:read"))
    assert (answer.status_code, answer.json()["code"]) == (403, "missing_scope")
    assert "things:write" in answer.json()["detail"]


@given(st.one_of(st.none(), st.text(), st.builds("Bearer {}".format, st.text())))
async def test_random_header_is_rejected(header: str | None) -> None:
    """Whatever the header contains, it gets the usual error."""
    with pytest.raises(Unauthenticated):
        await Authenticator(ServiceTokens("example", SERVICE_SECRET)).authenticate(header)


@given(position=st.integers(min_value=0), replacement=st.characters(codec="ascii"))
async def test_changed_token_is_rejected(position: int, replacement: str) -> None:
    """A valid token becomes invalid if one character changes."""
    valid = ServiceTokens("tests", SERVICE_SECRET).sign("example")
    # Some bits of the signature's last character have no meaning.
    at = position % (len(valid) - 1)
    changed = valid[:at] + replacement + valid[at + 1 :]
    authenticator = Authenticator(ServiceTokens("example", SERVICE_SECRET))
    if changed != valid:
        with pytest.raises(Unauthenticated):
            await authenticator.authenticate(f"Bearer {changed}")


async def test_metrics_and_schema_need_scope_from_other_machines(app: Litestar, service_token: Sign) -> None:
    """They are open on loopback, and need `metrics:read` from other machines."""
    near, far = (httpx.ASGITransport(app, client=(host, 1)) for host in ("127.0.0.1", "203.0.113.9"))
    for path in ("/metrics", "/metrics/jobs", "/schema/openapi.json"):
        async with httpx.AsyncClient(transport=near, base_url="http://service.test") as client:
            assert (await client.get(path)).status_code == 200
        async with httpx.AsyncClient(transport=far, base_url="http://service.test") as client:
            authorised = {"Authorization": f"Bearer {service_token('example', 'metrics:read')}"}
            assert (await client.get(path)).status_code == 401
            assert (await client.get(path, headers=authorised)).status_code == 200


def test_signed_token_is_cached() -> None:
    """The same audience and scopes give the same token, and others another one."""
    tokens = ServiceTokens("gateway", SERVICE_SECRET)
    assert tokens.sign("users") == tokens.sign("users")
    assert len({tokens.sign("users"), tokens.sign("templates"), tokens.sign("users", ["users:read"])}) == 3


def test_secret_can_be_changed_service_by_service() -> None:
    """Once all services accept the new secret, they can start to sign with it one by one."""
    before = ServiceTokens("users", SERVICE_SECRET, "n" * 32)
    after = ServiceTokens("users", "n" * 32, SERVICE_SECRET)
    for one, other in ((before, after), (after, before)):
        assert one.check(other.sign("users")).owner == "users"
    with pytest.raises(Unauthenticated):
        ServiceTokens("users", SERVICE_SECRET).check(after.sign("users"))
    with pytest.raises(Unauthenticated):
        after.check(ServiceTokens("users", "o" * 32).sign("users"))
