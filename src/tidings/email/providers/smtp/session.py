"""One SMTP connection, from the greeting to QUIT (RFC 5321)."""

import asyncio
import ssl
from contextlib import suppress
from time import monotonic
from typing import Final, Self

from tidings.email.providers.smtp.errors import ConversationLost, OperatorNeeded, ReplyRefused, SmtpError
from tidings.email.providers.smtp.login import Login
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.replies import CLOSING, Stage
from tidings.email.providers.smtp.server import SmtpServer
from tidings.email.providers.smtp.wire import SmtpReply, Wire

IDLE_SECONDS: Final = 120.0
"""Servers wait five minutes for a command (RFC 5321, 4.5.3.2.7), and some firewalls only four."""
UNPROBED_SECONDS: Final = 1.0
EMAILS_PER_CONNECTION: Final = 1000
EMAILS_PER_EXIM_CONNECTION: Final = 10
"""Exim accepts more, but keeps them until its next queue run (`smtp_accept_queue_per_connection`)."""
USUAL_EMAILS: Final = 100
"""Some servers accept no more over one connection, and they say so in many different ways."""

_START_INPUT: Final = 354
_AUTH_CHALLENGE: Final = 334
_QUIT_SECONDS: Final = 1.0
NO_SMTPUTF8: Final = "The server does not accept non-ASCII letters before the @ (no SMTPUTF8)"


class SmtpSession:
    """A connection that is encrypted and logged in. Each command may take `seconds`."""

    def __init__(self, wire: Wire, seconds: float) -> None:
        self._wire = wire
        self._seconds = seconds
        self._closing = False
        self._extensions: dict[str, str] = {}
        self._max_bytes = 0
        self._pipelines = False
        """Whether the server accepts several commands in one write (RFC 2920)."""
        self._data_reply: SmtpReply | None = None
        self._announced = 0
        """How many commands of the next email were sent with the last body."""
        self._is_clean = True
        """Whether the last email was finished."""
        self._used_at = monotonic()
        self._emails = 0
        self._max_emails = EMAILS_PER_CONNECTION
        self.is_reused = False
        """Whether the connection had another use before the current email."""

    @classmethod
    async def open(cls, server: SmtpServer, login: Login | None, seconds: float) -> Self:
        """Connect, and do everything that comes before the first email.

        Raises:
            SmtpError: a step failed. The connection is closed.
        """
        wire = await _open_wire(server, seconds)
        session = cls(wire, seconds)
        try:
            await session._read_greeting()
            await session._send_ehlo(server)
            if server.tls == "starttls":
                await session._start_tls(server)
                await session._send_ehlo(server)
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
    def can_be_reused(self) -> bool:
        """Whether the connection is `usable`, has not been idle for long, and may carry another email."""
        is_recent = monotonic() - self._used_at <= IDLE_SECONDS
        return self.usable and is_recent and self._emails < self._max_emails

    @property
    def is_announced(self) -> bool:
        """Whether the next email has been announced, and everything before it was answered."""
        return self._wire.is_open and not self._closing and 0 < self._announced == self._wire.pending

    @property
    def awaits_body(self) -> bool:
        """Whether the server expects a body, and would treat all data as one.

        Only closing the connection ends that.

        This happens if an email must not be sent after all, or if the server rejects the only recipient but
        still expects a body (RFC 2920, section 3.1).
        """
        return self._data_reply is not None and self._data_reply.code == _START_INPUT

    @property
    def may_be_used_up(self) -> bool:
        """Whether the server may reject the current email only because of the number before it."""
        return self._emails > USUAL_EMAILS

    def can_follow(self, mail: Mail) -> bool:
        """Whether `mail` can be announced together with the body before it.

        Copies would need another round trip, and their replies are not safe to match if one is missing.
        """
        is_simple = len(mail.envelope.recipients) == 1 and self.obstacle(mail) is None
        return is_simple and self._pipelines and self._emails < self._max_emails

    def obstacle(self, mail: Mail) -> str | None:
        """The reason why this server cannot accept the email, if that is known before sending it."""
        if mail.utf8 and "smtputf8" not in self._extensions:
            return NO_SMTPUTF8
        if 0 < self._max_bytes < len(mail.content):
            return (
                f"The email has {len(mail.content)} bytes, and the server accepts at most {self._max_bytes}"
            )
        return None

    async def ready(self) -> bool:
        """Whether an idle connection can send the next email."""
        self.is_reused = True
        if not self.can_be_reused:
            return False
        if not self._is_clean or monotonic() - self._used_at >= UNPROBED_SECONDS:
            # If RSET fails, it is safe to use another connection, because MAIL has not been sent.
            try:
                await self._send_checked_command(Stage.MAIL, b"RSET\r\n")
            except SmtpError:
                return False
            self._is_clean = True
        return True

    @property
    def is_waiting(self) -> bool:
        """Whether a reply has not arrived yet."""
        return self._wire.is_waiting

    async def responds_within(self, seconds: float) -> bool:
        """Whether all replies for the announced email, or the end of the connection, come in time."""
        return await self._wire.responds_within(seconds)

    async def send_envelope(self, mail: Mail, *, ahead: bool) -> list[SmtpReply]:
        """Announce an email, and return the replies for each recipient. If possible, this is a single write.

        `ahead` also announces the body, if there is one recipient. If the email was announced together with
        the previous body, this only reads the replies.

        Raises:
            ReplyRefused: the server rejects the sender or the first recipient, or closes the connection.
            ConversationLost: no reply.
        """
        recipients = mail.envelope.recipients
        sent = self._announced
        self._data_reply = None
        self._announced = 0
        self._is_clean = False
        self._emails += 1
        if not self._pipelines:
            mail_from, *rcpts = self._envelope_commands(mail, ahead=False)
            sender = await self._send_checked_command(Stage.MAIL, mail_from)
            replies = [await self._send_command(Stage.RECIPIENT, rcpt) for rcpt in rcpts]
        else:
            if not sent:
                commands = self._envelope_commands(mail, ahead=ahead and len(recipients) == 1)
                sent = len(commands)
                self._write_to_wire(Stage.MAIL, b"".join(commands), answers=sent)
            sender = await self._read_reply(Stage.MAIL)
            replies = []
            for _ in recipients:
                replies.append(await self._read_reply(Stage.RECIPIENT))
        if sent > 1 + len(recipients):
            self._data_reply = await self._read_reply(Stage.DATA)
            if self._data_reply.positive:  # it answers something else: the previous email got two replies
                raise ConversationLost(
                    Stage.MAIL, f"The server's replies are out of step: {self._data_reply}"
                )
        if not sender.positive:  # the later replies were read anyway, to keep the order
            raise ReplyRefused(Stage.MAIL, sender)
        if not replies[0].positive:
            raise ReplyRefused(Stage.RECIPIENT, replies[0])
        return replies

    async def send_body(self, mail: Mail, seconds: float, following: Mail | None) -> SmtpReply:
        """Send the announced email. The same write announces the `following` one, which `can_follow`.

        `seconds` limits the wait for the final reply.

        Raises:
            ReplyRefused, ConversationLost: at stage BODY, the server may have received some of the content.
        """
        data_reply = self._data_reply or await self._send_command(Stage.DATA, b"DATA\r\n")
        self._data_reply = None
        if data_reply.code != _START_INPUT:
            raise ReplyRefused(Stage.DATA, data_reply)
        commands = self._envelope_commands(following, ahead=True) if following else []
        # If this write fails, nothing was sent.
        self._write_to_wire(Stage.DATA, *_dot_stuff(mail.content), *commands, answers=1 + len(commands))
        self._announced = len(commands)
        self.is_reused = True
        reply = await self._read_positive_reply(Stage.BODY, seconds)
        self._is_clean = True
        return reply

    async def quit(self) -> None:
        """Send QUIT and close the connection, whatever the server replies."""
        if self.usable:
            with suppress(ReplyRefused, ConversationLost):
                self._write_to_wire(Stage.MAIL, b"QUIT\r\n")
                await self._read_reply(Stage.MAIL, min(self._seconds, _QUIT_SECONDS))
                self._wire.close()
                return
        self._wire.abort()

    def abort(self) -> None:
        """Close the connection immediately, without QUIT."""
        self._wire.abort()

    def _envelope_commands(self, mail: Mail, *, ahead: bool) -> list[bytes]:
        """MAIL, each RCPT, and with `ahead` also DATA."""
        size = f" SIZE={len(mail.content)}" if "size" in self._extensions else ""
        commands = [f"MAIL FROM:<{mail.envelope.sender}>{size}{' SMTPUTF8' * mail.utf8}\r\n".encode()]
        for recipient in mail.envelope.recipients:
            commands.append(f"RCPT TO:<{recipient}>\r\n".encode())  # noqa: PERF401 - mostly there is one
        if ahead:
            commands.append(b"DATA\r\n")
        return commands

    async def _read_greeting(self) -> None:
        greeting = await self._read_positive_reply(Stage.CONNECT)
        if "Exim" in greeting.text.split():
            self._max_emails = EMAILS_PER_EXIM_CONNECTION

    async def _send_ehlo(self, server: SmtpServer) -> None:
        # Our own IP address is a valid name that needs no DNS (RFC 5321, section 4.1.3).
        own = self._wire.own_address
        name = server.ehlo_name or (f"[IPv6:{own}]" if ":" in own else f"[{own}]")
        reply = await self._send_command(Stage.CONNECT, f"EHLO {name}\r\n".encode())
        if not reply.positive and reply.code != CLOSING:
            reply = await self._send_checked_command(Stage.CONNECT, f"HELO {name}\r\n".encode())
        lines = (line.lower().partition(" ") for line in reply.lines[1:])
        self._extensions = {keyword: parameters for keyword, _, parameters in lines}
        self._pipelines = "pipelining" in self._extensions
        size = self._extensions.get("size", "")  # RFC 1870
        self._max_bytes = int(size) if size.isascii() and size.isdigit() else 0

    async def _start_tls(self, server: SmtpServer) -> None:
        if "starttls" not in self._extensions or server.context is None:
            raise OperatorNeeded(
                f"{server} does not offer STARTTLS, and nothing is sent unencrypted. Check the port, and "
                "TIDINGS_EMAIL_SMTP_TLS or the provider's `tls`"
            )
        await self._send_checked_command(Stage.CONNECT, b"STARTTLS\r\n")
        try:
            await self._wire.start_tls(server.context, server.host, self._seconds)
        except (OSError, TimeoutError) as error:
            raise _connect_failure(server, error) from error

    async def _log_in(self, login: Login) -> None:
        mechanism = login.choose(self._extensions.get("auth", "").split())
        opening, answers = await login.secrets(mechanism)
        reply = await self._send_command(Stage.LOGIN, f"AUTH {opening}\r\n".encode())
        for answer in answers:
            if reply.code == _AUTH_CHALLENGE:
                reply = await self._send_command(Stage.LOGIN, f"{answer}\r\n".encode())
        if not reply.positive:
            login.refused()
            raise ReplyRefused(Stage.LOGIN, reply)

    async def _send_command(self, stage: Stage, command: bytes) -> SmtpReply:
        self._write_to_wire(stage, command)
        return await self._read_reply(stage)

    async def _send_checked_command(self, stage: Stage, command: bytes) -> SmtpReply:
        self._write_to_wire(stage, command)
        return await self._read_positive_reply(stage)

    async def _read_positive_reply(self, stage: Stage, seconds: float | None = None) -> SmtpReply:
        reply = await self._read_reply(stage, seconds)
        if not reply.positive:
            raise ReplyRefused(stage, reply)
        return reply

    def _write_to_wire(self, stage: Stage, *parts: bytes, answers: int = 1) -> None:
        try:
            self._wire.send(*parts, answers=answers)
        except ConnectionError as error:
            raise ConversationLost(stage, str(error)) from error

    async def _read_reply(self, stage: Stage, seconds: float | None = None) -> SmtpReply:
        while (reply := self._wire.next_reply()) is None:
            try:
                await self._wire.more(self._seconds if seconds is None else seconds)
            except (OSError, TimeoutError) as error:
                raise ConversationLost(stage, str(error)) from error
            self._used_at = monotonic()
        if reply.code == CLOSING:
            self._closing = True
            raise ReplyRefused(stage, reply)
        return reply


async def _open_wire(server: SmtpServer, seconds: float) -> Wire:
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
            f"The certificate of {server} cannot be trusted: {error.verify_message.rstrip('.')}. It must be "
            "current, and for this host name. Name a self-signed one as `ca_file` in the providers file. "
            "Without a login, `tls` or TIDINGS_EMAIL_SMTP_TLS can be `none`"
        )
    hint = f" (is `tls` = {server.tls} right for this port?)" if isinstance(error, ssl.SSLError) else ""
    message = f"{type(error).__name__} {error}".rstrip()
    return ConversationLost(Stage.CONNECT, f"No connection to {server}: {message}{hint}")


def _dot_stuff(content: bytes) -> tuple[bytes, ...]:
    """The content with doubled dots at the start of lines, and the final dot (RFC 5321, 4.5.2)."""
    doubled = content.replace(b"\r\n.", b"\r\n..")
    first = b"." if content.startswith(b".") else b""
    last = b".\r\n" if content.endswith(b"\r\n") else b"\r\n.\r\n"
    return first, doubled, last
