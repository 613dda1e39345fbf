"""Looks up the contact and the template of a message at the users and templates services."""

from collections.abc import Sequence

from msgspec import structs

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.templates import TemplatesClient
from tidings.client.internal.users import UsersClient
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Reason
from tidings.contracts.contents import INLINE_VERSION
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.recipients import Recipient
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.users import AddressedContactQuery, Category, Contact
from tidings.delivery.outcome import Failed, Retry, Suppressed
from tidings.delivery.preparation.consent import PlaceholderCategory

SERVICE_DOWN_SECONDS = 5.0


class LookupClient:
    """Fetches the recipients and templates of messages from the user service and the template service.

    Errors are returned as `Failed` or `Retry`, not raised. A retry because a service is down does not count
    towards the message's limit of attempts.
    """

    def __init__(self, users: UsersClient, templates: TemplatesClient) -> None:
        self._users = users
        self._templates = templates

    async def get_contact(self, message: DeliveryMessage) -> Contact | Failed | Retry:
        """Look up the addresses, devices and preferences of a message's recipient."""
        try:
            contact = await self._users.contact(message.user_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("users", error)
        return contact or _unknown_user_failure(message)

    async def get_contacts(self, messages: Sequence[DeliveryMessage]) -> Sequence[Contact | Failed | Retry]:
        """Look up the recipient of each message, with one call to the user service."""
        try:
            contacts = await self._users.contacts([message.user_id for message in messages])
        except (RemoteUnavailable, RemoteProblem) as error:
            return [retry_for_service_outage("users", error)] * len(messages)
        return [
            contact or _unknown_user_failure(message)
            for contact, message in zip(contacts, messages, strict=True)
        ]

    async def get_addressed_contact(
        self, message: DeliveryMessage, contact: Contact
    ) -> Contact | Failed | Retry:
        """The contact with the address that the request named, even if the user has another one now."""
        kind = CHANNELS[message.channel].single_kind
        named = message.address
        if not (named and kind) or kind.key(named) == kind.key(getattr(contact, kind.name) or ""):
            return contact
        query = AddressedContactQuery(user_id=contact.user_id, **{kind.name: named})
        try:
            return await self._users.addressed(query) or _unknown_user_failure(message)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("users", error)

    async def check_guest_inbox(
        self, message: DeliveryMessage, contact: Contact
    ) -> Suppressed | Retry | None:
        """Stop a message for a guest's inbox, if an account has the guest's address without a confirmation.

        The person's bell shows the account's inbox. The message must not go there either, because the account
        may be a stranger's. A sign-up does not change the guest's cached contact, so this asks each time.
        """
        if CHANNELS[message.channel].address or contact.external_id is not None or not contact.addresses:
            return None
        guest = Recipient(email=contact.email, phone=contact.phone)
        try:
            owner = await self._users.recipients.recipient_owner(guest, sandbox=message.sandbox)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("users", error)
        if not owner.misses_account:
            return None
        text = "The account with this address has not confirmed it, so its bell would not show the message"
        return Suppressed(Reason.UNCONFIRMED_ADDRESS, text)

    async def get_template(self, message: DeliveryMessage) -> CompiledTemplate | Failed | Retry:
        """Fetch a message's template in the version that the message names, or the newest.

        A message that brings its own content gets an empty template that only carries its category. For a
        digest, the template's category is replaced by that of the notifications that the digest combines,
        because one digest template can serve several categories.
        """
        if message.content is not None:
            return CompiledTemplate(
                id=message.template_id,
                version=INLINE_VERSION,
                default_locale="en",
                category=message.content.category,
                variables={},
                forms={},
            )
        try:
            if message.template_version is None:
                template = await self._templates.newest(message.template_id)
            else:
                template = await self._templates.version(message.template_id, message.template_version)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("templates", error)
        if template is None:
            return Failed(Reason.UNKNOWN_TEMPLATE, f"There is no template {message.template_id}")
        if message.is_digest:
            category = message.variables.get("category")
            if isinstance(category, str):
                return structs.replace(template, category=category)
        return template

    async def get_category(self, category_id: str) -> Category | Retry:
        """Look up a notification category. An unknown one gets the default settings."""
        # Each look-up of a contact also updates the categories, so only new ones are requested.
        known = self._users.categories.get(category_id)
        try:
            known = known or await self._users.category(category_id)
        except (RemoteUnavailable, RemoteProblem) as error:
            return retry_for_service_outage("users", error)
        return known or PlaceholderCategory(id=category_id, name=category_id)


def _unknown_user_failure(message: DeliveryMessage) -> Failed:
    return Failed(Reason.UNKNOWN_USER, f"There is no user {message.user_id}")


def retry_for_service_outage(service: str, error: Exception) -> Retry:
    """The retry for a message while one of our own services is down. It uses up no attempt."""
    detail = f"The {service} service is not responding: {error}"
    return Retry(Reason.SERVICE_UNAVAILABLE, detail, after=SERVICE_DOWN_SECONDS, counted=False)
