"""The entry points. Each one sends a call, or raises `Refused` or `DoesNotApply`."""

import asyncio
import json
import os
import shutil
import smtplib
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from email.message import EmailMessage
from functools import partial
from pathlib import Path
from typing import Any

import msgspec

import tidings_client
from rules.entry_points.calls import (
    FOLLOWERS,
    Call,
    DoesNotApply,
    Refused,
    as_email,
    as_fields,
    as_json,
    for_javascript,
)
from rules.relays import through_outbox
from rules.system import System
from support.commands import run_command
from support.npm import NODE
from tidings.client import RemoteProblem, Tidings
from tidings.contracts.batches import BatchDefaults, NewBatch
from tidings.contracts.notifications import FOLLOWERS as TYPED_FOLLOWERS
from tidings.contracts.notifications import NewNotification
from tidings_client.testing import fake_tidings
from typescript.package import install

EntryPoint = Callable[[Call], Awaitable[None]]
Program = Callable[[object], Awaitable[dict[str, Any]]]
HERE = Path(__file__).parent
SINGLE, BATCH = "/v1/notifications", "/v1/notifications/batch"
EMAIL_ENTRY_POINTS = ("Django", "Django's outbox", "SMTP")


@asynccontextmanager
async def open_entry_points(system: System, folder: Path) -> AsyncIterator[dict[str, EntryPoint]]:
    """All entry points by name. The programs that use them run in the block."""
    url, key = system.stack.gateway, system.keys["live"]
    settings = {"TIDINGS_URL": url, "TIDINGS_API_KEY": key, "TIDINGS_PATIENCE": "60"}
    install(folder)
    script = shutil.copy(HERE / "program.mjs", folder)
    async with AsyncExitStack() as stack:
        enter = stack.enter_async_context
        node = await enter(_running([NODE, script], settings))
        node_double = await enter(_running([NODE, script, "double"], {}))
        site = await enter(_running([sys.executable, "-P", HERE / "django_site.py"], settings))
        client = tidings_client.Tidings(url, key, patience=60)
        stack.callback(client.close)
        yield {
            "HTTP": partial(_http, system),
            "batch": partial(_batch, system),
            "all_or_nothing": partial(_batch, system, all_or_nothing=True),
            "dry run": partial(_after_dry_run, system),
            "tidings.client": partial(_whole_client, await enter(Tidings(url, key, seconds=60))),
            "tidings_client": lambda call: asyncio.to_thread(_python, client, call),
            "Python's double": partial(_python_double, system, client),
            "TypeScript": lambda call: node(for_javascript(call)),
            "TypeScript's call": partial(_typescript_call, node),
            "TypeScript's double": partial(_typescript_double, system, node_double),
            "command line": partial(_command_line, settings),
            "Django": lambda call: site({"backend": "EmailBackend", "email": as_email(call)}),
            "Django's outbox": lambda call: site({"backend": "OutboxEmailBackend", "email": as_email(call)}),
            "SMTP": lambda call: asyncio.to_thread(_smtp, system, as_email(call)),
            "outbox": partial(_outbox, system),
        }


@asynccontextmanager
async def _running(command: list[object], settings: dict[str, str]) -> AsyncIterator[Program]:
    """A program that responds to each line of JSON with another."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        *command, env=os.environ | settings, stdin=pipe, stdout=pipe
    )

    async def ask(question: object) -> dict[str, Any]:
        process.stdin.write(json.dumps(question).encode() + b"\n")
        result = json.loads(await process.stdout.readline() or '{"ended": true}')
        assert "ended" not in result, "The program has ended. Its error is in the output of the test"
        if "refused" in result:
            raise Refused(result["refused"])
        return result

    try:
        yield ask
    finally:
        await process.communicate(b"")


async def _post(system: System, path: str, body: dict[str, Any]) -> dict[str, Any]:
    headers = {"Authorization": f"Bearer {system.keys['live']}", "Content-Type": "application/json"}
    if "request_id" not in body:
        headers["Idempotency-Key"] = f"request-{next(system.numbers)}"
    async with system.http.post(system.stack.gateway + path, data=as_json(body), headers=headers) as response:
        text = await response.text()
    assert response.status < 500, text
    if not response.ok:
        raise Refused(text)
    return json.loads(text)


async def _http(system: System, call: Call) -> None:
    await _post(system, SINGLE, as_fields(call.single))


async def _batch(system: System, call: Call, **mode: bool) -> None:
    result = await _post(system, BATCH, call.batch() | mode)
    if call.defaults is None and result["refused"]:
        raise Refused(result["items"][0]["problem"])


async def _after_dry_run(system: System, call: Call) -> None:
    """Sends only what the dry run expects to be sent. So what arrives shows what it expected."""
    if call.defaults is not None:
        batch = call.batch()
        expected = (await _post(system, f"{BATCH}?dry_run=true", batch))["items"]
        items = [batch["notifications"][one["index"]] for one in expected if one["would"] == "send"]
        if items:
            assert (await _post(system, BATCH, batch | {"notifications": items}))["refused"] == 0
        return
    request = as_fields(call.single)
    expected = await _post(system, f"{SINGLE}?dry_run=true", request)
    if expected["code"]:
        raise Refused(expected["detail"])
    if expected["would"] == "send":
        accepted = await _post(system, SINGLE, request)
        assert accepted.get("recipients") == expected["recipients"]
        assert accepted.get("warnings", []) == expected["warnings"]


async def _whole_client(client: Tidings, call: Call) -> None:
    def typed(kind: type, fields: dict[str, Any]) -> Any:
        """The fields as keyword arguments. `variables` and None stay as the caller has them."""
        types, values = {one.name: one.type for one in msgspec.structs.fields(kind)}, dict(fields)
        for name, one in fields.items():
            if name == "to" and one == FOLLOWERS:
                values[name] = TYPED_FOLLOWERS
            elif one is not None and name != "variables":
                written = {"external_id": one} if name == "to" and isinstance(one, int) else one
                values[name] = msgspec.convert(_with_ids_as_text(written), types[name])
        return kind(**values)

    try:
        if call.defaults is None:
            await client.notifications.send(typed(NewNotification, as_fields(call.single)))
        else:
            batch = call.batch()
            items = [typed(NewNotification, one) for one in batch["notifications"]]
            defaults = typed(BatchDefaults, batch["defaults"])
            await client.notifications.send_batch(NewBatch(notifications=items, defaults=defaults))
    except RemoteProblem as problem:
        raise Refused(problem) from problem


def _with_ids_as_text(value: object) -> object:
    """The types of `tidings.client` have own ids only as texts, and these tests have no other numbers."""
    if isinstance(value, dict):
        return {name: _with_ids_as_text(one) for name, one in value.items()}
    if isinstance(value, list):
        return [_with_ids_as_text(one) for one in value]
    return str(value) if type(value) is int else value


def _python(client: tidings_client.Tidings, call: Call) -> None:
    try:
        if call.defaults is not None:
            client.send_many(call.items, **call.defaults)
        elif call.single.get("to") == FOLLOWERS:
            options = {name: value for name, value in call.single.items() if name != "to"}
            client.send_to_followers(options.pop("topic"), **options)
        else:
            client.send(**{"to": None} | call.single)
    except tidings_client.Refused as refusal:
        raise Refused(refusal) from refusal


async def _python_double(system: System, client: tidings_client.Tidings, call: Call) -> None:
    with fake_tidings() as fake:
        _python(client, call)
    await _send_recorded(system, fake.sent)


async def _typescript_double(system: System, node: Program, call: Call) -> None:
    await _send_recorded(system, (await node(for_javascript(call)))["sent"])


async def _send_recorded(system: System, sent: list[dict[str, Any]]) -> None:
    """A double is right if the gateway accepts what it has recorded, and the right emails arrive."""
    for one in sent:
        try:
            await _post(system, SINGLE, {name: value for name, value in one.items() if name != "id"})
        except Refused as refusal:
            message = f"The double accepts what the gateway refuses: {refusal}"
            raise AssertionError(message) from refusal


async def _typescript_call(node: Program, call: Call) -> None:
    is_single = call.defaults is None
    (body,) = for_javascript(Call((as_fields(call.single) if is_single else call.batch(),)))["items"]
    await node({"operation": f"POST {SINGLE if is_single else BATCH}", "body": body})


async def _command_line(settings: dict[str, str], call: Call) -> None:
    options, words = dict(call.single), ["send"]
    if "email" in options:
        raise DoesNotApply("it has no options for copies and files")
    to = options.pop("to", [])
    for one in to if isinstance(to, list) else [to]:
        if one == FOLLOWERS:
            words += ["--followers"]
        elif not isinstance(one, dict):
            words += ["--to", "" if one is None else str(one)]
        elif one.keys() == {"external_id"}:
            words += ["--external-id", str(one["external_id"])]
        else:
            raise DoesNotApply("it has no options for the details of a user")
    for name, value in options.items():
        option = "--" + name.removesuffix("_id" * (name == "user_id")).replace("_", "-")
        if isinstance(value, bool):
            words.append(option if value else option.replace("--", "--not-"))
        else:
            words += [option, as_json(value) if name == "variables" else str(value)]
    code, output = await run_command(*words, env=settings)
    if code:
        raise Refused(output)


def _smtp(system: System, email: dict[str, Any]) -> None:
    message = EmailMessage()
    message["From"], message["Subject"] = email["from"], email["subject"]
    headers = {"To": ", ".join(email["to"]), "Cc": ", ".join(email["cc"])}
    for name, value in email["options"].items():
        headers["Idempotency-Key" if name == "request_id" else f"X-Tidings-{name}"] = str(value).lower()
    for name, value in headers.items():
        if value:
            message[name] = value
    try:
        message.set_content(email["text"])
    except UnicodeError as error:
        raise DoesNotApply("its texts are bytes, which cannot contain half a character") from error
    for name, text in email["files"].items():
        message.add_attachment(text, filename=name)
    with smtplib.SMTP(system.stack.ready["intake"]["smtp"], local_hostname="app") as server:
        server.login("any", system.keys["live"])
        try:
            server.send_message(message, to_addrs=[*email["to"], *email["cc"], *email["bcc"]])
        except (smtplib.SMTPDataError, smtplib.SMTPRecipientsRefused) as refusal:
            raise Refused(refusal) from refusal


async def _outbox(system: System, call: Call) -> None:
    request = as_json(as_fields(call.single))
    if "\\ud83d" in request:
        raise DoesNotApply("PostgreSQL refuses half a character in `jsonb`")
    if "request_id" in call.single:
        raise DoesNotApply("the id of the row is its key")
    row = await through_outbox(system, "live", request)
    if row["notification_id"] is None:
        raise Refused(row["problem"])
