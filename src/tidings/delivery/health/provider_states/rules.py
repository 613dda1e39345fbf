"""Merges the reports of many workers into one state for each provider, with advice."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from msgspec.structs import replace

from tidings.contracts.codes import Channel
from tidings.contracts.providers import BreakerState, BudgetLeft, ProviderHealth, ProviderState, RecentCalls
from tidings.delivery.health.provider_states.reports import ProviderReport, WorkerReport
from tidings.delivery.routing.calls import (
    RECENT_SECONDS,
    STEADY_SECONDS,
    CallCounts,
    latency_percentile,
    sum_counts,
)
from tidings.delivery.routing.scope import DEFERS_MANY
from tidings.kit.ids import now
from tidings.kit.mail.setup_steps import find_setup_steps

_REMEDIES: Final = {
    ProviderHealth.CREDENTIALS_REJECTED: (
        "Do what its response asks for. The account may be suspended or out of funds, or may not allow this "
        "machine's IP address. If the credentials are wrong, correct them in the settings or the providers "
        "file, and restart the {channel} service"
    ),
    ProviderHealth.DOWN: (
        "See whether it has an outage, and whether this machine may connect to it. It is tried again soon"
    ),
    ProviderHealth.MESSAGES_REJECTED: (
        "Do what its response asks for. A relay often needs a login, or permission for this machine's "
        "address or your sender. Then replay the dead letters"
    ),
    ProviderHealth.SENDER_REJECTED: (
        "Verify the sender's address or domain there. Tidings tries it again every ten minutes at the latest"
    ),
    ProviderHealth.RECIPIENTS_REJECTED: (
        "Do what its response asks for. The account may be in a sandbox or lack a permission, and a "
        "relay may need a login. Waiting notifications are retried automatically"
    ),
    ProviderHealth.THROTTLED: (
        "Wait: it is used again automatically. If it often asks for a pause, set `per_second` or `per_day` "
        "in the providers file to what its plan allows"
    ),
    ProviderHealth.BUDGET_SPENT: (
        "Wait until there is a new one, or raise it in the providers file if the provider's plan allows more"
    ),
    ProviderHealth.FAILING: "Read its response, and see whether it has an outage. Failed calls are retried",
}
_INSECURE: Final = ("cannot be trusted", "does not offer STARTTLS")
"""A mail server without a secure connection counts as rejecting the credentials, which it never received."""


def remedy_for(health: ProviderHealth, response: str, channel: str) -> str:
    """The advice for a provider with this health and last response; empty if it has no problem."""
    if steps := find_setup_steps(response):
        return steps
    if response.startswith(DEFERS_MANY):
        return "Exempt Tidings from greylisting at the mail server, or set `per_second` to its rate limit"
    remedy = _REMEDIES.get(health, "").format(channel=channel)
    if health is ProviderHealth.CREDENTIALS_REJECTED and any(words in response for words in _INSECURE):
        return (
            "Correct the server's certificate, or `host`, `tls` and `ca_file` of the provider. Then "
            f"restart the {channel} service"
        )
    if health is ProviderHealth.CREDENTIALS_REJECTED and channel == Channel.EMAIL:
        return f"{remedy}. If it rejects the sender, verify the sender's address or domain there"
    return remedy


def merge_reports(
    channel: Channel, reports: Sequence[WorkerReport], budgets: Mapping[str, BudgetLeft]
) -> list[ProviderState]:
    """Merge the workers' reports into one state for each provider, in the order of the providers file."""
    by_name: dict[str, dict[str, ProviderReport]] = {}
    for report in reports:
        for one in report.providers:
            by_name.setdefault(one.name, {})[report.worker] = one
    calls = {name: sum_counts([one.calls for one in each.values()]) for name, each in by_name.items()}
    total_calls = sum(one.calls for one in calls.values())
    return [
        _merge_provider_reports(channel, each, budgets.get(name), _summarise_calls(calls[name], total_calls))
        for name, each in by_name.items()
    ]


def _merge_provider_reports(
    channel: Channel, by_worker: Mapping[str, ProviderReport], budget: BudgetLeft | None, recent: RecentCalls
) -> ProviderState:
    """Merge the workers' reports on one provider. The worst state wins."""
    accepted = [one.last_accepted_at for one in by_worker.values() if one.last_accepted_at]
    reports = [_without_ended_problem(one, max(accepted, default=None)) for one in by_worker.values()]
    worst = min(reports, key=_severity_rank)
    alike = [one for one in reports if _severity_rank(one) == _severity_rank(worst)]
    refusals = [one.last_refusal for one in reports if one.last_refusal]
    return ProviderState(
        channel=channel,
        name=worst.name,
        kind=worst.kind,
        address=worst.address,
        health=worst.health,
        state=worst.state,
        reason=worst.reason,
        detail=worst.detail,
        remedy=remedy_for(worst.health, worst.detail or "", channel) or None,
        since=min(one.since for one in reports if one.health is worst.health),
        until=max((one.until for one in alike if one.until), default=None),
        workers=len(reports),
        resting=sorted(worker for worker, one in by_worker.items() if one.is_paused),
        reserved_for=worst.reserved_for,
        lanes=worst.lanes,
        budget=budget,
        recent=recent,
        last_refusal=max(refusals, key=lambda one: one.at, default=None),
        status_page=worst.status_page,
    )


def _without_ended_problem(report: ProviderReport, accepted_at: datetime | None) -> ProviderReport:
    """End a worker's failures if any worker has had a message accepted since. It may get no other message.

    Recent failures stay, because the provider may only reject this worker's machine.
    """
    last = report.last_refusal
    if report.health is ProviderHealth.LAST_REJECTED and accepted_at:
        rejected_at = max(report.since, last.at) if last else report.since
        if rejected_at < accepted_at and accepted_at != report.last_accepted_at:
            return replace(report, health=ProviderHealth.IDLE, detail=None)
    if report.health not in {ProviderHealth.MESSAGES_REJECTED, ProviderHealth.FAILING} or last is None:
        return report
    if accepted_at and last.at < min(accepted_at, now() - timedelta(seconds=STEADY_SECONDS)):
        return replace(report, health=ProviderHealth.IDLE, detail=None)
    return report


def _severity_rank(report: ProviderReport) -> tuple[int, bool, int]:
    """The sort key that puts the worst of the workers' reports on a provider first.

    With equal health, an open circuit breaker comes before a half-open one.
    """
    return report.health.rank, report.state is BreakerState.HALF_OPEN, len(report.reserved_for)


def _summarise_calls(counts: CallCounts, total_calls: int) -> RecentCalls:
    return RecentCalls(
        seconds=RECENT_SECONDS,
        calls=counts.calls,
        failures=counts.failures,
        share=round(counts.calls / total_calls, 3) if total_calls else None,
        median_latency=latency_percentile(counts.latencies, 0.5),
        p95_latency=latency_percentile(counts.latencies, 0.95),
    )
