"""The test addresses of providers, and their names for events.

No address is invented for a bounce, because a real bounce counts against the sender's reputation. Sources:
https://docs.aws.amazon.com/ses/latest/dg/send-an-email-from-console.html,
https://resend.com/docs/dashboard/emails/send-test-emails and
https://postmarkapp.com/support/article/1239-how-to-test-bounces
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from tidings.contracts.provider_tests import ProviderSetup


@dataclass(frozen=True, slots=True)
class ReportTest:
    """One kind of report: the provider's `event` for it, and a test `address` with `{run}` that causes it."""

    event: str
    address: str | None = None


@dataclass(frozen=True, slots=True)
class ProviderProfile:
    """The tests of one kind of provider. `webhook_fields` are its fields in the providers file."""

    webhook_fields: str = "`reports`"
    delivery: ReportTest = ReportTest("deliveries")
    bounce: ReportTest = ReportTest("hard bounces")
    complaint: ReportTest = ReportTest("complaints")
    always_has_webhooks: bool = True
    no_webhook_remedy: str | None = None
    """The advice if the provider has no webhook, and does not always have one."""
    missing_receipt_hint: str | None = None
    test_address_hint: str | None = None
    no_request_remedy: str | None = None
    """Replaces the advice to set up a webhook, if the provider needs none."""


_OTHER: Final = ProviderProfile(
    always_has_webhooks=False, no_webhook_remedy="If it offers webhooks, add `reports` to the providers file"
)
_WITHOUT_REPORTS: Final = ProviderProfile(always_has_webhooks=False)
_PROFILES: Final[Mapping[str, ProviderProfile]] = {
    "ses": ProviderProfile(
        "`topic_arn`",
        ReportTest("`Delivery`", "success+{run}@simulator.amazonses.com"),
        ReportTest("`Bounce`", "bounce+{run}@simulator.amazonses.com"),
        ReportTest("`Complaint`", "complaint+{run}@simulator.amazonses.com"),
        missing_receipt_hint="Check `configuration_set`, and that the SNS subscription is confirmed",
    ),
    "resend": ProviderProfile(
        "`webhook_secret`",
        ReportTest("`email.delivered`", "delivered+{run}@resend.dev"),
        ReportTest("`email.bounced`", "bounced+{run}@resend.dev"),
        ReportTest("`email.complained`", "complained+{run}@resend.dev"),
    ),
    "postmark": ProviderProfile(
        "`webhook_username` and `webhook_password`",
        ReportTest("`Delivery`", "test@blackhole.postmarkapp.com"),
        # The default of this domain is a hard bounce. Postmark would suppress `hardbounce@` after one run.
        ReportTest("`Bounce`", "{run}@bounce-testing.postmarkapp.com"),
        missing_receipt_hint="The token POSTMARK_API_TEST causes no events",
    ),
    "sendgrid": ProviderProfile(
        "`webhook_public_key`",
        ReportTest("`Delivered`", "{run}@sink.sendgrid.net"),
        ReportTest("`Bounced` and `Dropped`"),
        test_address_hint="SendGrid may not report emails to its sink, so also try --to",
    ),
    "mailgun": ProviderProfile(
        "`webhook_signing_key`", ReportTest("`Delivered`"), ReportTest("`Permanent Failure`")
    ),
    "microsoft_graph": _WITHOUT_REPORTS,
    "twilio": ProviderProfile(
        "`auth_token`",
        no_request_remedy=(
            "Twilio gets this address with each message. Check that TIDINGS_PUBLIC_URL leads to the gateway "
            "from the Internet, and look for failed callbacks in Twilio's error log"
        ),
    ),
    "aws": ProviderProfile("`topic_arn`"),
}


def find_profile(setup: ProviderSetup) -> ProviderProfile:
    """The profile of a provider. An SMTP preset has the test addresses of the API, but not its webhook."""
    if "." in setup.kind:
        return _build_plugin_profile(setup)
    if setup.preset and setup.preset in _PROFILES:
        api = _PROFILES[setup.preset]
        return replace(_OTHER, delivery=api.delivery, bounce=api.bounce, complaint=api.complaint)
    return _PROFILES.get(setup.kind, _OTHER)


def _build_plugin_profile(setup: ProviderSetup) -> ProviderProfile:
    """A plug-in without a webhook either lacks its secret, or reads no receipts."""
    if setup.missing_report_field:
        return ProviderProfile(f"`{setup.missing_report_field}`")
    return ProviderProfile("the plug-in's webhook secret") if setup.has_webhook else _WITHOUT_REPORTS
