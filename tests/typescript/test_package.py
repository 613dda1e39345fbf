"""The npm package `tidings-client` without a gateway. Its own tests are in clients/typescript/test."""

import json
from base64 import b64encode
from pathlib import Path

import pytest

from chat.providers.posting import ACCEPTED, SECRET, Poster
from support.answering import answering
from support.npm import NODE, run
from tidings.kit.ids import now
from tidings.kit.security.standard_webhooks import signed_headers
from typescript.package import DENO, PACKAGE, TSC, build, page_blocks, write_project

pytestmark = pytest.mark.expensive

TESTS = sorted(str(path) for path in (PACKAGE / "test").glob("*.test.[jt]s"))


@pytest.mark.parametrize(
    "runtime",
    [
        pytest.param((NODE, "--test", "--test-isolation=none"), id="node"),
        pytest.param((DENO, "test", "--no-check", "--no-lock", "--allow-read", "--allow-env"), id="deno"),
    ],
)
def test_own_tests(runtime: tuple[object, ...]) -> None:
    """Requests, retries, settings, callbacks and the test double work in each runtime."""
    build()
    assert TESTS
    run(PACKAGE, *runtime, *TESTS, DENO_NO_UPDATE_CHECK="1")


def test_examples_compile(tmp_path: Path) -> None:
    """The examples of the TypeScript pages compile strictly, and so does a module with `require`."""
    program = write_project(tmp_path)
    old = tmp_path / "old.cts"
    old.write_text(
        'import { tidings } from "tidings-client";\ntidings.read("").then((one) => one.id.length);'
    )
    options = ("--noEmit", "--strict", "--skipLibCheck", "--module", "node16", "--lib", "es2022,webworker")
    run(tmp_path, *TSC, *options, program, old)


def test_signature_of_the_gateway(tmp_path: Path) -> None:
    """The page's route takes a callback that the gateway has signed, and responds with 401 to another."""
    route = next(block.text for block in page_blocks() if "function POST" in block.text)
    secret = f"whsec_{b64encode(b'secret' * 5).decode()}"
    body = '{"type": "notification.bounced", "data": {"recipient": {"address": "jörg@example.com"}}}'
    request = {"method": "POST", "headers": signed_headers("e1", now(), body.encode(), [secret])}
    calls = f"""
        for (const body of {json.dumps([body, "{}"])}) {{
          const request = new Request("https://shop.test", {{ ...{json.dumps(request)}, body }});
          console.log((await POST(request)).status);
        }}"""
    program = write_project(tmp_path)
    program.write_text(route + calls, "utf-8")
    printed = run(tmp_path, NODE, program, TIDINGS_CALLBACK_SECRET=secret, NO_COLOR="1").stdout
    assert printed.split() == ["e1", "notification.bounced", "jörg@example.com", "204", "401"]


async def test_chat_message_of_a_webhook(tmp_path: Path) -> None:
    """The package verifies a chat message that the provider `webhook` has posted."""
    async with answering(ACCEPTED) as server:
        poster = Poster(server.url)
        await poster.send(poster.message("webhook", title="Zoë 👋"))
    head, _, body = server.requests[0].decode().partition("\r\n\r\n")
    request = {"body": body, "headers": dict(line.split(": ", 1) for line in head.split("\r\n")[1:])}
    program = write_project(tmp_path)
    source = f"""import {{ verifyCallback }} from "tidings-client";
        const event = await verifyCallback({json.dumps(request)}, "{SECRET}");
        if (event.type === "chat.message") console.log(event.data.title);"""
    program.write_text(source, "utf-8")
    assert run(tmp_path, NODE, program, NO_COLOR="1").stdout.strip() == "Zoë 👋"


def test_no_dependencies() -> None:
    """The package needs no other, and its lock file names no registry."""
    assert "dependencies" not in json.loads((PACKAGE / "package.json").read_text("utf-8"))
    assert '"resolved"' not in (PACKAGE / "package-lock.json").read_text("utf-8")
