"""`tidings up` with an application's outbox."""

import json

import asyncpg
import pytest

from support.commands import folder_for_homes
from support.polling import eventually
from support.servers import create_database
from support.stack import Stack, default_stack
from tidings.outbox.table import table_sql

pytestmark = pytest.mark.journey


async def is_repeated(stack, row, key):
    """Whether this API key has used the row's `request_id`. Another request with it is then rejected."""
    body, headers = stack.request(request_id=f"outbox-{row}"), {"Authorization": f"Bearer {key}"}
    answer = await stack.http.post(f"{stack.gateway}/v1/notifications", json=body, headers=headers)
    return answer.json().get("code") == "idempotency_key_reused"


async def test_up_sends_the_outbox(postgres_admin_url):
    """With the database alone, `up` runs the relay with the key that it prints, and the doctor watches it."""
    url = await create_database(postgres_admin_url)
    request = {"to": {"external_id": "17", "email": "outbox@example.com"}, "channel": "email"}
    request["category"] = "transactional"
    request["content"] = {"email": {"subject": "Hello", "text": "Hello"}}
    async with asyncpg.create_pool(url, min_size=1, max_size=1) as shop:
        await shop.execute(table_sql())
        await shop.execute("insert into tidings_outbox (request) values ($1)", json.dumps(request))
        async with default_stack(TIDINGS_OUTBOX_DATABASE_URL=url) as stack:
            await eventually(lambda: stack.inbox("outbox@example.com"))
            row = await shop.fetchval("select id from tidings_outbox")
            assert await is_repeated(stack, row, stack.ready["api_key"])
            assert stack.ready["services"]["outbox"]["url"] in stack.output
            metrics = f"{stack.gateway}/metrics"

            async def is_watched():
                return 'tidings_service_answers{service="outbox"} 1.0' in (await stack.http.get(metrics)).text

            await eventually(is_watched)


@pytest.mark.long
async def test_folder_keeps_the_key_of_its_relay(postgres_admin_url):
    """A relay that has its own key keeps it, so a row that is under way is not sent twice."""
    url = await create_database(postgres_admin_url)
    new_key = {"name": "outbox", "scopes": ["notifications:write", "notifications:read", "users:write"]}
    async with asyncpg.create_pool(url, min_size=1, max_size=1) as shop:
        await shop.execute(table_sql())
        with folder_for_homes() as folder:
            stack = await Stack.start(folder / "home")
            try:
                key = (await stack.http.post(f"{stack.gateway}/v1/api-keys", json=new_key)).json()["key"]
                request = stack.request()
                del request["request_id"]
                row = await shop.fetchval(
                    "insert into tidings_outbox (request) values ($1) returning id", json.dumps(request)
                )
                first = await stack.http.post(
                    f"{stack.gateway}/v1/notifications",
                    json={**request, "request_id": f"outbox-{row}"},
                    headers={"Authorization": f"Bearer {key}"},
                )
            finally:
                await stack.stop()
            state = stack.home / "state.json"
            state.write_text(json.dumps(json.loads(state.read_text()) | {"outbox_api_key": key}))
            stack.ready_file.unlink(missing_ok=True)
            stack = await Stack.start(stack.home, env={"TIDINGS_OUTBOX_DATABASE_URL": url})
            try:
                query = "select notification_id::text from tidings_outbox"
                await eventually(lambda: shop.fetchval(query))
                assert await shop.fetchval(query) == first.json()["id"]
            finally:
                await stack.stop()
