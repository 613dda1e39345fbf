"""The headers that tell well-known relays how to treat one email.

Sources: https://developers.sparkpost.com/api/smtp/, https://dev.mailjet.com/docs/smtp_relay/custom_headers,
https://www.twilio.com/docs/sendgrid/for-developers/sending-email/smtp-filters, and the SMTP guides of
Postmark and Mailgun.
"""

import json
from collections.abc import Mapping
from typing import Final

from tidings.email.mime.entities import Headers

_SPARKPOST: Final = "X-MSYS-API"
_NO_CLICK_FILTER: Final = {"clicktrack": {"settings": {"enable": 0, "enable_text": False}}}


def mark_transactional(headers: Headers) -> Headers:
    """For SparkPost, which drops other emails if their recipient has unsubscribed or complained there."""
    return _add_options(headers, _SPARKPOST, "options", {"transactional": True})


def keep_links(headers: Headers, host: str) -> Headers:
    """Tell the relay at `host` not to rewrite or record the email's links, if it has a header for that."""
    match ".".join(host.lower().split(".")[-2:]):
        case "sendgrid.net":
            return _add_options(headers, "X-SMTPAPI", "filters", _NO_CLICK_FILTER)
        case "sparkpostmail.com":
            return _add_options(headers, _SPARKPOST, "options", {"click_tracking": False})
        case "postmarkapp.com":
            return [*headers, ("X-PM-TrackLinks", "None")]
        case "mailgun.org":
            return [*headers, ("X-Mailgun-Track-Clicks", "no")]
        case "mailjet.com":
            return [*headers, ("X-Mailjet-TrackClick", "0")]
        case _:
            return headers


def _add_options(headers: Headers, header: str, field: str, options: Mapping[str, object]) -> Headers:
    """Add options to a field of the JSON in a header, unless the providers file has set them."""
    others = [(name, value) for name, value in headers if name.upper() != header]
    given = next((value for name, value in headers if name.upper() == header), "{}")
    try:
        fields = json.loads(given)
        fields[field] = {**options, **fields.get(field, {})}
    except ValueError, TypeError, AttributeError:
        return headers  # the relay rejects the email, and names the mistake
    return [*others, (header, json.dumps(fields))]
