"""The warnings in the response to a request that is accepted."""

from collections.abc import Iterator, Sequence
from typing import Final

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, Reached
from tidings.contracts.notifications import NewNotification
from tidings.contracts.recipients import Recipient
from tidings.contracts.results import Reaction
from tidings.contracts.unsubscribe_tag import link_length_warnings
from tidings.contracts.users import Contact
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRecipient
from tidings.gateway.sending.accept.exposure_warnings import exposed_address_warnings
from tidings.gateway.sending.accept.recipients import RecipientFinder

MAX_CHECKED: Final = 100
"""How many entries of a list are checked for an address or a browser."""
_ALWAYS_REPORTED: Final = (Reached.SENT, Reached.REACHED)

UNKNOWN_ACTOR: Final = RequestWarning(
    code="unknown_actor",
    field="$.actor",
    message="No user has this id, so no one is left out as the actor, and templates have no `actor`",
)

SKIPS_DIGEST: Final = RequestWarning(
    code="email_skips_digest",
    field="$.email",
    message="The email is sent singly, because the digest of its category would lose these options. To let "
    "it wait for the digest, set only `sender`, `from`, `from_name` and `reply_to`",
)


def content_warnings(request: NewNotification) -> list[RequestWarning]:
    """The warnings that follow from a request alone. A retry gets them again, so they are not stored."""
    warnings = list(exposed_address_warnings(request))
    if request.content:
        warnings += link_length_warnings(request.content)
    return warnings


def nested_field_path(field: str) -> str:
    """Prefix a field's path with `notification`, where broadcasts and schedules have their request."""
    return f"$.notification{field.removeprefix('$')}"


async def channel_warnings(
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
