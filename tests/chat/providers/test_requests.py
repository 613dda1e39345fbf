"""The requests of all chat providers: where they may go, what stays secret, and how they are signed."""

import json
from dataclasses import replace
from urllib.parse import quote, unquote

import pytest
from msgspec import structs
from standardwebhooks import Webhook

from chat.providers.posting import ACCEPTED, PATH, PROVIDERS, SECRET, TOKEN, Poster, chat, posted
from support.answering import answering, http
from support.documented_answers import AMBIGUOUS, CONTENT, CREDENTIAL, OUTAGE, RECIPIENT
from support.google_discovery import find_faults, read_description
from support.outbound_messages import new_message
from support.ports import free_port
from tidings.contracts.codes import Channel
from tidings.delivery.outcome import ProviderAccepted
from tidings_client import verify_callback

each_provider = pytest.mark.parametrize("provider", PROVIDERS)


@each_provider
@pytest.mark.parametrize("origin", ["http://127.0.0.1", "http://localhost", "https://localhost"])
async def test_private_address_is_not_called(provider, origin):
    """A server on this machine gets no request unless it is listed, and its destination is kept."""
    async with answering(ACCEPTED) as server:
        poster = Poster(server.url.replace("http://127.0.0.1", origin), is_listed=False)
        answer = await poster.send(poster.message(provider))

    assert server.requests == []
    assert (answer.owner, answer.dead) == (CREDENTIAL if provider == "telegram" else RECIPIENT, False)
    assert "TIDINGS_CHAT_HOSTS" in answer.detail
    # Plain text is refused before the name is looked up, so a public address would not help.
    assert ("cannot use http://" in answer.detail) == (
        origin == "http://localhost" and provider != "telegram"
    )


@each_provider
async def test_redirect_is_not_followed(provider):
    """A redirect is a failure, even to a host that is listed."""
    answer, requests = await posted(provider, http(307, Location="/elsewhere"))

    assert len(requests) == 1
    assert answer.detail == "shown: HTTP 307: Redirects are not followed"
    assert not answer.dead
    assert not answer.provider_wide


@each_provider
async def test_timeout_is_an_unknown_outcome(provider):
    """A server that reads the request and stays silent may have posted it, and affects no other."""
    async with answering(None) as server:
        poster = Poster(server.url, seconds=0.1)
        # On a slow machine, the time can run out before there is a connection.
        while (answer := await poster.send(poster.message(provider))).owner is OUTAGE:
            poster.seconds *= 2

    assert (answer.owner, answer.provider_wide) == (AMBIGUOUS, False)


@each_provider
async def test_no_connection_is_an_outage(provider):
    """Without a connection, nothing was sent. Only Telegram has one server for all destinations."""
    poster = Poster(f"http://127.0.0.1:{free_port()}")
    answer = await poster.send(poster.message(provider))

    assert (answer.owner, answer.provider_wide) == (OUTAGE, provider == "telegram")
    assert answer.detail.startswith("shown: ") != answer.provider_wide


@each_provider
async def test_nothing_is_posted_without_a_claim(provider):
    """If the ledger does not allow the send, there is no request."""

    async def deny():
        return False

    async with answering(ACCEPTED) as server:
        poster = Poster(server.url)
        await poster.send(poster.message(provider), deny)

    assert server.requests == []


@each_provider
@pytest.mark.parametrize("echo", [str, unquote, lambda path: quote(path, safe=""), lambda path: path[:27]])
async def test_echoed_url_stays_secret(provider, echo):
    """The detail hides a path that the server quotes, also if it is encoded or cut off."""
    path = f"/bot{TOKEN}/sendMessage" if provider == "telegram" else PATH
    answer, _ = await posted(provider, http(404, f"Cannot POST {echo(path)}"))

    assert answer.detail.startswith("shown: HTTP 404: Cannot POST ")
    for piece in ("T0A1B2C3", "Zk8vQ2mX", "n5Hs", "Jd93KqUe", "123456", "simulator"):
        assert piece not in answer.detail


async def answer_about_secrets(provider, response, path=("variables", "code")):
    async with answering(response) as server:
        poster = Poster(server.url)
        message = new_message(Channel.CHAT, secrets=[list(path)])
        return await poster.send(replace(poster.message(provider), message=message))


@each_provider
@pytest.mark.parametrize("path", [("variables", "code"), ("content", "chat")])
@pytest.mark.parametrize("status", [200, 400, 410, 429])
async def test_quoted_request_is_not_kept(provider, path, status):
    """If a message has secrets, its answer contains no text of the server, which may quote them escaped."""
    _, [request] = await posted(provider, title="ZQ_77*81<x @ZQ\\ &ZQ")
    quoted = json.dumps(request)
    error = {"code": "WorkflowNotFound", "message": quoted}
    body = {"ok": False, "id": quoted, "description": quoted, "message": quoted, "error": error}

    assert "ZQ" in quoted
    assert "ZQ" not in repr(await answer_about_secrets(provider, http(status, json.dumps(body)), path))


async def test_documented_code_is_kept_despite_secrets():
    """A fixed code of the service cannot be a quotation, and still removes its destination."""
    answer = await answer_about_secrets("slack", http(404, "no_service_id"))

    assert (answer.detail, answer.dead) == ("shown: HTTP 404: no_service_id", True)


async def test_title_stays_bold_around_names():
    """In Telegram, the title is bold on both sides of a name, and no two entities overlap."""
    _, [sent] = await posted("telegram", title="Ping @ada about order 7", body="Ask @bob")

    parts = [(one["type"], sent["text"][one["offset"] :][: one["length"]]) for one in sent["entities"]]
    assert parts == [("bold", "Ping "), ("bold", " about order 7"), ("code", "@ada"), ("code", "@bob")]


@each_provider
async def test_long_response_is_only_a_success_for_webhook(provider):
    """A customer's server may respond with a large page, but no chat service does."""
    answer, _ = await posted(provider, http(200, "x" * 100_000))

    assert isinstance(answer, ProviderAccepted) == (provider == "webhook")


async def test_secret_host_is_not_in_errors():
    """If `shown` hides a part of the host, the error of a connection hides it too."""
    poster = Poster(f"http://localhost:{free_port()}")
    message = chat("webhook", poster.url)
    answer = await poster.send(replace(message, target=structs.replace(message.target, shown="…host")))

    assert answer.owner is OUTAGE
    assert "localhost" not in answer.detail


async def test_webhook_is_signed_like_a_callback():
    """Our client and the official library verify each attempt. Only another message has another id."""
    content = {
        "title": "<b>Zoë</b> @everyone",
        "fields": [{"name": "Amount", "value": "€45.00"}],
        "actions": [{"title": "Pay", "link": "https://shop.example/"}],
    }
    async with answering(ACCEPTED) as server:
        poster = Poster(server.url)
        message = poster.message("webhook", **content)
        for one in (message, message, poster.message("webhook", **content)):
            await poster.send(one)

    events = []
    for request in server.requests:
        head, _, body = request.partition(b"\r\n\r\n")
        assert head.startswith(f"POST {PATH} ".encode())
        headers = dict(line.split(": ", 1) for line in head.decode().split("\r\n")[1:])
        assert Webhook(SECRET).verify(body, headers) == json.loads(body)
        events.append(verify_callback(body, headers, SECRET))
    assert events[0] == events[1]
    assert events[0].id != events[2].id
    assert events[0].type == "chat.message"
    assert events[0].data["notification_id"] == str(message.message.notification_id)
    assert events[0].data.items() >= content.items()


async def test_discord_keeps_the_thread():
    """The URL keeps its own parameters, and always asks for v10, the saved message and buttons."""
    async with answering(ACCEPTED) as server:
        await Poster(server.url).send(
            chat("discord", f"{server.url}/api/webhooks/1/a?wait=false&thread_id=5")
        )

    assert server.requests[0].startswith(
        b"POST /api/v10/webhooks/1/a?thread_id=5&wait=true&with_components=true "
    )


async def test_google_chat_keeps_the_thread():
    """The URL keeps its own parameters, except for a `requestId`, which would drop later messages."""
    path = "/v1/spaces/A/messages?key=a&token=b%3D&threadKey=5"
    async with answering(ACCEPTED) as server:
        await Poster(server.url).send(chat("google_chat", f"{server.url}{path}&requestId=fixed"))

    assert server.requests[0].startswith(f"POST {path}&requestId=".encode())
    assert b"fixed" not in server.requests[0]


async def test_google_chat_fits_googles_description():
    """The fields of the message and the added parameter are in Google's discovery document."""
    link = "https://shop.example/7"
    for content in ({}, {"body": "Two\nlines", "link": link, "actions": [{"title": "Pay", "link": link}]}):
        _, [request] = await posted("google_chat", **content)
        assert find_faults("chat", "Message", request) == []
    create = read_description("chat")["resources"]["spaces"]["resources"]["messages"]["methods"]["create"]
    assert (create["request"], create["parameters"]["requestId"]["location"]) == (
        {"$ref": "Message"},
        "query",
    )


async def test_google_chat_has_no_room_for_links():
    """If the links alone are too large, the message fails without a request."""
    link = "https://shop.example/" + "😀" * 1_970
    answer, requests = await posted("google_chat", link=link, actions=[{"title": "Pay", "link": link}] * 3)

    assert (answer.owner, requests) == (CONTENT, [])
    assert "30,000 bytes" in answer.detail


@pytest.mark.parametrize(
    ("provider", "error"),
    [
        ("telegram", {"ok": False, "description": "Bad Request: BUTTON_URL_INVALID"}),
        ("discord", {"code": 50035, "message": "Invalid Form Body", "errors": {"0": {"url": {}}}}),
    ],
)
async def test_rejected_button_is_sent_as_text(provider, error):
    """If the service rejects the link of a button, the message is posted once more, with it as text."""
    actions = [{"title": "Pay", "link": "https://shop.example/pay"}]
    _, [first, second] = await posted(provider, http(400, json.dumps(error)), actions=actions)

    assert '"url"' in json.dumps(first)
    assert '"url"' not in json.dumps(second)
    assert "Pay: " in json.dumps(second)
