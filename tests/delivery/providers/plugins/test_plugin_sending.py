"""The requests of email and SMS plug-ins, the meaning of their results, and their checks and logins."""

import asyncio
import json
from base64 import b64encode
from email import message_from_string

import pytest

from delivery.providers.plugins.acme import KEY, SOURCE, json_response, open_acme
from support import sms_providers
from support.answering import answering, http
from support.email_providers import outbound
from tidings.contracts.codes import ErrorOwner
from tidings.contracts.email import EmailParts
from tidings.delivery.outcome import MAX_WAIT_SECONDS, Evidence, ProviderAccepted, Refused
from tidings.email.composed_email import AttachedFile

CHANNELS = pytest.mark.parametrize("channel", ["email", "sms"])
CHECK = "def check(self): return Request(f'{self.url}/me', {'X-Key': self.api_key}, method='GET'), 204\n"
LOGIN = "login_url: str\ndef login(self): return Request(self.login_url, form={'secret': self.api_key})\n"
TOKEN = "first-token-0123"
LINE = SOURCE.count("\n") + 1
"""The line of a test's first member in the plug-in's module."""


def body_of(request):
    return json.loads(request.partition(b"\r\n\r\n")[2])


def tokens_of(server):
    return [request.partition(b"Bearer ")[2].partition(b"\r\n")[0].decode() for request in server.requests]


def with_login(api, logins, channel="email"):
    return open_acme(channel, api.url, LOGIN, f'login_url = "{logins.url}/token"')


async def test_email_has_all_its_fields():
    """The plug-in gets the recipients, the content, the files, the headers and the whole MIME."""
    members = """
        def request(self, email):
            fields = {**vars(email), "mime": email.mime().decode()}
            return Request(f"{self.url}/a%2Fb", json=fields, method="PUT")
    """
    parts = EmailParts(cc=["bob@example.com"], bcc=["eve@example.com"], reply_to="help@example.com")
    one = outbound(parts=parts, files=(AttachedFile("logo.png", "image/png", b"\x89PNG", "logo"),))
    async with (
        answering(json_response(id=17)) as server,
        open_acme("email", f"{server.url}/", members) as acme,
    ):
        accepted = await acme.send(one)
    assert (accepted.provider_ref, acme.claims) == ("17", 1)
    assert server.requests[0].startswith(b"PUT /a%2Fb ")
    email = body_of(server.requests[0])
    assert email["id"].startswith(str(one.message.notification_id))
    assert (email["to"], email["to_name"], email["subject"]) == ("ada@example.com", "Ada", "Grüße 你好")
    assert (email["cc"], email["bcc"], email["reply_to"]) == (parts.cc, parts.bcc, ["help@example.com"])
    assert email["headers"]["List-Unsubscribe"] == "<https://example.com/u/token>"
    assert email["attachments"] == [
        {"filename": "logo.png", "content_type": "image/png", "content": "iVBORw==", "content_id": "logo"}
    ]
    assert email["sender"] in message_from_string(email["mime"])["From"]


async def test_sms_has_all_its_fields():
    """The plug-in gets the sender of its table and its webhook's address. The timeline shows the parts."""
    members = "def request(self, sms): return Request(self.url, json=vars(sms))"
    one = sms_providers.outbound("Hello")
    async with (
        answering(json_response(id="a1", detail="For 0.04 EUR")) as server,
        open_acme("sms", server.url, members, 'from = { GB = "Shop" }') as acme,
    ):
        accepted = await acme.send(one)
    assert accepted.detail == f"HTTP 200 Sent in {one.content.sms.length}. For 0.04 EUR"
    assert body_of(server.requests[0]) == {
        "id": str(one.message.notification_id),
        "sender": "Shop",
        "to": sms_providers.PHONE,
        "text": "Hello",
        "expires_at": None,
        "webhook_url": f"{sms_providers.PUBLIC_URL}/webhooks/sms/main",
    }


async def test_outcome_gets_the_message_of_its_request():
    """Concurrent sends do not exchange their messages."""
    members = "def outcome(self, response, email): return Accepted(email.to)"
    addresses = [f"user{number}@example.com" for number in range(5)]
    async with answering(http(200)) as server, open_acme("email", server.url, members) as acme:
        results = await asyncio.gather(*(acme.send(outbound(to)) for to in addresses))
    assert [one.provider_ref for one in results] == addresses


@CHANNELS
@pytest.mark.parametrize(
    ("cause", "owner", "evidence"),
    [
        ("recipient", ErrorOwner.RECIPIENT, Evidence.PROVIDER),
        ("gone", ErrorOwner.RECIPIENT, Evidence.PROVIDER),
        ("content", ErrorOwner.CONTENT, Evidence.PROVIDER),
        ("sender", ErrorOwner.CREDENTIAL, Evidence.SENDER),
        ("account", ErrorOwner.CREDENTIAL, Evidence.PROVIDER),
        ("throttle", ErrorOwner.THROTTLE, Evidence.PROVIDER),
        ("outage", ErrorOwner.OUTAGE, Evidence.UNCLEAR),
    ],
)
async def test_cause_overrules_the_status(channel, cause, owner, evidence):
    """Each cause decides who has to act, also in a 200."""
    async with (
        answering(json_response(cause=cause, detail="No")) as server,
        open_acme(channel, server.url) as acme,
    ):
        refused = await acme.refused()
    assert refused == Refused("main", owner, "HTTP 200: No", dead=cause == "gone", evidence=evidence)


@pytest.mark.parametrize(("wait", "expected"), [(None, 9), (-1, 9), (30, 30), (1e9, MAX_WAIT_SECONDS)])
async def test_wait_overrules_retry_after(wait, expected):
    """The plug-in's wait has an upper limit, and its default is the header."""
    response = http(429, json.dumps({"cause": "throttle", "wait": wait}), Retry_After="9")
    async with answering(response) as server, open_acme("email", server.url) as acme:
        assert (await acme.refused()).retry_after == expected


@CHANNELS
@pytest.mark.parametrize(
    ("response", "owner"),
    [
        (http(200, "<html>Sign in</html>"), ErrorOwner.AMBIGUOUS),
        (b"", ErrorOwner.AMBIGUOUS),
        (http(302, Location="/elsewhere"), ErrorOwner.CREDENTIAL),
        (http(401), ErrorOwner.CREDENTIAL),
        (http(503), ErrorOwner.OUTAGE),
    ],
)
async def test_status_decides_without_an_outcome(channel, response, owner):
    """A foreign 2xx and a lost response are unknown outcomes, and no request is repeated or redirected."""
    async with answering(response) as server, open_acme(channel, server.url) as acme:
        assert (await acme.refused()).owner is owner
    assert len(server.requests) == 1


async def test_rejected_copy_does_not_blame_the_user():
    """With copies, Tidings cannot know which address is gone."""
    async with answering(json_response(400, cause="gone")) as server, open_acme("email", server.url) as acme:
        refused = await acme.refused(outbound(parts=EmailParts(cc=["bob@example.com"])))
    assert (refused.owner, refused.dead) == (ErrorOwner.CONTENT, False)


@CHANNELS
@pytest.mark.parametrize(
    ("statement", "detail"),
    [
        ("return Rejected('content', 'No files')", "No files"),
        (
            "raise KeyError(self.api_key)",
            f"`Acme.request` failed (tidings_acme.py, line {LINE}): KeyError: '***'",
        ),
        ("return None", "must return a `Request`"),
        ("return Rejected('spam')", "`Rejected` is not valid"),
        ("return Request('/send')", "The URL must begin"),
        ("return Request(self.url, {'X-Key': None})", "The header 'X-Key'"),
        ("return Request(self.url, {'X-Key': 'a\\nb'})", "The header 'X-Key'"),
        ("return Request(self.url, body='text')", "`body` must be bytes"),
        ("return Request(self.url, json={'a': object()})", "TypeError"),
    ],
)
async def test_message_without_a_request_is_not_claimed(channel, statement, detail):
    """Nothing is sent, the cause is named, and the next provider may try."""
    members = f"def request(self, message): {statement}"
    async with answering(json_response(id=1)) as server, open_acme(channel, server.url, members) as acme:
        refused = await acme.refused()
    assert (refused.owner, refused.elsewhere, acme.claims, server.requests) == (
        ErrorOwner.CONTENT,
        True,
        0,
        [],
    )
    assert detail in refused.detail


@CHANNELS
@pytest.mark.parametrize(
    "statement",
    ["raise KeyError(self.api_key)", "return True", "return Accepted({})", "return Rejected('spam')"],
)
async def test_bug_in_outcome_leaves_the_status_to_decide(channel, statement):
    """A 2xx is an unknown outcome of this message alone. An outage stays an outage."""
    members = f"def outcome(self, response, message): {statement}"
    async with answering(http(200, "Queued")) as server, open_acme(channel, server.url, members) as acme:
        unknown = await acme.refused()
        server.answer = http(503)
        outage = await acme.refused()
    assert (unknown.owner, unknown.provider_wide) == (ErrorOwner.AMBIGUOUS, False)
    assert (outage.owner, outage.provider_wide) == (ErrorOwner.OUTAGE, True)
    assert unknown.detail.startswith("HTTP 200: `Acme.outcome` failed")
    assert unknown.detail.endswith("The response was: Queued")
    assert KEY not in unknown.detail


async def test_basic_login_is_hidden():
    """The encoded login is not a setting, but a response that quotes it does not show it."""
    login = b64encode(f"a:{KEY}".encode()).decode()
    members = f"def request(self, email): return Request(self.url, {{'authorization': 'Basic {login}'}})"
    async with (
        answering(http(401, f"Basic {login}?")) as server,
        open_acme("email", server.url, members) as acme,
    ):
        assert (await acme.refused()).detail == "HTTP 401: Basic ***?"


@CHANNELS
async def test_check_tests_the_credentials(channel):
    """Only the check's own status passes. The result names the package, and hides the key."""
    async with answering(http(204)) as server, open_acme(channel, server.url, CHECK) as acme:
        await acme.provider.ping()
        assert (await acme.provider.probe()).detail == "The key is valid (tidings-acme 1.0)"
        server.answer = http(200, "<html>Sign in</html>")
        assert isinstance(await acme.provider.probe(), Refused)
        server.answer = http(401, f"{KEY} is wrong")
        assert await acme.provider.probe() == Refused("main", ErrorOwner.CREDENTIAL, "HTTP 401: *** is wrong")
    assert all(request.startswith(b"GET /me ") for request in server.requests)


async def test_without_check_only_the_connection_is_tested():
    """Any response passes, and the result says that the key was not tested."""
    async with answering(http(404)) as server, open_acme("email", f"{server.url}/v1") as acme:
        assert "has no `check`" in (await acme.provider.probe()).detail
        server.answer = b""
        assert (await acme.provider.probe()).owner is ErrorOwner.OUTAGE


@CHANNELS
async def test_login_is_shared(channel):
    """Concurrent and later sends use one token."""
    async with (
        answering(json_response(access_token=TOKEN, expires_in=3600)) as logins,
        answering(json_response(id=1)) as api,
        with_login(api, logins, channel) as acme,
    ):
        await asyncio.gather(*(acme.send() for _ in range(3)))
        await acme.send()
    assert tokens_of(api) == [TOKEN] * 4
    [login] = logins.requests
    assert login.endswith(f"secret={KEY}".encode())


async def test_probe_logs_in_again():
    """It notices a deleted secret, although the last token is still valid."""
    async with (
        answering(json_response(access_token=TOKEN, expires_in=3600)) as logins,
        answering(json_response(id=1)) as api,
        with_login(api, logins) as acme,
    ):
        await acme.send()
        logins.answer = http(401, "The secret is not valid")
        assert (await acme.provider.probe()).owner is ErrorOwner.CREDENTIAL


async def test_expired_token_is_renewed():
    """After its lifetime, a token is not used again."""
    async with (
        answering(json_response(access_token=TOKEN, expires_in="0")) as logins,
        answering(json_response(id=1)) as api,
        with_login(api, logins) as acme,
    ):
        await acme.send()
        logins.answer = json_response(access_token="second-token")
        await acme.send()
    assert tokens_of(api) == [TOKEN, "second-token"]


async def test_revoked_token_is_replaced_once():
    """After a 401, the message is sent once more with a new token, which no error shows."""
    async with (
        answering(json_response(access_token=TOKEN, expires_in=3600)) as logins,
        answering(json_response(id=1)) as api,
        with_login(api, logins) as acme,
    ):
        assert isinstance(await acme.send(), ProviderAccepted)
        logins.answer = json_response(access_token="second-token")
        api.answer = http(401, "second-token is revoked")
        assert await acme.refused() == Refused("main", ErrorOwner.CREDENTIAL, "HTTP 401: *** is revoked")
    assert (tokens_of(api), acme.claims) == ([TOKEN, TOKEN, "second-token"], 2)


@pytest.mark.parametrize(
    ("response", "owner", "wait"),
    [
        (http(400, f"invalid_client {KEY}"), ErrorOwner.CREDENTIAL, None),
        (http(429, Retry_After="7"), ErrorOwner.THROTTLE, 7),
        (http(504), ErrorOwner.OUTAGE, None),
        (json_response(token=TOKEN), ErrorOwner.OUTAGE, None),
        (b"", ErrorOwner.OUTAGE, None),
    ],
)
async def test_failed_login_sends_nothing(response, owner, wait):
    """A failed login never blames the message or leaves its outcome unknown. The next send logs in again."""
    async with (
        answering(response) as logins,
        answering(json_response(id=1)) as api,
        with_login(api, logins) as acme,
    ):
        refused = await acme.refused()
        assert (refused.owner, refused.retry_after, acme.claims, api.requests) == (owner, wait, 0, [])
        assert refused.detail.startswith("The login failed")
        assert KEY not in refused.detail
        assert TOKEN not in refused.detail
        assert (await acme.provider.probe()).owner is owner
        logins.answer = json_response(access_token=TOKEN)
        assert isinstance(await acme.send(), ProviderAccepted)
