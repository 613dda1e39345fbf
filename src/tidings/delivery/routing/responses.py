"""Prepares the responses of providers for timelines."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from msgspec import structs

from tidings.contracts.codes import ErrorOwner
from tidings.contracts.secrets import without_secrets
from tidings.contracts.stored_details import TAKEN, describe_call
from tidings.contracts.texts import without_quoted_text
from tidings.delivery.channel import OutboundMessage
from tidings.delivery.outcome import DETAIL_CHARS, Evidence, ProviderAccepted, ProviderResponse, Refused


def short_result(response: ProviderResponse) -> str:
    """Describe a response in a few words: the provider, and its acceptance or the owner of the error.

    The provider's own text is left out, because it often repeats the address. The timeline contains it.
    """
    return describe_call(
        response.provider, TAKEN if isinstance(response, ProviderAccepted) else response.owner
    )


def with_hidden_secrets(response: ProviderResponse, outbound: OutboundMessage[Any, Any]) -> ProviderResponse:
    """Redact the secrets in a response, and in a rejection also the text. Providers quote both."""
    message = outbound.message
    if not isinstance(response, ProviderAccepted):
        return replace(response, detail=without_quoted_text(response.detail, message))
    if not message.secrets or not response.detail:
        return response
    return structs.replace(response, detail=without_secrets(response.detail, message))


def combine_refusals(refusals: Sequence[Refused]) -> Refused:
    """Combine several rejections. The decisive reason comes first, and the detail contains all responses."""
    final = [refused for refused in refusals if refused.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}]
    suited = [refused for refused in refusals if not refused.elsewhere] or final or refusals
    last = suited[-1]
    if len(refusals) == 1:
        return last
    details = "; ".join(f"{refused.provider}: {refused.detail}" for refused in refusals)[:DETAIL_CHARS]
    if last in final:
        return replace(last, detail=details)
    rank = (ErrorOwner.AMBIGUOUS, ErrorOwner.OUTAGE, ErrorOwner.THROTTLE, ErrorOwner.CREDENTIAL)
    # A message waits for a provider that is down, but not for an idle one that has also rejected it.
    evidence = (Evidence.PROVIDER, Evidence.SENDER, Evidence.RECIPIENT, Evidence.UNCLEAR, Evidence.DEFERRAL)
    chosen = min(suited, key=lambda refused: (rank.index(refused.owner), evidence.index(refused.evidence)))
    if any(refused.may_have_arrived and not refused.spares_attempt for refused in refusals):
        chosen = replace(chosen, spares_attempt=False)  # Only a further attempt looks for an earlier send.
    asking = [chosen] if chosen.owner is ErrorOwner.AMBIGUOUS else refusals
    waits = [refused.retry_after for refused in asking if refused.retry_after is not None]
    return replace(chosen, detail=details, retry_after=min(waits, default=None))


def with_earlier_refusals(accepted: ProviderAccepted, refusals: Sequence[Refused]) -> ProviderAccepted:
    """Add the responses of the providers that were tried before, for the timeline."""
    if not refusals:
        return accepted
    details = "; ".join(f"{refused.provider}: {refused.detail}" for refused in refusals)
    return structs.replace(
        accepted, detail=f"{accepted.detail or ''} [after {details}]".strip()[:DETAIL_CHARS]
    )
