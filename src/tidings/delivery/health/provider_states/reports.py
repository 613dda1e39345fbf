"""One worker's report on its providers. Workers of the previous and the next release also read it."""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

import msgspec

from tidings.contracts.allowances import RANKED
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.providers import BreakerState, LanePlace, ProviderRefusal
from tidings.contracts.worker_reports import HeldMessages
from tidings.delivery.providers_file import Lane, Providers
from tidings.delivery.routing.calls import CallCounts
from tidings.delivery.routing.routes import Route, Routes, rejected_senders
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import mask_address

DETAIL_CHARS = 500


class ProviderReport(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one provider in one worker."""

    name: str
    kind: str
    address: str | None = None
    state: BreakerState
    reason: Reason | None = None
    detail: str | None = None
    since: datetime
    until: datetime | None = None
    reserved_for: list[Priority] = []
    lanes: list[LanePlace] = []
    calls: CallCounts
    last_refusal: ProviderRefusal | None = None
    status_page: str | None = None

    @property
    def is_paused(self) -> bool:
        """Whether the worker has paused the provider."""
        return self.until is not None


class WorkerReport(HeldMessages, frozen=True, kw_only=True):
    """One worker's health report on its providers, which it shares with others through Redis.

    `providers` are in the order of its providers file. The inherited fields say which messages it holds.
    """

    worker: str
    providers: list[ProviderReport]


def build_worker_report(worker: str, routes: Routes[Any, Any], file: Providers) -> WorkerReport:
    return WorkerReport(
        worker=worker, providers=[_build_provider_report(route, file) for route in routes.by_name.values()]
    )


def _build_provider_report(route: Route[Any, Any], file: Providers) -> ProviderReport:
    name = route.provider.name
    wait = route.seconds_until_ready()
    at = now()
    config = file.configs[name]
    is_paused = wait > 0 or route.breaker.state is not BreakerState.CLOSED
    rejected = next(iter(rejected_senders(route)), None)
    if rejected is not None and not is_paused:
        route = rejected
        is_paused = True
        wait = rejected.seconds_until_ready()
    lanes = lane_positions(name, file.lanes)
    if not is_paused and (held := route.first_waiting_lane()).seconds_until_ready():
        route = held
        is_paused = True
        wait = held.seconds_until_ready()
    if not is_paused and route.scope.alert:
        route = route.for_lane(Priority.BULK)
        is_paused = True
    higher = RANKED[: RANKED.index(route.priority)]
    return ProviderReport(
        name=name,
        kind=str(config.__struct_config__.tag),
        address=config.address,
        state=route.breaker.state,
        reason=route.reason if is_paused else None,
        detail=mask_address(route.detail)[:DETAIL_CHARS] if is_paused else None,
        since=at - timedelta(seconds=route.breaker.age()),
        until=at + timedelta(seconds=wait) if wait else None,
        reserved_for=[one.lane for one in lanes if one.lane in higher],
        lanes=lanes,
        calls=route.calls.counts(),
        last_refusal=route.calls.last_refusal,
        status_page=config.status_page,
    )


def lane_positions(name: str, lanes: Mapping[Priority, Lane]) -> list[LanePlace]:
    """The provider's position in the failover order, and its share of traffic, in each lane that uses it."""
    positions = []
    for priority, steps in lanes.items():
        for position, step in enumerate(steps, 1):
            if weights := sum(weight for one, weight in step if one == name):
                share = weights / sum(weight for _, weight in step)
                positions.append(LanePlace(lane=priority, position=position, share=round(share, 3)))
                break
    return positions
