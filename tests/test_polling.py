"""`eventually` says what a condition saw if it does not hold."""

import asyncio

import pytest

from support.polling import eventually


async def failure_of(condition):
    with pytest.raises(AssertionError) as raised:
        await eventually(condition, within=0)
    return str(raised.value)


async def test_failure_shows_the_variables_of_a_lambda():
    """The message has the condition's place, its source and the variables that it read."""
    arrived = ["first"]
    shown = await failure_of(lambda: len(arrived) == 2)
    assert "test_polling.py:" in shown
    assert "len(arrived) == 2" in shown
    assert "arrived = ['first']" in shown


async def test_failure_shows_what_a_coroutine_read():
    """The message has the local variables, and the results of calls that have no variable."""

    async def read_status():
        await asyncio.sleep(0)
        return "queued"

    async def is_sent():
        attempts = 3
        return await read_status() == "sent" and attempts == 1

    shown = await failure_of(is_sent)
    assert "attempts = 3" in shown
    assert "read_status() returned 'queued'" in shown


async def test_failure_shortens_long_values():
    """A large value does not fill the report."""
    body = "x" * 100_000
    assert len(await failure_of(lambda: not body)) < 2_000
