"""The email backend that writes into the table of the relay, `tidings run outbox` (docs/outbox.md)."""

import re
from collections.abc import Sequence

from django.conf import settings
from django.core.mail import EmailMessage
from django.db import connection

from tidings_client.django.backend import TidingsBackend
from tidings_client.django.messages import as_row, email_of, options_of
from tidings_client.django.parts import notifications_of, parts_of
from tidings_client.django.senders import as_sent
from tidings_client.options import as_notification

_NUL = re.compile(r"(\\\\)|\\u0000")
"""U+0000 in JSON, which `jsonb` rejects. The group keeps an escaped backslash, which `u0000` may follow."""


class RelayEmailBackend(TidingsBackend):
    """Emails are sent if and only if their transaction commits. The application never calls Tidings."""

    def send_messages(self, email_messages: Sequence[EmailMessage]) -> int:
        """Insert a row for each recipient, in the current transaction."""
        emails = [self._requests(message) for message in email_messages]
        name = getattr(settings, "TIDINGS_OUTBOX_TABLE", "tidings_outbox")
        table = ".".join(map(connection.ops.quote_name, name.split(".")))
        if requests := [request for email in emails for request in email]:
            rows = ", ".join(["(%s)"] * len(requests))
            with connection.cursor() as cursor:
                cursor.execute(f"insert into {table} (request) values {rows}", requests)  # noqa: S608 - a setting
        return sum(map(bool, emails))

    def _requests(self, message: EmailMessage) -> list[str]:
        # The relay creates the idempotency keys, and rejects a row that has its own.
        key = {"request_id": options_of(message, self.options).get("request_id")}
        return [
            _NUL.sub(r"\1", as_row(as_notification({**as_sent(part), **own, **key}, {})))
            for part in parts_of(email_of(message, self.options))
            for own in notifications_of(part)
        ]
