"""The applications in `examples`, started as a copy outside the repository."""

import asyncio
import re
import secrets
import shutil
import sys
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import asyncpg
import httpx
import jwt
import pytest

from docs.markdown import ROOT
from support.commands import run_command
from support.digests import close_digest
from support.polling import eventually
from support.ports import free_port
from support.stack import Stack
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.journey

PASSWORD = "a long password"
NEWSLETTERS = ("new-products", "special-offers")
LOG_OF_WARNINGS = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"file": {"class": "logging.FileHandler", "filename": "warnings.txt"}},
    "loggers": {"tidings_client": {"handlers": ["file"], "level": "WARNING"}},
}
COMMANDS = {
    "flask": ("-m", "flask", "run", "--port", "{port}"),
    "fastapi": ("-m", "uvicorn", "app:app", "--port", "{port}"),
    "django": ("manage.py", "runserver", "--noreload", "{port}"),
}


@asynccontextmanager
async def running(name: str, folder: Path, stack: Stack) -> AsyncIterator[httpx.AsyncClient]:
    """A copy of an application on a free port, configured as each page says."""
    shutil.copytree(ROOT / "examples" / name, folder, dirs_exist_ok=True)
    if name == "django":
        with (folder / "shop" / "settings.py").open("a") as settings:
            settings.write(f"LOGGING = {LOG_OF_WARNINGS}\n")
        await _manage(folder, stack, "migrate")
        await _manage(folder, stack, "create_newsletters")
        # Other tests share the installation, and may have an account with the id 1.
        first = f"from django.contrib.auth.models import User; User.objects.create(pk={secrets.randbits(48)})"
        await _manage(folder, stack, "shell", "-c", first)
    port = free_port()
    process = await _start(folder, stack, [word.format(port=port) for word in COMMANDS[name]])
    try:
        async with httpx.AsyncClient(base_url=f"http://127.0.0.1:{port}", timeout=TIMEOUT) as http:
            await eventually(lambda: _answers(process, http))
            yield http
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


async def _start(folder: Path, stack: Stack, arguments: Sequence[str]) -> asyncio.subprocess.Process:
    with (folder / "shown.txt").open("ab") as shown:
        return await asyncio.create_subprocess_exec(
            sys.executable, *arguments, cwd=folder, env=stack.client_variables, stdout=shown, stderr=shown
        )


async def _manage(folder: Path, stack: Stack, *arguments: str) -> None:
    process = await _start(folder, stack, ("manage.py", *arguments))
    assert await process.wait() == 0, (folder / "shown.txt").read_text()


async def _answers(process: asyncio.subprocess.Process, http: httpx.AsyncClient) -> bool:
    assert process.returncode is None, "the application ended; shown.txt in its folder says why"
    try:
        return (await http.get("/")).is_success
    except httpx.TransportError:
        return False


async def email_to(stack: Stack, address: str, subject: str) -> str:
    """The text of an email in the inbox, once it is there."""
    found: list[str] = []

    async def is_there() -> bool:
        found[:] = [str(one["text"]) for one in await stack.inbox(address) if subject in one["subject"]]
        return bool(found)

    await eventually(is_there)
    return found[0]


async def lists_of(stack: Stack, user_id: str) -> list[str]:
    return (await stack.http.get(f"{stack.gateway}/v1/users/{user_id}/export")).json()["audiences"]


async def is_erased(stack: Stack, address: str) -> bool:
    return not (await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})).json()["users"]


async def _titles_at_bell(stack: Stack, token: str) -> list[str]:
    answer = await stack.http.get(f"{stack.gateway}/v1/inbox", headers={"Authorization": f"Bearer {token}"})
    return [item["title"] for item in answer.json()["items"]]


async def _is_welcomed(stack: Stack, token: str) -> bool:
    return await _titles_at_bell(stack, token) == ["Welcome, Ada"]


async def _leave_private_message(stack: Stack, address: str) -> None:
    """Give the owner of an address a message, which a customer who only claims the address must not see."""
    private = {
        "request_id": address,
        "channel": "inbox",
        "category": "general",
        "content": {"inbox": {"title": "Private"}},
    }
    accepted = await stack.http.post(f"{stack.gateway}/v1/notifications", json=private | {"to": address})
    await stack.wait_settled(accepted.json()["id"])


async def _submit(http: httpx.AsyncClient, path: str, **fields: str) -> int:
    """Send a form of the Django shop, and return the status."""
    answer = await http.post(path, data=fields | {"csrfmiddlewaretoken": http.cookies["csrftoken"]})
    return answer.status_code


async def _read_link(stack: Stack, address: str) -> str:
    return re.search(r"http\S+/confirm\?\S+", await email_to(stack, address, "Confirm"))[0]


async def _send_newsletters(folder: Path, stack: Stack, *addresses: str) -> list[tuple[str, str]]:
    """Send an issue of each newsletter, and return which of the addresses got which newsletter."""
    issue = secrets.token_hex(4)
    for name in NEWSLETTERS:
        await _manage(folder, stack, "send_newsletter", name, f"{name} {issue}", "News")
        broadcast = (folder / "shown.txt").read_text().split()[-1]

        async def is_finished(broadcast: str = broadcast) -> bool:
            found = await stack.http.get(f"{stack.gateway}/v1/broadcasts/{broadcast}")
            return found.json()["status"] == "finished"

        await eventually(is_finished)
    return [
        (address, one["subject"].split()[0])
        for address in addresses
        for one in reversed(await stack.inbox(address))
        if issue in one["subject"]
    ]


async def _delete_account(http: httpx.AsyncClient, stack: Stack, address: str) -> None:
    # An erasure warns if it stops a notification, and an email arrives before its state is stored.
    for user in (await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})).json()[
        "users"
    ]:
        found = await stack.http.get(f"{stack.gateway}/v1/notifications", params={"user_id": user["id"]})
        for notification in found.json()["notifications"]:
            await stack.wait_settled(notification["id"])
    assert await _submit(http, "/delete-account") == 302
    await email_to(stack, address, "Goodbye")
    await eventually(lambda: is_erased(stack, address))


def _owner_of(token: str) -> str:
    return str(jwt.decode(token, options={"verify_signature": False})["sub"])


async def _discuss(http: httpx.AsyncClient, stack: Stack, folder: Path, address: str) -> None:
    """Ada, who is signed in, gets one email about Bo's comments, and none after she mutes the product."""
    assert await (await _start(folder, stack, ("app.py",))).wait() == 0
    pushed = await run_command(
        "templates", "push", "--folder", f"{folder}/templates", env=stack.client_variables
    )
    assert pushed[0] == 0, pushed
    product = secrets.token_hex(4)
    path = f"/products/{product}"

    async def told(author: httpx.AsyncClient, text: str) -> int:
        return (await author.post(f"{path}/comments", json={"text": text})).json()["told"]

    async with httpx.AsyncClient(base_url=http.base_url, timeout=TIMEOUT) as bo:
        await bo.post("/signup", json={"email": f"bo-{address}", "name": "Bo"})
        assert [await told(http, "Does it drip?"), await told(bo, "No."), await told(bo, "Never.")] == [
            0,
            1,
            1,
        ]
        query = {"topic": f"product:{product}", "channel": "email"}
        found = (await stack.http.get(f"{stack.gateway}/v1/notifications", params=query)).json()
        async with asyncpg.create_pool(stack.ready["database"], min_size=1) as database:
            await close_digest(database, found["notifications"][0]["id"])
        digest = await email_to(stack, address, f"2 new comments on the {product}")
        assert digest.splitlines()[:2] == ["Bo: No.", "Bo: Never."]
        await http.post(f"{path}/mute")
        assert [await told(http, "Thanks."), await told(bo, "You are welcome.")] == [1, 0]
        await http.post(f"{path}/follow")
        assert await told(bo, "Welcome back.") == 1
    await run_command("cancel", "--topic", f"product:{product}", env=stack.client_variables)


@pytest.mark.parametrize("name", ["flask", "fastapi"])
async def test_example_application(stack: Stack, name: str, tmp_path: Path) -> None:
    """New customers are welcomed by email and at the bell. FastAPI also has comments."""
    form = "json" if name == "fastapi" else "data"
    address = f"{secrets.token_hex(6)}@example.com"
    async with running(name, tmp_path, stack) as http:
        assert (await http.get("/inbox-token")).status_code == 401
        await _leave_private_message(stack, address)
        ada = {"email": address, "name": "Ada"}
        answer = await http.post("/signup", **{form: ada})
        assert answer.status_code == 201, answer.text
        assert "Ada" in await email_to(stack, address, "Welcome")
        assert "/inbox/tidings-inbox.js" in (await http.get("/")).text
        token = (await http.get("/inbox-token")).json()["access_token"]
        await eventually(lambda: _is_welcomed(stack, token))
        if name == "fastapi":
            await _discuss(http, stack, tmp_path, address)
        http.cookies.clear()
        await http.post("/signup", **{form: ada})
        other = (await http.get("/inbox-token")).json()["access_token"]
        assert _owner_of(other) != _owner_of(token), "an address opens the inbox of another customer"
        answer = await http.post("/signup", **{form: ada | {"email": "nobody"}})
        assert answer.status_code == 422


async def test_django_example(stack: Stack, tmp_path: Path) -> None:
    """A customer signs up, joins two newsletters, leaves one, moves, is erased and returns."""
    address = f"{secrets.token_hex(6)}@example.com"
    new_address = f"new-{address}"
    products, offers = NEWSLETTERS
    await _leave_private_message(stack, address)
    async with running("django", tmp_path, stack) as http:
        assert (await http.get("/inbox-token")).status_code == 401
        assert await _submit(http, "/signup", email=address, name="Ada", password=PASSWORD) == 302
        assert "/inbox/tidings-inbox.js" in (await http.get("/")).text
        token = (await http.get("/inbox-token")).json()["access_token"]
        assert await _titles_at_bell(stack, token) == []
        assert await _submit(http, f"/subscribe/{products}") == 403

        link = await _read_link(stack, address)
        async with httpx.AsyncClient(timeout=TIMEOUT) as scanner:
            assert (await scanner.get(link)).headers["location"].startswith("/accounts/login/")
        assert (await http.get(link)).headers["location"] == "/"
        assert "Ada" in await email_to(stack, address, "Welcome")

        async def has_both_messages() -> bool:
            return sorted(await _titles_at_bell(stack, token)) == ["Private", "Welcome, Ada"]

        await eventually(has_both_messages)
        for name in NEWSLETTERS:
            assert await _submit(http, f"/subscribe/{name}") == 302
        assert await _send_newsletters(tmp_path, stack, address) == [(address, products), (address, offers)]
        assert await _submit(http, f"/unsubscribe/{offers}") == 302

        assert await _submit(http, "/change-address", email=new_address) == 302
        new_link = await _read_link(stack, new_address)
        assert not await is_erased(stack, address), "the address has changed before it was confirmed"
        assert (await http.get(new_link)).status_code == 302
        assert (await http.get(link)).status_code == 403
        assert await _send_newsletters(tmp_path, stack, address, new_address) == [(new_address, products)]

        assert await _submit(http, "/accounts/password_reset/", email=new_address) == 302
        assert "/accounts/reset/" in await email_to(stack, new_address, "Password reset")
        assert await _submit(http, "/change-address", email=f"unopened-{address}") == 302
        await _read_link(stack, f"unopened-{address}")

        await _delete_account(http, stack, new_address)
        assert await is_erased(stack, f"unopened-{address}")
        assert (await http.get("/inbox-token")).status_code == 401

        await stack.clear()
        assert await _submit(http, "/signup", email=new_address, name="Ada", password=PASSWORD) == 302
        assert (await http.get(await _read_link(stack, new_address))).status_code == 302
        for name in NEWSLETTERS:
            assert await _submit(http, f"/subscribe/{name}") == 302
        received = await _send_newsletters(tmp_path, stack, new_address)
        assert received == [(new_address, products), (new_address, offers)]
    assert (tmp_path / "warnings.txt").read_text() == ""


async def test_django_example_deletes_unconfirmed_accounts(stack: Stack, tmp_path: Path) -> None:
    """Nothing is left at the address, also if Tidings no longer has the account."""
    async with running("django", tmp_path, stack) as http:
        for is_second_try in (False, True):
            address = f"{secrets.token_hex(6)}@example.com"
            assert await _submit(http, "/signup", email=address, name="Ada", password=PASSWORD) == 302
            await email_to(stack, address, "Confirm")
            if is_second_try:
                found = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})
                erasure = {"external_id": found.json()["users"][0]["external_id"]}
                (await stack.http.post(f"{stack.gateway}/v1/users/erase", json=erasure)).raise_for_status()
            await _delete_account(http, stack, address)
    assert (tmp_path / "warnings.txt").read_text() == ""
