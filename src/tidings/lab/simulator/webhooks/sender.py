"""Sends events to the receivers in the background, with some retries, and stores the results."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from datetime import datetime
from functools import partial
from time import perf_counter
from typing import cast
from uuid import uuid4

import aiohttp
import msgspec

from tidings.kit.ids import now
from tidings.lab.simulator.emails import ArrivedEmail, headers_of
from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.providers.aws.sns import Sns, SnsTarget
from tidings.lab.simulator.providers.aws_sms.webhook import AwsSmsTarget
from tidings.lab.simulator.providers.events import (
    Event,
    EventPosting,
    EventSource,
    WebhookProvider,
    events_of,
)
from tidings.lab.simulator.providers.mailgun.webhook import MailgunTarget, mailgun_posting
from tidings.lab.simulator.providers.postmark.webhook import PostmarkTarget, postmark_posting
from tidings.lab.simulator.providers.relays.brevo import BrevoTarget
from tidings.lab.simulator.providers.relays.mailersend import MailerSendTarget
from tidings.lab.simulator.providers.relays.mailjet import MailjetTarget
from tidings.lab.simulator.providers.relays.smtp2go import Smtp2goTarget
from tidings.lab.simulator.providers.relays.sparkpost import SparkPostTarget
from tidings.lab.simulator.providers.relays.target import RelayTarget
from tidings.lab.simulator.providers.resend.webhook import ResendTarget, resend_posting
from tidings.lab.simulator.providers.sendgrid.webhook import SendGridKey, SendGridTarget, sendgrid_posting
from tidings.lab.simulator.providers.ses.webhook import SES_SUBJECT, SesTarget, ses_event
from tidings.lab.simulator.providers.sms import SmsEvent
from tidings.lab.simulator.providers.sms_gateway import SmsGatewayTarget
from tidings.lab.simulator.providers.twilio.webhook import TwilioTarget

MAX_WAITING = 20_000
MAX_EVENTS = 10_000
MAX_DELIVERIES = 10_000
MAX_DELIVERY_BYTES = 64 * 1024 * 1024
MAX_RESPONSE_LENGTH = 500
WORKERS = 8
TIMEOUT = 10.0
PAUSES = (0.5, 1.0, 2.0)
"""Seconds before each retry. Real providers retry for hours or a day."""

Target = (
    SendGridTarget
    | SesTarget
    | PostmarkTarget
    | MailgunTarget
    | ResendTarget
    | BrevoTarget
    | MailjetTarget
    | Smtp2goTarget
    | SparkPostTarget
    | MailerSendTarget
    | SmsGatewayTarget
    | TwilioTarget
    | AwsSmsTarget
)


def provider_of(target: Target) -> EventSource:
    return cast("EventSource", target.__struct_config__.tag)


class SentEvent(msgspec.Struct, frozen=True):
    """An event in a delivery."""

    id: str
    kind: str
    recipient: str
    reference: str


class EventDelivery(msgspec.Struct, frozen=True, kw_only=True):
    """One request to a receiver and its response: `status`, or `error` if there was none."""

    sent_at: datetime
    provider: EventSource
    url: str
    events: tuple[SentEvent, ...]
    attempt: int
    headers: dict[str, str]
    body: bytes
    status: int | None
    error: str | None
    answer: str
    ms: float

    @property
    def accepted(self) -> bool:
        """Whether the receiver confirmed the events."""
        return self.status is not None and 200 <= self.status < 300  # noqa: PLR2004 - 2xx

    @property
    def refused(self) -> bool:
        """Whether the receiver asked for no more retries, in the way that its provider documents."""
        # Twilio only retries if there was no response.
        final = {"mailgun": 406, "postmark": 403, "twilio": self.status}
        return self.status is not None and self.status == final.get(self.provider)


class WebhookSender:
    """Stores the receivers and the deliveries to them."""

    def __init__(self, sendgrid_key: SendGridKey, sns: Sns) -> None:
        self._sendgrid_key = sendgrid_key
        self._sns = sns
        self.targets: dict[EventSource, Target] = {}
        """The receiver of each provider's events."""
        self._waiting: asyncio.Queue[Callable[[], Awaitable[object]]] = asyncio.Queue(MAX_WAITING)
        self._session: aiohttp.ClientSession | None = None
        self.events: Journal[Event] = Journal(max_entries=MAX_EVENTS)
        self.deliveries: Journal[EventDelivery] = Journal(
            max_entries=MAX_DELIVERIES, max_bytes=MAX_DELIVERY_BYTES, size=lambda sent: len(sent.body)
        )
        self.dropped = 0

    @property
    def waiting(self) -> int:
        """The number of messages whose events have not been sent yet."""
        return self._waiting.qsize()

    def is_ready(self, target: Target) -> bool:
        """Whether events can be sent to this receiver. SNS waits for a confirmation first."""
        return not isinstance(target, SnsTarget) or self._sns.is_confirmed(target.topic_arn)

    async def replace(self, targets: Sequence[Target]) -> None:
        """Replace all receivers. For SNS, this sends the request for a confirmation."""
        self.targets = {provider_of(target): target for target in targets}
        for target in targets:
            if isinstance(target, SnsTarget):
                posting = self._sns.subscribe(target.topic_arn)
                await self.post(provider_of(target), target.url, posting, (), attempt=1)

    def announce(self, stored: ArrivedEmail) -> None:
        """Report the events of an email, if its provider has a receiver."""
        if stored.provider != "smtp" and stored.provider in self.targets:
            self._enqueue_events(stored.provider, stored)

    def announce_relayed(self, stored: ArrivedEmail, queue_id: int) -> None:
        """Report the events of an email from SMTP, if it has the header of a relay with a receiver."""
        relays = {name: one for name, one in self.targets.items() if isinstance(one, RelayTarget)}
        if not relays:
            return
        headers = {header.name.lower(): header.value for header in reversed(headers_of(stored))}
        for name, relay in relays.items():
            if value := headers.get(relay.header.lower()):
                relayed = msgspec.structs.replace(
                    stored,
                    reference=str(queue_id),
                    custom={relay.header: value},
                    bypassed=relay.list_bypassed(value),
                )
                self._enqueue_events(cast("WebhookProvider", name), relayed)

    def _enqueue_events(self, provider: WebhookProvider, stored: ArrivedEmail) -> None:
        turned_off = self.targets[provider].events_off or ()
        events = [event for event in events_of(provider, stored) if event.kind not in turned_off]
        if not events:
            return
        for event in events:
            self.events.add(event)
        # SendGrid sends many events in one request. The others send one at a time, in any order.
        batches = [events] if provider == "sendgrid" else [[event] for event in events]
        for batch in batches:
            self.enqueue(partial(self.deliver, provider, batch), events=len(batch))

    def enqueue(self, job: Callable[[], Awaitable[object]], *, events: int) -> None:
        """Run a job that sends so many events in the background. If too many jobs are waiting, drop it."""
        if self._waiting.full():
            self.dropped += events
        else:
            self._waiting.put_nowait(job)

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Send the events of announced emails while the context is open."""
        timeout = aiohttp.ClientTimeout(total=TIMEOUT)
        async with aiohttp.ClientSession(timeout=timeout) as self._session:
            workers = [asyncio.create_task(self._run_jobs()) for _ in range(WORKERS)]
            try:
                yield
            finally:
                for worker in workers:
                    worker.cancel()
                await asyncio.gather(*workers, return_exceptions=True)

    async def deliver(self, provider: WebhookProvider, events: Sequence[Event]) -> bool:
        """Send the events in one request, until they are accepted or the attempts are used up.

        Returns True as well if the provider has no such event.
        """

        async def post(attempt: int) -> EventDelivery | None:
            target = self.targets.get(provider)
            posting = self._build_posting(target, events) if target else None
            if target is None or posting is None:
                return None
            sent = tuple(
                SentEvent(str(one.id), one.kind, one.recipient, one.email.reference) for one in events
            )
            return await self.post(provider, target.url, posting, sent, attempt=attempt)

        return await self.repeat(post) and provider in self.targets

    async def repeat(self, post: Callable[[int], Awaitable[EventDelivery | None]]) -> bool:
        """Call `post` with the number of the attempt, until its request is accepted or was the last one.

        Returns True as well if there is no request.
        """
        for attempt, pause in enumerate((*PAUSES, None), start=1):
            delivery = await post(attempt)
            if delivery is None or delivery.accepted or delivery.refused or pause is None:
                return delivery is None or delivery.accepted
            await asyncio.sleep(pause)
        return False

    async def post(
        self,
        provider: EventSource,
        url: str,
        posting: EventPosting,
        events: tuple[SentEvent, ...],
        *,
        attempt: int,
    ) -> EventDelivery:
        """Send one request, and store it with its response."""
        sent_at = now()
        started = perf_counter()
        status, error, answer = await self._send_posting(url, posting)
        delivery = EventDelivery(
            sent_at=sent_at,
            provider=provider,
            url=url,
            events=events,
            attempt=attempt,
            headers=dict(posting.headers),
            body=posting.body,
            status=status,
            error=error,
            answer=answer[:MAX_RESPONSE_LENGTH],
            ms=round((perf_counter() - started) * 1000, 1),
        )
        self.deliveries.add(delivery)
        return delivery

    async def _send_posting(self, url: str, posting: EventPosting) -> tuple[int | None, str | None, str]:
        if self._session is None:
            raise RuntimeError("The courier is not running")
        try:
            async with self._session.post(
                url, data=posting.body, headers=posting.headers, allow_redirects=False
            ) as response:
                start = await response.content.read(MAX_RESPONSE_LENGTH)
                return response.status, None, start.decode("utf-8", "replace")
        except (aiohttp.ClientError, TimeoutError, ValueError) as error:
            return None, f"{type(error).__name__}: {error}", ""

    async def _run_jobs(self) -> None:
        while True:
            job = await self._waiting.get()
            await job()

    def _build_posting(self, target: Target, events: Sequence[Event]) -> EventPosting | None:  # noqa: PLR0911 - one for each provider
        match target:
            case SendGridTarget():
                return sendgrid_posting(events, self._sendgrid_key)
            case SesTarget(topic_arn=topic) if self.is_ready(target):
                return self._sns.notify(topic, events[0].id, ses_event(events[0]), subject=SES_SUBJECT)
            case PostmarkTarget():
                return postmark_posting(events[0], target)
            case MailgunTarget():
                return mailgun_posting(events[0], target)
            case ResendTarget():
                return resend_posting(events[0], target)
            case RelayTarget() if events[0].kind in target.event_names:
                return target.build_posting(events[0])
            case _:
                return None

    def receiver(self, event: SmsEvent) -> str | None:
        """The address to which an event goes, if there is one, without the token in its query."""
        prepared = event.prepare(self.targets.get(event.provider))
        return prepared[0].partition("?")[0] if prepared else None

    async def report(self, events: Sequence[SmsEvent]) -> None:
        """Send events of text messages in order, each until it is accepted or its attempts are used up."""
        for event in events:
            await self.repeat(partial(self._post_sms, event, str(uuid4())))

    def report_later(self, events: Sequence[SmsEvent]) -> None:
        """Do the same in the background, through the queue of emails."""
        if events:
            self.enqueue(partial(self.report, events), events=len(events))

    async def _post_sms(self, event: SmsEvent, event_id: str, attempt: int) -> EventDelivery | None:
        prepared = event.prepare(self.targets.get(event.provider))
        if prepared is None:
            return None
        url, posting = prepared
        sent = (SentEvent(event_id, event.kind, event.phone, event.reference),)
        return await self.post(event.provider, url, posting, sent, attempt=attempt)
