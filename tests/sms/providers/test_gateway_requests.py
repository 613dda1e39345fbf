"""The requests that gateways get, and mistakes in their settings."""

import json
from datetime import timedelta
from urllib.parse import parse_qsl, urlsplit

import msgspec
import pytest

from support.answering import answering, http
from support.sms_providers import PHONE, PUBLIC_URL, SECRET, config_of, outbound, sending
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult
from tidings.kit.ids import now
from tidings.sms.providers.gateway.config import GatewayConfig

INJECTION = 'Hi & bye&to=+999 %41 {{to}} "}, {"to": "+999"} \\ €'
LEAST = {"accepted": {"text": "ok"}, "query": {"to": "{{to}}", "text": "{{text}}"}}


def parsed(request: bytes) -> tuple[str, dict[str, str]]:
    """The method, and the parameters of the query and of the form in the body."""
    head, _, body = request.partition(b"\r\n\r\n")
    method, target, _ = head.split(b"\r\n")[0].decode().split(" ")
    return method, {**dict(parse_qsl(urlsplit(target).query)), **dict(parse_qsl(body.decode()))}


async def sent_to(config, one) -> bytes:
    """The request for this text message."""
    async with answering(http(500)) as server:
        async with sending(msgspec.structs.replace(config, url=f"{server.url}/send")) as client:
            await client.refused(one)
            assert client.claims == 1
        [request] = server.requests
    return request


async def test_kannel_request():
    """Kannel gets the parameters of its guide, with the address for the reports about this text message."""
    one = outbound("Καλημέρα & more", expires_at=now() + timedelta(seconds=119))
    method, fields = parsed(await sent_to(config_of("kannel"), one))
    report = urlsplit(fields.pop("dlr-url"))
    assert method == "GET"
    assert fields == {
        "username": "tidings",
        "password": SECRET,
        "to": PHONE,
        "from": "+447700900000",
        "text": "Καλημέρα & more",
        "charset": "UTF-8",
        "coding": "2",
        "validity": "2",
        "dlr-mask": "23",
    }
    assert f"{report.scheme}://{report.netloc}{report.path}" == f"{PUBLIC_URL}/webhooks/sms/main"
    assert f"notification={one.message.notification_id}&" in report.query
    assert report.query.endswith("&status=%d&reason=%A")


@pytest.mark.parametrize(
    ("text", "coding", "code"), [("Hi €", "0", "4869201b65"), ("Hi 😀", "8", "004800690020d83dde00")]
)
async def test_jasmin_request(text, coding, code):
    """Jasmin gets the text in the encoding that it needs, so that one emoji does not double other texts."""
    method, fields = parsed(await sent_to(config_of("jasmin"), outbound(text)))
    assert (method, fields["coding"], fields["hex-content"]) == ("POST", coding, code)
    assert fields["validity-period"] == "4320"


async def test_vonage_request():
    """Vonage gets the key as a login, and the number without its plus sign."""
    request = await sent_to(config_of("vonage"), outbound())
    method, fields = parsed(request)
    assert (method, fields["to"], fields["type"]) == ("POST", PHONE.removeprefix("+"), "text")
    assert b"\r\nAuthorization: Basic " in request


@pytest.mark.parametrize("kind", ["kannel", "vonage"])
async def test_text_cannot_become_a_field(kind):
    """A text with separators and placeholders arrives unchanged, and the number stays the recipient's."""
    _, fields = parsed(await sent_to(config_of(kind), outbound(INJECTION)))
    assert (fields["text"], fields["to"].lstrip("+")) == (INJECTION, PHONE.lstrip("+"))


async def test_json_request():
    """In JSON, placeholders also work in lists and objects, and other values keep their type."""
    fields = {"to": ["{{to}}"], "message": {"text": "{{text}}", "flash": False}, "parts": 3}
    config = GatewayConfig(url="http://127.0.0.1", json=fields, accepted=_accepted())
    request = await sent_to(config, outbound(INJECTION))
    expected = {"to": [PHONE], "message": {"text": INJECTION, "flash": False}, "parts": 3}
    assert json.loads(request.partition(b"\r\n\r\n")[2]) == expected
    assert b"Content-Type: application/json\r\n" in request


async def test_placeholders_in_url():
    """In a URL, the number is encoded as one part of the path, and the query of the URL is kept."""
    config = GatewayConfig(
        url="http://127.0.0.1", query={"text": "{{text}}", "to": "{{to}}"}, accepted=_accepted()
    )
    async with answering(http(500)) as server:
        url = f"{server.url}/phones/{{{{to}}}}/texts?flash=1"
        async with sending(msgspec.structs.replace(config, url=url)) as client:
            await client.refused(outbound("a/b"))
        assert server.requests[0].startswith(b"GET /phones/%2B447900900123/texts?flash=1&text=a%2Fb&to=")


async def test_sender_of_the_country_comes_first():
    """A named sender's number for the country replaces the gateway's own."""
    one = outbound(sender={"GB": "+447900900999", "default": "Shop"})
    _, fields = parsed(await sent_to(config_of("kannel"), one))
    assert fields["from"] == "+447900900999"


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"query": {"to": "{{to}}"}}, "no `{{text}}`"),
        ({"query": {"to": "{{to}}", "text": "{{text}} {{sender}}"}}, "no placeholder `{{sender}}`"),
        ({"accepted": {"status": 200}}, "condition on the body"),
        ({"accepted": {"field": "status"}}, "`field` and `is` belong together"),
        ({"accepted": {"pattern": "("}}, "not a regular expression"),
        ({"accepted": {}}, "set `status`"),
        ({"message_id": {"pattern": "id"}}, "needs a group"),
        ({"message_id": {}}, "either `field` or `pattern`"),
        ({"form": {"coding": "{{coding}}"}}, "needs the field `coding`"),
        ({"form": {"url": "{{report_url}}"}}, "needs the table `reports`"),
        ({"form": {}, "json": {}}, "either `form` or `json`"),
        ({"headers": {"X-To": "{{to}}"}}, "not allowed in `headers`"),
        ({"rejected": {"no_such": {"text": "x"}}}, "unknown field `no_such`"),
        ({"reports": {"secret": "short", "status": "a", "delivered": "b"}}, "length >= 16"),
    ],
    ids=str,
)
def test_mistakes_in_settings(fields, message):
    """A mistake is found when the service starts, and the error says what to do."""
    given = {"kind": "http", "url": "https://sms.example.com", **LEAST, **fields}
    with pytest.raises(msgspec.ValidationError) as caught:
        msgspec.convert(given, GatewayConfig, strict=False)
    assert message in str(caught.value)


async def test_check_url_tests_the_credentials():
    """With `check_url`, a wrong password is found without a text message."""
    async with answering(http(200, "{}")) as server:
        config = config_of("vonage", url=server.url, check_url=f"{server.url}/balance")
        async with sending(config) as client:
            assert isinstance(await client.provider.probe(), ProbeResult)
            await client.provider.ping()
            server.answer = http(401)
            refused = await client.provider.probe()
        assert all(request.startswith(b"GET /balance ") for request in server.requests)
    assert refused.owner is ErrorOwner.CREDENTIAL


async def test_gateway_without_check_url():
    """Without `check_url`, any response shows that the gateway can be reached. No password is sent."""
    async with answering(http(404)) as server, sending(config_of("kannel", url=server.url)) as client:
        proven = await client.provider.probe()
        await client.provider.ping()
        assert SECRET.encode() not in b"".join(server.requests)
    assert "check_url" in proven.detail


@pytest.mark.parametrize("password", [SECRET, "p&ss/wörd +%41"])
async def test_echoed_secrets_are_hidden(password):
    """If a gateway repeats the request in its error, the password does not appear in the timeline."""
    query = {**config_of("kannel").query, "password": password}
    async with answering(http(400)) as server:
        config = config_of("kannel", url=server.url, query=query)
        async with sending(config) as client:
            await client.refused()
            server.answer = http(400, server.requests[0].decode())
            assert "password=***&" in (await client.refused()).detail


async def test_errors_do_not_quote_the_url():
    """If a gateway does not speak HTTP, the timeline shows neither the password nor the text in the URL."""
    async with answering(b"SMPP 3.4 ready\r\n\r\n") as server:
        config = config_of(
            "kannel", url=server.url, query={**config_of("kannel").query, "password": "p&ss/word"}
        )
        async with sending(config) as client:
            refused = await client.refused()
    assert refused.owner is ErrorOwner.AMBIGUOUS
    assert "Bad status line" in refused.detail
    assert "417" not in refused.detail
    assert "word" not in refused.detail


def _accepted():
    return config_of("kannel").accepted
