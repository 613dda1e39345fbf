"""Audiences: users who are on a list, or who match a filter."""

from datetime import datetime
from typing import Annotated, Any, Final
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Outgoing, Slug
from tidings.contracts.codes import Channel
from tidings.contracts.users import User
from tidings.contracts.users.fields import OR_NUMBER
from tidings.contracts.warnings import RequestWarning

MAX_AUDIENCES: Final = 500
MAX_CHANGES: Final = 1_000
MAX_SLICE: Final = 1_000
MAX_DETAILS: Final = 100
MAX_RECEIVERS: Final = 2_000

AudienceName = Annotated[str, Meta(min_length=1, max_length=200, examples=["Pro customers"])]
Filter = Annotated[
    dict[str, Any],
    Meta(
        description="`all`, `any` or `not` with further filters, or a condition: a `field` and one of `is`, "
        "`in`, `less`, `more`, `exists`, `before_days` and `after_days`",
        examples=[{"field": "attributes.plan", "is": "pro"}],
    ),
]


class NewAudience(Incoming, frozen=True, kw_only=True):
    """A group of users. With a `filter`, everyone who matches it; without one, a list with members."""

    name: AudienceName
    filter: Filter | None = None
    category: Slug | UnsetType | None = UNSET


class Audience(Outgoing, frozen=True, kw_only=True):
    """A group of users. Without a `filter`, it is a list with members."""

    id: str
    name: str
    filter: dict[str, Any] | None = None
    category: str | UnsetType = UNSET
    list_category: Annotated[
        str | UnsetType,
        Meta(
            description="If you read one filter without a `category`: that of a list that all its users are "
            "on. Broadcasts to the filter have it"
        ),
    ] = UNSET


class Audiences(Outgoing, frozen=True, kw_only=True):
    """A page of audiences, sorted by id. `next_cursor` leads to the next page, if there is one."""

    audiences: list[Audience]
    next_cursor: str | None = None


MemberIds = Annotated[
    list[Annotated[str, Meta(min_length=1, max_length=200), OR_NUMBER]],
    Meta(max_length=MAX_CHANGES, description="Ids of users, or their `external_id`"),
]


class MemberChanges(Incoming, frozen=True, kw_only=True):
    """Users to add to a list and to remove from it, up to 1,000 together."""

    add: MemberIds = []
    remove: MemberIds = []


class ChangedMembers(Outgoing, frozen=True, kw_only=True):
    """How many users were added and removed. `unknown` lists the ids that no user has."""

    added: int
    removed: int
    unknown: list[str] = []


class CheckedCondition(Outgoing, frozen=True, kw_only=True):
    """A condition of a filter, its `path` in the filter (a JSONPath), and whether the user meets it."""

    path: str
    condition: dict[str, Any]
    met: bool


class Membership(Outgoing, frozen=True, kw_only=True):
    """Whether a user is in an audience. `conditions` is empty for a list.

    `person` is the variable that the template of a broadcast gets for this user.
    """

    user_id: UUID
    member: bool
    conditions: list[CheckedCondition] = []
    person: dict[str, Any] | None = None


class UserList(Outgoing, frozen=True, kw_only=True):
    """A list that a user is on, or has left."""

    id: str
    name: str
    category: str | None = None
    member: bool
    left_at: datetime | None = None


class UserLists(Outgoing, frozen=True, kw_only=True):
    """The lists that a user is on, and then those that the user has left."""

    lists: list[UserList]


class AudienceCount(Outgoing, frozen=True, kw_only=True):
    """The number of users in an audience. If it is not `exact`, there may be more."""

    count: int
    exact: bool


class FilterQuery(Incoming, frozen=True, kw_only=True):
    """A filter to try."""

    filter: Filter


class FilterPreview(AudienceCount, frozen=True, kw_only=True):
    """The number of users who match a filter, and the newest of them.

    If the number is not `exact`, there may be more.
    """

    sample: list[User]
    warnings: list[RequestWarning] = []


class AudienceDefinition(Outgoing, frozen=True, kw_only=True):
    """An audience as it was at some time: its filter, or the `number` under which a list has its members."""

    number: int
    filter: dict[str, Any] | None = None


class AudienceSliceQuery(Incoming, frozen=True, kw_only=True):
    """A request for the next users of an audience: those after the id `after`, up to the id `up_to`.

    With `details`, the response also contains what templates can print about each user. `definitions` are
    those of the first slice, so that a change of a filter does not affect the others.
    """

    after: UUID | None = None
    up_to: UUID | None = None
    limit: Annotated[int, Meta(ge=1, le=MAX_SLICE)] = MAX_SLICE
    channel: Channel
    details: bool = False
    skip_one_off: bool = False
    definitions: dict[str, AudienceDefinition] | None = None


class AudienceMember(Outgoing, frozen=True, kw_only=True):
    """A user in an audience. `address_key` is null if the user has no address on the channel.

    Users with the same mailbox have the same key, which never changes. For push notifications, it is the
    user's id. `details` are the user's attributes, with `name`, `email`, `locale` and `external_id`.
    """

    user_id: UUID
    time_zone: str | None = None
    address_key: str | None = None
    details: dict[str, Any] | None = None


class AudienceSlice(Outgoing, frozen=True, kw_only=True):
    """The next users of an audience, by id. `people` can be empty although more follow.

    To continue, send `next` as `after`. It is null at the end. `up_to` is the requested id, or by default the
    greatest id of any user at this time. A first slice has the `definitions` of the audience and of all
    audiences that its filter names.
    """

    people: list[AudienceMember]
    next: UUID | None = None
    up_to: UUID
    definitions: dict[str, AudienceDefinition] | None = None


class ReachableQuery(Incoming, frozen=True, kw_only=True):
    """A request for those of these users who can get a notification now.

    `sender` is the one that the notification names, and `key_senders` are those of its API key. The users
    were found in the `audience`, which then had the `definitions`.
    """

    user_ids: Annotated[list[UUID], Meta(max_length=MAX_SLICE)]
    channel: Channel
    category: str
    sender: str | None = None
    key_senders: list[str] = []
    audience: str | None = None
    definitions: dict[str, AudienceDefinition] | None = None


class Reachable(Outgoing, frozen=True, kw_only=True):
    """The users who can get a notification, each with the `address_key` of an `AudienceMember`.

    `unsubscribed` are the users whom the audience contains only through lists that they have left.
    """

    address_keys: dict[UUID, str]
    unsubscribed: list[UUID] = []


class ReceiverChanges(Incoming, frozen=True, kw_only=True):
    """Users who got a broadcast, and users who did not."""

    add: Annotated[list[UUID], Meta(max_length=MAX_RECEIVERS)] = []
    remove: Annotated[list[UUID], Meta(max_length=MAX_RECEIVERS)] = []


class AddressKeysQuery(Incoming, frozen=True, kw_only=True):
    """A request for the `address_key` of each of these email addresses or phone numbers."""

    addresses: Annotated[list[str], Meta(max_length=MAX_SLICE)]


class AudienceReachQuery(Incoming, frozen=True, kw_only=True):
    """A request to count the users of an audience who can get notifications of a category on a channel.

    `sender` is the id of the sender, because users can opt out of everything from one sender. `details`
    are the names in `person` that the template reads. Users who have muted the `topic` cannot get them.
    """

    after: UUID | None = None
    up_to: UUID | None = None
    channel: Channel
    category: str
    sender: str | None = None
    details: Annotated[list[str], Meta(max_length=MAX_DETAILS)] = []
    topic: str | None = None
    skip_one_off: bool = False


class AudienceReach(Outgoing, frozen=True, kw_only=True):
    """How many users of an audience can get a notification, and why the others cannot.

    Each user counts once. To continue, send `next` as `after`, and add up the numbers. It is null at the end.
    On a channel that reaches phones, `countries` splits the `reachable` users by country. `lacking` counts
    the `reachable` users without a value, for each of the requested `details`. `time_zones` splits them by
    time zone, with an empty name for those who have none. `one_off` counts the one-off recipients with an
    address on the channel, even if the query skips them.
    """

    reachable: int = 0
    countries: dict[str, int] = {}
    time_zones: dict[str, int] = {}
    lacking: dict[str, int] = {}
    no_address: int = 0
    suppressed: int = 0
    opted_out: int = 0
    topic_muted: int = 0
    one_off: int = 0
    next: UUID | None = None
    up_to: UUID


class AudienceSummary(Outgoing, frozen=True, kw_only=True):
    """The facts about an audience that decide the category and the time zone of a broadcast.

    `default_time_zone` is that of the installation. If it has none, and the request has `local_time`,
    `lacks_time_zones` is true unless a short search shows that all users have their own.
    """

    category: str | None = None
    default_time_zone: str | None = None
    lacks_time_zones: bool = False
