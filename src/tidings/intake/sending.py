"""Sends received emails through the public API, and says how it went in SMTP.

SMTP has one reply for all recipients, so they are committed together. A program forgets an email after the
reply `250`, so an email is rejected if one of its parts would have to be dropped.
"""

import asyncio
from collections.abc import Sequence

import aiohttp
import structlog
from cachetools import TTLCache
from prometheus_client import Counter

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.batches import BatchItem
from tidings.contracts.keys import ApiKey
from tidings.intake.mime.parts import UnreadableEmail
from tidings.intake.replies import Rejected, later, rejection, reply, unreadable
from tidings.intake.requests import ReadEmail, read_email
from tidings.kit.concurrency.fair_queuing import FairSemaphore, TrafficClass, current_traffic_class
from tidings.kit.telemetry.logs import add_log_ids, continue_trace, log_request_warning
from tidings.kit.telemetry.tracing.spans import SpanKind, remote_span

CALL_SECONDS = 20.0
KEY_SECONDS = 600
"""How long an API key's options are cached. The API, the console and the manual name this time."""
READ_AT_ONCE = 2
"""Reading keeps a processor busy, and an email in memory several times."""

EMAILS = Counter("tidings_intake_emails_total", "Emails that the SMTP intake received", ["result"])

log = structlog.get_logger(__name__)


class EmailSubmitter:
    """Sends emails with the API keys of their programs."""

    def __init__(self, session: aiohttp.ClientSession, gateway_url: str) -> None:
        self._session = session
        self._url = gateway_url
        self._reading = FairSemaphore(READ_AT_ONCE)
        self._keys: TTLCache[str, ApiKey] = TTLCache(1_000, KEY_SECONDS)

    def api(self, key: str) -> Tidings:
        """The public API for an API key."""
        return Tidings(self._url, key, seconds=CALL_SECONDS).over(self._session)

    async def ping(self) -> None:
        """Raise if the gateway cannot accept notifications."""
        async with self._session.get(f"{self._url.rstrip('/')}/health/ready") as answer:
            answer.raise_for_status()

    async def take(self, key: str, recipients: Sequence[str], raw: bytes) -> str:
        """Send an email to all recipients, or to none. The reply confirms the commit, with any warnings.

        Raises:
            Rejected: nothing was accepted, or it is not known.
        """
        with remote_span("receive email", SpanKind.SERVER, {"tidings.recipients": len(recipients)}, {}):
            correlation_id, _ = continue_trace({})
            add_log_ids(recipients=len(recipients), size=len(raw))
            try:
                email, items = await self._read_and_send_email(key, recipients, raw)
            except Rejected as rejected:
                EMAILS.labels("rejected" if rejected.code >= 500 else "later").inc()  # noqa: PLR2004 - SMTP's classes
                log.info("email_not_accepted", code=rejected.code, reason=str(rejected.__cause__ or rejected))
                raise
            EMAILS.labels("accepted").inc()
            log.info("email_accepted", notifications=[str(item.id) for item in items])
            found = [one for item in items for one in item.warnings]
            for warning in found:
                log_request_warning(warning.code, warning.message)
        accepted = f"as {items[0].id}" if items else "before"
        warnings = dict.fromkeys(f"{one.message} ({one.code})" for one in found)
        texts = [f"Ok: accepted {accepted} ({correlation_id})", *email.warnings, *warnings]
        return reply(250, "2.0.0", ". Warning: ".join(texts))

    async def _read_and_send_email(
        self, key: str, recipients: Sequence[str], raw: bytes
    ) -> tuple[ReadEmail, list[BatchItem]]:
        # API keys are served round robin. The priority is not known yet.
        current_traffic_class.set(TrafficClass(source=str(hash(key))))
        try:
            async with self._reading:
                email = await asyncio.to_thread(read_email, raw)
            return email, await self._send_once(email, key, recipients)
        except UnreadableEmail as error:
            raise unreadable(error) from error
        except RemoteProblem as error:
            raise rejection(error) from error
        except RemoteUnavailable as error:
            raise later(error) from error

    async def _send_once(self, email: ReadEmail, key: str, recipients: Sequence[str]) -> list[BatchItem]:
        """Send an email. Returns the results, except for those that were sent before in another form."""
        own_key = await self._own_key(key)
        sender = await self._sender_of(email, key)
        while recipients:
            batch = email.batch(recipients, sender, own_key)
            try:
                answer = await self.api(key).notifications.send_batch(batch)
            except RemoteProblem as error:
                if email.has_key or error.code != "idempotency_key_reused" or not error.errors:
                    raise
                # An earlier attempt was accepted in another form, such as with another sender.
                repeated = {fault.field for fault in error.errors}
                recipients = [
                    one for n, one in enumerate(recipients) if f"$.notifications[{n}]" not in repeated
                ]
            else:
                return answer.items
        return []

    async def _own_key(self, key: str) -> ApiKey:
        """The API key with its options for emails over SMTP. A change applies within `KEY_SECONDS`."""
        known = self._keys.get(key)
        if known is None:
            known = self._keys[key] = await self.api(key).api_keys.current()
        return known

    async def _sender_of(self, email: ReadEmail, key: str) -> str | None:
        """The sender with the address in From that the key can use, if there is one."""
        if email.sender is not None:
            async for sender in self.api(key).senders.find(address=email.sender.address):
                return sender.id
        return None
