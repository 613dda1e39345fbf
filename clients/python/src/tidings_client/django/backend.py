"""The email backend that sends each message to Tidings immediately, and the base of all backends."""

import logging
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache
from typing import Any, cast
from uuid import UUID

from django.core import mail
from django.core.mail import EmailMessage
from django.core.mail.backends.base import BaseEmailBackend

from tidings_client.answers import SentCount
from tidings_client.django import parts
from tidings_client.django.messages import BACKEND_OPTIONS, email_of, options_of, read_setting
from tidings_client.errors import TidingsError
from tidings_client.options import NewNotification, Options
from tidings_client.sync import Tidings, tidings

MAX_GROUP_CHARS = 1_000_000
"""Messages share a request until their texts have this size, so that it ends in time on a slow network."""

_log = logging.getLogger("tidings_client")


class TidingsBackend(BaseEmailBackend):
    """A backend with the `OPTIONS` of its mailer: the arguments of `Tidings`, and options for all emails.

    The options are those of `send`, and `separate_emails`. The option `email` of a message replaces that of
    its mailer whole. Its `cc` and `bcc` get a copy of each recipient's email, so for a single copy, use the
    message's own `bcc`. The headers `X-Tidings-…` and `Idempotency-Key` work as over SMTP (docs/smtp.md).

    With a `request_id`, a retry must have the same `To` and `Cc`. A search by it finds the first recipient.
    """

    def __init__(
        self,
        fail_silently: bool = False,  # noqa: FBT001, FBT002 - as in Django's backends
        *,
        url: str | None = None,
        api_key: str | None = None,
        patience: float | None = None,
        **others: Any,  # noqa: ANN401 - from the settings
    ) -> None:
        names = (*Options.__annotations__, *BACKEND_OPTIONS)
        given = {name: others.pop(name) for name in names if name in others}
        super().__init__(**others)
        # From Django 6.1, a backend that supports this argument has to keep it itself.
        self.fail_silently = fail_silently
        self.options = cast("NewNotification", given)
        setting = read_setting()
        self._url = setting.get("url") if url is None else url
        self._api_key = setting.get("api_key") if api_key is None else api_key
        self._patience = setting.get("patience") if patience is None else patience

    def client(self, patience: float | None = None) -> Tidings:
        """The client for the mailer's gateway, optionally with another `patience`."""
        return _get_client(self._url, self._api_key, self._patience if patience is None else patience)

    @contextmanager
    def _one_message(self) -> Iterator[None]:
        """Log the error of a message instead of raising it, if the backend should `fail_silently`."""
        try:
            yield
        except TidingsError as error:
            if not self.fail_silently:
                raise
            _log.warning("Tidings has not accepted an email: %s", error.code)


class EmailBackend(TidingsBackend):
    """Sends emails to the gateway. Once `send_messages` returns, they will not be lost."""

    def send_messages(self, email_messages: Sequence[EmailMessage]) -> int:
        """Send messages, and count those that Tidings has accepted for at least one recipient.

        Raises:
            TidingsError: a message was not sent, unless the backend should `fail_silently`.
        """
        accepted: list[UUID | None] = []
        groups = self._group_messages(email_messages)
        sent = SentCount(sum(self._send_group(group, accepted) for group in groups))
        sent.id = next(iter(accepted), None)
        return sent

    def _group_messages(self, messages: Iterable[EmailMessage]) -> Iterator[list[NewNotification]]:
        """The messages in their order, in groups that can share a request. A group may be empty."""
        group: list[NewNotification] = []
        chars = 0
        try:
            for message in messages:
                with self._one_message():
                    email = email_of(message, self.options)
                    is_alone = self._needs_own_request(message, email)
                    if is_alone or len(group) == parts.MAX_TOGETHER or chars >= MAX_GROUP_CHARS:
                        yield group
                        group = []
                        chars = 0
                    if is_alone:
                        yield [email]
                    else:
                        group.append(email)
                        chars += len(email.get("text") or "") + len(email.get("html") or "")
        except Exception:
            yield group  # As with a mail server, the messages before an unreadable one are sent.
            raise
        yield group

    def _needs_own_request(self, message: EmailMessage, email: NewNotification) -> bool:
        """Whether a message has several recipients or files, or a key that may refer to another message."""
        options = options_of(message, self.options)
        has_key = any(map(options.get, ("request_id", "dedupe_key", "replace_key")))
        return has_key or len(parts.recipients_of(email)) != 1 or bool(email["email"]["attachments"])

    def _send_group(self, group: list[NewNotification], accepted: list[UUID | None]) -> int:
        """Send messages in one request, and count them. After an error, each gets its own result.

        The keys stay the same, so nothing is sent twice if only the response was lost.
        """
        if len(group) > 1:
            try:
                accepted += parts.send_together(group, self.client())
            except TidingsError as error:
                if parts.is_about_recipient(error):  # Most of the others can still share requests.
                    half = len(group) // 2
                    return self._send_group(group[:half], accepted) + self._send_group(group[half:], accepted)
            else:
                return len(group)
        count = 0
        for email in group:
            with self._one_message():
                count += self._send_message(email, accepted)
        return count

    def _send_message(self, email: NewNotification, accepted: list[UUID | None]) -> bool:
        """Send a message, and add an id for each of its parts to `accepted`."""
        waiting = parts.parts_of(email)
        is_sent = False
        refusals: list[TidingsError] = []
        while waiting:
            part = waiting.pop(0)
            try:
                accepted.append(parts.send(part, self.client()))
                is_sent = True
            except TidingsError as error:
                if smaller := parts.split(part, error):
                    waiting[:0] = smaller
                elif parts.is_about_recipient(error):
                    refusals.append(error)
                    _log.warning("An email is not sent to %s: %s", parts.masked_recipients(part), error.code)
                else:
                    raise
        # As with a mail server, a message counts as sent if one recipient gets it.
        if refusals and not is_sent:
            raise refusals[0]
        return is_sent


def get_default_client() -> Tidings:
    """The client for the gateway of the default mailer. With another backend, `TIDINGS_EMAIL` applies."""
    return (find_backend("default") or TidingsBackend()).client()


def find_backend(alias: str) -> TidingsBackend | None:
    """The backend with this name in `MAILERS`, if it is one of ours."""
    mailers = getattr(mail, "mailers", {})  # from Django 6.1
    backend = mailers[alias] if alias in mailers else None
    return backend if isinstance(backend, TidingsBackend) else None


@cache
def _get_client(url: str | None, api_key: str | None, patience: float | None) -> Tidings:
    # Django creates a backend for each email, and connections should last longer.
    is_default = {url, api_key, patience} == {None}
    return tidings if is_default else Tidings(url, api_key, patience=patience)
