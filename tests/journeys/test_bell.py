"""The page with a bell, whose address `make up` prints."""

import httpx
import pytest

from support.polling import eventually
from support.stack import Stack

pytestmark = pytest.mark.journey


@pytest.mark.up
async def test_bell_page_rings(stack: Stack) -> None:
    """The button sends a message to the inbox that the page shows, and an email if it is not seen."""
    page = f"{stack.simulator}/bell/"
    assert page in stack.output
    shown = await stack.http.get(page)
    module = f"{stack.gateway}/inbox/tidings-inbox.js"
    assert f'src="{module}"' in shown.text
    assert httpx.URL(module).host in shown.headers["content-security-policy"]
    assert (await stack.http.get(module)).headers["access-control-allow-origin"] == "*"
    token = (await stack.http.get(f"{page}token")).json()["access_token"]
    title = "Your table is ready"
    answer = await stack.http.post(f"{page}ring", json={"title": title, "email": True})
    assert answer.status_code == 202, answer.text

    async def has_arrived() -> bool:
        headers = {"Authorization": f"Bearer {token}"}
        inbox = (await stack.http.get(f"{stack.gateway}/v1/inbox", headers=headers)).json()
        return any(item["title"] == title for item in inbox["items"])

    await eventually(has_arrived)
    (fallback,) = answer.json()["others"]
    assert (await stack.notification(fallback["id"]))["channel"] == "email"
