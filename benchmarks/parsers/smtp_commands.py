"""Conversations with one connection of the intake, which accepts every login and discards the emails."""

import asyncio
import logging
import socket
from collections.abc import Callable

from tidings.intake.connection import IntakeSmtp, SmtpCommands
from tidings.intake.logins import Login, Logins
from tidings.intake.sizes import EmailMemory
from tidings.kit.concurrency.turns import Turns
from tidings.kit.mail.smtp_server import SmtpConnections

LOGIN = b"EHLO x\r\nAUTH PLAIN AGEAYg==\r\nMAIL FROM:<a@example.com>\r\n"
EMAIL = b"RCPT TO:<ada@example.com>\r\nDATA\r\n%s\r\n.\r\n"


class AnyLogin(Logins):
    async def check(self, password: bytes) -> Login:
        return Login(password.decode())


async def discard(*_email: object) -> str:
    return "250 2.0.0 Ok"


async def talk(commands: bytes) -> None:
    logging.getLogger("mail.log").setLevel(logging.CRITICAL)
    ours, theirs = socket.socketpair()
    options = {"encrypted": False, "login_without_tls": True, "proxy_protocol": False, "hostname": "x"}
    server = IntakeSmtp(
        SmtpCommands(discard), SmtpConnections(1), AnyLogin(None), EmailMemory(Turns()), **options
    )
    await asyncio.get_running_loop().connect_accepted_socket(lambda: server, theirs)
    reader, writer = await asyncio.open_connection(sock=ours)
    writer.write(LOGIN + commands + b"QUIT\r\n")
    await reader.read()
    writer.close()


def shape(build: Callable[[int], bytes]) -> Callable[[int], Callable[[], None]]:
    def of_scale(scale: int) -> Callable[[], None]:
        commands = build(scale)
        return lambda: asyncio.run(talk(commands))

    return of_scale


SHAPES = {
    "recipients": shape(lambda n: b"".join(b"RCPT TO:<a%d@example.com>\r\n" % one for one in range(100 * n))),
    "dots in an address": shape(lambda n: b"RCPT TO:<%sa@example.com>\r\n" % (b"a." * 500 * n) * 5),
    "comments in an address": shape(lambda n: b"RCPT TO:<%sa@example.com>\r\n" % (b"(a)" * 330 * n) * 5),
    "empty lines": shape(lambda n: EMAIL % (b"\r\n" * 500_000 * n)),
    "lines of dots": shape(lambda n: EMAIL % (b"..\r\n" * 250_000 * n)),
    "one line": shape(lambda n: EMAIL % (b"." * 1_000_000 * n)),
}
