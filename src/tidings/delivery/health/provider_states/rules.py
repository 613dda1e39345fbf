"""Merges the reports of many workers into one state for each provider, with advice."""

from collections.abc import Mapping, Sequence
from typing import Final

from tidings.contracts.codes import Channel, Reason
from tidings.contracts.providers import BreakerState, BudgetLeft, ProviderState, RecentCalls
from tidings.delivery.health.provider_states.reports import ProviderReport, WorkerReport
from tidings.delivery.routing.calls import RECENT_SECONDS, CallCounts, latency_percentile, sum_counts
from tidings.delivery.routing.scope import DEFERS_MANY, REJECTS_MANY
from tidings.kit.mail.setup_steps import find_setup_steps

_WORST_FIRST: Final = (
    Reason.CREDENTIAL_REFUSED,
    Reason.PROVIDER_UNAVAILABLE,
    Reason.PROVIDER_THROTTLED,
    Reason.BUDGET_SPENT,
)
_REMEDIES: Final = {
    Reason.CREDENTIAL_REFUSED: (
        "Correct its credentials in the settings or the providers file, and restart the {channel} service. "
        "If it rejects an IP address, allow this machine's address there"
    ),
    Reason.PROVIDER_UNAVAILABLE: (
        "See whether it has an outage, and whether this machine may connect to it. It is tried again soon"
    ),
    Reason.PROVIDER_THROTTLED: (
        "Wait: it is used again automatically. If it often asks for a pause, set `per_second` or `per_day` "
        "in the providers file to what its plan allows"
    ),
    Reason.BUDGET_SPENT: (
        "Wait until there is a new one, or raise it in the providers file if the provider's plan allows more"
    ),
}
PERMISSION_REMEDY: Final = (
    "Do what its response asks for. The account may be in a sandbox or lack a permission, and a "
    "relay may need a login. Waiting notifications are retried automatically"
)
_INSECURE: Final = ("cannot be trusted", "does not offer STARTTLS")
"""A mail server without a secure connection counts as rejecting the credentials, which it never received."""


def remedy_for(reason: Reason | None, response: str, channel: str | None = None) -> str | None:
    """The advice for a paused provider, with the placeholder `{channel}`."""
    if reason and (steps := find_setup_steps(response)):
        return steps
    if response.startswith(DEFERS_MANY):
        return "Exempt Tidings from greylisting at the mail server, or set `per_second` to its rate limit"
    if response.startswith(REJECTS_MANY):
        return PERMISSION_REMEDY
    if reason is Reason.CREDENTIAL_REFUSED and any(words in response for words in _INSECURE):
        return (
            "Correct the server's certificate, or `host`, `tls` and `ca_file` of the provider. Then "
            "restart the {channel} service"
        )
    if reason is Reason.CREDENTIAL_REFUSED and channel == Channel.EMAIL:
        return f"{_REMEDIES[reason]}. If it rejects the sender, verify the sender's address or domain there"
    return _REMEDIES.get(reason) if reason else None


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
    reports = list(by_worker.values())
    worst = min(reports, key=_severity_rank)
    alike = [one for one in reports if _severity_rank(one) == _severity_rank(worst)]
    refusals = [one.last_refusal for one in reports if one.last_refusal]
    remedy = remedy_for(worst.reason, worst.detail or "", channel)
    return ProviderState(
        channel=channel,
        name=worst.name,
        kind=worst.kind,
        address=worst.address,
        state=worst.state,
        reason=worst.reason,
        detail=worst.detail,
        remedy=remedy and remedy.format(channel=channel),
        since=min(one.since for one in alike),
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


def _severity_rank(report: ProviderReport) -> tuple[int, bool, int]:
    """The sort key that puts the worst of the workers' reports on a provider first.

    Reports are ranked by the reason for pausing the provider. For equal reasons, an open circuit breaker
    comes before a half-open one.
    """
    reason = _WORST_FIRST.index(report.reason) if report.reason in _WORST_FIRST else len(_WORST_FIRST)
    return reason, report.state is BreakerState.HALF_OPEN, len(report.reserved_for)


def _summarise_calls(counts: CallCounts, total_calls: int) -> RecentCalls:
    return RecentCalls(
        seconds=RECENT_SECONDS,
        calls=counts.calls,
        failures=counts.failures,
        share=round(counts.calls / total_calls, 3) if total_calls else None,
        median_latency=latency_percentile(counts.latencies, 0.5),
        p95_latency=latency_percentile(counts.latencies, 0.95),
    )
