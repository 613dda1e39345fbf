"""The page of providers."""

import re
from typing import Final

from litestar import Response
from litestar.di import NamedDependency
from litestar.exceptions import NotFoundException

from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.words import percent
from tidings.console.overview.findings import Findings
from tidings.console.providers.rules import provider_mark, summarise_providers
from tidings.console.suppressions.runs import find_suppressing_runs
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.provider_tests import PROVIDER_NAME, TESTABLE_CHANNELS
from tidings.contracts.providers import ProviderHealth, ProviderState
from tidings.kit.diagnosis.findings import Finding
from tidings.kit.http.routes import Routes
from tidings.kit.ids import now

_ENDED_BY_TRY: Final = {
    ProviderHealth.CREDENTIALS_REJECTED,
    ProviderHealth.DOWN,
    ProviderHealth.SENDER_REJECTED,
    ProviderHealth.RECIPIENTS_REJECTED,
}
"""The problems after which Tidings pauses, although the provider has not asked for it."""

routes = Routes("/providers")


@routes.get()
async def providers(context: SignedIn, findings: NamedDependency[Findings]) -> Response[str]:
    """Every provider with its current state, and the doctor's other findings, such as rejected webhooks."""
    return await _render_providers(context, findings)


@routes.post()
async def try_now(context: SignedIn, findings: NamedDependency[Findings]) -> Response[str]:
    """End a provider's pauses and test its login. The result stands above the new states."""
    channel = context.form.text("channel")
    name = context.form.text("name")
    if channel not in TESTABLE_CHANNELS or not re.match(PROVIDER_NAME, name):
        raise NotFoundException
    login = await context.tidings.providers.try_now(Channel(channel), name)
    return await _render_providers(context, findings, login)


async def _render_providers(
    context: RequestContext, findings: Findings, login: Finding | None = None
) -> Response[str]:
    states = await context.tidings.providers.read()
    return context.render(
        "providers/providers.html",
        answer=summarise_providers(states.channels),
        needs=await findings.about_providers(context, states),
        runs=await find_suppressing_runs(context, states),
        login=login,
        tried_at=now(),
        checked_at=states.checked_at,
        channels=[
            {"name": one.channel, "gap": one.gap, "rows": [_build_row(each) for each in one.providers]}
            for one in states.channels
        ],
    )


def _build_row(provider: ProviderState) -> dict[str, object]:
    recent = provider.recent
    standing = provider_mark(provider)
    detail = provider.detail or ""
    last = provider.last_refusal
    return {
        "of": provider,
        "mark": standing,
        "problem": provider.problem,
        "detail": "" if last and last.detail in detail else detail[:1].upper() + detail[1:],
        "status_page": provider.status_page if "the provider" in standing.whose else None,
        "failed": percent(recent.failures / recent.calls) if recent.calls else None,
        "share": None if recent.share is None else percent(recent.share),
        "can_try": provider.channel in TESTABLE_CHANNELS and provider.health in _ENDED_BY_TRY,
        "differ": 0 < len(provider.resting) < provider.workers,
        # A device or a destination decides which provider is used, so their order in a lane says nothing.
        "lanes": provider.lanes if CHANNELS[provider.channel].single_kind else [],
    }
