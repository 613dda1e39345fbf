"""One SMTP connection of a program: its login, its envelopes, and the bytes of its emails."""

# ruff: noqa: N802 - aiosmtpd finds the method for a command by its name

import asyncio
import re
from collections import defaultdict
from collections.abc import Awaitable, Callable
from ipaddress import ip_address
from typing import Any

import structlog
from aiosmtpd.proxy_protocol import ProxyData
from aiosmtpd.smtp import AuthResult, Envelope, LoginPassword, Session, TLSSetupException

from tidings.intake.logins import Login, Logins
from tidings.intake.replies import Rejected, reply
from tidings.intake.sizes import EmailMemory, EmailReader
from tidings.kit.mail.addresses import ascii_address, normal_email
from tidings.kit.mail.smtp_server import BoundedSmtp, SmtpConnections

LOGIN_SECONDS = 60.0
"""How long a connection may take until its login has succeeded."""
IDLE_SECONDS = 300.0
"""RFC 5321, section 4.5.3.2.7."""
EMAIL_SECONDS = 600.0
_COMMAND_BYTES = 4_096
_AUTH_BYTES = 12_288
"""RFC 4954, section 4."""
_MAX_COMMENTS = 20

_AUTH_PARAMETER = re.compile(r"\sAUTH=\S*", re.IGNORECASE)
_WITHOUT_STATUS = re.compile(r"([245]\d\d) (?![245]\.\d+\.\d+ )(.*)", re.DOTALL)
_STATUSES = {"454": "4.7.0", "500": "5.5.2", "501": "5.5.4", "503": "5.5.1", "552": "5.3.4", "555": "5.5.4"}
"""The enhanced status codes (RFC 3463) for replies of aiosmtpd. All others get the one of their class."""

log = structlog.get_logger(__name__)

TakeEmail = Callable[[str, list[str], bytes], Awaitable[str]]
"""Sends an email with an API key to these recipients. Returns the reply, which begins with 250.

Raises:
    Rejected: it was not accepted.
"""


class SmtpCommands:
    """The methods that aiosmtpd calls for each command. It defines their names."""

    def __init__(self, take: TakeEmail) -> None:
        self._take = take

    async def handle_EHLO(
        self, _server: IntakeSmtp, session: Session, _envelope: Envelope, hostname: str, usual: list[str]
    ) -> list[str]:
        """Offer the features of aiosmtpd. It reads commands one by one, so PIPELINING needs nothing else."""
        session.host_name = hostname
        return [*usual[:-1], "250-ENHANCEDSTATUSCODES", "250-PIPELINING", usual[-1]]

    async def handle_PROXY(
        self, _server: IntakeSmtp, _session: Session, _envelope: Envelope, proxy: ProxyData
    ) -> bool:
        """Accept connections that begin with a valid PROXY header."""
        return proxy.valid

    async def handle_RCPT(
        self, server: IntakeSmtp, _session: Session, envelope: Envelope, address: str, _options: list[str]
    ) -> str:
        """Reject a recipient that the API would reject, so that the others get the email."""
        try:
            normal = normal_email(address)
            ascii_address(normal)
        except ValueError as error:
            return reply(553, "5.1.3", f"This is not a valid email address: {error}")
        if normal.casefold() not in map(str.casefold, envelope.rcpt_tos):
            if len(envelope.rcpt_tos) >= (most := server.login.max_recipients):
                return reply(452, "4.5.3", f"Too many recipients. Send the email to {most} at a time")
            envelope.rcpt_tos.append(normal)
        return reply(250, "2.1.5", "Ok")

    async def handle_DATA(self, server: IntakeSmtp, _session: Session, envelope: Envelope) -> str:
        """Reply with 250 once the notifications of all recipients are committed."""
        content = envelope.content if isinstance(envelope.content, bytes) else b""
        try:
            return await self._take(server.login.api_key, envelope.rcpt_tos, content)
        except Rejected as rejected:
            _clear_tracebacks(rejected)
            return rejected.reply

    async def handle_exception(self, error: Exception) -> str:
        """After a bug of ours, the program should try again. A handshake that failed gets no reply."""
        if isinstance(error, Rejected):
            return error.reply
        if isinstance(error, TLSSetupException):
            return ""
        log.error("email_failed", exc_info=error)
        return reply(451, "4.3.0", "An error in Tidings. Its log contains the details. Try again later")


class IntakeSmtp(BoundedSmtp):
    """One connection. `encrypted`: it is on the port for TLS."""

    login = Login()
    line_length_limit = 64 * 1024  # emails are read in pieces, so their lines can have any length
    # Some programs, such as Alertmanager, only answer these exact questions (MS-XLOGIN).
    AuthLoginUsernameChallenge = "Username:"
    AuthLoginPasswordChallenge = "Password:"

    def __init__(
        self,
        commands: SmtpCommands,
        connections: SmtpConnections,
        logins: Logins,
        memory: EmailMemory,
        *,
        encrypted: bool,
        login_without_tls: bool,
        proxy_protocol: bool,
        **options: Any,  # noqa: ANN401 - aiosmtpd's
    ) -> None:
        super().__init__(
            commands,
            connections,
            ident="Tidings",
            timeout=LOGIN_SECONDS,
            data_size_limit=memory.max_each,
            auth_required=True,
            authenticator=_as_given,
            proxy_protocol_timeout=LOGIN_SECONDS if proxy_protocol else None,
            **options,
        )
        # aiosmtpd shares one dictionary between all connections.
        self.command_size_limits = defaultdict(lambda: _COMMAND_BYTES, AUTH=_AUTH_BYTES)
        self._commands = commands
        self._logins = logins
        self._memory = memory
        self._login_without_tls = encrypted or login_without_tls

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Demand TLS for a login, unless the program runs on this machine. STARTTLS calls this again."""
        super().connection_made(transport)
        peer = transport.get_extra_info("peername")
        local = self._proxy_timeout is None and _is_loopback(peer)
        self._auth_require_tls = not (self._login_without_tls or local)

    async def push(self, status: str | bytes) -> None:
        """Send a reply with an enhanced status code, which only greetings lack (RFC 2034, section 3)."""
        greetings = (f"220 {self.hostname} {self.__ident__}", f"250 {self.hostname}", "250 HELP")
        if isinstance(status, str) and status not in greetings and (bare := _WITHOUT_STATUS.match(status)):
            code, text = bare.groups()
            status = reply(int(code), _STATUSES.get(code, f"{code[0]}.0.0"), text)
        await super().push(status)

    async def challenge_auth(self, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - aiosmtpd's
        """Ask for a part of the login. The rest of an overlong answer must not be read as a command."""
        try:
            return await super().challenge_auth(*args, **options)
        except ValueError:
            await self.push(reply(500, "5.5.6", "The answer is too long for a login"))
            self.hang_up()

    async def auth_PLAIN(self, mechanism: Any, args: list[str]) -> AuthResult:  # noqa: ANN401 - aiosmtpd's
        """The login in one step."""
        return await self._check_login(await super().auth_PLAIN(mechanism, args))

    async def auth_LOGIN(self, mechanism: Any, args: list[str]) -> AuthResult:  # noqa: ANN401 - the same
        """The login in two steps, which some programs prefer."""
        return await self._check_login(await super().auth_LOGIN(mechanism, args))

    async def smtp_AUTH(self, arg: str) -> None:
        """Mechanisms are written in upper or lower case."""
        name, _, rest = (arg or "").partition(" ")
        await super().smtp_AUTH(f"{name.upper()} {rest}".strip())

    async def smtp_MAIL(self, arg: str | None) -> None:
        """Ignore `AUTH=<>`, with which Postfix says that only the machine has logged in (RFC 4954)."""
        await super().smtp_MAIL(None if arg is None else _AUTH_PARAMETER.sub("", arg))

    async def smtp_BDAT(self, _arg: str | None) -> None:
        """Reject the command, which is not offered. The email that follows must not be read as commands."""
        await self.push(reply(502, "5.5.1", "BDAT is not supported. Send the email with DATA"))
        self.hang_up()

    async def smtp_DATA(self, arg: str) -> None:
        """Read an email up to the line with only a dot."""
        if await self.check_auth_needed("DATA"):
            return
        if arg:
            await self.push(reply(501, "5.5.4", "DATA has no parameters"))
            return
        if self.envelope is None or not self.envelope.rcpt_tos:
            await self.push(reply(503, "5.5.1", "Name a recipient first (RCPT TO)"))
            return
        self._reset_timeout(EMAIL_SECONDS)
        try:
            with self._memory.reserve() as reserved:
                await self.push("354 End data with <CR><LF>.<CR><LF>")
                self.envelope.content = await EmailReader(self._reader, reserved).read()
                status = await self._call_handler_hook("DATA")
                await self.push(status)
        except Rejected as rejected:
            await self.push(rejected.reply)
        finally:
            self.envelope = Envelope()

    def _getaddr(self, arg: str) -> tuple[str | None, str | None]:
        """Python's time for comments grows with the square of their number."""
        if arg.count("(") > _MAX_COMMENTS:
            raise Rejected(501, "5.5.4", f"An address can have up to {_MAX_COMMENTS} comments")
        return super()._getaddr(arg)

    def _reset_timeout(self, duration: float | None = None) -> None:
        """Start the time again, but before the login only once, so that silence and chatter end alike."""
        if self._timeout_handle is None or self.login.api_key or duration:
            super()._reset_timeout(duration)

    async def _check_login(self, given: AuthResult) -> AuthResult:
        if not given.success or not isinstance(given.auth_data, LoginPassword):
            return AuthResult(success=False, handled=True)  # aiosmtpd has replied
        try:
            self.login = await self._logins.check(given.auth_data.password)
        except Rejected as rejected:
            await self.push(rejected.reply)
            return AuthResult(success=False, handled=True)
        self._timeout_duration = IDLE_SECONDS
        self._reset_timeout()
        return AuthResult(success=True, auth_data=None)


def _clear_tracebacks(error: BaseException | None) -> None:
    """Free the copies of an email in the frames of an error, which reference cycles would keep for long."""
    while error is not None:
        error.__traceback__ = None
        error = error.__cause__ or error.__context__


def _as_given(
    _server: object, _session: Session, _envelope: Envelope, _mechanism: str, login: LoginPassword
) -> AuthResult:
    """For aiosmtpd, which cannot wait here: the password is checked afterwards."""
    return AuthResult(success=True, auth_data=login)


def _is_loopback(peer: object) -> bool:
    return isinstance(peer, tuple) and ip_address(str(peer[0]).partition("%")[0]).is_loopback
