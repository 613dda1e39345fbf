"""Prepares whole installations, and sends emails through them."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from uuid import uuid4

from deploy.installation import Installation
from simulator.running import Simulator
from support.polling import eventually


@asynccontextmanager
async def prepared(folder: Path, simulator: Simulator, *, rabbitmq: bool) -> AsyncIterator[Installation]:
    """An installation with secrets and roles, whose services do not run yet."""
    folder.mkdir()  # noqa: ASYNC240 - nothing else runs yet
    async with Installation(folder, simulator, rabbitmq=rabbitmq) as installation:
        broker = "" if rabbitmq else "--broker"
        await installation.run(f'tidings init secrets; tidings init database {broker} --database "$ADMIN"')
        yield installation


async def send(installation: Installation, address: str) -> str:
    """Send an email, and return its id."""
    key = (installation.folder / "secrets" / "gateway_bootstrap_api_key").read_text()
    installation.http.headers["Authorization"] = f"Bearer {key}"
    content = {"email": {"subject": uuid4().hex, "text": "It works."}}
    request = {"request_id": uuid4().hex, "to": address, "category": "transactional", "content": content}
    response = await installation.http.post("/v1/notifications", json=request)
    assert response.status_code == 202, response.text
    return response.json()["id"]


async def until_sent(installation: Installation, *ids: str) -> None:
    """Wait until the gateway knows that these notifications were sent."""
    for one in ids:

        async def is_sent(one: str = one) -> bool:
            return (await installation.http.get(f"/v1/notifications/{one}")).json()["status"] == "sent"

        await eventually(is_sent)
