"""Checks a running broadcast before each of its steps, because its category and its users can change."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final
from uuid import UUID

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import Details, UsersClient
from tidings.contracts.audiences import AudienceDefinition, ReachableQuery
from tidings.contracts.broadcasts import PERSON
from tidings.contracts.email import EmailParts
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.templates import CompiledTemplate
from tidings.gateway.sending.accept.templates import TemplateChecks
from tidings.gateway.sending.broadcasts.rules import hash_address
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import Unavailable
from tidings.rendering.schemas.secrets import may_be_secret

SECRET_PERSON: Final = (
    "The schema of the template marks details in `person` as secret, which a broadcast cannot keep hidden"  # noqa: S105 - a message
)
_REMOVED: Final = frozenset({"unknown_category", "unknown_sender"})


@dataclass(frozen=True, slots=True)
class PauseReason:
    """The reason why a broadcast must be paused."""

    because: str


@dataclass(frozen=True, slots=True)
class CheckedRecipients:
    """The hash of the address of each user who can get a broadcast now.

    `unsubscribed` have left the lists through which they are in its audience. No worker would notice that.
    """

    addresses: dict[UUID, UUID] = field(default_factory=dict)
    unsubscribed: frozenset[UUID] = frozenset()


class RunningChecks:
    """Asks the user service and the template service whether a broadcast can continue."""

    def __init__(self, users: UsersClient, templates: TemplateChecks) -> None:
        self._users = users
        self._templates = templates
        self._single = Batcher(self._fetch_address_batch)
        self._single_person = Batcher(self._fetch_person_batch)

    async def fetch_address(self, message: DeliveryMessage, user_id: UUID) -> UUID | None:
        """Fetch the hash of the address that a user would get `message` at; None if the user cannot get it.

        Concurrent calls for one broadcast share a request to the user service.
        """
        return await self._single.submit((message, user_id))

    async def _fetch_address_batch(self, wanted: list[tuple[DeliveryMessage, UUID]]) -> list[UUID | None]:
        found = {}
        for key, message in {one.notification_id: one for one, _ in wanted}.items():
            present = await self.check_recipients(
                message, [user for one, user in wanted if one.notification_id == key]
            )
            found[key] = present.addresses if isinstance(present, CheckedRecipients) else {}
        return [found[one.notification_id].get(user_id) for one, user_id in wanted]

    async def check_recipients(
        self,
        message: DeliveryMessage,
        user_ids: Sequence[UUID],
        audience: str | None = None,
        definitions: dict[str, AudienceDefinition] | None = None,
    ) -> CheckedRecipients | PauseReason:
        """Find the users who can get the message now. `definitions` are the `audience`'s at the start.

        The user service also caches the contacts. Otherwise, workers would request them a few at a time,
        which costs five times as much.
        """
        category = await self._category_of(message)
        if isinstance(category, PauseReason):
            return category
        parts = message.email or EmailParts()
        query = ReachableQuery(
            user_ids=list(user_ids),
            channel=message.channel,
            category=category,
            sender=parts.sender,
            key_senders=parts.key_senders,
            audience=audience,
            definitions=definitions,
        )
        try:
            found = await self._users.reachable(query)
        except (RemoteUnavailable, RemoteProblem) as error:
            if not isinstance(error, RemoteProblem) or error.code not in _REMOVED:
                raise _users_unavailable_error(error) from error
            return PauseReason(
                f"{error.problem.detail}. Add it and resume the broadcast, or stop the broadcast"
            )
        addresses = {user_id: hash_address(key) for user_id, key in found.address_keys.items()}
        return CheckedRecipients(addresses, frozenset(found.unsubscribed))

    async def fetch_person(self, user_id: str) -> Details | None:
        """A user's current details, for the template variable `person`. Concurrent calls share a request."""
        return await self._single_person.submit(user_id)

    async def _fetch_person_batch(self, user_ids: list[str]) -> list[Details | None]:
        return [*map((await self.fetch_people(user_ids)).get, user_ids)]

    async def fetch_people(self, user_ids: Sequence[str]) -> dict[str, Details]:
        """The current details of these users, for the template variable `person`."""
        try:
            return await self._users.people(user_ids) if user_ids else {}
        except (RemoteUnavailable, RemoteProblem) as error:
            raise _users_unavailable_error(error) from error

    async def _category_of(self, message: DeliveryMessage) -> str | PauseReason:
        """Look up the category id of a broadcast's message, or return a reason to pause the broadcast.

        It must pause if its template version is missing, or treats the recipients' details as secret.
        """
        if message.content is not None:
            return message.content.category
        template = await self._templates.fetch_version(message.template_id, message.template_version)
        if template is None:
            return PauseReason(f"There is no version {message.template_version} of {message.template_id}")
        if has_secret_person(template, message):
            return PauseReason(f"{SECRET_PERSON}. Stop the broadcast")
        return template.category


def _users_unavailable_error(error: Exception) -> Unavailable:
    return Unavailable(f"The user service is not responding: {error}", code="users_unavailable")


def has_secret_person(template: CompiledTemplate, message: DeliveryMessage) -> bool:
    """Whether the details that a broadcast fills in for each recipient may contain a secret."""
    return PERSON in message.variables and may_be_secret(template.schema, PERSON)
