"""The API for the receivers of events, and for the results of their requests."""

from datetime import datetime
from typing import Annotated

import msgspec
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody, QueryParameter

from tidings.kit.errors import FieldFault, NotFound, Unprocessable
from tidings.kit.http.routes import Routes
from tidings.lab.simulator.journal import Cursor, Limit
from tidings.lab.simulator.providers.aws.sns import Sns
from tidings.lab.simulator.providers.events import EventPosting, EventSource
from tidings.lab.simulator.providers.sendgrid.webhook import SendGridKey
from tidings.lab.simulator.webhooks.sender import EventDelivery, SentEvent, Target, WebhookSender, provider_of
from tidings.lab.simulator.webhooks.storms import StormOrder, StormReport, Storms


class Receiver(msgspec.Struct, frozen=True):
    """A receiver of events. `ready` is false while an SNS subscription waits for its confirmation."""

    target: Target
    ready: bool


class ReceiverList(msgspec.Struct, frozen=True, kw_only=True):
    """The receivers. `waiting` counts future requests, and `dropped` events that exceeded the limit."""

    receivers: list[Receiver]
    waiting: int
    dropped: int


class PublicKeys(msgspec.Struct, frozen=True, kw_only=True):
    """The keys with which receivers verify signatures. SendGrid's is DER in base64, the certificate PEM."""

    sendgrid: str
    sns_certificate: str
    sns_certificate_url: str


class DeliveryReport(msgspec.Struct, frozen=True, kw_only=True):
    """A request to a receiver, and its response. The list leaves out headers and body."""

    id: int
    sent_at: datetime
    provider: EventSource
    url: str
    events: tuple[SentEvent, ...]
    attempt: int
    status: int | None
    error: str | None
    answer: str
    ms: float
    headers: dict[str, str] | msgspec.UnsetType = msgspec.UNSET
    body: str | msgspec.UnsetType = msgspec.UNSET


class DeliveryPage(msgspec.Struct, frozen=True, kw_only=True):
    """Deliveries, newest first."""

    deliveries: list[DeliveryReport]
    total: int
    dropped: int
    next_cursor: int | None


routes = Routes("/api/webhooks", tags=["webhooks"], security=[{}])


@routes.get(summary="Receivers of events")
async def show_receivers(sender: NamedDependency[WebhookSender]) -> ReceiverList:
    """The current receivers."""
    receivers = [Receiver(target, sender.is_ready(target)) for target in sender.targets.values()]
    return ReceiverList(receivers=receivers, waiting=sender.waiting, dropped=sender.dropped)


@routes.put(summary="Replace the receivers of events")
async def replace_receivers(
    data: JSONBody[list[Target]], sender: NamedDependency[WebhookSender]
) -> ReceiverList:
    """Replace all receivers, with at most one for each provider. The others get no more events.

    An email is reported as delivered, unless its address begins with `bounced`, `soft-bounced`,
    `late-bounced`, `deferred`, `complained`, `unsubscribed`, `auto-replied`, `dropped-bounce` or
    `dropped-complaint`. Like the real ones, not every provider reports every event.

    A receiver needs the same secret as the provider in the providers file. For SendGrid, copy `sendgrid`
    from `GET /api/webhooks/keys` to `webhook_public_key` there. For SES, use the same `topic_arn` in both,
    set `certificate_url_prefix` to the simulator's address, and add the receiver while Tidings is running.
    """
    named = [provider_of(target) for target in data]
    for index, provider in enumerate(named):
        if provider in named[:index]:
            fault = FieldFault(field=f"$[{index}].provider", message=f"`{provider}` has a receiver already")
            message = f"{fault.field}: {fault.message}; a provider has one receiver at most"
            raise Unprocessable(message, code="second_receiver", errors=[fault])
    await sender.replace(data)
    receivers = [Receiver(target, sender.is_ready(target)) for target in sender.targets.values()]
    return ReceiverList(receivers=receivers, waiting=sender.waiting, dropped=sender.dropped)


@routes.delete(summary="Remove all receivers of events")
async def clear_receivers(sender: NamedDependency[WebhookSender], storms: NamedDependency[Storms]) -> None:
    """Remove every receiver, and stop a storm."""
    await storms.end()
    await sender.replace([])


@routes.get("/keys", summary="The public keys of signatures")
async def show_keys(sendgrid_key: NamedDependency[SendGridKey], sns: NamedDependency[Sns]) -> PublicKeys:
    """The public keys. They stay the same as long as the simulator's key file exists."""
    return PublicKeys(
        sendgrid=sendgrid_key.public,
        sns_certificate=sns.certificate.decode(),
        sns_certificate_url=sns.certificate_url,
    )


@routes.get("/deliveries", summary="Requests to receivers, newest first")
async def list_deliveries(
    sender: NamedDependency[WebhookSender],
    limit: Limit = 100,
    cursor: Cursor = None,
    provider: Annotated[
        EventSource | None, QueryParameter(description="Only events of this provider")
    ] = None,
) -> DeliveryPage:
    """One page of the deliveries. Each attempt counts as one."""
    only = (lambda sent: sent.provider == provider) if provider else None
    page = sender.deliveries.page(limit=limit, before=cursor, only=only)
    return DeliveryPage(
        deliveries=[_build_delivery_report(key, sent) for key, sent in page.entries], **page.counts
    )


@routes.get("/deliveries/{delivery_id:int}", summary="One delivery with its headers and body")
async def show_delivery(sender: NamedDependency[WebhookSender], delivery_id: FromPath[int]) -> DeliveryReport:
    """One delivery, with headers and body."""
    return _build_delivery_report(delivery_id, _require_delivery(sender, delivery_id), whole=True)


@routes.delete("/deliveries", summary="Delete the list of requests")
async def clear_deliveries(sender: NamedDependency[WebhookSender]) -> None:
    """Delete the list of deliveries, and the events that a storm would send."""
    sender.deliveries.clear()
    sender.events.clear()


@routes.post("/replay/{delivery_id:int}", status_code=200, summary="Repeat a request unchanged")
async def replay(sender: NamedDependency[WebhookSender], delivery_id: FromPath[int]) -> DeliveryReport:
    """Repeat a delivery once, with its old signature and timestamp, and return the result."""
    sent = _require_delivery(sender, delivery_id)
    again = await sender.post(
        sent.provider, sent.url, EventPosting(sent.body, sent.headers), sent.events, attempt=1
    )
    newest = sender.deliveries.page(limit=1).entries[0][0]
    return _build_delivery_report(newest, again)


@routes.post("/storm", status_code=202, summary="Send events many times, in the wrong order")
async def begin_storm(data: JSONBody[StormOrder], storms: NamedDependency[Storms]) -> StormReport:
    """Start a storm in the background."""
    return storms.begin(data)


@routes.get("/storm", summary="Progress of the last storm")
async def show_storm(storms: NamedDependency[Storms]) -> StormReport:
    """The last storm."""
    if storms.report is None:
        raise NotFound("There has been no storm: POST /api/webhooks/storm", code="no_storm")
    return storms.report


def _require_delivery(sender: WebhookSender, delivery_id: int) -> EventDelivery:
    sent = sender.deliveries.get(delivery_id)
    if sent is None:
        raise NotFound(f"There is no delivery {delivery_id}, or no longer", code="unknown_delivery")
    return sent


def _build_delivery_report(delivery_id: int, sent: EventDelivery, *, whole: bool = False) -> DeliveryReport:
    fields = msgspec.structs.asdict(sent)
    headers = fields.pop("headers")
    body = fields.pop("body")
    if whole:
        fields |= {"headers": headers, "body": body.decode()}
    return DeliveryReport(id=delivery_id, **fields)
