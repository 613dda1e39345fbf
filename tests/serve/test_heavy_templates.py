"""The subprocesses for heavy templates fit into the one container, and their deaths lose no notification."""

import asyncio
from contextlib import suppress

import psutil
import pytest

from support.hosted import served_stack
from support.polling import eventually
from tidings.kit.subprocesses.pool import MAX_ATTEMPTS

pytestmark = pytest.mark.expensive

HEAVY = "{% macro line(text) %}- {{ text }}{% endmacro %}{{ line(text) }}"
FORMS = {
    "email": {"subject": "A new comment", "text": HEAVY},
    "inbox": {"title": "A new comment", "body": HEAVY},
}
COMMENT = {"template_id": "comment", "variables": {"text": "Looks good"}}


@pytest.fixture(scope="module")
async def stack():
    async with served_stack() as stack:
        template = {"id": "comment", "category": "transactional", "content": {"en": FORMS}}
        (await stack.http.post(f"{stack.gateway}/v1/templates", json=template)).raise_for_status()
        yield stack


async def assert_comment_arrives(stack, channel="email"):
    notification = await stack.wait_settled(await stack.accept(channel, **COMMENT))
    assert notification["status"] in {"sent", "delivered"}, notification


async def test_all_services_share_one_python(stack):
    """Publishing, the gateway and the channels use forks of one process."""
    await asyncio.gather(*(assert_comment_arrives(stack, channel) for channel in [*FORMS] * 4))
    assert len(psutil.Process(stack.pid).children()) <= 1


async def test_processes_that_are_killed_again_and_again(stack):
    """The gateway accepts the notification unchecked, and its worker tries again later."""
    await assert_comment_arrives(stack)
    killed = set()

    def has_killed_enough():
        for server in psutil.Process(stack.pid).children():
            with suppress(psutil.NoSuchProcess):
                for process in (server, *server.children(recursive=True)):
                    process.kill()
            killed.add(server.pid)
        return len(killed) > 2 * MAX_ATTEMPTS or sending.done()

    sending = asyncio.create_task(assert_comment_arrives(stack))
    await eventually(has_killed_enough)
    await sending
