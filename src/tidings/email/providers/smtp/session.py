"""One SMTP connection, from the greeting to QUIT (RFC 5321)."""

import asyncio
import re
import ssl
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, Self

from tidings.email.providers.smtp.errors import ConversationLost, OperatorNeeded, ReplyRefused
from tidings.email.providers.smtp.login import Login
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.replies import CLOSING, Stage
from tidings.email.providers.smtp.server import SmtpServer
from tidings.email.providers.smtp.wire import SmtpReply, Wire

_DATA: Final = b"DATA\r\n"
_GO_ON: Final = 354
_QUESTION: Final = 334
_GOODBYE_SECONDS: Final = 1.0
NO_SMTPUTF8: Final = "The server does not accept non-ASCII letters before the @ (no SMTPUTF8)"
_UNSPEAKABLE = re.compile(r"[\x00-\x20<>\x7f]")


@dataclass(frozen=True, slots=True)
class _Announcement:
    """The commands for an envelope, and how many replies they get. `has_data`: the last one is DATA."""

    commands: bytes
    answers: int
    has_data: bool


class SmtpSession:
    """A connection that is encrypted and logged in. Each command may take `seconds`."""

    def __init__(self, wire: Wire, seconds: float) -> None:
        self._wire = wire
        self._seconds = seconds
        self._closing = False
        self._extensions: dict[str, str] = {}
        self._go_on: SmtpReply | None = None
        self._announced: _Announcement | None = None

    @classmethod
    async def open(cls, server: SmtpServer, login: Login | None, seconds: float) -> Self:
        """Connect, and do everything that comes before the first email.

        Raises:
            SmtpError: a step failed. The connection is closed.
        """
        wire = await _connected(server, seconds)
        session = cls(wire, seconds)
        try:
            await session._answer(Stage.CONNECT)
            await session._introduce(server)
            if server.tls == "starttls":
                await session._start_tls(server)
                await session._introduce(server)
            if login is not None:
                await session._log_in(login)
        except BaseException:
            wire.abort()
            raise
        return session

    @property
    def usable(self) -> bool:
        """Whether another command can follow: the connection is open, and no reply or body is pending."""
        return self._wire.in_step and not self._closing and not self.awaits_body

    @property
    def is_announced(self) -> bool:
        """Whether the next email has been announced, and everything before it was answered."""
        announced = self._announced
        return (
            announced is not None
            and self._wire.is_open
            and not self._closing
            and self._wire.pending == announced.answers
        )

    @property
    def awaits_body(self) -> bool:
        """Whether the server expects a body, and would treat all data as one.

        Only closing the connection ends that.

        This happens if an email must not be sent after all, or if the server rejects the only recipient but
        still expects a body (RFC 2920, section 3.1).
        """
        return self._go_on is not None and self._go_on.code == _GO_ON

    @property
    def pipelines(self) -> bool:
        """Whether the server accepts several commands in one write (RFC 2920)."""
        return "pipelining" in self._extensions

    def can_follow(self, mail: Mail) -> bool:
        """Whether `mail` can be announced together with the body before it.

        Copies would need another round trip, and their replies are not safe to match if one is missing.
        """
        return self.pipelines and len(mail.recipients) == 1 and self.obstacle(mail) is None

    def obstacle(self, mail: Mail) -> str | None:
        """The reason why this server cannot accept the email, if that is known before sending it."""
        if mail.utf8 and "smtputf8" not in self._extensions:
            return NO_SMTPUTF8
        size = self._extensions.get("size", "")  # RFC 1870
        limit = int(size) if size.isascii() and size.isdigit() else 0
        if limit and len(mail.content) > limit:
            return f"The email has {len(mail.content)} bytes, and the server accepts at most {limit}"
        return None

    async def envelope(self, mail: Mail, *, ahead: bool = False) -> list[SmtpReply]:
        """Announce an email, and return the replies for each recipient. If possible, this is a single write.

        `ahead` also announces the body, if there is one recipient. If the email was announced together with
        the previous body, this only reads the replies.

        Raises:
            ValueError: an address contains a character that would end the command.
            ReplyRefused: the server rejects the sender, and so the email, or closes the connection.
            ConversationLost: no reply.
        """
        self._go_on = None
        if not self.pipelines:
            return await self._envelope_step_by_step(mail)
        announced, self._announced = self._announced, None
        if announced is None:
            announced = self._announcement(mail, ahead=ahead)
            self._write(Stage.MAIL, announced.commands, answers=announced.answers)
        refused = await self._reply(Stage.MAIL)
        replies = [await self._reply(Stage.RECIPIENT) for _ in mail.recipients]
        if announced.has_data:
            self._go_on = await self._reply(Stage.DATA)
            if self._go_on.positive:  # it answers something else: the previous email got two replies
                raise ConversationLost(Stage.MAIL, f"The server's replies are out of step: {self._go_on}")
        if not refused.positive:  # the replies to RCPT were read anyway, to keep the order
            raise ReplyRefused(Stage.MAIL, refused)
        return replies

    async def body(self, mail: Mail, seconds: float, following: Mail | None = None) -> SmtpReply:
        """Send the announced email. The same write announces the `following` one, if there is one.

        RFC 2920 allows this, and it saves a write and a read for each email. `seconds` limits the wait for
        the final reply.

        Raises:
            ReplyRefused, ConversationLost: at stage BODY, the server may have received some of the content.
        """
        if self._go_on is None:
            self._write(Stage.DATA, _DATA)
            self._go_on = await self._reply(Stage.DATA)
        self.send_body(mail, following)
        return await self.body_reply(seconds)

    def announce(self, mail: Mail) -> None:
        """Send the commands for an email that `can_follow`, with its body. `envelope` reads the replies.

        Raises:
            ConversationLost: the connection is closed.
        """
        self._go_on = None
        self._announced = self._announcement(mail, ahead=True)
        self._write(Stage.MAIL, self._announced.commands, answers=self._announced.answers)

    def send_body(self, mail: Mail, following: Mail | None = None) -> None:
        """Send a body after the server has replied to DATA. The rest is as for `body`.

        Raises:
            ReplyRefused, ConversationLost: at stage DATA, nothing was sent.
        """
        go_on, self._go_on = self._go_on, None
        if go_on is None or go_on.code != _GO_ON:
            raise ReplyRefused(Stage.DATA, go_on or SmtpReply(CLOSING, ()))
        parts, answers = _dotted(mail.content), 1
        if following is not None:
            self._announced = self._announcement(following, ahead=True)
            parts, answers = (*parts, self._announced.commands), answers + self._announced.answers
        self._write(Stage.DATA, b"".join(parts), answers=answers)  # if this write fails, nothing was sent

    async def body_reply(self, seconds: float) -> SmtpReply:
        """The final reply to a body.

        Raises:
            ReplyRefused, ConversationLost: at stage BODY, as for `body`.
        """
        return await self._answer(Stage.BODY, seconds)

    async def responds_within(self, seconds: float, *, replies: int = 1) -> bool:
        """Whether the next replies, or the end of the connection, come within this time."""
        return await self._wire.responds_within(seconds, replies=replies)

    async def reset(self) -> None:
        """Cancel an unfinished email, and check whether the server responds.

        Raises:
            SmtpError: the server is not responding.
        """
        await self._command(Stage.MAIL, b"RSET\r\n")

    async def quit(self) -> None:
        """Send QUIT and close the connection, whatever the server replies."""
        if self.usable:
            with suppress(ReplyRefused, ConversationLost):
                self._write(Stage.MAIL, b"QUIT\r\n")
                await self._reply(Stage.MAIL, min(self._seconds, _GOODBYE_SECONDS))
                self._wire.close()
                return
        self._wire.abort()

    def abort(self) -> None:
        """Close the connection immediately, without QUIT."""
        self._wire.abort()

    def _announcement(self, mail: Mail, *, ahead: bool) -> "_Announcement":
        commands = [self._mail(mail), *map(_rcpt, mail.recipients)]
        has_data = ahead and len(mail.recipients) == 1
        if has_data:
            commands.append(_DATA)
        return _Announcement(b"".join(commands), len(commands), has_data)

    def _mail(self, mail: Mail) -> bytes:
        size = f" SIZE={len(mail.content)}" if "size" in self._extensions else ""
        return f"MAIL FROM:<{speakable(mail.sender)}>{size}{' SMTPUTF8' * mail.utf8}\r\n".encode()

    async def _envelope_step_by_step(self, mail: Mail) -> list[SmtpReply]:
        command, rcpts = self._mail(mail), [_rcpt(recipient) for recipient in mail.recipients]
        self._write(Stage.MAIL, command)
        await self._answer(Stage.MAIL)
        return [await self._recipient(rcpt) for rcpt in rcpts]

    async def _recipient(self, command: bytes) -> SmtpReply:
        self._write(Stage.RECIPIENT, command)
        return await self._reply(Stage.RECIPIENT)

    async def _introduce(self, server: SmtpServer) -> None:
        # Our own IP address is a valid name that needs no DNS (RFC 5321, section 4.1.3).
        own = self._wire.own_address
        name = server.ehlo_name or (f"[IPv6:{own}]" if ":" in own else f"[{own}]")
        self._write(Stage.CONNECT, f"EHLO {name}\r\n".encode())
        reply = await self._reply(Stage.CONNECT)
        if not reply.positive and reply.code != CLOSING:
            reply = await self._command(Stage.CONNECT, f"HELO {name}\r\n".encode())
        lines = (line.lower().partition(" ") for line in reply.lines[1:])
        self._extensions = {keyword: parameters for keyword, _, parameters in lines}

    async def _start_tls(self, server: SmtpServer) -> None:
        if "starttls" not in self._extensions or server.context is None:
            raise OperatorNeeded(f"{server} does not offer STARTTLS, and nothing is sent unencrypted")
        await self._command(Stage.CONNECT, b"STARTTLS\r\n")
        try:
            await self._wire.start_tls(server.context, server.host, self._seconds)
        except (OSError, TimeoutError) as error:
            raise _connect_failure(server, error) from error

    async def _log_in(self, login: Login) -> None:
        mechanism = login.choose(self._extensions.get("auth", "").split())
        opening, answers = await login.secrets(mechanism)
        self._write(Stage.LOGIN, f"AUTH {opening}\r\n".encode())
        reply = await self._reply(Stage.LOGIN)
        for answer in answers:
            if reply.code == _QUESTION:
                self._write(Stage.LOGIN, f"{answer}\r\n".encode())
                reply = await self._reply(Stage.LOGIN)
        if not reply.positive:
            login.refused()
            raise ReplyRefused(Stage.LOGIN, reply)

    async def _command(self, stage: Stage, command: bytes) -> SmtpReply:
        self._write(stage, command)
        return await self._answer(stage)

    async def _answer(self, stage: Stage, seconds: float | None = None) -> SmtpReply:
        reply = await self._reply(stage, seconds)
        if not reply.positive:
            raise ReplyRefused(stage, reply)
        return reply

    def _write(self, stage: Stage, data: bytes, *, answers: int = 1) -> None:
        try:
            self._wire.send(data, answers=answers)
        except ConnectionError as error:
            raise ConversationLost(stage, str(error)) from error

    async def _reply(self, stage: Stage, seconds: float | None = None) -> SmtpReply:
        try:
            reply = await self._wire.reply(self._seconds if seconds is None else seconds)
        except (OSError, TimeoutError) as error:
            raise ConversationLost(stage, str(error)) from error
        if reply.code == CLOSING:
            self._closing = True
            raise ReplyRefused(stage, reply)
        return reply


def _rcpt(recipient: str) -> bytes:
    return f"RCPT TO:<{speakable(recipient)}>\r\n".encode()


def speakable(address: str) -> str:
    """The address, if it can be part of a command.

    Raises:
        ValueError: it would end the command, or start another.
    """
    if _UNSPEAKABLE.search(address):
        raise ValueError("The address holds a space, a control character, < or >")
    return address


async def _connected(server: SmtpServer, seconds: float) -> Wire:
    tls = server.context if server.tls == "implicit" else None
    try:
        async with asyncio.timeout(seconds):
            _, wire = await asyncio.get_running_loop().create_connection(
                Wire, server.host, server.port, ssl=tls, server_hostname=server.host if tls else None
            )
    except (OSError, TimeoutError) as error:
        raise _connect_failure(server, error) from error
    return wire


def _connect_failure(server: SmtpServer, error: Exception) -> OperatorNeeded | ConversationLost:
    if isinstance(error, ssl.SSLCertVerificationError):
        return OperatorNeeded(
            f"The certificate of {server} cannot be trusted: {error.verify_message}. Renew it on that "
            "server, or set `ca_file` in the providers file to the certificate of its authority"
        )
    hint = f" (is `tls` = {server.tls} right for this port?)" if isinstance(error, ssl.SSLError) else ""
    message = f"{type(error).__name__} {error}".rstrip()
    return ConversationLost(Stage.CONNECT, f"No connection to {server}: {message}{hint}")


def _dotted(content: bytes) -> tuple[bytes, ...]:
    """The content with doubled dots at the start of lines, and the final dot (RFC 5321, 4.5.2)."""
    doubled = content.replace(b"\r\n.", b"\r\n..")
    first = b"." if content.startswith(b".") else b""
    last = b".\r\n" if content.endswith(b"\r\n") else b"\r\n.\r\n"
    return first, doubled, last
