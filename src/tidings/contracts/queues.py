"""The names of queues and exchanges, and the routes between them (docs/design/queues.md).

A message waits for its retry in the broker, so workers can retry without the gateway. RabbitMQ expires
messages only at the head of a queue, so each retry delay needs its own waiting queue.

Waiting queues are named after their delays, so all processes need the same `TIDINGS_RETRY_DELAYS`.
"""

from collections.abc import Collection
from typing import Annotated

from msgspec import Meta

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Priority
from tidings.kit.broker.port import BrokerTopology, QueueSpec

STATUS_QUEUE = "status.queue"
TICKETS_QUEUE = "tickets.queue"
FAILED_QUEUE = "failed.queue"

_LANES = {
    (channel, priority): f"{channel}.{'queue' if priority is Priority.NORMAL else priority}"
    for channel in Channel
    for priority in Priority
}
WORK_QUEUES = tuple(_LANES.values())
CRITICAL_QUEUES = frozenset(name for (_, priority), name in _LANES.items() if priority is Priority.CRITICAL)
RECEIPTS_QUEUES = {
    channel: f"{channel}.receipts" if channel.is_optional else "receipts.queue"
    for channel in Channel
    if CHANNELS[channel].has_webhooks
}
"""The queues of providers' delivery reports."""


def work_queue(channel: Channel, priority: Priority) -> str:
    """The queue of a priority on a channel. Messages in one queue do not delay the others."""
    return _LANES[channel, priority]


RETRY_DELAYS = (10.0, 60.0, 300.0, 1800.0, 7200.0, 21600.0)
"""The default waits in seconds after the first, second and further failures."""

RetryDelays = Annotated[
    tuple[float, ...],
    Meta(
        min_length=1,
        description="seconds to wait after the first, second, … failure; the waiting queues are "
        "named after them",
        examples=["10,60,300,1800,7200,21600"],
    ),
]

FINEST_TIER = 1.0
"""The precision of a delay in seconds: other delays are composed of tiers, and this is the smallest."""


def topology(
    delays: tuple[float, ...] = RETRY_DELAYS, *, without: Collection[Channel] = ()
) -> BrokerTopology:
    """The queues of Tidings, with a waiting tier for each retry delay and one for what is left over.

    The queues of the channels in `without` are left out.

    Deliveries follow the retry schedule, and tickets wait for minutes or hours. All other messages only wait
    a few seconds, for one of our services.
    """

    def of_channel(name: str, channel: Channel, *, brief: bool = False) -> QueueSpec:
        key = name.removesuffix(".queue")
        return QueueSpec(
            name=name, routing_key=key, service=channel, brief=brief, optional=channel.is_optional
        )

    return BrokerTopology(
        namespace="notifications",
        queues=(
            *(of_channel(name, one) for (one, _), name in _LANES.items() if one not in without),
            QueueSpec(name=STATUS_QUEUE, routing_key="status", service="gateway", brief=True),
            *(
                of_channel(name, one, brief=True)
                for one, name in RECEIPTS_QUEUES.items()
                if one not in without
            ),
            QueueSpec(name=TICKETS_QUEUE, routing_key="tickets", service="push"),
        ),
        failed_queue=FAILED_QUEUE,
        delays=tuple(sorted({FINEST_TIER, *delays})),
    )
