"""The warnings in the response to a request that is accepted."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Reached
from tidings.contracts.example_brand import find_examples
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import Recipient
from tidings.contracts.results import Reaction
from tidings.contracts.templates import DEFAULT_CATEGORY
from tidings.contracts.unsubscribe_tag import tag_warnings
from tidings.contracts.users import Contact
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient
from tidings.gateway.sending.accept.content_checks import CheckedContent
from tidings.gateway.sending.accept.exposure_warnings import exposed_address_warnings, exposed_secret_warnings
from tidings.gateway.sending.accept.recipient_warnings import (
    attribute_warnings,
    shared_address_warnings,
    unstated_address_warnings,
)
from tidings.gateway.sending.accept.recipients import RecipientFinder
from tidings.gateway.sending.accept.rows import Addressing
from tidings.gateway.sending.accept.senders import SenderChecks
from tidings.gateway.sending.accept.sensitive_content import sensitive_content_warnings
from tidings.gateway.sending.accept.template_warnings import example_brand_warnings, warn_of_misleading_times
from tidings.gateway.sending.accept.timing import late_fallback_warnings
from tidings.gateway.sending.digests.holding import has_only_sender
from tidings.gateway.sending.time_zones import LOCAL_TIME_IN_UTC
from tidings.kit.security.auth import Principal

MAX_CHECKED: Final = 100
"""How many entries of a list are checked for an address or a browser."""
_ALWAYS_REPORTED: Final = (Reached.SENT, Reached.REACHED)

OTHER_RECIPIENT: Final = RequestWarning(
    code="deduplicated_for_other_recipient",
    field="$.dedupe_key",
    message="This recipient gets nothing, because a notification to another user or address has the "
    "`dedupe_key`. Add your id of the user, or a hash of the address, to the key. Different users can share "
    "a key in one batch",
)

_UNKNOWN_ACTOR: Final = RequestWarning(
    code="unknown_actor",
    field="$.actor",
    message="No user has this id, so no one is left out as the actor, and templates have no `actor`",
)

_SKIPS_DIGEST: Final = RequestWarning(
    code="email_skips_digest",
    field="$.email",
    message="The email is sent singly, because the digest of its category would lose these options. To let "
    "it wait for the digest, set only `sender` and `from_name`",
)


@dataclass(frozen=True, slots=True)
class RequestWarner:
    """Finds the warnings for a valid request. It changes nothing about the notifications."""

    recipients: RecipientFinder
    senders: SenderChecks

    async def warn_of_content(
        self, request: NewNotification, category: str | None, *, cached: bool
    ) -> list[RequestWarning]:
        """The warnings that follow from a request alone, and about an unknown category.

        A repeated request gets them again, so its response does not have to be stored.
        """
        warnings = list(exposed_address_warnings(request))
        if request.content:
            warnings += [*tag_warnings(request.content), *sensitive_content_warnings(request)]
        is_named = category != DEFAULT_CATEGORY
        if category and is_named and await self.senders.lacks_category(category, cached=cached):
            field = "$.category" if request.content else "$.template_id"
            warnings.append(unknown_category_warning(category, field))
        return warnings

    async def warn_of_delivery(
        self, request: NewNotification, content: CheckedContent, addressing: Addressing, caller: Principal
    ) -> list[RequestWarning]:
        """The warnings for a request that may not be delivered as the caller expects."""
        recipients = addressing.recipients
        people = addressing.participants
        warnings = [] if people is None else list(people.warnings)
        if people is not None and request.actor is not None and not people.actor_ids:
            warnings.append(_UNKNOWN_ACTOR)
        policy = addressing.digest_policy
        if policy and Channel.EMAIL in policy.channels and not has_only_sender(content.email.parts):
            warnings.append(_SKIPS_DIGEST)
        if content.template.shown_times:
            warnings += warn_of_misleading_times(request.variables, content.template.shown_times)
        if request.to is not None or request.fallback is not None:
            warnings += await _channel_warnings(
                request, recipients, self.recipients, by_template=content.by_template
            )
        if request.to is not None:
            warnings += shared_address_warnings(request.channels, recipients)
            warnings += attribute_warnings(recipients)
            warnings += unstated_address_warnings(recipients)
        if request.fallback is not None:
            warnings += late_fallback_warnings(recipients, by_template=content.by_template)
        if content.template.secrets:
            warnings += exposed_secret_warnings(request, content.template.secrets)
        template = content.template.compiled
        if template is not None and template.partials and find_examples(template.partials):
            requested = request.email.sender if request.email else None
            sender_id = self.senders.likely_sender(requested, template.category, caller.senders)
            warnings += example_brand_warnings(request, template, sender_id)
        if addressing.assumes_utc:
            warnings.append(LOCAL_TIME_IN_UTC)
        return warnings


def nested_field_path(field: str) -> str:
    """Prefix a field's path with `notification`, where broadcasts and schedules have their request."""
    return f"$.notification{field.removeprefix('$')}"


def unknown_category_warning(category: str, field: str) -> RequestWarning:
    message = (
        f"There is no category {category}, so recipients can turn this notification off. Correct "
        f"the name, or add the category with PUT /v1/categories/{category}"
    )
    return RequestWarning(code="unknown_category", field=field, message=message)


async def _channel_warnings(
    request: NewNotification,
    recipients: Sequence[ResolvedRecipient],
    finder: RecipientFinder,
    *,
    by_template: bool,
) -> list[RequestWarning]:
    """Warn if a recipient has no address for a requested channel, or if a fallback would always be sent.

    `by_template` means that the template chose the channels, so the warning points to `template_id`. To save
    look-ups, a user's stored details are only read if the request suggests one of these problems.
    """
    channels = request.channels
    fallback = request.fallback
    unless = fallback.unless if fallback and fallback.unless not in _ALWAYS_REPORTED else None
    checked = recipients[:MAX_CHECKED]
    # Before a later time, the user may get an address.
    present = [one for one in checked if one.rows[0].digest_key or not one.rows[0].send_at]
    doubtful = [one for one in present if _names_other_address(request, one, channels)]
    of_devices = checked if unless and channels[0] is Channel.PUSH else ()
    read = {one.user_id: one.named.contact for one in (*doubtful, *of_devices)}
    contacts = read | await finder.contacts([user_id for user_id, contact in read.items() if contact is None])
    warnings = [
        warning
        for one in doubtful
        for warning in _missing_address_warnings(one, contacts[one.user_id], channels)
    ]
    with_devices = [contacts[one.user_id] for one in of_devices]
    if unless and (why := _reason_never_reported(channels[0], unless, with_devices)):
        field = "$.template_id" if by_template else "$.fallback.unless"
        message = f"The fallback is always sent{why}. Set its `unless` to `reached`"
        warnings.append(RequestWarning(code="fallback_always_sent", field=field, message=message))
    return warnings


def _names_other_address(
    request: NewNotification, recipient: ResolvedRecipient, channels: Sequence[Channel]
) -> bool:
    """Whether `to` gives addresses or devices for a recipient, but none for these channels."""
    to = request.to[recipient.index or 0] if isinstance(request.to, list) else request.to
    details = to if isinstance(to, Recipient) else Recipient()
    named = {channel for channel, one in CHANNELS.items() if one.address_of(recipient.named)}
    named |= {Channel.PUSH} if details.device else set()
    # Devices and destinations are usually registered apart from notifications, under the own id.
    return bool(named) and not any(
        one in named or not CHANNELS[one].address or (details.external_id and not CHANNELS[one].single_kind)
        for one in channels
    )


def _missing_address_warnings(
    recipient: ResolvedRecipient, contact: Contact | None, channels: Sequence[Channel]
) -> Iterator[RequestWarning]:
    if contact is None or any(CHANNELS[one].reaches(contact) for one in channels):
        return
    nouns = " and no ".join(kind.noun for one in channels if (kind := CHANNELS[one].address))
    others = [f"`{one}`" for one in Channel if CHANNELS[one].address and CHANNELS[one].reaches(contact)]
    message = f"The notification cannot be sent by {' or '.join(channels)}, because the user has no {nouns}"
    message += f". Add one, or set `channel` to {' or '.join(others)}" if others else ""
    field = "$.to" if recipient.index is None else f"$.to[{recipient.index}]"
    yield RequestWarning(code="no_address_for_channel", field=field, message=message)


def _reason_never_reported(
    channel: Channel, unless: Reached, contacts: Sequence[Contact | None]
) -> str | None:
    """Why the state in `unless` is never reported, as the end of a sentence; None if it can be."""
    definition = CHANNELS[channel]
    if Reaction.SEEN not in definition.reactions:
        is_reported = unless is Reached.DELIVERED and definition.has_webhooks
        return None if is_reported else f", because {definition.plural} are never reported as `{unless}`"
    if not any(map(_has_only_apps, contacts)):
        return None
    if len(contacts) > 1:
        return f" to the recipients who only have apps, because only browsers report `{unless}`"
    return f", because only browsers report `{unless}`, and none of the user's devices is a browser"


def _has_only_apps(contact: Contact | None) -> bool:
    return bool(contact and contact.tokens and not any(one.subscription for one in contact.tokens))
