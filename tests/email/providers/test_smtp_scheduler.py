"""The number of emails that a mail server has at a time: it is small, unless the server is slow or silent."""

from tidings.contracts.codes import Priority
from tidings.email.providers.smtp.scheduler import RAISED_AFTER_SECONDS, SlotRequest, SmtpScheduler

CRITICAL = Priority.CRITICAL


def add(scheduler: SmtpScheduler, number: int, priority: Priority = CRITICAL) -> list[SlotRequest]:
    requests = [SlotRequest(priority) for _ in range(number)]
    scheduler.add(*requests)
    return requests


def most_at_once(scheduler: SmtpScheduler, seconds: float) -> int:
    """Send a hundred emails that the server accepts after some time. Returns how many it had at most."""
    most = 0
    for request in add(scheduler, 100):
        assert request.is_taken
        most = max(most, scheduler.taken)
        scheduler.record_duration(CRITICAL, seconds)
        scheduler.leave(CRITICAL)
    return most


def test_fast_server_gets_few_emails_at_a_time() -> None:
    """If the server replies immediately, only a few emails can have an unknown outcome, and all are sent."""
    scheduler = SmtpScheduler(50)
    assert most_at_once(scheduler, 0.001) == 4
    assert scheduler.taken == 0


def test_slow_server_gets_more_emails_at_a_time() -> None:
    """If it takes 30 ms for each email, it gets as many as keep this process busy."""
    assert 10 < most_at_once(SmtpScheduler(50), 0.03) < 30


def test_unresponsive_server_does_not_block_emails() -> None:
    """While no email gets a reply, the next ones are still sent, up to the limit of connections."""
    scheduler = SmtpScheduler(30)
    add(scheduler, 40)
    for _ in range(30):
        scheduler.count_late(CRITICAL, 1)
    assert (scheduler.taken, scheduler.waiting) == (30, 10)
    for _ in range(30):
        scheduler.count_late(CRITICAL, -1)
    for _ in range(40):
        scheduler.leave(CRITICAL)
    assert (scheduler.taken, scheduler.waiting) == (0, 0)


def test_cancelled_emails_free_their_slots() -> None:
    """Emails that are cancelled, while they wait or at the start of their turn, make room for others."""
    scheduler = SmtpScheduler(50)
    for request in reversed(add(scheduler, 13)):
        if not scheduler.withdraw(request):
            scheduler.leave(CRITICAL)
    assert (scheduler.taken, scheduler.waiting) == (0, 0)
    assert most_at_once(scheduler, 0.0) < 10


def test_critical_email_does_not_wait_for_others() -> None:
    """Bulk and normal emails leave slots for critical ones. If there is one slot, critical goes first."""
    for size in (1, 4):
        scheduler = SmtpScheduler(size)
        add(scheduler, 10, Priority.BULK)
        add(scheduler, 10, Priority.NORMAL)
        (code,) = add(scheduler, 1)
        if size == 1:
            assert scheduler.successor(Priority.BULK) is None
            scheduler.leave(Priority.BULK)
        assert code.is_taken


def test_limit_grows_again() -> None:
    """A minute after the last rejected connection, one more is tried, up to the configured number."""
    now = 0.0
    scheduler = SmtpScheduler(8, lambda: now)
    assert scheduler.reduce_limit(scheduler.reductions)
    assert scheduler.limit == 6
    for _ in range(5):
        now += RAISED_AFTER_SECONDS
        add(scheduler, 1)
    assert scheduler.limit == 8
