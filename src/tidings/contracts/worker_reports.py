"""The part of a worker's regular report in Redis that gateways read."""

from typing import Final

import msgspec

from tidings.contracts.codes import Channel, Priority

REPORT_KEPT_SECONDS: Final = 20
"""How long a report counts, for example that of a killed worker."""


class HeldMessages(msgspec.Struct, frozen=True, kw_only=True):
    """The messages that a worker has received and not settled. Brokers do not count them.

    `lowest_ids` contains the lowest id in each priority, or None if the worker holds no message. It is empty
    if the worker has just started.
    """

    lowest_ids: dict[Priority, str | None] = {}


def worker_reports_key(channel: Channel) -> str:
    return f"providers:{channel}"
