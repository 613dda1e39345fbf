"""Checks changes of senders, categories and audiences before they are forwarded.

The user service cannot do this, because it has no access to domains, templates, API keys and broadcasts.
"""

from collections.abc import Mapping
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.base import is_slug
from tidings.contracts.senders import NewSender
from tidings.contracts.users import Categories, NewCategory
from tidings.gateway.access.credentials.store import KeyStore
from tidings.gateway.front.proxy.calls import Call
from tidings.gateway.sending.accept.from_addresses import DomainChecks
from tidings.gateway.sending.broadcasts.listing.deletion_guard import DeletionGuard
from tidings.gateway.sending.broadcasts.listing.receivers import ReceiverCopier
from tidings.gateway.sending.digests.templates import REMEDY, unfit_for_digests
from tidings.kit.errors import Conflict, invalid_field
from tidings.kit.ids import uuid_of
from tidings.kit.mail.addresses import domain_of, normal_email


class ForwardedChangeValidator:
    """Validates changes to senders, categories and audiences before they go to the user service.

    It rejects unknown domains, unfit digest templates, and deletions of what API keys or broadcasts need.
    The user service finds all other errors.
    """

    def __init__(
        self,
        services: Mapping[str, ServiceHttp],
        api_keys: KeyStore,
        needs: DeletionGuard,
        receivers: ReceiverCopier,
    ) -> None:
        self._users = services["users"]
        self._templates = TemplatesClient(services["templates"])
        self._domains = DomainChecks(services.get("email"))
        self._api_keys = api_keys
        self._needs = needs
        self._receivers = receivers

    async def copy_receivers(self, call: Call[object]) -> None:
        """Start to copy the recipients of the broadcasts that a filter names to the user service."""
        await self._receivers.start_copying(_broadcasts_in(call.body), call.caller)

    async def check_domain(self, call: Call[NewSender]) -> None:
        """Reject a sender unless the email service can send from its domain."""
        if domain := call.body and _domain_of(call.body):
            await self._domains.check(domain, "$.address")

    async def check_digest(self, call: Call[NewCategory]) -> None:
        """Reject a request to save a category whose digest template needs variables that digests lack.

        A missing template passes, because it may be created later. So does one that cannot be read now. The
        command `tidings doctor` checks those.
        """
        category = call.body
        if category is None or not category.digest:
            return
        try:
            template = await self._templates.newest(category.digest.template_id, fresh=True)
        except RemoteUnavailable, RemoteProblem:
            return
        if template and (fault := unfit_for_digests(template)):
            raise invalid_field("$.digest.template_id", f"{fault}. {REMEDY}")

    async def refuse_used_sender(self, call: Call[None]) -> None:
        """Reject the deletion of a sender that API keys or broadcasts need.

        If only categories use the sender, the user service rejects the request.
        """
        sender_id = call.ids["id"]
        # Callers who are limited to some senders cannot delete any, and must not see names of other keys.
        if is_slug(sender_id) and not call.caller.senders:
            await self._refuse_sender_of_keys(sender_id)
            await self._needs.check_sender_unused(sender_id)

    async def _refuse_sender_of_keys(self, sender_id: str) -> None:
        names = await self._api_keys.list_keys_with_sender(sender_id)
        if not names:
            return
        message = (
            f"These API keys are limited to the sender {sender_id}: {', '.join(names)}. "
            "Change their senders or revoke them first"
        )
        if categories := await self._categories_with_sender(sender_id):
            message += (
                f". Emails of these categories also come from the sender: {', '.join(categories)}. "
                "Give the categories another sender"
            )
        raise Conflict(message, code="sender_in_use")

    async def _categories_with_sender(self, sender_id: str) -> list[str]:
        try:
            found = await self._users.read(Categories, "/categories", params={"limit": "200"})
        except RemoteUnavailable, RemoteProblem:
            return []  # the API keys are reason enough
        return [category.id for category in found.categories if category.sender == sender_id]

    async def refuse_used_audience(self, call: Call[None]) -> None:
        """Reject the deletion of an audience that broadcasts need."""
        if is_slug(call.ids["id"]):
            await self._needs.check_audience_unused(call.ids["id"])

    async def refuse_used_category(self, call: Call[None]) -> None:
        """Reject the deletion of a category that API keys use for emails over SMTP."""
        category_id = call.ids["id"]
        names = await self._api_keys.list_keys_with_category(category_id) if is_slug(category_id) else []
        if names:
            message = (
                f"Emails over SMTP with these API keys have the category {category_id}: {', '.join(names)}. "
                "Revoke them first"
            )
            raise Conflict(message, code="category_in_use")


def _broadcasts_in(body: object) -> list[UUID]:
    """The broadcasts that the filter in a request names. The user service rejects invalid filters."""
    parts = [body]
    named: set[UUID | None] = set()
    while parts:
        match parts.pop():
            case {"field": "broadcast", "is": str(one)}:
                named.add(uuid_of(one))
            case {"field": "broadcast", "in": list(several)}:
                named.update(uuid_of(one) for one in several if isinstance(one, str))
            case dict(part):
                parts += [part.get(name) for name in ("filter", "all", "any", "not") if name in part]
            case list(several):
                parts += several
    return [one for one in named if one is not None]


def _domain_of(sender: NewSender) -> str | None:
    """The domain of a sender's address, in lower case and in ASCII; None if the address is invalid."""
    try:
        return domain_of(normal_email(sender.address))
    except ValueError:
        return None
