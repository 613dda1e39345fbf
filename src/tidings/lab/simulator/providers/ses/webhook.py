"""SES's event publishing.

https://docs.aws.amazon.com/ses/latest/dg/event-publishing-retrieving-sns-contents.html
"""

from datetime import timedelta
from typing import Any

from tidings.lab.simulator.providers.aws.sns import SnsTarget
from tidings.lab.simulator.providers.events import Event, zulu

_BOUNCES = {
    "bounced": ("Permanent", "General", "5.1.1", "550 5.1.1 user unknown"),
    "soft_bounced": ("Transient", "MailboxFull", "4.2.2", "452 4.2.2 mailbox full"),
    "late_bounced": ("Permanent", "General", "5.1.10", "550 5.1.10 recipient not found"),
    "auto_replied": ("Transient", "General", "", ""),
    "dropped_bounce": ("Permanent", "OnAccountSuppressionList", "", ""),
}
"""The type, subtype, status and the server's reply."""
_MTA = "a8-50.smtp-out.amazonses.com"

SES_SUBJECT = "Amazon SES Email Event Notification"


class SesTarget(SnsTarget, frozen=True, kw_only=True, tag="ses"):
    """SES's events through an SNS topic."""


def ses_event(event: Event) -> dict[str, Any]:
    kind, details = _build_event_details(event)
    # The object has the name of the event, except for its first letter.
    return {"eventType": kind, "mail": _describe_email(event), f"{kind[0].lower()}{kind[1:]}": details}


def _describe_email(event: Event) -> dict[str, Any]:
    email = event.email
    common = {
        "from": [email.sender],
        "to": list(email.recipients),
        "messageId": email.reference,
        "subject": email.subject,
    }
    return {
        "timestamp": zulu(email.taken_at),
        "messageId": email.reference,
        "source": email.sender,
        "sourceArn": "arn:aws:ses:us-east-1:000000000000:identity/simulator.tidings.test",
        "sendingAccountId": "000000000000",
        "destination": list(email.recipients),
        "headersTruncated": False,
        "headers": [
            {"name": "From", "value": email.sender},
            {"name": "To", "value": ", ".join(email.recipients)},
            {"name": "Subject", "value": email.subject},
            {"name": "Message-ID", "value": email.message_id},
        ],
        "commonHeaders": common,
        "tags": {name: [value] for name, value in email.custom.items()},
    }


def _build_event_details(event: Event) -> tuple[str, dict[str, Any]]:
    moment = zulu(event.at)
    match event.kind:
        case "accepted":
            return "Send", {}
        case "delivered":
            return "Delivery", {
                "timestamp": moment,
                "processingTimeMillis": 1000,
                "recipients": [event.recipient],
                "smtpResponse": "250 2.0.0 OK",
                "reportingMTA": _MTA,
            }
        case "deferred":
            return "DeliveryDelay", {
                "timestamp": moment,
                "delayType": "TransientCommunicationFailure",
                "expirationTime": zulu(event.at + timedelta(hours=14)),
                "delayedRecipients": [
                    {
                        "emailAddress": event.recipient,
                        "status": "4.4.1",
                        "diagnosticCode": "smtp; 451 4.4.1 Unable to connect",
                    }
                ],
            }
        case "complained" | "dropped_complaint":
            is_new = event.kind == "complained"
            return "Complaint", {
                "complainedRecipients": [{"emailAddress": event.recipient}],
                "timestamp": moment,
                "feedbackId": f"{event.id}-000000",
                "userAgent": "Tidings simulator",
                "complaintFeedbackType": "abuse" if is_new else None,
                "complaintSubType": None if is_new else "OnAccountSuppressionList",
                "arrivalDate": moment,
            }
        case "unsubscribed":
            return "Subscription", {
                "contactList": "customers",
                "timestamp": moment,
                "source": "UnsubscribeHeader",
                "newTopicPreferences": {"unsubscribeAll": True, "topicSubscriptionStatus": []},
                "oldTopicPreferences": {"unsubscribeAll": False, "topicSubscriptionStatus": []},
            }
        case _:
            kind, sub_kind, status, reply = _BOUNCES[event.kind]
            report = (
                {"action": "failed", "status": status, "diagnosticCode": f"smtp; {reply}"} if reply else {}
            )
            return "Bounce", {
                "feedbackId": f"{event.id}-000000",
                "bounceType": kind,
                "bounceSubType": sub_kind,
                "bouncedRecipients": [{"emailAddress": event.recipient, **report}],
                "timestamp": moment,
                "reportingMTA": f"dns; {_MTA}",
            }
