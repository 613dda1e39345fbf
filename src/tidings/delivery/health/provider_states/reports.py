"""One worker's report on its providers. Workers of the previous and the next release also read it."""

from collections.abc import Mapping
from datetime import datetime, timedelta
from typing import Any

import msgspec

from tidings.contracts.allowances import RANKED
from tidings.contracts.codes import Priority, Reason
from tidings.contracts.providers import BreakerState, LanePlace, ProviderHealth, ProviderRefusal
from tidings.contracts.worker_reports import HeldMessages
from tidings.delivery.health.conditions import judge_provider
from tidings.delivery.providers_file import Lane, Providers
from tidings.delivery.routing.calls import CallCounts
from tidings.delivery.routing.routes import Route, Routes
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import mask_address

DETAIL_CHARS = 500


class ProviderReport(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one provider in one worker."""

    name: str
    kind: str
    address: str | None = None
    health: ProviderHealth = ProviderHealth.IDLE
    state: BreakerState
    reason: Reason | None = None
    detail: str | None = None
    since: datetime
    until: datetime | None = None
    reserved_for: list[Priority] = []
    lanes: list[LanePlace] = []
    calls: CallCounts
    last_accepted_at: datetime | None = None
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


def build_worker_report(
    worker: str, routes: Routes[Any, Any], file: Providers, *, has_ledger: bool = True
) -> WorkerReport:
    providers = [_build_provider_report(one, file, has_ledger=has_ledger) for one in routes.by_name.values()]
    return WorkerReport(worker=worker, providers=providers)


def _build_provider_report(route: Route[Any, Any], file: Providers, *, has_ledger: bool) -> ProviderReport:
    name = route.provider.name
    config = file.configs[name]
    condition = judge_provider(route, has_ledger=has_ledger)
    at = now()
    paused = condition.paused
    wait = paused.seconds_until_ready() if paused else 0.0
    lanes = lane_positions(name, file.lanes)
    higher = RANKED[: RANKED.index(paused.priority)] if paused else ()
    return ProviderReport(
        name=name,
        kind=str(config.__struct_config__.tag),
        address=config.address,
        health=condition.health,
        state=route.breaker.state,
        reason=condition.reason,
        detail=mask_address(condition.detail)[:DETAIL_CHARS] or None,
        since=at - timedelta(seconds=condition.age),
        until=at + timedelta(seconds=wait) if wait else None,
        reserved_for=[one.lane for one in lanes if one.lane in higher],
        lanes=lanes,
        calls=route.calls.counts(),
        last_accepted_at=route.calls.last_accepted_at,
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
