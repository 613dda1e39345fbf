"""The reports of well-known relays, as the table `reports` of a providers file would describe them."""

from typing import Final

# https://developers.brevo.com/docs/secured-webhooks
BREVO: Final = {
    "headers": {"X-Mailin-custom": "{{id}}"},
    "status": "event",
    "to": "email",
    "id": "X-Mailin-custom",
    "message_id": "message-id",
    "reply": "reason",
    "time": ["ts_epoch", "ts_event"],
    "sent": "request",
    "delivered": "delivered",
    "hard_bounce": ["hard_bounce", "invalid_email"],
    "soft_bounce": "soft_bounce",
    "delayed": "deferred",
    "dropped": ["blocked", "error"],
    "complained": ["spam", "complaint"],
    "unsubscribed": ["unsubscribed", "unsubscribe"],
}

# https://github.com/mailjet/api-documentation
MAILJET: Final = {
    "headers": {"X-MJ-CustomID": "{{id}}"},
    "status": "event",
    "to": "email",
    "id": "CustomID",
    "reply": ["comment", "smtp_reply"],
    "time": "time",
    "details": ["error"],
    "delivered": "sent",
    "blocked": {"status": "bounce", "field": "error_related_to", "is": ["spam", "content", "system"]},
    "hard_bounce": {"status": "bounce", "field": "hard_bounce", "is": True},
    "soft_bounce": "bounce",
    "delayed": {"status": "bounce", "field": "error", "is": "greylisted"},
    "dropped_after_bounce": {"status": "blocked", "field": "error", "is": ["user unknown", "preblocked"]},
    "dropped_after_complaint": {"status": "blocked", "field": "error", "is": "spam reporter"},
    "dropped": "blocked",
    "complained": "spam",
    "unsubscribed": "unsub",
}

# https://developers.smtp2go.com/docs/webhooks-overview
SMTP2GO: Final = {
    "headers": {"X-Tidings-Reference": "{{id}}"},
    "status": "event",
    "to": "rcpt",
    "id": ["X-Tidings-Reference", "x-tidings-reference"],
    "message_id": ["Message-Id", "message-id"],
    "reply": "message",
    "time": "time",
    "sent": "processed",
    "delivered": "delivered",
    "hard_bounce": {"status": "bounce", "field": "bounce", "is": "hard"},
    "soft_bounce": "bounce",
    "dropped": "reject",
    "complained": "spam",
    "unsubscribed": "unsubscribe",
    "resubscribed": "resubscribe",
}

# https://github.com/SparkPost/developers.sparkpost.com
_SPARKPOST_BOUNCE: Final = {"status": ["bounce", "out_of_band"], "field": "msys.*.bounce_class"}
SPARKPOST: Final = {
    "headers": {"X-MSYS-API": '{"metadata": {"notification_id": "{{id}}"}}'},
    "status": "msys.*.type",
    "to": ["msys.*.raw_rcpt_to", "msys.*.rcpt_to"],
    "id": "msys.*.rcpt_meta.notification_id",
    "reply": "msys.*.raw_reason",
    "time": "msys.*.timestamp",
    "ping": {"msys": {}},
    # These classes are automatic replies, requests to subscribe, and challenges.
    "ignored": {**_SPARKPOST_BOUNCE, "is": [60, 80, 100]},
    "sent": "injection",
    "delivered": "delivery",
    "blocked": ["bounce", "out_of_band"],
    "hard_bounce": {**_SPARKPOST_BOUNCE, "is": 10},
    "soft_bounce": {**_SPARKPOST_BOUNCE, "is": [20, 21, 22, 23, 24]},
    "delayed": "delay",
    "dropped": ["policy_rejection", "generation_failure", "generation_rejection"],
    "complained": "spam_complaint",
    "unsubscribed": ["list_unsubscribe", "link_unsubscribe", {**_SPARKPOST_BOUNCE, "is": 90}],
}

# The last path of each list is for version 1 of MailerSend's webhooks.
MAILERSEND: Final = {
    "signature_header": "Signature",
    "headers": {"X-MailerSend-Tags": "{{id}}"},
    "max_tags": 5,  # https://developers.mailersend.com/smtp-relay
    "status": "data.type",
    "to": ["data.recipient", "data.email", "data.email.recipient.email"],
    "id": ["data.tags.*", "data.email.tags.*"],
    "reply": ["data.meta.bounce_reason", "data.morph.reason"],
    "time": ["created_at", "data.created_at"],
    "details": ["data.meta.suppression_reason"],
    "ping": {"type": "webhook.test"},
    "sent": "sent",
    "delivered": "delivered",
    "hard_bounce": "hard_bounced",
    "soft_bounce": "soft_bounced",
    "delayed": "deferred",
    "dropped": "suppressed",
    "complained": ["spam_complaint", "spam_complaints"],
    "unsubscribed": "unsubscribed",
}
