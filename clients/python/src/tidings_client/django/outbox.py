"""The email backend that writes messages into the application's own database first.

A row contains one part of an email, which Tidings accepts whole or not at all. The row's id is the part's
idempotency key, unless the message has a `request_id`.
"""

import logging
from collections.abc import Iterable, Sequence
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING
from uuid import UUID, uuid4

import msgspec
from django.core import mail
from django.db import transaction
from django.utils import timezone
from django.utils.asyncio import async_unsafe

from tidings_client.answers import SentCount
from tidings_client.django import parts
from tidings_client.django.backend import TidingsBackend, find_backend, get_default_client
from tidings_client.django.messages import as_row, can_arrive, email_of, options_of
from tidings_client.django.senders import MAILER
from tidings_client.errors import Refused, TidingsError
from tidings_client.options import NewNotification
from tidings_client.sync import Tidings

if TYPE_CHECKING:
    from tidings_client.django.models import WaitingEmail

KEY_IS_KEPT = timedelta(minutes=30)
"""A gateway keeps idempotency keys for at least an hour. The rest allows for different clocks."""
PATIENCE_AFTER_COMMIT = 0.5
"""The emails are safe in the table, so a web request need not wait for long."""

_log = logging.getLogger("tidings_client")


class OutboxEmailBackend(TidingsBackend):
    """Emails leave if and only if the transaction that sends them is committed.

    They are handed to Tidings right after the commit; `manage.py send_waiting_emails` sends what is left.
    An accepted email's row is deleted. A rejected one stays, with the reason in `problem`.

    A waiting email is sent with the URL and the API key of its mailer. So rename a mailer only when none of
    its emails wait.
    """

    def send_messages(self, email_messages: Sequence[mail.EmailMessage]) -> int:
        """Write messages into the table, in the current transaction. Count those that can arrive."""
        rows, count = [], 0
        for message in email_messages:
            with self._one_message():
                email = email_of(message, self.options)
                rows += self._build_rows(message, email)
                count += can_arrive(email)
        _import_model().objects.bulk_create(rows)
        sent = SentCount(count)
        sent.is_waiting = bool(rows)
        sent.send_now = partial(self._send_rows, rows, sent)
        transaction.on_commit(partial(self._send_rows, rows, sent, PATIENCE_AFTER_COMMIT))
        return sent

    @async_unsafe
    def _send_rows(self, rows: list[WaitingEmail], sent: SentCount, patience: float | None = None) -> None:
        """Send those of the rows that still wait, and note the result in `sent`."""
        waiting = [row for row in rows if row.pk and not row.problem]  # deleting a row clears its `pk`
        accepted: list[UUID | None] = []
        send_waiting(waiting, self.client(patience), accepted)
        sent.id = sent.id or next(iter(accepted), None)
        if accepted or all(row.problem for row in rows):
            sent.is_waiting = False
            sent.send_now = None

    def _build_rows(self, message: mail.EmailMessage, email: NewNotification) -> list[WaitingEmail]:
        if (alias := getattr(self, "alias", None)) not in {None, "default"}:
            email["metadata"] = {**email["metadata"], MAILER: str(alias)}
        if email.get("replace_key"):  # a row that has waited must not replace a newer one
            email.setdefault("written_at", datetime.now(UTC))
        has_key = bool(options_of(message, self.options).get("request_id"))
        return [_new_row(part, has_key=has_key) for part in parts.parts_of(email)]


def send_waiting(
    emails: Iterable[WaitingEmail], client: Tidings | None = None, accepted: list[UUID | None] | None = None
) -> bool:
    """Send rows, and delete those that Tidings accepts. False if a mailer cannot send any at the moment.

    Without a `client`, each row is sent with the gateway and the API key of its mailer. Several processes may
    send the same row, because it has an idempotency key. `accepted` gets an id for each row that is sent.
    """
    accepted = [] if accepted is None else accepted
    stopped: set[str] = set()
    for email in emails:
        part = _part_in(email)
        alias = part.get("metadata", {}).get(MAILER, "default")
        if alias in stopped:
            continue
        tidings = client or _client_of(alias)
        if tidings is None or not _send_row(email, part, tidings, accepted):
            stopped.add(alias)
            if client or stopped >= {"default", *getattr(mail, "mailers", ())}:
                break
    return not stopped


def _client_of(alias: str) -> Tidings | None:
    if alias == "default":
        return get_default_client()
    if backend := find_backend(alias):
        return backend.client()
    _log.error("Emails wait in the outbox until MAILERS has a backend of Tidings with the name %r", alias)
    return None


def _send_row(
    email: WaitingEmail, part: NewNotification, tidings: Tidings, accepted: list[UUID | None]
) -> bool:
    """Send a row, and return whether it is worth trying the next ones."""
    try:
        accepted.append(_send_once(email, part, tidings))
    except TidingsError as error:
        if smaller := parts.split(part, error):
            return send_waiting(
                _replace_row(email, smaller, has_key=_has_key(email, part)), tidings, accepted
            )
        to = parts.masked_recipients(part)
        if _is_about_the_email(error):
            _log.error("Tidings rejects the email %s to %s permanently: %s", email.id, to, error.code)
            email.problem = str(error)
            _import_model().objects.filter(id=email.id).update(problem=email.problem)
        elif error.code == "sender_not_allowed" or error.problem.limit == "recipient":
            _log.warning(
                "The email %s to %s waits in the outbox, and others pass it: %s", email.id, to, error.code
            )
        elif isinstance(error, Refused):
            _log.error("Emails wait in the outbox until this is fixed: %s", error)
            return False
        else:
            _log.warning("Emails wait in the outbox: %s", error.code)
            return False
    else:
        email.delete()
    return True


def _send_once(email: WaitingEmail, part: NewNotification, tidings: Tidings) -> UUID | None:
    # A process may have died between the gateway's response and the deletion of the row, however long ago.
    # With a `replace_key` and the application's own key, an earlier email may have been replaced since.
    is_old = timezone.now() - email.created_at > KEY_IS_KEPT
    may_return = bool(part.get("replace_key")) and _has_key(email, part)
    if is_old and not may_return and _was_accepted(email, part, tidings):
        return None
    try:
        return parts.send(part, tidings)
    except Refused as refused:
        # Only this row has the key. It was accepted before, in another form, such as with another sender.
        if refused.code != parts.REUSED or _has_key(email, part):
            raise
    return None


def _was_accepted(email: WaitingEmail, part: NewNotification, tidings: Tidings) -> bool:
    # The application may have used its own key for an earlier email too.
    since = datetime.now(UTC) - (timezone.now() - email.created_at) - KEY_IS_KEPT
    recent = {"since": since.isoformat()} if _has_key(email, part) else {}
    try:
        return bool(tidings.find(request_id=part["request_id"], limit=1, **recent).notifications)
    except Refused as refused:
        if refused.code != "missing_scope":
            raise
    _log.warning("The email %s may arrive twice: the API key needs the scope notifications:read", email.id)
    return False


def _is_about_the_email(error: TidingsError) -> bool:
    """Whether it would be refused with the right URL and API key too."""
    is_invalid = error.code == "invalid_request" or error.problem.status in {400, 409, 413, 415, 422}
    return is_invalid and isinstance(error, Refused)


def _part_in(email: WaitingEmail) -> NewNotification:
    part: NewNotification = msgspec.json.decode(email.notification)
    # A stored row without `shown_to` may have been sent with its id as the key, whatever its `request_id` is.
    return part if "shown_to" in part.get("email", {}) else part | {"request_id": str(email.id)}


def _has_key(email: WaitingEmail, part: NewNotification) -> bool:
    """Whether the application has chosen the idempotency key, so that other rows may have it too."""
    return part["request_id"] != str(email.id)


def _new_row(part: NewNotification, *, has_key: bool) -> WaitingEmail:
    return _import_model()(id=uuid4() if has_key else part["request_id"], notification=as_row(part))


def _replace_row(email: WaitingEmail, smaller: list[NewNotification], *, has_key: bool) -> list[WaitingEmail]:
    """Replace a row with rows for its parts. Another process may be doing the same."""
    rows = [_new_row(part, has_key=has_key) for part in smaller]
    with transaction.atomic():
        email.delete()
        return [
            _import_model().objects.get_or_create(id=row.id, defaults={"notification": row.notification})[0]
            for row in rows
        ]


def _import_model() -> type[WaitingEmail]:
    # Models can be imported only once Django is set up, and the settings name this module before.
    from tidings_client.django.models import WaitingEmail  # noqa: PLC0415 - see above

    return WaitingEmail
