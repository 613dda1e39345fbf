"""Sends waiting emails one after the other, in one slot of the scheduler.

The body of a bulk email and the envelope of the next one go out in one write (RFC 2920), so an email takes
one round trip. One call of `record_and_claim` then records the response and claims the next email.

After `DATA`, only closing the connection stops an email, so a cancelled email costs a connection.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from time import monotonic
from typing import Final

from tidings.contracts.codes import ErrorOwner, Priority
from tidings.delivery.channel import RecordAndClaim, Send
from tidings.delivery.outcome import ProviderResponse, Refused
from tidings.email.composed_email import ComposedEmail
from tidings.email.providers.smtp.errors import ConversationLost, ReplyRefused, SmtpError
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.pool import SmtpPool
from tidings.email.providers.smtp.replies import CLOSING, PERMANENT, Stage
from tidings.email.providers.smtp.responses import accepted_response, as_copy_refusal, refusal_from_error
from tidings.email.providers.smtp.scheduler import SlotRequest
from tidings.email.providers.smtp.session import SmtpSession
from tidings.kit.concurrency.deadline_timer import DeadlineTimer

UNSENT_BODY_SECONDS: Final = 10.0
"""If an announced body was not sent, for example because the email was cancelled, no body is announced early
for this time. Each such case costs a connection."""
MISSING_REPLY_SECONDS: Final = 3600.0
"""The same after a missing reply, because a server may lose commands that come early."""
DENIED_CLAIM_SECONDS: Final = 10.0
"""How long the ledger is checked before each envelope after a denied claim. A paused broadcast cancels
hundreds of waiting emails, and servers count each envelope against their limits."""
GRACE_SECONDS: Final = 0.01
"""How long a send loop waits for replies that should be there already."""

EmailSend = Send[ComposedEmail, str]


class QueuedEmail(SlotRequest):
    """An email that waits for a connection. It ends when it is recorded, denied its claim, or cancelled."""

    def __init__(
        self,
        send: EmailSend,
        mail: Mail,
        record_and_claim: RecordAndClaim,
        start: Callable[[QueuedEmail], None],
    ) -> None:
        super().__init__(send.outbound.message.priority)
        self.send = send
        self.mail = mail
        self.record_and_claim = record_and_claim
        self._start = start
        self.send_loop: SendLoop | None = None
        """The loop that is sending it."""
        self.has_ended = False
        self.has_response = False

    def begin(self) -> None:
        """Start a send loop with this email."""
        self._start(self)

    def end(self) -> None:
        self.has_ended = True
        self.wake()

    async def until_ended(self) -> None:
        while not self.has_ended:
            await self._next_change()


class SendLoop:
    """A task that sends `first`, and then further queued emails of its priority, over one connection.

    `data_seconds` limits the wait for the reply to a body.
    """

    def __init__(self, pool: SmtpPool, first: QueuedEmail, data_seconds: float) -> None:
        self._pool = pool
        self._scheduler = pool.scheduler
        self._priority = first.priority
        self._data_seconds = data_seconds
        self._session: SmtpSession | None = None
        self._current: QueuedEmail | None = first
        self._following: QueuedEmail | None = None
        """The email that was announced together with the current body."""
        self._unrecorded: tuple[QueuedEmail, ProviderResponse] | None = None
        """The response that the next call to the ledger records."""
        self._timer = DeadlineTimer(self._on_timeout)
        self._is_timed = False
        self._is_in_grace = False
        self._is_late = False
        # The context of the first email's caller would put its ids into the log lines of all others.
        self.task = asyncio.create_task(self._run(), context=Context())

    def abort(self) -> None:
        """Stop, because the current email was cancelled. Another email's response is recorded first."""
        if self._unrecorded is None:
            self.task.cancel()

    async def _run(self) -> None:
        try:
            await self._send_each()
        except Exception as error:  # noqa: BLE001 - a bug, which ends only the current email
            if self._current is not None:
                self._current.send.fail(error)
            # If the ledger call has failed, the pipeline ends the unrecorded send as one without a response.
            with suppress(Exception):
                await self._record_and_claim()
        finally:
            for email in (self._current, self._unrecorded[0] if self._unrecorded else None):
                if email is not None:
                    email.end()
            self._stop_timer()
            self._timer.close()
            self._release_session()
            self._put_back_following()
            self._scheduler.leave(self._priority)

    async def _send_each(self) -> None:
        is_announced = False
        while (email := self._current) is not None:
            email.send_loop = self
            email.send.begin()
            is_finished = await self._send_with_reconnect(email, is_announced=is_announced)
            email.send_loop = None
            self._current = None
            self._stop_timer()
            if not is_finished:
                self._put_back_following()
                self._put_back(email)
                break
            is_announced = self._following is not None
            self._current = self._following or self._take_next()
            self._following = None
        self._release_session()
        await self._record_and_claim()

    async def _send_with_reconnect(self, email: QueuedEmail, *, is_announced: bool) -> bool:
        """Send an email, over a new connection if the old one has ended.

        Returns False if the email must wait, because the server limits connections.
        """
        fresh = False
        reductions = self._scheduler.reductions
        while True:
            try:
                response = await self._send_email(email, is_announced=is_announced and not fresh, fresh=fresh)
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
                    self._pool.pause_sending_ahead(MISSING_REPLY_SECONDS)
                if session is not None and session.is_reused and _was_closed_before(error):
                    fresh = True
                    continue
                await self._record_and_claim()
                response = refusal_from_error(self._pool.name, error, email.mail.envelope.recipients)
            if response is not None:
                email.has_response = True
                is_copy = email.send.outbound.only_copy is not None
                self._unrecorded = (
                    email,
                    as_copy_refusal(response) if is_copy and isinstance(response, Refused) else response,
                )
            return True

    async def _send_email(
        self, email: QueuedEmail, *, is_announced: bool, fresh: bool
    ) -> ProviderResponse | None:
        """Send the envelope, claim the email, and send its body. None if the email must not be sent."""
        mail = email.mail
        session = self._session
        since = None
        if is_announced and session is not None and session.is_announced:
            if session.is_waiting and not await session.responds_within(GRACE_SECONDS):
                await self._record_and_claim()
                self._start_timer()
        else:
            self._release_session()
            await self._record_and_claim()  # connecting may take long
            if email.has_ended or (await self._will_be_denied(email) and not await self._claim_email(email)):
                return None
            self._start_timer()
            session = await self._pool.take(fresh=fresh)
            self._session = session
            if obstacle := session.obstacle(mail):
                return Refused(self._pool.name, ErrorOwner.CONTENT, obstacle, elsewhere=True)
            since = monotonic()
        replies = await session.send_envelope(mail, ahead=self._pool.sends_ahead)
        if not await self._claim_email(email):
            return None
        since = since or monotonic()
        self._start_timer()
        following = self._take_next(session) if self._may_announce_behind(mail) else None
        self._following = following
        reply = await session.send_body(mail, self._data_seconds, following.mail if following else None)
        self._scheduler.record_duration(self._priority, monotonic() - since)
        return accepted_response(self._pool.name, reply, mail.envelope, replies)

    async def _will_be_denied(self, email: QueuedEmail) -> bool:
        return email.send.is_stopped or (self._pool.expects_cancels and await email.send.is_cancelled())

    async def _claim_email(self, email: QueuedEmail) -> bool:
        """Claim an email, and return whether it may be sent."""
        is_allowed = await self._record_and_claim(email)
        if not is_allowed:
            self._pool.expect_cancels(DENIED_CLAIM_SECONDS)
        return is_allowed

    async def _record_and_claim(self, email: QueuedEmail | None = None) -> bool:
        """Record the last response, if there is one, and claim `email`. Returns whether it may be sent."""
        unrecorded = self._unrecorded
        responses = [(unrecorded[0].send, unrecorded[1])] if unrecorded else []
        following = [email.send] if email and not email.has_ended else []
        is_allowed = False
        if email is not None:
            self._stop_timer()  # more connections do not help if the ledger is slow
            if responses or following:
                is_allowed = any(await email.record_and_claim(responses, following)) and not email.has_ended
            if not is_allowed:
                email.end()
        elif unrecorded:
            await unrecorded[0].record_and_claim(responses, following)
        if unrecorded:
            unrecorded[0].end()
            self._unrecorded = None
        return is_allowed

    def _may_announce_behind(self, mail: Mail) -> bool:
        """Whether the next envelope may go out with this body.

        The next email then waits for the reply to this one, however late it is. Only bulk emails can wait.
        """
        is_paused = self._pool.expects_cancels or not self._pool.sends_ahead
        return self._priority is Priority.BULK and not mail.is_large and not is_paused

    def _take_next(self, session: SmtpSession | None = None) -> QueuedEmail | None:
        """The next email for this slot. With a `session`, only one that can be announced with its body."""
        email = self._scheduler.successor(self._priority)
        if not isinstance(email, QueuedEmail):
            return None
        if session and (email.send.is_stopped or not session.can_follow(email.mail)):
            return None
        self._scheduler.take(self._priority)
        return email

    def _start_timer(self) -> None:
        if not self._is_timed:
            self._is_timed = True
            self._is_in_grace = False
            # A large email is certain to be late, so others get another connection immediately.
            is_large = self._current is not None and self._current.mail.is_large
            self._timer.set(0 if is_large else self._scheduler.late_after(self._priority))

    def _on_timeout(self) -> None:
        """Mark the reply as late, after a short grace period."""
        if self._is_in_grace:
            self._mark_late()
        else:  # if this process was paused, the reply has arrived, but is not read yet
            self._is_in_grace = True
            self._timer.set(GRACE_SECONDS)

    def _mark_late(self) -> None:
        """Let the waiting emails use another connection."""
        self._is_late = True
        self._scheduler.count_late(self._priority, 1)

    def _stop_timer(self) -> None:
        if self._is_timed:
            self._is_timed = False
            self._timer.clear()
        if self._is_late:
            self._is_late = False
            self._scheduler.count_late(self._priority, -1)

    def _put_back_following(self) -> None:
        following = self._following
        self._following = None
        if following is not None:
            self._put_back(following)

    def _put_back(self, email: QueuedEmail) -> None:
        if not email.has_ended:
            self._scheduler.put_back(email)

    def _release_session(self) -> None:
        session = self._session
        self._session = None
        if session is not None:
            if session.awaits_body:
                self._pool.pause_sending_ahead(UNSENT_BODY_SECONDS)
            self._pool.release(session)


def _can_be_repeated(error: SmtpError) -> bool:
    """Whether the server has certainly not taken the email, and has not rejected its body permanently."""
    return error.stage is not Stage.BODY or (isinstance(error, ReplyRefused) and error.reply.code < PERMANENT)


def _was_closed_before(error: SmtpError) -> bool:
    """Whether a connection ended before the server accepted any part of the email."""
    is_closing = isinstance(error, ReplyRefused) and error.reply.code == CLOSING
    return error.stage is Stage.MAIL and (is_closing or isinstance(error, ConversationLost))
