"""The requests of the tests, converted for the API, for JavaScript and for email."""

import json
from base64 import b64encode
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

Options = dict[str, Any]
FOLLOWERS = {"followers": True}


class DoesNotApply(Exception):
    """An entry point cannot express a call. The argument says why."""


class Refused(Exception):
    """An entry point has refused a whole call. The argument is its error."""


@dataclass(frozen=True)
class Call:
    """Notifications with the options of `tidings_client`. With `defaults`, they are meant as one batch."""

    items: tuple[Options, ...]
    defaults: Options | None = None

    @property
    def single(self) -> Options:
        """The only notification, for entry points without batches."""
        if self.defaults is not None:
            raise DoesNotApply("it has no batches")
        return self.items[0]

    def batch(self) -> dict[str, Any]:
        """The call as a batch of the API."""
        every = [*self.items, self.defaults or {}]
        if len(every) > 2 and any("sender" in one for one in every) and any("email" in one for one in every):
            raise DoesNotApply("the API has no `sender` beside `email`, and an item replaces `email` whole")
        return {"notifications": [as_fields(one) for one in self.items], "defaults": as_fields(every[-1])}


def as_fields(options: Options) -> dict[str, Any]:
    """Options as fields of the API."""
    fields = dict(options)
    if "template" in fields:
        fields["template_id"] = fields.pop("template")
    if "subject" in fields or "text" in fields:
        fields["content"] = {
            "email": {name: fields.pop(name) for name in ("subject", "text", "html") if name in fields}
        }
    if "sender" in fields:
        fields["email"] = {"sender": fields.pop("sender"), **fields.get("email", {})}
    return fields


def as_json(value: object) -> str:
    """JSON as a program without a client writes it: files in base64, and decimals as text."""
    return json.dumps(value, default=lambda one: b64encode(one).decode() if type(one) is bytes else str(one))


def for_javascript(call: Call) -> dict[str, Any]:
    """The call with marks for the values that JSON lacks. `program.mjs` reads them."""

    def marked(value: object, name: str = "") -> object:
        if isinstance(value, dict):
            return {
                "template_id" if key == "template" else key: marked(one, key) for key, one in value.items()
            }
        if isinstance(value, list | tuple):
            return [marked(one) for one in value]
        if isinstance(value, Decimal):
            return {"$": "bigint" if value.as_tuple().exponent == 0 else "decimal", "text": str(value)}
        if isinstance(value, bytes):
            return {"$": "bytes", "text": value.decode()}
        return {"$": "undefined"} if value is None and name == "to" else value

    return {"items": marked(call.items), "defaults": marked(call.defaults)}


def as_email(call: Call) -> dict[str, Any]:
    """The call as an email, for the entry points that take nothing else."""
    options = dict(call.single)
    if "template" in options or "topic" in options:
        raise DoesNotApply("an email has no template and no topic")
    to = options.pop("to")
    to = to if isinstance(to, list) else [to]
    if not all(isinstance(one, str) and "@" in one for one in to):
        raise DoesNotApply("an email names its recipients by address")
    email = options.pop("email", {})
    return {
        "to": to,
        "cc": email.get("cc", []),
        "bcc": email.get("bcc", []),
        "from": f"{options.pop('sender', 'app')}@tidings.example",
        "subject": options.pop("subject"),
        "text": options.pop("text"),
        "files": {one["filename"]: one["content"].decode() for one in email.get("attachments", ())},
        "options": options,
    }
