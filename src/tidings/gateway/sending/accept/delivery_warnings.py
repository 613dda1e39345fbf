"""Collects the warnings about how a request will be delivered."""

from collections.abc import Sequence

from tidings.contracts.codes import Channel
from tidings.contracts.notifications import NewNotification
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient
from tidings.gateway.sending.accept.content import CheckedContent
from tidings.gateway.sending.accept.exposure_warnings import exposed_secret_warnings
from tidings.gateway.sending.accept.recipient_warnings import (
    address_warnings,
    attribute_warnings,
)
from tidings.gateway.sending.accept.recipients import FanOutParticipants, RecipientFinder
from tidings.gateway.sending.accept.timing import (
    late_fallback_warnings,
)
from tidings.gateway.sending.accept.unusable_phones import phone_warnings
from tidings.gateway.sending.accept.warnings import (
    SKIPS_DIGEST,
    UNKNOWN_ACTOR,
    channel_warnings,
)
from tidings.gateway.sending.digests.holding import DigestPolicy, has_only_sender


async def warn_of_delivery(
    request: NewNotification,
    content: CheckedContent,
    recipients: Sequence[ResolvedRecipient],
    finder: RecipientFinder,
    *,
    people: FanOutParticipants | None,
    policy: DigestPolicy | None,
) -> list[RequestWarning]:
    """The warnings for a request that may not be delivered as the caller expects."""
    warnings = [] if people is None else list(people.warnings)
    if people is not None and request.actor is not None and not people.actor_ids:
        warnings.append(UNKNOWN_ACTOR)
    if policy and Channel.EMAIL in policy.channels and not has_only_sender(content.email.parts):
        warnings.append(SKIPS_DIGEST)
    if request.to is not None or request.fallback is not None:
        warnings += await channel_warnings(request, recipients, finder, by_template=content.by_template)
    if request.to is not None:
        warnings += attribute_warnings(recipients)
        warnings += address_warnings(recipients)
        warnings += phone_warnings(recipients)
    if request.fallback is not None:
        warnings += late_fallback_warnings(recipients, by_template=content.by_template)
    if content.template.secrets:
        warnings += exposed_secret_warnings(request, content.template.secrets)
    return warnings
