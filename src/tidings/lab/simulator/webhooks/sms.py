"""Sends the events of text messages through the same queue as those of emails."""

from collections.abc import Sequence
from functools import partial
from uuid import uuid4

from tidings.lab.simulator.providers.sms import SmsEvent
from tidings.lab.simulator.webhooks.sender import EventDelivery, SentEvent, WebhookSender


class SmsReports:
    """Sends events of text messages, in the order in which each message got them."""

    def __init__(self, sender: WebhookSender) -> None:
        self._sender = sender

    def receiver(self, event: SmsEvent) -> str | None:
        """The address to which an event goes, if there is one, without the token in its query."""
        prepared = event.prepare(self._sender.target(event.provider))
        return prepared[0].partition("?")[0] if prepared else None

    async def report(self, events: Sequence[SmsEvent]) -> None:
        """Send these events in order, each until it is accepted or its attempts are used up."""
        for event in events:
            await self._sender.repeat(partial(self._post, event, str(uuid4())))

    def report_later(self, events: Sequence[SmsEvent]) -> None:
        """Do the same in the background."""
        if events:
            self._sender.enqueue(partial(self.report, events), events=len(events))

    async def _post(self, event: SmsEvent, event_id: str, attempt: int) -> EventDelivery | None:
        prepared = event.prepare(self._sender.target(event.provider))
        if prepared is None:
            return None
        url, posting = prepared
        sent = (SentEvent(event_id, event.kind, event.phone, event.reference),)
        return await self._sender.post(event.provider, url, posting, sent, attempt=attempt)
