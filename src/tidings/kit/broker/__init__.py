"""The message broker: one small interface with an adapter for each server. The URL's scheme selects one."""

from contextlib import AbstractAsyncContextManager
from urllib.parse import urlsplit

from tidings.kit.broker.port import Broker, BrokerTopology
from tidings.kit.installation.guard import Marks
lazy from tidings.kit.broker.postgres.broker import open_postgres, open_postgres_marks
lazy from tidings.kit.broker.rabbitmq.broker import open_rabbitmq
lazy from tidings.kit.broker.rabbitmq.link import open_rabbitmq_marks

PUBLISH_TIMEOUT = 5.0
"""Seconds that a publish may take before it raises `BrokerUnavailable`.

Without a connection, it first waits for one, for up to the same time. After that, connecting continues for
the next publish.
"""


def open_broker(
    url: str, topology: BrokerTopology, *, publish_timeout: float = PUBLISH_TIMEOUT
) -> AbstractAsyncContextManager[Broker]:
    """The broker at `url`: `amqp://` or `amqps://` for RabbitMQ, `postgresql://` for PostgreSQL.

    Opening never waits for the broker. The first use connects and declares the topology. Leaving the context
    stops its consumers immediately, so stop them before, with their own time limit.

    Raises:
        ValueError: the scheme is none of these.
    """
    # Each client library uses megabytes of memory, so only the selected one is imported.
    match urlsplit(url).scheme:
        case "amqp" | "amqps":
            return open_rabbitmq(url, topology, publish_timeout)
        case "postgresql" | "postgres":
            return open_postgres(url, topology, publish_timeout)
        case scheme:
            raise ValueError(
                f"no broker speaks {scheme!r}: the URL must start with amqp://, amqps:// or postgresql://"
            )


def open_broker_marks(url: str) -> AbstractAsyncContextManager[Marks]:
    """The ids of the installation that the broker at `url` belongs to. Errors become `BrokerUnavailable`."""
    if urlsplit(url).scheme.startswith("amqp"):
        return open_rabbitmq_marks(url)
    return open_postgres_marks(url)
