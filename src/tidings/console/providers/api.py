"""The page of providers."""

from litestar import Response
from litestar.di import NamedDependency

from tidings.console.layout.request_context import SignedIn
from tidings.console.layout.words import percent
from tidings.console.overview.findings import Findings
from tidings.console.providers.rules import provider_mark, summarise_providers
from tidings.contracts.channels import CHANNELS
from tidings.contracts.providers import ProviderState
from tidings.kit.http.routes import Routes

routes = Routes("/providers")


@routes.get()
async def providers(context: SignedIn, findings: NamedDependency[Findings]) -> Response[str]:
    """Every provider with its current state, and the doctor's other findings, such as rejected webhooks."""
    states = await context.tidings.providers.read()
    return context.render(
        "providers/providers.html",
        answer=summarise_providers(states.channels),
        needs=await findings.about_providers(context, states),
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
        "differ": 0 < len(provider.resting) < provider.workers,
        # A device or a destination decides which provider is used, so their order in a lane says nothing.
        "lanes": provider.lanes if CHANNELS[provider.channel].single_kind else [],
    }
