"""The types with which the contract of a channel declares the channel and its kind of address.

If a new channel has a new kind of address, add these:

- An `AddressKind` in the channel's contract, and its `Reason` in `contracts/codes.py`.
- A new field wherever `contracts/recipients.py`, `contracts/users/people.py` and
  `contracts/users/suppressions.py` have a `phone` field. Ignore the `phones` fields.
- A migration like `users/migrations/0015_phones.sql`, and an index in the same folder's `indexes.sql`. Add
  the column to the trigger `end_confirmations`. Add the new kind to each function in `users/schema.sql` that
  mentions `phone`, except those that handle replies. Keep the functions' old signatures too, because the
  previous release still calls them.
- The new kind wherever `phone` appears in the SQL of the files in `SQL_WITH_EACH_KIND`
  (`tests/architecture/test_layout.py`).
- A pattern in `mask_address` (`kit/telemetry/logs.py`).

After these steps, some features still support only email addresses and phone numbers: list filters, search,
CSV columns, `/v1/suppressions/check` and suppression by delivery reports.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from tidings.contracts.codes import Reason
from tidings.contracts.results import Reaction


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class AddressKind:
    """A kind of address, such as email addresses. Several channels can use the same one."""

    name: str
    """Its field and column in the suppression list. For a single address, also in users and recipients."""
    noun: str
    hint: str = ""
    """A sentence below its field in the console."""
    missing: Reason
    """The reason for a failure if the user has no such address."""
    normal: Callable[[str], str]
    """Returns the form that is stored. Raises `ValueError` with a message for the caller."""
    suppression_table: str
    matches: Callable[[str], bool] = lambda _text: False
    """Whether a typed text is meant as such an address, even if it is not valid."""
    ignores_case: bool = False
    is_personal: bool = False
    """Whether opt-outs from every channel stay with the address, and not only those from its own channels."""
    list_field: str | None = None
    """The field with a user's addresses, if a user can have several. Contacts leave out suppressed ones."""

    @property
    def is_single(self) -> bool:
        """Whether a user has at most one such address."""
        return self.list_field is None

    @property
    def with_article(self) -> str:
        """The noun with `a` or `an`."""
        return f"{'an' if self.noun[0] in 'aeiou' else 'a'} {self.noun}"

    def key(self, address: str) -> str:
        """The form in which two stored addresses are compared."""
        return address.lower() if self.ignores_case else address


@dataclass(frozen=True, kw_only=True)
class ChannelDefinition:
    """Everything about a channel that code outside its service needs, apart from the types of its content."""

    name: str
    notification: str
    """The name of one notification on the channel, in a sentence."""
    names_for_recipients: Mapping[str, str]
    """The name in the preference centre, in each of its languages."""
    fields: Mapping[str, str]
    """The labels of the fields that people write in the console."""
    address: AddressKind | None
    """None if the id of a user is enough."""
    port: int
    has_webhooks: bool = False
    """Whether its providers send delivery reports."""
    has_quiet_hours: bool = True
    reactions: tuple[Reaction, ...] = ()
    """The reactions of recipients that Tidings can count for a notification."""
    advice: Mapping[Reason, str] = field(default_factory=dict)
    """What to do about an error of one address, where the usual advice for its reason does not apply."""

    @property
    def plural(self) -> str:
        """The name of several notifications."""
        return f"{self.notification}s"

    @cached_property
    def single_kind(self) -> AddressKind | None:
        """The kind of address, if a user has at most one."""
        return self.address if self.address and self.address.is_single else None

    def reaches(self, owner: object) -> bool:
        """Whether a contact or a user has an address for the channel."""
        return self.address is None or bool(getattr(owner, self.address.list_field or self.address.name))

    def address_of(self, owner: object) -> str | None:
        """The single address of a contact or a user; None if there is none."""
        return getattr(owner, kind.name) if (kind := self.single_kind) else None
