"""Categories: the kinds of notification that users can turn on and off."""

from typing import Annotated

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Locale, Outgoing, Slug
from tidings.contracts.channels import ChannelSwitches
from tidings.contracts.codes import Channel
from tidings.contracts.digests import Digest, StoredDigest
from tidings.contracts.users.preferences import NewPreferences

CategoryName = Annotated[str, Meta(min_length=1, max_length=200, examples=["News and offers"])]
CategoryDescription = Annotated[str, Meta(max_length=1_000)]


class CategoryWords(Incoming, frozen=True, kw_only=True):
    """The name of a category in another language."""

    name: CategoryName
    description: CategoryDescription = ""


class NewCategory(Incoming, frozen=True, kw_only=True):
    """A kind of notification that users can turn off, unless it is `required`.

    Fields that you leave out do not change, and null removes a field. A new category needs a `name`. By
    default, it is optional, and on for every channel.

    `translations` contains its name and description by locale, for the pages that recipients see. Emails of
    the category come from its `sender`, unless the request names another one.
    """

    email: bool | UnsetType = UNSET
    push: bool | UnsetType = UNSET
    inbox: bool | UnsetType = UNSET
    sms: bool | UnsetType = UNSET
    chat: bool | UnsetType = UNSET
    name: CategoryName | UnsetType = UNSET
    description: CategoryDescription | UnsetType | None = UNSET
    required: bool | UnsetType = UNSET
    translations: Annotated[dict[Locale, CategoryWords], Meta(max_length=100)] | UnsetType | None = UNSET
    sender: Slug | UnsetType | None = UNSET
    digest: Digest | UnsetType | None = UNSET


class StoredWords(CategoryWords, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A category's texts as clients read them, without unknown fields."""


class Category(Outgoing, ChannelSwitches, frozen=True, kw_only=True):
    """A category with its defaults per channel."""

    id: str
    name: str
    description: str = ""
    required: bool = False
    translations: dict[str, StoredWords] = {}
    sender: str | None = None
    digest: StoredDigest | None = None

    def wanted(self, preferences: NewPreferences, channel: Channel) -> bool:
        """Whether a user with these preferences gets this category on this channel.

        Required categories are always sent. Others are not sent on a channel that is off. If the channel is
        on, the user's choice counts, or without a choice the category's default.
        """
        if self.required:
            return True
        if not getattr(preferences, channel):
            return False
        choice = preferences.categories.get(self.id)
        chosen = None if choice is None else getattr(choice, channel)
        return bool(getattr(self, channel) if chosen is None else chosen)


class Categories(Outgoing, frozen=True, kw_only=True):
    """A page of categories, sorted by id. `next_cursor` leads to the next page, if there is one."""

    categories: list[Category]
    next_cursor: str | None = None
