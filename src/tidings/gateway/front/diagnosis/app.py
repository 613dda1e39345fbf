"""Puts the gateway's diagnosis together."""

from collections.abc import Mapping

from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.codes import Channel
from tidings.contracts.queues import topology
from tidings.gateway.access.credentials.recipient_tokens import INBOX
from tidings.gateway.front.diagnosis.api_keys import unusable_scopes_check
from tidings.gateway.front.diagnosis.broadcasts import broadcasts_check
from tidings.gateway.front.diagnosis.buffering import stream_buffering_check
from tidings.gateway.front.diagnosis.callbacks import (
    endpoint_health_check,
    endpoint_keys_check,
    outbox_callbacks_check,
)
from tidings.gateway.front.diagnosis.categories import missing_categories_check
from tidings.gateway.front.diagnosis.collector import SERVICE_TIMEOUT, DiagnosisCollector
from tidings.gateway.front.diagnosis.lost import lost_messages_check
from tidings.gateway.front.diagnosis.stored_settings import (
    digest_templates_check,
    sender_domains_check,
)
from tidings.gateway.notifications.dispatch.losses import QueueInspector
from tidings.gateway.notifications.dispatch.overdue_store import OverdueStore
from tidings.gateway.parts import Connections
from tidings.kit.diagnosis.check_runner import CheckRunner, known_finding
from tidings.kit.diagnosis.configuration import settings_check
from tidings.kit.diagnosis.findings import Area, Subject
from tidings.kit.diagnosis.postgresql import (
    broker_pooler_check,
    connection_limit_check,
    database_checks,
    dead_messages_check,
)
from tidings.kit.diagnosis.queues import broker_connection_check, queues_check
from tidings.kit.http.service import Check
lazy from tidings.kit.diagnosis.rabbitmq import rabbitmq_check

SERVICES = ("users", "templates", *Channel)


def build_diagnosis_collector(connections: Connections, concerns: Mapping[str, Check]) -> DiagnosisCollector:
    """Put together the checks of the gateway and the requests to the other services."""
    settings = connections.settings
    database = connections.database
    broker = connections.broker
    session = connections.session
    services = connections.services(SERVICE_TIMEOUT)
    production = settings.environment == "production"
    queues = topology(settings.retry_delays, without=settings.absent_channels)
    own = [
        settings_check(concerns),
        *database_checks(database, settings.database_url, schema="gateway", production=production),
        connection_limit_check(database, settings.database_url),
        broadcasts_check(database),
        outbox_callbacks_check(database),
        endpoint_keys_check(database),
        endpoint_health_check(database),
        digest_templates_check(services["users"], TemplatesClient(services["templates"])),
        missing_categories_check(database, services["users"], services["templates"]),
        broker_connection_check(broker),
        queues_check(broker, queues),
        lost_messages_check(OverdueStore(database), QueueInspector(broker, settings.cache_url)),
    ]
    if settings.rabbitmq_api_url is not None:
        api = settings.rabbitmq_api_url
        broker_url = settings.broker_url
        own.append(rabbitmq_check(session, api, broker_url, queues))
    elif settings.broker_url.startswith("amqp"):
        detail = "Its policies, free disk and copies of queues were not checked"
        remedy = "Set TIDINGS_GATEWAY_RABBITMQ_API_URL"
        own.append(known_finding(Subject(Area.BROKER, "rabbitmq").unknown(detail, remedy)))
    else:
        own.append(dead_messages_check(settings.broker_url))
        own.append(broker_pooler_check(settings.broker_url))
    if production:
        own.append(unusable_scopes_check(database))
    if "email" in services:
        own.append(sender_domains_check(services["users"], services["email"]))
    if INBOX in services and settings.public_url:
        own.append(stream_buffering_check(session, settings.public_url))
    known = {**services, **connections.front_ends(SERVICE_TIMEOUT)}
    names = (*SERVICES, *settings.front_end_urls)
    others = {name: known.get(name) for name in names if name not in settings.absent_channels}
    return DiagnosisCollector(CheckRunner("gateway", own), others, settings.cache_url)
