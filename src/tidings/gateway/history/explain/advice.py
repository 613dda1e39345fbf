"""Advice on notifications that need a person's help to continue."""

from collections.abc import Mapping
from typing import Final

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Reason, Status
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.contracts.stored_details import (
    ADDRESS_OPTED_OUT,
    NO_CATEGORY,
    ON_PROVIDERS_LIST,
    ON_SUPPRESSION_LIST,
)
from tidings.contracts.users.suppressions import SuppressionReason
from tidings.gateway.history.explain.summary import is_skipped, left_out, unreached_targets

_REPLAY: Final = "then replay its dead letter"
_AUTO_RETRY: Final = "Nothing for now. Tidings retries automatically"
_ALL_LEFT_OUT: Final = (
    "Nothing, unless you expected other recipients. The response to the request names who was left out."
)
_ALLOW_COUNTRY: Final = (
    "If you have users in this country, add it to `countries` in the SMS providers file, or to "
    "`TIDINGS_SMS_COUNTRIES` if that is set. Then send the notification again."
)
_ASK_FOR_START: Final = (
    "Ask the recipient to reply START. Then send the notification again. Only delete the suppression if the "
    "number has a new owner, or the recipient has agreed in another way."
)
_CONFIRM_ADDRESS: Final = (
    "If the user has proved that the address is theirs, confirm it. They can then undo its opt-out."
)
_NEEDS_NEW_CODE: Final = (
    "Its secret values were deleted. If it is still needed, create a new code or link, and send a new "
    "notification from your application."
)

_BY_REASON: Final[Mapping[Reason, str]] = {
    Reason.UNKNOWN_USER: "Check the id. It may be misspelt, or the user was erased.",
    Reason.CHANNEL_SWITCHED_OFF: "Nothing. The user has chosen this, and can change it in their preferences.",
    Reason.CATEGORY_SWITCHED_OFF: "Nothing. The user has chosen this, and can change it in their "
    "preferences.",
    Reason.TOPIC_MUTED: "Nothing. The user has muted the topic, and can change that in their preferences.",
    Reason.NO_RECIPIENTS: "If you expected recipients, check the list in `to`. If the request has none, "
    "check the followers of the topic.",
    Reason.FREQUENCY_CAPPED: "Nothing. The user has received as many notifications as they allow.",
    Reason.QUIET_HOURS: "Nothing for now. Notifications that cannot wait need the priority `critical`.",
    Reason.CREDENTIAL_REFUSED: "Do what the provider's response asks for. The account may be suspended or "
    "out of funds, or its credentials may be wrong, which `tidings doctor` checks. "
    "If other notifications are sent, the account may not be allowed to send to this recipient.",
    Reason.PROVIDER_THROTTLED: f"{_AUTO_RETRY}. If it goes on, send more slowly or ask for a higher limit.",
    Reason.PROVIDER_UNAVAILABLE: f"{_AUTO_RETRY}. `tidings doctor` checks whether the provider responds.",
    Reason.SERVICE_UNAVAILABLE: f"{_AUTO_RETRY}. `tidings doctor` says which service is down.",
    Reason.PACED: "Nothing for now. It is sent when it is its turn at the destination or provider.",
    Reason.BUDGET_SPENT: "Nothing for now. It is sent when the provider's budget allows it.",
    Reason.HARD_BOUNCE: "Ask the recipient for another address. This one is on the suppression list.",
}
_RESEND_BY_REASON: Final[Mapping[Reason, str]] = {
    **{
        kind.missing: f"Add {kind.with_article} for the user, {_REPLAY}."
        for one in CHANNELS.values()
        if (kind := one.address)
    },
    Reason.NO_PUSH_TOKEN: f"Wait until the user's app or browser has registered, {_REPLAY}.",
    Reason.NO_PUSH_PROVIDER: f"Set up a provider for this kind of device, {_REPLAY}.",
    Reason.ADDRESS_SUPPRESSED: "If the address works and the recipient has agreed, delete its suppression. "
    "Then send the notification again.",
    Reason.UNCONFIRMED_ADDRESS: "Name the account by its `external_id` in a new request. Or confirm its "
    "address, and send the notification again.",
    Reason.COUNTRY_NOT_ALLOWED: _ALLOW_COUNTRY,
    Reason.COUNTRY_LIMIT: _ALLOW_COUNTRY,
    Reason.NUMBER_LIMIT: "Nothing. This limit protects you against fraud. You can send the notification "
    "again after an hour.",
    Reason.UNKNOWN_SENDER: f"Add the sender, {_REPLAY}.",
    Reason.SENDER_NOT_ALLOWED: f"Give the category a sender that the API key can use, {_REPLAY}.",
    Reason.UNKNOWN_TEMPLATE: f"Publish the template, {_REPLAY}.",
    Reason.TEMPLATE_LACKS_CHANNEL: f"Publish a version for this channel, {_REPLAY}.",
    Reason.RENDER_FAILED: "Correct the template, or the variables in the dead letter. Then replay the dead "
    "letter.",
    Reason.RECIPIENT_REFUSED: f"Correct the address, {_REPLAY} to the current address.",
    Reason.CONTENT_REFUSED: f"Change the content that the provider rejects, {_REPLAY}.",
    Reason.OUTCOME_UNKNOWN: "Ask the recipient whether it arrived before you send it again.",
    Reason.ATTEMPTS_EXHAUSTED: f"Solve the problem that the provider reports, {_REPLAY}.",
    Reason.DELIVERY_LIMIT: f"Check the log of the channel's service, {_REPLAY}.",
    Reason.HANDLER_FAILED: f"Check the log of the channel's service, {_REPLAY}.",
    Reason.EXPIRED: "If it is still useful, send it again without its expiry.",
    Reason.ATTACHMENT_REFUSED: f"Make sure that the file can be fetched, {_REPLAY}.",
    Reason.SOFT_BOUNCE: "Send it again later. The mailbox rejected it only temporarily.",
}
"""The advice that ends with sending the notification again."""


def advice(found: Notification, outage: Reason | None = None) -> str | None:
    """Advise the caller what to do about a notification's state, or about the `outage` that delays it.

    Returns None if there is nothing to do.
    """
    reason = outage or found.reason
    if found.redacted_at is not None and found.status in {Status.FAILED, Status.DEAD_LETTERED}:
        text = "Its content was deleted, so it cannot be sent again. If needed, send a new notification."
        return _advise_resending(found, text)
    if found.status is Status.EXPIRED and found.deleted_secrets:
        return _NEEDS_NEW_CODE
    if misses := unreached_targets(found):
        return _partial_delivery_advice(found, misses[0])
    if found.status is Status.SENT and reason is None:
        reports = CHANNELS[found.channel].has_webhooks
        return "Nothing. Some providers report later whether it has arrived." if reports else "Nothing."
    if outage is None and (own := _channel_advice(found, reason)):
        return _advise_resending(found, f"{own} Then replay its dead letter.") if found.settled else own
    return _default_advice(found, reason)


def _advise_resending(found: Notification, text: str) -> str:
    """Advice that is about sending the notification again, with a remark if its content is gone."""
    if "$.content" in found.deleted_secrets:
        return f"{text} Its content was deleted, so send it from your application with a new `request_id`."
    return text


def _channel_advice(found: Notification, reason: Reason | None, target: str | None = None) -> str | None:
    """The advice that the notification's channel defines for `reason`, if any.

    If all attempts are used up, the advice is for the error that caused the last retry.
    """
    if reason is Reason.ATTEMPTS_EXHAUSTED:
        retries = [one for one in found.timeline if one.status is Status.RETRYING and one.target == target]
        reason = retries[-1].reason if retries else None
    return CHANNELS[found.channel].advice.get(reason) if reason else None


def _partial_delivery_advice(found: Notification, miss: TimelineEvent) -> str:
    """The advice if only some of the user's addresses were reached. There is no dead letter then."""
    own = _channel_advice(found, miss.reason, miss.target)
    if not miss.status.settled:
        return own or f"{_AUTO_RETRY}."
    if miss.provider is None and CHANNELS[found.channel].single_kind:
        return "If the reader of the copy needs the email, send them a notification of their own."
    remedy = own or "Solve the problem that the provider reports."
    text = f"{remedy} If you send the notification again, the others get it twice."
    return _advise_resending(found, text)


def _default_advice(found: Notification, reason: Reason | None) -> str | None:
    if is_skipped(found):
        return "Nothing. The template chose this channel. The `group_id` finds the user's other channels."
    stops = (one.detail or "" for one in found.timeline if one.status is Status.SUPPRESSED)
    stop = next(stops, "")
    if name := stop.partition(NO_CATEGORY)[2]:
        return f"The category `{name}` does not exist, so opt-outs apply. Correct its name, or add it."
    if any(ON_PROVIDERS_LIST in (one.detail or "") for one in found.timeline if one.status is found.status):
        text = "Remove the address from the provider's own suppression list. Then send the email again."
        return _advise_resending(found, text)
    reason = Reason.EXPIRED if found.status is Status.EXPIRED else reason
    if reason is Reason.OUTCOME_UNKNOWN and not found.settled:
        return f"{_AUTO_RETRY}."
    if reason in {Reason.COUNTRY_LIMIT, Reason.NUMBER_LIMIT} and not found.settled:
        return "Nothing for now. It is sent when the limit against fraud allows it."
    return _advice_for_reason(found, reason, stop)


def _advice_for_reason(found: Notification, reason: Reason | None, stop: str) -> str | None:
    if left_out(found):
        return _ALL_LEFT_OUT
    if stop.startswith(ADDRESS_OPTED_OUT):
        return _CONFIRM_ADDRESS
    if f"{ON_SUPPRESSION_LIST}{SuppressionReason.STOPPED}" in stop:
        return _advise_resending(found, _ASK_FOR_START)
    if reason and reason in _RESEND_BY_REASON:
        return _advise_resending(found, _RESEND_BY_REASON[reason])
    return _BY_REASON.get(reason) if reason else None
