"""Checks changes of senders, categories, audiences and templates before they are forwarded.

Their services cannot do this, because they have no access to domains, API keys, scheduled work or each other.
"""

from collections.abc import Mapping
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.base import is_slug
from tidings.contracts.senders import NewSender
from tidings.contracts.templates import ALWAYS_REQUIRED
from tidings.contracts.users import Categories, Category, NewCategory
from tidings.gateway.access.credentials.store import KeyStore
from tidings.gateway.front.proxy.calls import Call
from tidings.gateway.sending.accept.from_addresses import DomainChecks
from tidings.gateway.sending.broadcasts.listing.deletion_guard import DeletionGuard
from tidings.gateway.sending.broadcasts.listing.receivers import ReceiverCopier
from tidings.gateway.sending.digests.templates import REMEDY, unfit_for_digests
from tidings.kit.errors import Conflict, Unavailable, invalid_field
from tidings.kit.ids import uuid_of
from tidings.kit.mail.addresses import domain_of, normal_email


class ForwardedChangeValidator:
    """Rejects unknown domains, unfit digest templates, and deletions of what API keys or scheduled work need.

    The services find all other errors.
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
        """Reject the deletion of a sender that API keys or scheduled work need.

        If only categories use the sender, the user service rejects the request.
        """
        sender_id = call.ids["id"]
        # Callers who are limited to some senders cannot delete any, and must not see names of other keys.
        if is_slug(sender_id) and not call.caller.senders:
            await self._refuse_sender_of_keys(sender_id)
            await self._needs.check_unused("sender", sender_id, call.caller)

    async def _refuse_sender_of_keys(self, sender_id: str) -> None:
        names = await self._api_keys.list_keys_with_sender(sender_id)
        if not names:
            return
        message = (
            f"These API keys are limited to the sender {sender_id}: {', '.join(names)}. "
            "Change their senders or revoke them first"
        )
        if categories := [one.id for one in await self._fetch_categories() if one.sender == sender_id]:
            message += (
                f". Emails of these categories also come from the sender: {', '.join(categories)}. "
                "Give the categories another sender"
            )
        raise Conflict(message, code="sender_in_use")

    async def _fetch_categories(self) -> list[Category]:
        try:
            found = await self._users.read(Categories, "/categories", params={"limit": "200"})
        except (RemoteUnavailable, RemoteProblem) as error:
            message = f"Cannot check the categories, because the user service is not responding: {error}"
            raise Unavailable(message, code="users_unavailable", retry_after=2) from error
        return found.categories

    async def refuse_used_audience(self, call: Call[None]) -> None:
        """Reject the deletion of an audience that broadcasts need."""
        if is_slug(call.ids["id"]):
            await self._needs.check_unused("audience", call.ids["id"], call.caller)

    async def refuse_used_category(self, call: Call[None]) -> None:
        """Reject the deletion of a category that scheduled work needs, or API keys for emails over SMTP."""
        category_id = call.ids["id"]
        if not is_slug(category_id) or category_id in ALWAYS_REQUIRED:
            return  # the user service rejects these
        if senders := call.caller.senders:
            stored = await self._fetch_categories()
            if any(one.id == category_id and one.sender not in senders for one in stored):
                return  # the user service rejects this caller, who must not learn about the work of others
        if names := await self._api_keys.list_keys_with_category(category_id):
            message = (
                f"Emails over SMTP with these API keys have the category {category_id}: {', '.join(names)}. "
                "Revoke them first"
            )
            raise Conflict(message, code="category_in_use")
        await self._needs.check_unused("category", category_id, call.caller)

    async def refuse_used_template(self, call: Call[None]) -> None:
        """Reject the archiving of a template that schedules or digests need."""
        template_id = call.ids["id"]
        categories = await self._fetch_categories()
        if ids := [one.id for one in categories if one.digest and one.digest.template_id == template_id]:
            message = (
                f"The template {template_id} is needed by the digests of these categories: {', '.join(ids)}. "
                "Change them first"
            )
            raise Conflict(message, code="template_in_use")
        await self._needs.check_unused("template", template_id, call.caller)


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
