"""Sends through SMTP, with any relay or mailbox provider (RFC 5321)."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult, Provider, RecordAndClaim
from tidings.delivery.outcome import ProviderResponse, Refused
from tidings.email.composed_email import ComposedEmail, OutboundEmail, have_large_files
from tidings.email.mime.builder import write_emails
from tidings.email.mime.entities import Headers
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.errors import SmtpError
from tidings.email.providers.smtp.login import login_of
from tidings.email.providers.smtp.mail import LARGE_MAIL_BYTES, Envelope, Mail
from tidings.email.providers.smtp.pool import SmtpPool
from tidings.email.providers.smtp.presets import find_preset
from tidings.email.providers.smtp.relay_options import keep_links, mark_transactional
from tidings.email.providers.smtp.reports.headers import build_relay_headers
from tidings.email.providers.smtp.responses import refusal_from_error, to_detail
from tidings.email.providers.smtp.send_loop import EmailSend, QueuedEmail, SendLoop
from tidings.email.providers.smtp.server import server_of
from tidings.kit.concurrency.background import TaskSet

WRITTEN_TOGETHER: Final = 16
"""How many emails of a list are written at a time, unless they have large files."""


class SmtpProvider(Provider[ComposedEmail, str]):
    """Sends each email to one server, over connections that stay open.

    The commands are separate, so the stage of a failure is known: a connection that is lost before the body
    is an outage; after it, the outcome is ambiguous. A rejected copy (cc, bcc) is left out. If that is
    temporary, the response lists it as `deferred`, and the pipeline sends the same email to it alone later.

    Raises:
        SettingsError: a setting is missing, or two contradict each other.
    """

    def __init__(self, name: str, config: SmtpConfig, resources: EmailResources) -> None:
        self.name = name
        self._config = config
        self._paths = resources.return_path
        self._send_tasks = TaskSet()
        self._pool = SmtpPool(
            name,
            replace(server_of(name, config), ehlo_name=resources.ehlo_name),
            login_of(name, config, resources.session, resources.tokens),
            size=config.connections,
            seconds=config.seconds,
        )

    async def send_all(self, sends: Sequence[EmailSend], record_and_claim: RecordAndClaim) -> None:
        if all(send.outbound.content.file_bytes < LARGE_MAIL_BYTES for send in sends):
            await self._send_list(sends, record_and_claim)
            return
        async with self._pool.scheduler.admitting_large(sends[0].outbound.message.priority):
            await self._send_list(sends, record_and_claim)

    async def ping(self) -> None:
        """Raise SmtpError unless the server accepts our login."""
        await self._pool.check()

    async def probe(self) -> ProbeResult | Refused:
        """Connect and log in again: an open connection does not show that the password has changed."""
        try:
            await self._pool.check(fresh=True)
        except SmtpError as error:
            return refusal_from_error(self.name, error)
        return ProbeResult(
            "The login works" if self._config.username else "The connection works. No login is set"
        )

    async def close(self) -> None:
        """Close the connections to the server."""
        await self._pool.close()

    async def _send_list(self, sends: Sequence[EmailSend], record_and_claim: RecordAndClaim) -> None:
        """Write the emails a little ahead of the network, and queue them behind those of other lists."""
        step = 1 if have_large_files([send.outbound for send in sends]) else WRITTEN_TOGETHER
        queued: list[QueuedEmail] = []
        try:
            for start in range(0, len(sends), step):
                emails = await self._build_emails(sends[start : start + step], record_and_claim)
                queued += emails
                self._pool.scheduler.add(*emails)
                if emails and start + step < len(sends):
                    await emails[0].until_taken()
            await _wait_until_ended(queued)
        finally:
            for email in queued:
                self._withdraw_email(email)
            await _wait_until_ended(queued)  # a response that has come is still recorded

    async def _build_emails(
        self, sends: Sequence[EmailSend], record_and_claim: RecordAndClaim
    ) -> list[QueuedEmail]:
        """Build the MIME message and the envelope of each send. Those that cannot be built are rejected."""
        emails: list[QueuedEmail] = []
        responses: list[tuple[EmailSend, ProviderResponse]] = []
        outbounds = [send.outbound for send in sends]
        contents = await write_emails(
            outbounds,
            feedback_id=self._config.adds_feedback_id,
            relay_headers=self._build_relay_headers,
        )
        for send, content in zip(sends, contents, strict=True):
            try:
                mail = self._build_mail(send, content)
            except Exception as error:  # noqa: BLE001 - a bug must not fail the other emails
                send.fail(error)
                continue
            if isinstance(mail, Refused):
                responses.append((send, mail))
            else:
                emails.append(QueuedEmail(send, mail, record_and_claim, self._start_send_loop))
        if responses:
            await record_and_claim(responses, [])
        return emails

    def _build_relay_headers(self, outbound: OutboundEmail) -> Headers:
        headers = build_relay_headers(self._config.reports, self._paths, outbound)
        if self._config.preset == "sparkpost" and outbound.is_required:
            headers = mark_transactional(headers)
        if outbound.message.secrets:
            headers = keep_links(headers, find_preset(self._config.preset).host or self._config.host or "")
        return headers

    def _build_mail(self, send: EmailSend, content: bytes | Exception) -> Mail | Refused:
        try:
            envelope = Envelope.of(send.outbound, self._paths if self._config.accepts_return_path else None)
        except ValueError as error:
            return Refused(self.name, ErrorOwner.RECIPIENT, to_detail(error))
        if isinstance(content, ValueError):
            return Refused(
                self.name, ErrorOwner.CONTENT, to_detail(f"The email cannot be written: {content}")
            )
        if isinstance(content, Exception):
            raise content
        return Mail(envelope, content)

    def _start_send_loop(self, first: QueuedEmail) -> None:
        send_loop = SendLoop(self._pool, first, self._config.data_seconds)
        self._send_tasks.keep_until_done(send_loop.task)

    def _withdraw_email(self, email: QueuedEmail) -> None:
        """End an email without a response, unless it has one."""
        if not (email.has_response or email.has_ended):
            email.end()
            self._pool.scheduler.withdraw(email)
            if email.send_loop is not None:
                email.send_loop.abort()


async def _wait_until_ended(emails: Sequence[QueuedEmail]) -> None:
    for email in reversed(emails):  # in this order, the task wakes up about once
        if not email.has_ended:
            await email.until_ended()
