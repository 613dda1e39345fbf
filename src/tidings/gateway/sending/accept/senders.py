"""Checks the senders of notifications on every channel: they exist, and the API key can use them."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.email import EmailParts
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender, refusal_of_from, sender_variable
from tidings.kit.errors import Forbidden, Unprocessable, invalid_field
from tidings.kit.telemetry.outages import log_outage
from tidings.rendering.trials import stand_in_sender

SENDER_NOT_ALLOWED = "`missing_scope` or `sender_not_allowed`"
"""The 403 of operations that send, for the API description."""


class SenderChecks:
    """Checks that a request's sender (its From identity) exists and is allowed, and its category exists.

    If the user service, which stores both, is down, the delivery worker checks them later.
    """

    def __init__(self, users: UsersClient) -> None:
        self._users = users

    async def check(
        self, parts: EmailParts | None, category_id: str | None, key_senders: Sequence[str]
    ) -> str:
        """Choose a notification's sender, check that the API key may use it, and return its id.

        `category_id` is None if the template is unknown.

        Raises:
            Forbidden: `sender_not_allowed`.
            Unprocessable: `unknown_sender`.
        """
        _raise_if_forbidden(refusal_of_from(parts, key_senders))
        requested = parts.sender if parts else None
        of_category = (
            None if requested or category_id is None else await self._find_category_sender(category_id)
        )
        choice = choose_sender(requested, of_category, key_senders)
        _raise_if_forbidden(choice.refusal)
        if not await self._sender_exists(choice.id):
            message = f"There is no sender {choice.id}. Add it with PUT /v1/senders/{choice.id}"
            raise invalid_field("$.email.sender", message, code="unknown_sender")
        return choice.id

    async def check_resend(
        self, message: DeliveryMessage, category_id: str | None, key_senders: Sequence[str]
    ) -> DeliveryMessage:
        """Check that a caller may resend a stored message, and limit it to the senders of both API keys.

        The API key that sent it first must be able to use the sender, and the caller as well.

        Raises:
            Forbidden: `sender_not_allowed`.
            Unprocessable: `unknown_sender`.
        """
        first = message.email or EmailParts()
        if not (first.sender or first.key_senders or key_senders):
            return message
        chosen = await self.check(first, category_id, first.key_senders)
        if not key_senders:
            return message
        _raise_if_forbidden(refusal_of_from(first, key_senders))
        _raise_if_forbidden(choose_sender(chosen, None, key_senders).refusal)
        both = [one for one in key_senders if not first.key_senders or one in first.key_senders]
        # The chosen one is the first, so it stays the sender if nothing else names one.
        limited = msgspec.structs.replace(first, key_senders=list(dict.fromkeys([chosen, *both])))
        return msgspec.structs.replace(message, email=limited)

    async def check_category(self, category_id: str, template_id: str | None, *, cached: bool) -> None:
        """Check that a category exists, unless the user service is down. `template_id` is what names it.

        With `cached`, a category in the local cache is assumed to exist, which saves the call.

        Raises:
            Unprocessable: `unknown_category`.
        """
        if cached and category_id in self._users.categories:
            return
        try:
            # The cache may not know yet that the category was created a moment ago.
            found = await self._users.category(category_id) or await self._users.stored_category(category_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            log_outage("accepted_unchecked", what="category", error=str(error))
            return
        if found is None:
            raise unknown_category_error(category_id, template_id)

    async def find_variable(
        self, parts: EmailParts | None, category_id: str, key_senders: Sequence[str], *, cached: bool
    ) -> Mapping[str, Any] | None:
        """The variable `sender` of a notification's template; None if the user service is down.

        With `cached`, the default sender needs no call, and may be outdated.
        """
        try:
            category = (
                self._users.categories.get(category_id) if cached else await self._users.category(category_id)
            )
            requested = parts.sender if parts else None
            chosen = choose_sender(requested, category.sender if category else None, key_senders)
            sender = None if chosen.id == DEFAULT_SENDER else await self._users.sender(chosen.id)
        except (RemoteUnavailable, RemoteProblem) as error:
            log_outage("accepted_unchecked", what="sender", error=str(error))
            return None
        return stand_in_sender(self._users.default_brand) if sender is None else sender_variable(sender)

    async def _find_category_sender(self, category_id: str) -> str | None:
        try:
            category = await self._users.category(category_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            log_outage("accepted_unchecked", what="category", error=str(error))
            return None
        return None if category is None else category.sender

    async def _sender_exists(self, sender_id: str) -> bool:
        try:
            return sender_id == DEFAULT_SENDER or await self._users.sender(sender_id) is not None
        except (RemoteUnavailable, RemoteProblem) as error:
            log_outage("accepted_unchecked", what="sender", error=str(error))
            return True


def unknown_category_error(category_id: str, template_id: str | None) -> Unprocessable:
    """The error for a category that does not exist, which the request or its template names."""
    missing = f"There is no category {category_id}"
    if template_id is not None:
        missing += f", which the template {template_id} names"
    message = (
        f"{missing}. Choose one from GET /v1/categories, or add it with PUT /v1/categories/{category_id}"
    )
    return invalid_field("$.template_id" if template_id else "$.category", message, code="unknown_category")


def _raise_if_forbidden(refusal: str | None) -> None:
    if refusal is not None:
        raise Forbidden(refusal, code="sender_not_allowed")
