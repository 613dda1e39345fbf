"""Sends emails together, in rounds. In each round, every connection of the bundle sends one email.

So an email needs no task of its own, and the emails of a round share a call to the delivery ledger. The body
of an email and the envelope of the next one go out in one write (RFC 2920).
"""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from itertools import chain
from time import monotonic
from typing import Final

from tidings.contracts.codes import ErrorOwner, Priority
from tidings.delivery.channel import SendsInRounds
from tidings.delivery.outcome import Answer, Refused
from tidings.email.providers.smtp.errors import ReplyRefused, SmtpError
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.pool import PooledConnection, SmtpPool
from tidings.email.providers.smtp.replies import Stage, limits_connections
from tidings.email.providers.smtp.wire import SmtpReply

ENVELOPE_REPLIES: Final = 3
"""To MAIL, RCPT and DATA."""
_OF_ONE_EMAIL = frozenset({ErrorOwner.RECIPIENT, ErrorOwner.CONTENT})

NumberedMail = tuple[int, Mail]


@dataclass(slots=True, eq=False)
class _Line:
    """A connection, and the email for whose body the server waits.

    `following` is announced together with that body. `leave` returns the connection to the pool.
    """

    kept: PooledConnection
    leave: AsyncExitStack
    announced: NumberedMail
    following: NumberedMail | None = None
    error: SmtpError | None = None
    """The reason why the connection is given up, from which the pool may learn."""


class SmtpRounds:
    """Sends the emails of one bundle. `answer` turns a reply or an error into the provider's answer."""

    def __init__(
        self,
        pool: SmtpPool,
        lane: Priority,
        mails: Iterator[NumberedMail],
        sends: SendsInRounds,
        answer: Callable[[SmtpReply | SmtpError, Mail], Answer],
        *,
        data_seconds: float,
    ) -> None:
        self._pool = pool
        self._lane = lane
        self._mails = mails
        self._sends = sends
        self._answer = answer
        self._data_seconds = data_seconds
        self._answers: dict[int, Answer] = {}
        self._ends = False
        self.broke_off = False
        """Whether a server was left waiting for a body."""

    async def run(self) -> None:
        """Send until no email is left or the server has trouble. Emails without an answer were not sent."""
        lines: list[_Line] = []
        try:
            while lines or await self._begin(lines):
                allowed = await self._turn(lines)
                for line, is_allowed in zip(list(lines), allowed, strict=True):
                    if is_allowed:
                        line.following = self._next(line.kept)
                    else:
                        lines.remove(line)
                        await self._close(line)
                # From here on, until the answers are recorded, a crash leads to duplicates.
                for line in list(lines):
                    if not self._send(line):
                        lines.remove(line)
                        await self._close(line)
                patience = self._pool.patience(self._lane)
                for line in list(lines):
                    if not await self._read_replies(line, patience):
                        lines.remove(line)
                        await self._close(line)
        finally:
            for line in lines:
                await self._close(line)

    async def _turn(self, lines: list[_Line]) -> Sequence[bool]:
        answers, self._answers = self._answers, {}
        return await self._sends.turn(answers, [line.announced[0] for line in lines])

    async def _begin(self, lines: list[_Line]) -> bool:
        """Use as many connections as there are places. Returns whether there is anything to send."""
        if self._answers:  # connecting could take long
            await self._turn([])
        while not self._ends and (
            not lines or (len(lines) < self._sends.at_once and self._pool.has_room(self._lane))
        ):
            first = next(self._mails, None)
            if first is None:
                break
            self._return(first)
            line = await self._open()
            if line is None:
                break
            lines.append(line)
        for line in list(lines):
            if not await self._is_expected(line, line.announced, self._pool.patience(self._lane)):
                lines.remove(line)
                await self._close(line)
        if self._answers and not lines:
            await self._turn([])
        return bool(lines)

    async def _open(self) -> _Line | None:
        """Announce the next email on another connection."""
        leave = AsyncExitStack()
        try:
            kept = await leave.enter_async_context(self._pool.connection(self._lane))
            mail = self._next(kept)
            if mail is not None:
                kept.clean = False
                kept.session.announce(mail[1])
                return _Line(kept, leave, mail)
        except SmtpError:
            self._stop()
        except BaseException:
            await leave.aclose()
            raise
        await leave.aclose()
        return None

    def _send(self, line: _Line) -> bool:
        """Send the body, and announce another email with it."""
        index, mail = line.announced
        try:
            line.kept.since = monotonic()
            line.kept.session.send_body(mail, line.following and line.following[1])
        except SmtpError as error:
            self._answers[index] = self._answer(error, mail)
            self._return(line.following)
            return False
        return True

    async def _read_replies(self, line: _Line, patience: float) -> bool:
        """Read the answer to the body, and to the envelope after it; returns whether that is accepted."""
        index, mail = line.announced
        session, following = line.kept.session, line.following
        if not await session.responds_within(patience):
            late = self._wait_for(mail, line.kept, line.leave.pop_all())
            self._sends.leave(index, asyncio.create_task(late))
            self._be_late()
            return False
        try:
            self._answers[index] = self._answer(await session.body_reply(self._data_seconds), mail)
            self._pool.finished(line.kept)
        except SmtpError as error:
            if _limits_connections(error):
                self._sends.leave_out(index)
                return self._give_up(line, error)
            self._answers[index] = self._answer(error, mail)
        if following is None or not session.is_announced:
            self._return(following)
            return False
        line.kept.rest()
        return await self._is_expected(line, following, patience)

    async def _is_expected(self, line: _Line, mail: NumberedMail | None, patience: float) -> bool:
        """Whether the server waits for the body of the announced email.

        If it rejects the recipient, this announces the next email.
        """
        session = line.kept.session
        while mail is not None:
            index, letter = mail
            line.kept.clean = False
            if not await session.responds_within(patience, replies=ENVELOPE_REPLIES):
                self._be_late()
                break
            try:
                (reply,) = await session.envelope(letter)
            except SmtpError as error:  # the email is handled alone, with another connection
                return self._give_up(line, error)
            if reply.positive:
                line.announced = mail
                return True
            refused = ReplyRefused(Stage.RECIPIENT, reply)
            if _limits_connections(refused):
                return self._give_up(line, refused)
            answer = self._answers[index] = self._answer(refused, letter)
            if isinstance(answer, Refused) and answer.owner not in _OF_ONE_EMAIL:
                self._stop()
            mail = None if session.awaits_body else self._next(line.kept)
            if mail is not None:
                session.announce(mail[1])
        return False

    async def _wait_for(self, mail: Mail, kept: PooledConnection, leave: AsyncExitStack) -> Answer:
        """The answer to a body that the server has not accepted yet."""
        async with leave:
            try:
                reply = await kept.session.body_reply(self._data_seconds)
                self._pool.finished(kept)
                return self._answer(reply, mail)
            except SmtpError as error:
                return self._answer(error, mail)

    def _be_late(self) -> None:
        """End the bundle, because a late reply would hold up all its emails."""
        self._pool.stay_out_of_rounds()
        self._stop()

    def _give_up(self, line: _Line, error: SmtpError) -> bool:
        """End the bundle, because of an error that is not about one email."""
        line.error = error
        self._stop()
        return False

    async def _close(self, line: _Line) -> None:
        if line.kept.session.awaits_body:
            self.broke_off = True
            self._stop()
        error = line.error
        with suppress(SmtpError):  # it passes through the pool, and comes back
            await line.leave.__aexit__(type(error) if error else None, error, None)

    def _next(self, kept: PooledConnection) -> NumberedMail | None:
        """The next email for this connection. Emails that it cannot announce are left out."""
        if self._ends or not (kept.session.pipelines and self._pool.can_continue(kept)):
            return None
        return next((mail for mail in self._mails if kept.session.can_follow(mail[1])), None)

    def _return(self, mail: NumberedMail | None) -> None:
        if mail is not None:
            self._mails = chain([mail], self._mails)

    def _stop(self) -> None:
        """Leave out the emails that are not announced yet."""
        self._ends = True


def _limits_connections(error: SmtpError) -> bool:
    return isinstance(error, ReplyRefused) and limits_connections(error.reply.text)
