"""Faults of the SMTP server, and their effects on clients."""

import asyncio
from collections.abc import Sequence
from typing import Annotated, Literal, NoReturn, cast

from aiosmtpd.smtp import SMTP
from msgspec import Meta

from tidings.lab.simulator.faults import BaseFault, Faults

SmtpStage = Literal[
    "connect", "tls", "ehlo", "starttls", "auth", "mail", "rcpt", "data_start", "data", "rset", "quit"
]
Certificate = Literal["expired", "wrong_host", "self_signed"]

_KNOWS_RECIPIENT = frozenset({"rcpt", "data_start", "data"})

SERVICE_CLOSING = 421

_WORDS = {
    421: "4.3.2 Service shutting down, try again later",
    432: "4.3.2 Concurrent connections limit exceeded",
    450: "4.2.1 The mailbox is receiving mail too fast, try again later",
    451: "4.3.0 Requested action aborted: local error in processing",
    452: "4.2.2 The mailbox is over its quota, try again later",
    535: "5.7.8 Authentication credentials invalid",
    550: "5.1.1 No such user here",
    552: "5.3.4 The message is too large",
    554: "5.7.1 The message is refused for policy reasons",
}


class SmtpFault(BaseFault, frozen=True, kw_only=True, tag_field="provider", tag="smtp"):
    """A fault of the SMTP server.

    `stage` names the command that fails: `connect` is the greeting, `data_start` the command DATA and `data`
    the final dot. The default is `rcpt`, or `data` for `drop_response`, with a `sender`, and for a delay
    without another effect. With `drop_connection` at `data`, the body was sent completely, but is lost: the
    sender cannot distinguish this from `drop_response`. The reply 421 also ends the connection (RFC 5321,
    section 3.8).
    """

    smtp_code: Annotated[int, Meta(ge=400, le=599, description="reply instead of 250")] | None = None
    text: (
        Annotated[
            str,
            Meta(
                min_length=1,
                max_length=400,
                pattern=r"^[ -~]+$",
                description="the reply's words, with the enhanced code",
                examples=["5.7.26 Unauthenticated email is not accepted"],
            ),
        ]
        | None
    ) = None
    stage: SmtpStage | None = None
    hang: Annotated[bool, Meta(description="never answer, and keep the connection open")] = False
    drop_after: Annotated[bool, Meta(description="answer, then hang up")] = False
    connections: (
        Annotated[int, Meta(ge=1, description="spare so many connections, the oldest ones")] | None
    ) = None
    certificate: (
        Annotated[Certificate, Meta(description="show this certificate in the TLS handshake")] | None
    ) = None

    def __post_init__(self) -> None:
        others = self.hang or self.drop_after or self.certificate is not None
        self.check_effects("smtp_code", self.smtp_code, others=others)
        self._check_silence()
        if (self.text or self.connections) and self.smtp_code is None:
            raise ValueError(f"`{'text' if self.text else 'connections'}` needs `smtp_code`")
        if self.drop_response and self.answers_at != "data":
            raise ValueError("`drop_response` takes the message, so its `stage` can only be `data`")
        if (self.certificate is None) == (self.answers_at == "tls"):
            raise ValueError("`certificate` and the `stage` `tls` belong together")
        if self.sender and self.answers_at != "data":
            raise ValueError("`sender` needs the `stage` `data`: servers know the From only then")
        if self.match and self.answers_at not in _KNOWS_RECIPIENT:
            raise ValueError("`match` needs the `stage` `rcpt`, `data_start` or `data`: no recipient before")

    def _check_silence(self) -> None:
        dropped = self.drop_connection or self.drop_response
        if self.hang and (dropped or self.smtp_code is not None):
            raise ValueError("`hang` gives no answer: it excludes `smtp_code` and every drop")
        if self.drop_after and (dropped or self.hang):
            raise ValueError("`drop_after` gives an answer: it excludes `hang` and the other drops")
        if self.certificate and (dropped or self.hang or self.drop_after or self.smtp_code is not None):
            raise ValueError("`certificate` excludes every other effect")

    @property
    def answers_at(self) -> SmtpStage:
        """The given stage, or the default described above."""
        if self.stage:
            return self.stage
        if self.certificate:
            return "tls"
        answered = self.smtp_code or self.drop_connection or self.hang or self.drop_after
        return "rcpt" if answered and not self.sender else "data"


def fault_at(
    faults: Faults, stage: SmtpStage, recipients: Sequence[str] = (), *, older: int = 0, email: bytes = b""
) -> SmtpFault | None:
    """The fault that occurs now, if any.

    `older` is the number of connections that were opened earlier. `email` is known after the final dot.
    """

    def fits(fault: SmtpFault) -> bool:
        return fault.answers_at == stage and (fault.connections is None or older >= fault.connections)

    return faults.strike(SmtpFault, recipients, fits, emails=[email])


async def suffer(server: SMTP, fault: SmtpFault) -> str | None:
    """Wait, stop responding or disconnect, depending on the fault.

    Returns the error to send, if there is one.
    """
    await asyncio.sleep(fault.latency_s)
    if fault.drop_connection:
        await hang_up(server)
    if fault.hang:
        await _be_cancelled()
    if fault.smtp_code is None:
        return None
    default = "4.3.0 Try again later" if fault.smtp_code < 500 else "5.0.0 Refused"  # noqa: PLR2004 - RFC 5321
    reply = f"{fault.smtp_code} {fault.text or _WORDS.get(fault.smtp_code, default)}"
    if fault.smtp_code == SERVICE_CLOSING:
        await say_and_hang_up(server, reply)
    return reply


async def say_and_hang_up(server: SMTP, reply: str) -> NoReturn:
    """Send a reply, and close the connection."""
    await server.push(reply)
    if server.transport is not None:
        server.transport.close()
    await _be_cancelled()


async def hang_up(server: SMTP) -> NoReturn:
    """Close the connection without a reply."""
    if server.transport is not None:
        # uvloop's transports have this interface, but are not subclasses of it.
        cast("asyncio.WriteTransport", server.transport).abort()
    await _be_cancelled()


async def _be_cancelled() -> NoReturn:
    # If its connection is lost, aiosmtpd cancels the task that runs the command.
    await asyncio.get_running_loop().create_future()
    raise AssertionError
