"""The number of emails that a mail server has at a time: it is small, unless the server is slow or silent."""

import asyncio

from tidings.contracts.codes import Priority
from tidings.email.providers.smtp.scheduler import RAISED_AFTER_SECONDS, Request, SmtpScheduler


async def sent(scheduler: SmtpScheduler[None], request: Request[None], seconds: float) -> int:
    """Send an email that the server accepts after some time. Returns how many it had at that moment."""
    await scheduler.enter(request)
    await asyncio.sleep(0)  # all others that may enter do so
    at_once = scheduler.taken
    scheduler.took(request, seconds)
    scheduler.leave(request)
    return at_once


async def most_at_once(scheduler: SmtpScheduler[None], seconds: float) -> int:
    """Send a hundred emails, and return how many the server had at most."""
    sending = [sent(scheduler, Request(Priority.CRITICAL), seconds) for _ in range(100)]
    return max(await asyncio.gather(*sending))


async def test_fast_server_gets_few_emails_at_a_time() -> None:
    """If the server replies immediately, only a few emails can have an unknown outcome, and all are sent."""
    scheduler: SmtpScheduler[None] = SmtpScheduler(50)
    assert await most_at_once(scheduler, 0.0) < 10
    assert scheduler.taken == 0


async def test_slow_server_gets_more_emails_at_a_time() -> None:
    """If it takes 30 ms for each email, it gets as many as keep this process busy."""
    scheduler: SmtpScheduler[None] = SmtpScheduler(50)
    await most_at_once(scheduler, 0.03)
    assert 10 < await most_at_once(scheduler, 0.03) < 30


async def test_silent_server_does_not_block_emails() -> None:
    """While no email gets a reply, the next ones are still sent, up to the limit of connections."""
    scheduler: SmtpScheduler[None] = SmtpScheduler(30)
    requests = [Request[None](Priority.CRITICAL) for _ in range(40)]
    entering = [asyncio.create_task(scheduler.enter(request)) for request in requests]
    for request in requests[:30]:
        await asyncio.sleep(0)
        scheduler.be_late(request)
    await asyncio.sleep(0)
    assert (scheduler.taken, scheduler.waiting) == (30, 10)
    for request in requests:
        await asyncio.sleep(0)
        scheduler.leave(request)
    await asyncio.gather(*entering)
    assert (scheduler.taken, scheduler.waiting) == (0, 0)


async def test_cancelled_emails_free_their_places() -> None:
    """Emails that are cancelled, while they wait or at the start of their turn, make room for others."""
    scheduler: SmtpScheduler[None] = SmtpScheduler(50)
    held = [Request[None](Priority.CRITICAL) for _ in range(3)]
    for request in held:
        await scheduler.enter(request)
    waiting = [asyncio.create_task(scheduler.enter(Request(Priority.CRITICAL))) for _ in range(10)]
    await asyncio.sleep(0)
    for task in waiting[5:]:
        task.cancel()
    for request in held:
        scheduler.leave(request)  # three of them get their turn, and are cancelled before they notice
    for task in waiting[:5]:
        task.cancel()
    await asyncio.gather(*waiting, return_exceptions=True)
    assert (scheduler.taken, scheduler.waiting) == (0, 0)
    assert await most_at_once(scheduler, 0.0) < 10


async def test_limit_grows_again() -> None:
    """A minute after the last rejected connection, one more is tried, up to the configured number."""
    now = 0.0
    scheduler: SmtpScheduler[None] = SmtpScheduler(8, lambda: now)
    assert scheduler.lower(await scheduler.enter(Request(Priority.NORMAL)))
    assert scheduler.limit == 6
    for _ in range(5):
        now += RAISED_AFTER_SECONDS
        assert scheduler.is_free(Priority.NORMAL)
    assert scheduler.limit == 8
