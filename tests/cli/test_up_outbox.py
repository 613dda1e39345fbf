"""`tidings up` with an application's outbox."""

import json

import asyncpg
import pytest

from support.polling import eventually
from support.servers import create_database
from support.stack import default_stack
from tidings.outbox.table import table_sql

pytestmark = pytest.mark.journey


async def test_up_sends_the_outbox(postgres_admin_url):
    """With the database alone, `up` runs the relay with a key of its own, and the doctor watches it."""
    url = await create_database(postgres_admin_url)
    request = {"to": {"external_id": "17", "email": "outbox@example.com"}, "channel": "email"}
    request["content"] = {"email": {"subject": "Hello", "text": "Hello"}}
    async with asyncpg.create_pool(url, min_size=1, max_size=1) as shop:
        await shop.execute(table_sql())
        await shop.execute("insert into tidings_outbox (request) values ($1)", json.dumps(request))
        async with default_stack(TIDINGS_OUTBOX_DATABASE_URL=url) as stack:
            await eventually(lambda: stack.inbox("outbox@example.com"))
            keys = (await stack.http.get(f"{stack.gateway}/v1/api-keys")).json()["api_keys"]
            scopes = [sorted(one["scopes"]) for one in keys if one["name"] == "outbox"]
            assert scopes == [["notifications:read", "notifications:write", "users:write"]]
            assert stack.ready["services"]["outbox"]["url"] in stack.output
            metrics = f"{stack.gateway}/metrics"

            async def is_watched():
                return 'tidings_service_answers{service="outbox"} 1.0' in (await stack.http.get(metrics)).text

            await eventually(is_watched)
