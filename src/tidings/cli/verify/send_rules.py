"""Judges a provider's responses to the login and to a test message."""

import re
from typing import Final

from msgspec.structs import replace

from tidings.cli.verify.results import StepResult, failed, not_checked, passed
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.notifications import Notification, TimelineEvent
from tidings.contracts.provider_tests import ProviderSetup
from tidings.contracts.stored_details import CANNOT_REACH
from tidings.kit.diagnosis.findings import Finding, Severity
from tidings.kit.mail.setup_steps import find_setup_steps

_ACCEPTED: Final = {Status.SENT, Status.DELIVERED, Status.BOUNCED}
_SANDBOX: Final = re.compile(
    r"pending approval"  # Postmark
    r"|only send test"  # Resend
    r"|sandbox (sub)?domain|authori[sz]ed recipients"  # Mailgun
    r"|trial account|\b21608\b"  # Twilio, MailerSend
    r"|DESTINATION_PHONE_NUMBER_NOT_VERIFIED",  # AWS
    re.IGNORECASE,
)
_REMEDIES: Final[dict[Reason | None, str]] = {
    Reason.CREDENTIAL_REFUSED: "Check that the key may send, and that the provider has verified your sender",
    Reason.RECIPIENT_REFUSED: "Check the recipient, or try another one",
    Reason.PROVIDER_THROTTLED: "Check the rate and the quota of your account, and try again later",
    Reason.PROVIDER_UNAVAILABLE: "See the provider's status page, and try again later",
    Reason.OUTCOME_UNKNOWN: "The response was lost. Check the connection to the provider, and try again",
    Reason.ADDRESS_SUPPRESSED: "Remove the address from the suppression list, or use another one",
    Reason.COUNTRY_NOT_ALLOWED: "Add the country to the SMS service's countries, or use another number",
}
_SANDBOX_REMEDIES: Final = {
    Channel.EMAIL: "At the provider, verify your own domain or sender, and ask for production access",
    Channel.SMS: "At the provider, verify the recipient's number, or leave the trial or sandbox",
}
_DEVICE_REMEDIES: Final = {
    "apns": "Check that `topic` and `environment` match the app. Development builds have their own tokens",
    "fcm": "Check that the service account may send, and belongs to the app's Firebase project",
    "expo": "Check that the access token belongs to the app's Expo project, and that it has push credentials",
    "onesignal": "Check that the key and `app_id` belong to the device's app",
    "webpush": "Check that the browser subscribed with this VAPID key",
}
"""By kind of provider. A device of another app is reported either as unknown or as forbidden."""


def judge_login(finding: Finding) -> StepResult:
    if finding.severity is Severity.OK:
        return passed(finding.detail)
    if finding.severity is Severity.UNKNOWN:
        return not_checked("login_unknown", finding.detail, finding.remedy)
    return failed("login_failed", finding.detail, finding.remedy)


def judge_send(notification: Notification, setup: ProviderSetup, recipient: str) -> StepResult:
    """Whether the provider has accepted a test message, and otherwise why not."""
    provider = setup.name
    responses = _responses_of(notification, provider)
    if any(event.status in _ACCEPTED for event in responses):
        return passed(f"{provider} accepted the message to {recipient}")
    if responses:
        return explain_rejection(responses[-1], setup, recipient)
    if any(event.provider == "sandbox" for event in notification.timeline):
        detail = f"{recipient} is a test recipient of Tidings, whose messages reach no provider"
        return not_checked("not_sent", detail, "Use a real recipient")
    details = [event.detail for event in notification.timeline if event.detail]
    if setup.channel is Channel.PUSH and any(CANNOT_REACH in detail for detail in details):
        remedy = f"Register a device for `{setup.kind}`, or name another user with --user"
        return failed("not_sent", f"{provider} reaches no device of {recipient}", remedy)
    detail = f"The message did not reach {provider}: {details[-1] if details else notification.status}"
    if notification.status in {Status.SUPPRESSED, Status.FAILED}:
        return failed(
            "not_sent", detail, _REMEDIES.get(notification.reason, "Fix that, or use another recipient")
        )
    return failed("not_sent", detail, "Run `tidings doctor` to check the services and the broker")


def judge_push(notification: Notification, setup: ProviderSetup, user: str) -> StepResult:
    """Judge a send to several devices. One accepted device is enough: others may belong to another app."""
    latest = {event.target: event for event in _responses_of(notification, setup.name) if event.target}
    devices = [f"{device}: {event.status}: {_quote_response(event)}" for device, event in latest.items()]
    return replace(judge_send(notification, setup, f"the user {user}"), devices=devices)


def _responses_of(notification: Notification, provider: str) -> list[TimelineEvent]:
    return [event for event in notification.timeline if event.provider == provider]


def _quote_response(event: TimelineEvent) -> str:
    return event.detail or event.provider_ref or "no details"


def explain_rejection(event: TimelineEvent, setup: ProviderSetup, recipient: str) -> StepResult:
    """Quote a provider's rejection, with a remedy for its channel."""
    response = _quote_response(event)
    # SES uses the same words for a sender that is not verified, so the address decides.
    is_unverified = "not verified" in response and recipient.lower() in response.lower()
    if setup.channel in _SANDBOX_REMEDIES and (is_unverified or _SANDBOX.search(response)):
        return failed(
            "sandbox",
            f"The account is in a sandbox, so it cannot send to {recipient}: {response}",
            _SANDBOX_REMEDIES[setup.channel],
        )
    remedy = find_setup_steps(response) or _choose_remedy(setup, event.reason)
    return failed("rejected", f"{event.provider} did not accept the message: {response}", remedy)


def _choose_remedy(setup: ProviderSetup, reason: Reason | None) -> str:
    if setup.kind in _DEVICE_REMEDIES and reason in {Reason.CREDENTIAL_REFUSED, Reason.RECIPIENT_REFUSED}:
        return f"{_DEVICE_REMEDIES[setup.kind]}. If so, register the device again"
    if setup.channel is Channel.SMS and reason is Reason.CREDENTIAL_REFUSED:
        return "Check the account's balance, and that it may send from this sender to this country"
    return _REMEDIES.get(reason, "Do what the response asks for")
