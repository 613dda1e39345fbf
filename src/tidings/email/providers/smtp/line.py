"""Sends waiting emails one after the other, in one place of the scheduler.

The body of an email and the envelope of the next one go out in one write (RFC 2920), so an email takes one
round trip. One call of `turn` then records the answer and claims the next email.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from time import monotonic
from typing import Final

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import Send, Turn
from tidings.delivery.outcome import Answer, Refused
from tidings.email.composed_email import ComposedEmail
from tidings.email.providers.smtp.answers import accepted, failed, of_copy
from tidings.email.providers.smtp.errors import ConversationLost, ReplyRefused, SmtpError
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.pool import SmtpPool
from tidings.email.providers.smtp.replies import CLOSING, PERMANENT, Stage
from tidings.email.providers.smtp.scheduler import Request
from tidings.email.providers.smtp.session import SmtpSession
from tidings.kit.concurrency.deadline_timer import DeadlineTimer

CAREFUL_SECONDS: Final = 10.0
"""If an announced body was not sent, for example because the email was cancelled, no body is announced early
for this time. Each such case costs a connection."""
DEAF_SECONDS: Final = 3600.0
"""The same after a missing reply, because a server may lose commands that come early."""
APART_SECONDS: Final = 2.0
"""How long emails are announced separately after a late reply, which also costs a connection."""
MOMENT_SECONDS: Final = 0.01
"""How long a line waits for replies that should be there already."""

EmailSend = Send[ComposedEmail, str]


class QueuedEmail(Request):
    """An email in the queue. It ends when its answer is recorded, it is not allowed, or its caller leaves."""

    def __init__(
        self, send: EmailSend, mail: Mail, turn: Turn, start: Callable[["QueuedEmail"], None]
    ) -> None:
        super().__init__(send.outbound.message.priority)
        self.send = send
        self.mail = mail
        self.turn = turn
        self._start = start
        self.line: Line | None = None
        """The line that is sending it."""
        self.has_ended = False
        self.is_answered = False

    def begin(self) -> None:
        """Start a line with this email."""
        self._start(self)

    def end(self) -> None:
        self.has_ended = True
        self.wake()

    async def until_ended(self) -> None:
        while not self.has_ended:
            await self._change()


class Line:
    """One task that sends `first`, and then emails of the same priority and any list while they are next.

    `data_seconds` limits the wait for the reply to a body.
    """

    def __init__(self, pool: SmtpPool, first: QueuedEmail, data_seconds: float) -> None:
        self._pool = pool
        self._scheduler = pool.scheduler
        self._lane = first.lane
        self._data_seconds = data_seconds
        self._session: SmtpSession | None = None
        self._current: QueuedEmail | None = first
        self._following: QueuedEmail | None = None
        """The email that was announced together with the current body."""
        self._answered: tuple[QueuedEmail, Answer] | None = None
        """The answer that the next turn records."""
        self._alarm = DeadlineTimer(self._ring)
        self._is_timed = self._is_doubted = self._is_late = False
        # The context of the first email's caller would put its ids into the log lines of all others.
        self.task = asyncio.create_task(self._run(), context=Context())

    def break_off(self) -> None:
        """Stop, because the current email's caller is gone. An answer for another email is recorded first."""
        if self._answered is None:
            self.task.cancel()

    async def _run(self) -> None:
        try:
            await self._send_each()
        except Exception as error:  # noqa: BLE001 - a bug, which ends only the current email
            if self._current is not None:
                self._current.send.fail(error)
            # If the turn itself has failed, the pipeline ends the answered send as one without an answer.
            with suppress(Exception):
                await self._turn()
        finally:
            for email in (self._current, self._answered[0] if self._answered else None):
                if email is not None:
                    email.end()
            self._stop_timer()
            self._alarm.close()
            self._give_back()
            self._put_back_following()
            self._scheduler.leave(self._lane)

    async def _send_each(self) -> None:
        is_announced = False
        while (email := self._current) is not None:
            email.line = self
            email.send.begin()
            goes_on = await self._try(email, is_announced=is_announced)
            email.line = self._current = None
            self._stop_timer()
            if not goes_on:
                self._put_back_following()
                self._put_back(email)
                break
            is_announced = self._following is not None
            self._current, self._following = self._following or self._take_next(), None
        self._give_back()
        await self._turn()

    async def _try(self, email: QueuedEmail, *, is_announced: bool) -> bool:
        """Bring an email to its answer. False if it must wait, because the server limits connections."""
        fresh, reductions = False, self._scheduler.reductions
        while True:
            try:
                answer = await self._send(email, is_announced=is_announced and not fresh, fresh=fresh)
            except SmtpError as error:
                session = self._session
                if session is not None and session.may_be_used_up and _can_be_repeated(error):
                    self._session = None
                    self._pool.drop(session)
                    self._put_back_following()
                    fresh = True
                    continue
                if self._pool.shrinks_for(error, reductions):
                    if session is not None:
                        session.abort()
                    return False
                if isinstance(error.__cause__, TimeoutError) and session and error.stage is not Stage.BODY:
                    self._pool.be_careful(DEAF_SECONDS)
                if session is not None and session.is_reused and _was_closed_before(error):
                    fresh = True
                    continue
                await self._turn()
                answer = failed(self._pool.name, error, email.mail.envelope.recipients)
            if answer is not None:
                email.is_answered = True
                is_copy = email.send.outbound.only_copy is not None
                self._answered = email, of_copy(answer) if is_copy and isinstance(answer, Refused) else answer
            return True

    async def _send(self, email: QueuedEmail, *, is_announced: bool, fresh: bool) -> Answer | None:
        """The conversation for one email. None if the email must not be sent."""
        mail, session, since = email.mail, self._session, None
        if is_announced and session is not None and session.is_announced:
            if session.is_waiting and not await session.responds_within(MOMENT_SECONDS):
                await self._turn()
                self._start_timer()
        else:
            self._give_back()
            await self._turn()  # connecting may take long
            if email.has_ended or (email.send.is_stopped and not await self._turn(email)):
                return None
            self._start_timer()
            session = self._session = await self._pool.take(fresh=fresh)
            if obstacle := session.obstacle(mail):
                return Refused(self._pool.name, ErrorOwner.CONTENT, obstacle, elsewhere=True)
            since = monotonic()
        replies = await session.envelope(mail, ahead=self._pool.sends_ahead)
        if not await self._turn(email):
            return None
        since = since or monotonic()
        self._start_timer()
        following = self._following = None if mail.is_large else self._take_next(session)
        reply = await session.body(mail, self._data_seconds, following.mail if following else None)
        self._scheduler.took(self._lane, monotonic() - since)
        return accepted(self._pool.name, reply, mail.envelope, replies, email.send.outbound.apart)

    async def _turn(self, email: QueuedEmail | None = None) -> bool:
        """Record the last answer, if there is one, and claim `email`. Returns whether it may be sent."""
        answered = self._answered
        answers = [(answered[0].send, answered[1])] if answered else []
        following = [email.send] if email and not email.has_ended else []
        is_allowed = False
        if email is not None:
            self._stop_timer()  # more connections do not help if the ledger is slow
            if answers or following:
                is_allowed = any(await email.turn(answers, following)) and not email.has_ended
            if not is_allowed:
                email.end()
        elif answered:
            await answered[0].turn(answers, following)
        if answered:
            answered[0].end()
            self._answered = None
        return is_allowed

    def _take_next(self, session: SmtpSession | None = None) -> QueuedEmail | None:
        """The next email for this place. With a `session`, only one that can be announced with its body."""
        email = self._scheduler.successor(self._lane)
        if not isinstance(email, QueuedEmail):
            return None
        if session and not (self._pool.joins_emails and session.can_follow(email.mail)):
            return None
        if session and email.send.is_stopped:
            return None
        self._scheduler.take(self._lane)
        return email

    def _start_timer(self) -> None:
        if not self._is_timed:
            self._is_timed, self._is_doubted = True, False
            # A large email is certain to be late, so others get another connection immediately.
            is_large = self._current is not None and self._current.mail.is_large
            self._alarm.set(0 if is_large else self._scheduler.patience(self._lane))

    def _ring(self) -> None:
        if self._is_doubted:
            self._be_late()
        else:  # if this process was paused, the reply has arrived, but is not read yet
            self._is_doubted = True
            self._alarm.set(MOMENT_SECONDS)

    def _be_late(self) -> None:
        """Let other emails use another connection, also the announced one, whose body is never sent here."""
        if self._following is not None:
            self._pool.keep_apart(APART_SECONDS)
        self._put_back_following()
        self._is_late = True
        self._scheduler.count_late(self._lane, 1)

    def _stop_timer(self) -> None:
        if self._is_timed:
            self._is_timed = False
            self._alarm.clear()
        if self._is_late:
            self._is_late = False
            self._scheduler.count_late(self._lane, -1)

    def _put_back_following(self) -> None:
        following, self._following = self._following, None
        if following is not None:
            self._put_back(following)

    def _put_back(self, email: QueuedEmail) -> None:
        if not email.has_ended:
            self._scheduler.put_back(email)

    def _give_back(self) -> None:
        session, self._session = self._session, None
        if session is not None:
            if session.awaits_body:
                self._pool.be_careful(CAREFUL_SECONDS)
            self._pool.give_back(session)


def _can_be_repeated(error: SmtpError) -> bool:
    """Whether the server has certainly not taken the email, and has not rejected its body permanently."""
    return error.stage is not Stage.BODY or (isinstance(error, ReplyRefused) and error.reply.code < PERMANENT)


def _was_closed_before(error: SmtpError) -> bool:
    """Whether a connection ended before the server accepted any part of the email."""
    is_closing = isinstance(error, ReplyRefused) and error.reply.code == CLOSING
    return error.stage is Stage.MAIL and (is_closing or isinstance(error, ConversationLost))
