"""The routes that every channel's service has for the gateway."""

from datetime import timedelta

import msgspec
from litestar import get, post
from litestar.di import NamedDependency
from litestar.params import FromPath, JSONBody

from tidings.contracts.allowances import Forecast, NewForecast
from tidings.contracts.contents import NotificationContent
from tidings.contracts.email import ContentFile
from tidings.contracts.explaining import ChannelDryRun, NewChannelDryRun
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.provider_tests import ProviderSetup
from tidings.contracts.providers import ChannelStates
from tidings.contracts.webhook_records import WebhookRecord
from tidings.delivery.health.allowances import Forecasts
from tidings.delivery.health.provider_states.worker import ChannelProviders
from tidings.delivery.health.setups import ProviderSetups
from tidings.delivery.outcome import Failed, Retry
from tidings.delivery.pipeline.dry_runs import ChannelDryRuns
from tidings.delivery.preparation.preparer import MessagePreparer
from tidings.delivery.receipts.activity import KEPT_SECONDS, WebhookActivity
from tidings.kit.errors import Conflict, Unavailable
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.ids import now
from tidings.kit.security.auth import only_services, requires


@post(
    "/contents",
    guards=[requires("deliveries:rehearse")],
    status_code=200,
    include_in_schema=False,
    opt=READS_ONLY,
)
async def show_content(
    data: JSONBody[DeliveryMessage], preparation: NamedDependency[MessagePreparer[object, object]]
) -> NotificationContent:
    """A past notification, composed again. Nothing is sent, and files are named, but not downloaded."""
    parts = data.email
    if parts is not None:
        data = msgspec.structs.replace(data, email=msgspec.structs.replace(parts, attachments=[]))
    found = await preparation.preview_content(data)
    match found:
        case Failed():
            raise Conflict(f"The content cannot be rendered again: {found.detail}", code="content_lost")
        case Retry():
            raise Unavailable(str(found.detail), code="channel_unavailable")
    files = msgspec.convert(parts.attachments if parts else [], list[ContentFile], from_attributes=True)
    return msgspec.structs.replace(found, files=files)


@post(
    "/rehearsals",
    guards=[requires("deliveries:rehearse")],
    status_code=200,
    include_in_schema=False,
    opt=READS_ONLY,
)
async def dry_run(
    data: JSONBody[NewChannelDryRun], dry_runs: NamedDependency[ChannelDryRuns[object, object]]
) -> ChannelDryRun:
    """Predict a message's first delivery attempt without sending it, for the gateway's dry runs."""
    return await dry_runs.predict(data.message, data.at, data.contact)


@post(
    "/forecasts",
    guards=[requires("deliveries:rehearse")],
    status_code=200,
    include_in_schema=False,
    opt=READS_ONLY,
)
async def forecast(data: JSONBody[NewForecast], forecasts: NamedDependency[Forecasts]) -> Forecast:
    """Warn if a planned broadcast would exceed this channel's sending limits, for the gateway's dry runs."""
    return await forecasts.predict(data)


@get("/providers", guards=[requires("metrics:read"), only_services], include_in_schema=False)
async def read_channel_providers(channel_providers: NamedDependency[ChannelProviders]) -> ChannelStates:
    """Return the health of this channel's providers, which the gateway shows at `GET /v1/providers`."""
    return await channel_providers.read()


@get("/providers/{name:str}/setup", guards=[requires("metrics:read"), only_services], include_in_schema=False)
async def read_provider_setup(name: FromPath[str], setups: NamedDependency[ProviderSetups]) -> ProviderSetup:
    """Describe a provider and test its login, for `tidings providers verify`."""
    return await setups.read(name)


@get(
    "/providers/{name:str}/webhook-requests",
    guards=[requires("metrics:read"), only_services],
    include_in_schema=False,
)
async def list_webhook_requests(
    name: FromPath[str], activity: NamedDependency[WebhookActivity]
) -> list[WebhookRecord]:
    """List the latest requests to a provider's webhook, for `tidings providers verify`."""
    records = await activity.read_since(name, now() - timedelta(seconds=KEPT_SECONDS))
    if records is None:
        raise Unavailable("Redis is not responding", code="cache_unavailable")
    return records
