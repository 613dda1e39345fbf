"""The email backend that writes into the table of the relay, `tidings run outbox` (docs/outbox.md)."""

from collections.abc import Sequence
from datetime import UTC, datetime
from uuid import UUID, uuid5

from django.conf import settings
from django.core.mail import EmailMessage
from django.db import connection

from tidings_client.answers import SentCount
from tidings_client.django.backend import TidingsBackend
from tidings_client.django.messages import as_row, can_arrive, email_of, options_of
from tidings_client.django.parts import as_transactional, notifications_of, parts_of
from tidings_client.django.senders import KEY_FOR_EACH, RECOGNISED, as_sent
from tidings_client.options import NewNotification, as_notification
from tidings_client.values import without_nul


class RelayEmailBackend(TidingsBackend):
    """Emails are sent if and only if their transaction commits. The application never calls Tidings.

    It needs PostgreSQL and the table of `tidings outbox sql`, which the setting `TIDINGS_OUTBOX_TABLE` can
    name. Because it cannot ask the gateway, it differs from the other backends:

    - `from_email` only gets the replies. Select a sender with the option `sender`.
    - Password resets are `security` only with that option, and otherwise `transactional` and confidential.
    - A `request_id` is rejected, so use a `dedupe_key`. The header `Idempotency-Key` becomes one.
    - `erase` cannot wait for an email, which has no id yet. Send a last email with `tidings.send`.
    """

    def send_messages(self, email_messages: Sequence[EmailMessage]) -> int:
        """Insert a row for each recipient, in the current transaction. Count the messages that can arrive."""
        requests, count = [], 0
        for message in email_messages:
            with self._one_message():
                email = email_of(message, self.options)
                # The relay creates the idempotency keys, and rejects a row that has its own.
                key = (
                    None
                    if KEY_FOR_EACH in email["metadata"]
                    else options_of(message, self.options).get("request_id")
                )
                requests += _build_requests(email, key)
                count += can_arrive(email) and not key
        name = getattr(settings, "TIDINGS_OUTBOX_TABLE", "tidings_outbox")
        table = ".".join(map(connection.ops.quote_name, name.split(".")))
        if requests:
            rows = ", ".join(["(%s)"] * len(requests))
            with connection.cursor() as cursor:
                cursor.execute(f"insert into {table} (request) values {rows}", requests)  # noqa: S608 - a setting
        sent = SentCount(count)
        sent.is_waiting = bool(requests)
        return sent


def _build_requests(email: NewNotification, key: str | None) -> list[str]:
    # The relay cannot reject another email with a used `Idempotency-Key`, so that email gets another key.
    texts = [email.get(name) for name in ("subject", "text", "html")]
    needs_key = KEY_FOR_EACH in email["metadata"] and not email.get("replace_key")
    content = as_row([texts, email["email"]["attachments"]]) if needs_key else None
    if email.get("replace_key"):  # a row's `created_at` is only the start of its transaction
        email.setdefault("written_at", datetime.now(UTC))
    # The relay would not try again if `security` had a sender that its API key cannot use.
    if RECOGNISED in email["metadata"] and not (email.get("sender") or email["email"].get("sender")):
        email = as_transactional(email)
    requests = []
    for part in parts_of(email):
        for own in notifications_of(part):
            once = {"dedupe_key": str(uuid5(UUID(own["request_id"]), content))} if content else {}
            request = as_notification({**as_sent(part), **once, **own, "request_id": key}, {})
            requests.append(without_nul(as_row(request)))
    return requests
