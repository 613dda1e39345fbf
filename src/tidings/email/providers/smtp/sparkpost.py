"""Tells SparkPost which emails are transactional: https://developers.sparkpost.com/api/smtp/.

It drops all others if their recipient has unsubscribed there, or has complained about a newsletter.
"""

import json
from typing import Final

from tidings.email.mime.entities import Headers

_HEADER: Final = "X-MSYS-API"


def mark_transactional(headers: Headers) -> Headers:
    """Add the option to the relay's headers, unless the providers file has set it."""
    others = [(name, value) for name, value in headers if name.upper() != _HEADER]
    given = next((value for name, value in headers if name.upper() == _HEADER), "{}")
    try:
        fields = json.loads(given)
        fields["options"] = {"transactional": True, **fields.get("options", {})}
    except (ValueError, TypeError, AttributeError):
        return headers  # SparkPost rejects the email, and names the mistake
    return [*others, (_HEADER, json.dumps(fields))]
