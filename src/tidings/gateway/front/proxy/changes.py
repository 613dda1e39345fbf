"""Checks changes of senders, categories and audiences before they are forwarded.

The user service cannot do this, because it has no access to domains, templates, API keys and broadcasts.
"""

from collections.abc import Mapping
from typing import Final
from uuid import UUID

from litestar import Request
from litestar.datastructures import State

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.base import is_slug
from tidings.contracts.scopes import Scope
from tidings.contracts.senders import NewSender, SendingDomains
from tidings.contracts.users import Categories, NewCategory
from tidings.gateway.access.credentials.store import KeyStore
from tidings.gateway.access.outages import requiring_service
from tidings.gateway.front.proxy.forwarding import decode_body
from tidings.gateway.sending.broadcasts.listing.deletion_guard import DeletionGuard
from tidings.gateway.sending.broadcasts.listing.receivers import ReceiverCopier
from tidings.gateway.sending.digests.templates import REMEDY, unfit_for_digests
from tidings.kit.errors import Conflict, Unavailable, invalid_field
from tidings.kit.http.service import MAX_BODY_BYTES
from tidings.kit.ids import uuid_of
from tidings.kit.mail.addresses import ascii_domain, normal_email
from tidings.kit.security.auth import Principal

MAX_READ_BYTES: Final = {"senders": 64 * 1024, "categories": MAX_BODY_BYTES, "audiences": MAX_BODY_BYTES}
"""Limits for the bodies that the gateway reads itself. All other bodies are streamed."""


class ForwardedChangeValidator:
    """Validates changes to senders, categories and audiences before they go to the user service.

    It rejects unknown domains, unfit digest templates, and deletions of what API keys or broadcasts need.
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
        self._email = services.get("email")
        self._api_keys = api_keys
        self._needs = needs
        self._receivers = receivers

    async def check(self, name: str, request: Request[Principal, None, State]) -> None:
        """Check a request to a path below `/v1/{name}`. The user service finds all other errors.

        Raises:
            Unprocessable: `unknown_domain`, or `invalid_request` for a digest's template.
            Conflict: `sender_in_use`, `category_in_use` or `audience_in_use`.
            Unavailable: the email service or the database is not responding.
        """
        changed_id = str(request.path_params.get("rest", "")).strip("/")
        is_preview = (request.method, name, changed_id) == ("POST", "audiences", "preview")
        if not request.user.may(Scope.USERS_READ if is_preview else Scope.USERS_WRITE):
            return
        if is_preview or (request.method, name) == ("PUT", "audiences"):
            await self._receivers.start_copying(_broadcasts_in(await request.body()), request.user)
        match request.method, name:
            case "PUT", "senders":
                domain = _domain_in(await request.body())
                if domain is not None:
                    await self._check_domain(domain)
            case "PUT", "categories":
                await self._check_digest(await request.body())
            # Callers who are limited to some senders cannot delete any, and must not see names of other keys.
            case "DELETE", "senders" if is_slug(changed_id) and not request.user.senders:
                await self._refuse_used_sender(changed_id)
                await self._needs.check_sender_unused(changed_id)
            case "DELETE", "audiences" if is_slug(changed_id):
                await self._needs.check_audience_unused(changed_id)
            case "DELETE", "categories" if is_slug(changed_id):
                await self._refuse_used_category(changed_id)

    async def _check_domain(self, domain: str) -> None:
        """Raise unless the email service can send from a sender's domain."""
        if self._email is None:
            message = (
                "The gateway does not know the address of the email service. Set TIDINGS_GATEWAY_EMAIL_URL"
            )
            raise Unavailable(message, code="email_unavailable")
        with requiring_service("email", to="check the domain", retry_after=1):
            known = (await self._email.read(SendingDomains, "/sending-domains")).domains
        if domain not in known:
            message = (
                f"Tidings cannot send from {domain} yet. Set TIDINGS_EMAIL_SENDER to an address on that "
                f'domain, or add a table [domains."{domain}"] to the providers file. Then restart the email '
                "service"
            )
            raise invalid_field("$.address", message, code="unknown_domain")

    async def _check_digest(self, body: bytes) -> None:
        """Reject a request to save a category whose digest template needs variables that digests lack.

        A missing template passes, because it may be created later. So does one that cannot be read now. The
        command `tidings doctor` checks those.
        """
        category = decode_body(NewCategory, body)
        if category is None or not category.digest:
            return
        try:
            template = await self._templates.newest(category.digest.template_id, fresh=True)
        except (RemoteUnavailable, RemoteProblem):
            return
        if template and (fault := unfit_for_digests(template)):
            raise invalid_field("$.digest.template_id", f"{fault}. {REMEDY}")

    async def _refuse_used_sender(self, sender_id: str) -> None:
        """Reject the deletion of a sender to which API keys are limited.

        If only categories use the sender, the user service rejects the request.
        """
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
        except (RemoteUnavailable, RemoteProblem):
            return []  # the API keys are reason enough
        return [category.id for category in found.categories if category.sender == sender_id]

    async def _refuse_used_category(self, category_id: str) -> None:
        """Reject the deletion of a category that API keys use for emails over SMTP."""
        names = await self._api_keys.list_keys_with_category(category_id)
        if names:
            message = (
                f"Emails over SMTP with these API keys have the category {category_id}: {', '.join(names)}. "
                "Revoke them first"
            )
            raise Conflict(message, code="category_in_use")


def _broadcasts_in(body: bytes) -> list[UUID]:
    """The broadcasts that the filter in a request names. The user service rejects invalid filters."""
    parts = [decode_body(object, body)]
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


def _domain_in(body: bytes) -> str | None:
    """The domain of the address in a request, in lower case and in ASCII; None if the request is invalid."""
    sender = decode_body(NewSender, body)
    if sender is None:
        return None
    try:
        return ascii_domain(normal_email(sender.address).rpartition("@")[2])
    except ValueError:
        return None
