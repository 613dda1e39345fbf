"""Actions for the holder of a signed link: unsubscribe, mute, and change preferences."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from uuid import UUID

import msgspec
import structlog

from tidings.client.internal.links import (
    MARKETING,
    MUTE,
    UNSUBSCRIBE,
    RecipientLink,
    is_mute_link,
    preferences_path,
    read_link,
)
from tidings.contracts.channels import CHANNELS, kind_of
from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.followers import MuteChanges
from tidings.contracts.senders import DEFAULT_SENDER, choose_sender
from tidings.contracts.topics import Mute, has_name, prefixes_of
from tidings.contracts.users import (
    Category,
    CategoryChoicePatch,
    Contact,
    Preferences,
    PreferencesPatch,
    User,
)
from tidings.contracts.users.choices import CategoryObstacle, Choices
from tidings.contracts.users.consent import find_obstacle
from tidings.kit.errors import Conflict, NotFound
from tidings.kit.ids import now, time_of
from tidings.users.audiences.former_categories import FormerCategoryStore
from tidings.users.categories.store import CategoryStore
from tidings.users.opt_outs.opt_ins import channels_to, preferences_at
from tidings.users.opt_outs.rules import Choice, chosen, staying_with
from tidings.users.people.store import UserStore, erased_user
from tidings.users.preferences.store import PreferencesStore
from tidings.users.senders.store import SenderStore
from tidings.users.topics.store import MuteStore
from tidings.users.topics.switches import changes_for, preferences_in
from tidings.users.unsubscribe.rules import PageSender, Submitted, frequencies, mute_id
from tidings.users.unsubscribe.store import Newsletters, NewsletterStore
from tidings.users.unsubscribe.switches import Switches
from tidings.users.unsubscribe.words import language_for, named

RECIPIENT = "recipient"
"""The actor in the audit log for changes through a link.

It is not a name, because anyone may hold the link.
"""

log = structlog.get_logger(__name__)


class RecipientVisit(msgspec.Struct, frozen=True, kw_only=True):
    """A recipient who followed a link. Without a `category`, the link is about the whole `channel`.

    If the category was deleted, the link is also about the whole channel, so that unsubscribing still works.
    `successors` have replaced the category in the user's lists after the email, so its link stops them too.
    `address` got the message. Pages show no other, because the user's current one may be someone else's.
    `categories` are those of the sender, and those that belong to no sender. `channels` have switches.
    `offered` are the mutes that a link for muting can add and remove, its own `topic` first.
    With `address_only`, the link neither shows nor changes anything of the user.
    `is_from_workspace`: the message is known to have been sent in the name of its workspace.
    """

    user: User
    contact: Contact
    preferences: Preferences
    sender: PageSender
    categories: Sequence[Category]
    channels: Sequence[Channel]
    channel: Channel
    address: str | None
    category: Category | None = None
    successors: Sequence[Category] = ()
    topic: str | None = None
    offered: Sequence[Mute] = ()
    notification_id: UUID | None = None
    address_only: bool = False
    is_from_workspace: bool = False

    @property
    def acts_for_user(self) -> bool:
        """Whether the visitor can do more than opt the address out, which may be someone else's by now."""
        return self.user.erased_at is None and not self.address_only

    @property
    def workspace(self) -> str | None:
        """The prefix of the message's topic, if the visitor can turn its category off there alone."""
        stopped = [one.id for one in self.linked_categories]
        has_workspaces = stopped and MARKETING not in stopped and not self.always_gets
        is_possible = self.acts_for_user and has_workspaces and self.topic and has_name(self.topic)
        return self.topic if is_possible else None

    @property
    def linked_categories(self) -> list[Category]:
        """The categories that the link stops; none if it is about the whole channel."""
        return [self.category, *self.successors] if self.category else []

    @property
    def is_workspace_muted(self) -> bool:
        """Whether mutes stop the messages that the link is about in its workspace."""
        return self.workspace is not None and all(
            self.contact.has_muted(self.workspace, one, self.channel) for one in self.linked_categories
        )

    @property
    def switches(self) -> Switches:
        """The recipient's switches."""
        return Switches(
            contact=self.contact, preferences=self.preferences, address=self.address, sender=self.sender
        )

    def uses(self, channel: Channel) -> bool:
        """Whether messages can reach the visitor on a channel. Guests have no account to read an inbox in."""
        if channel is self.channel and (self.address or channel is Channel.INBOX):
            return True
        if not self.acts_for_user:
            return False
        if channel is Channel.INBOX:
            return self.user.external_id is not None
        return CHANNELS[channel].reaches(self.contact)

    @property
    def always_gets(self) -> bool:
        """Whether the messages that the link is about cannot be turned off."""
        return self.category is not None and self.category.required

    @property
    def gets_them(self) -> bool:
        """Whether the recipient's choices allow the messages that the link is about."""
        return any(self.switches.is_chosen(one, self.channel) for one in (self.category, *self.successors))

    @property
    def can_resume(self) -> bool:
        """Whether one click brings the messages back.

        It does not if both the category and the whole channel are off, or if the address is blocked.
        """
        if self.gets_them or not self.acts_for_user or self.switches.is_locked(self.category, self.channel):
            return False
        return self.category is None or self.switches.is_chosen(None, self.channel)


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class PreferenceCentre:
    """Serves recipients. `secrets`: the secret that signs links, and earlier ones.

    `default_name`: the name of the installation's own sender for the pages, if it is set.
    """

    secrets: Sequence[str]
    people: UserStore
    preferences: PreferencesStore
    mute_store: MuteStore
    categories: CategoryStore
    former_categories: FormerCategoryStore
    newsletter_store: NewsletterStore
    senders: SenderStore
    channels: Sequence[Channel]
    default_name: str | None = None

    async def open(self, purpose: str, token: str) -> RecipientVisit:
        """The user that `token` names, for one purpose of `tidings.client.internal.links`.

        Raises:
            InvalidLink: the token was changed, or is for another purpose.
            Gone: the user has been erased or is unknown, and the link has no address.
        """
        if purpose == UNSUBSCRIBE and is_mute_link(self.secrets, token):
            purpose = MUTE
        link = read_link(self.secrets, purpose, token)
        user = await self._read_linked_user(link.user_id)
        known = await self._list_categories()
        channels = self.channels
        if user.erased_at is not None or link.address_only:
            if link.address is None or (kind := kind_of(link.address)) is None:
                raise erased_user(user.id)
            channels = [one for one in channels if staying_with(kind, [Choice(channel=one)])]
            # Another user with the address may have opted in to a category that is off by default.
            opt_ins = [Choice(channel=link.channel, category=one.id, wanted=True) for one in known]
            preferences = await self.preferences.of_address(link.address, chosen(Preferences(), opt_ins))
            contact = Contact(user_id=user.id, preferences=preferences)
        else:
            contact = await self.preferences.read_contact(user.id)
            preferences = preferences_at(contact, link.address, user.preferences)
        category = next((category for category in known if category.id == link.category), None)
        sender = await self._build_page_sender(
            link.sender or (category and category.sender) or DEFAULT_SENDER, known
        )
        return RecipientVisit(
            user=user,
            contact=contact,
            preferences=preferences,
            sender=sender,
            categories=[one for one in known if one.sender in {None, sender.id}],
            channels=channels,
            channel=link.channel,
            address=link.address,
            category=category,
            successors=await self._find_successors(link, user.id, known),
            topic=link.topic,
            offered=_list_offered_mutes(link) if purpose == MUTE else (),
            notification_id=link.notification_id,
            address_only=link.address_only,
            is_from_workspace=link.is_from_workspace,
        )

    async def _read_linked_user(self, user_id: UUID) -> User:
        """A link outlives its user if an older backup is restored. The user then counts as erased."""
        try:
            return await self.people.user(user_id)
        except NotFound:
            at = now()
            return User(id=user_id, preferences=Preferences(), created_at=at, updated_at=at, erased_at=at)

    async def choices(
        self,
        user_id: UUID,
        locale: str,
        accept_language: str,
        senders: Sequence[str],
        *,
        include_obstacles: bool,
        topic: str | None = None,
    ) -> Choices:
        """A user's preferences, with the categories of `senders`, or of all.

        Raises:
            NotFound: there is no such user.
            Gone: the user has been erased.
        """
        user = await self.people.user(user_id)
        contact = await self.preferences.read_contact(user.id)
        wanted = locale or user.locale
        language = language_for(wanted, accept_language)
        known = [
            one for one in await self._list_categories() if not senders or one.sender in {None, *senders}
        ]
        newsletters = await self.newsletter_store.find(user.id)
        return Choices(
            preferences=preferences_in(topic, contact, known, senders) if topic else user.preferences,
            channels={channel: language.channels[channel] for channel in self.channels},
            categories=[named(one, language, wanted) for one in known],
            obstacles=list(self._list_obstacles(contact, known, senders, topic)) if include_obstacles else [],
            newsletters=[one.id for one in known if one.id in newsletters.own],
            other_newsletters=[one.id for one in known if one.id in newsletters.others],
        )

    def _list_obstacles(
        self, contact: Contact, categories: Sequence[Category], key_senders: Sequence[str], topic: str | None
    ) -> Iterator[CategoryObstacle]:
        for category in categories:
            sender = choose_sender(None, category.sender, key_senders).id
            for channel in self.channels:
                if found := find_obstacle(contact, category, channel, sender, topic):
                    yield CategoryObstacle(
                        category=category.id, channel=channel, reason=found.reason, message=found.message
                    )

    async def _find_successors(
        self, link: RecipientLink, user_id: UUID, known: Sequence[Category]
    ) -> list[Category]:
        """Only links in emails tell their age. Those without a notification's id are from old releases."""
        if link.category is None or link.channel is not Channel.EMAIL:
            return []
        sent_at = time_of(link.notification_id) if link.notification_id else None
        found = await self.former_categories.find_successors(user_id, link.category, sent_at)
        return [one for one in known if one.id in found and not one.required]

    async def _list_categories(self) -> list[Category]:
        return sorted(await self.categories.translated(), key=lambda one: (one.required, one.id))

    async def _build_page_sender(self, sender_id: str, categories: Sequence[Category]) -> PageSender:
        """The sender as pages show it. A deleted one has no name and no look, and not those of another."""
        known = await self.senders.all()
        others = frozenset({DEFAULT_SENDER, *known} - {sender_id}) if known else frozenset()
        if sender_id == DEFAULT_SENDER:
            brand = await self.senders.default_brand()
            return PageSender(
                name=brand.name or self.default_name,
                logo_url=brand.logo_url,
                color=brand.color or None,
                others=others,
            )
        found = known.get(sender_id)
        if found is None:
            return PageSender(id=sender_id, others=others | {DEFAULT_SENDER})
        return PageSender(
            id=sender_id,
            name=found.name,
            logo_url=found.logo_url,
            color=found.color,
            others=others,
            has_categories=any(one.sender == sender_id for one in categories),
        )

    async def stop(self, visit: RecipientVisit, *, one_click: bool) -> RecipientVisit:
        """Turn off the messages that the link is about, immediately. Repeating it is harmless.

        `one_click`: the email program sent the request (RFC 8058), and the user saw none of our pages.
        """
        if visit.always_gets:
            return visit
        after = await self._set_subscription(visit, wanted=False)
        category = visit.category.id if visit.category else None
        log.info(
            "unsubscribed",
            user_id=str(visit.user.id),
            category=category,
            sender=visit.sender.id,
            channel=visit.channel,
            one_click=one_click,
        )
        return after

    async def stop_in_workspace(self, visit: RecipientVisit, *, one_click: bool) -> RecipientVisit:
        """Mute the messages that the link is about in its workspace. If that is not possible, `stop` them.

        A mail program shows no page on which the recipient could choose, so with `one_click`, any doubt about
        the sender or about the owner of the address also stops them everywhere.

        Raises:
            Gone: the user has been erased.
        """
        address = visit.address or visit.contact.email
        if visit.workspace is None or address is None or (one_click and not visit.is_from_workspace):
            return await self.stop(visit, one_click=one_click)
        mutes = [
            Mute(topic=visit.workspace, category=one.id, channel=visit.channel)
            for one in visit.linked_categories
        ]
        try:
            is_muted = await self.mute_store.add_for_address(
                visit.user.id, mutes, address, actor=RECIPIENT, only_if_alone=one_click
            )
        except Conflict:
            is_muted = False
        return await self._reread_contact(visit) if is_muted else await self.stop(visit, one_click=one_click)

    async def resume(self, visit: RecipientVisit) -> RecipientVisit:
        """Turn the messages that the link is about on again, for recipients who stopped them by mistake."""
        if not visit.can_resume:
            return visit
        after = await self._set_subscription(await self.resume_in_workspace(visit), wanted=True)
        category = visit.category.id if visit.category else None
        log.info("subscribed_again", user_id=str(visit.user.id), category=category, sender=visit.sender.id)
        return after

    async def resume_in_workspace(self, visit: RecipientVisit) -> RecipientVisit:
        """Unmute the messages that the link is about in its workspace. All else there stays muted.

        Raises:
            Gone: the user has been erased.
            Conflict: `too_many_mutes`, for those that replace a mute of the whole workspace.
        """
        if visit.workspace is None:
            return visit
        turned_on = msgspec.convert({visit.channel.value: True}, CategoryChoicePatch)
        patch = PreferencesPatch(categories={one.id: turned_on for one in visit.linked_categories})
        changes = partial(changes_for, visit.workspace, patch, await self.categories.all())
        await self.mute_store.revise(visit.user.id, changes, actor=RECIPIENT)
        return await self._reread_contact(visit)

    async def _reread_contact(self, visit: RecipientVisit) -> RecipientVisit:
        return msgspec.structs.replace(visit, contact=await self.preferences.read_contact(visit.user.id))

    async def _set_subscription(self, visit: RecipientVisit, *, wanted: bool) -> RecipientVisit:
        """Turn the messages that the link is about on or off."""

        def choices_for(held: Preferences) -> list[Choice]:
            if visit.category is None:
                return visit.sender.everything(held, visit.channel, wanted=wanted)
            categories = visit.linked_categories
            return [Choice(channel=visit.channel, category=one.id, wanted=wanted) for one in categories]

        return await self._store_choices(visit, choices_for)

    async def _store_choices(
        self,
        visit: RecipientVisit,
        choices_for: Callable[[Preferences], Sequence[Choice]],
        every: Mapping[str, Frequency | None] | None = None,
    ) -> RecipientVisit:
        """Store the visitor's choices."""
        if not visit.acts_for_user and visit.address is not None:
            refused = [one for one in choices_for(visit.preferences) if not one.wanted]
            await self.preferences.refuse_at(
                visit.address,
                refused,
                action="preferences.changed",
                subject=str(visit.user.id),
                actor=RECIPIENT,
            )
            preferences = chosen(visit.preferences, refused)
            contact = Contact(user_id=visit.user.id, preferences=preferences)
        else:
            own = await self.preferences.choose(
                visit.user.id, choices_for, frequencies=every, actor=RECIPIENT, address=visit.address
            )
            contact = await self.preferences.read_contact(visit.user.id)
            preferences = preferences_at(contact, visit.address, own)
        return msgspec.structs.replace(visit, contact=contact, preferences=preferences)

    async def save(self, visit: RecipientVisit, sent: Submitted) -> RecipientVisit:
        """Store the choices from the preference centre, whichever of its buttons was pressed."""
        if sent.unmute and visit.acts_for_user:
            unmuted = [one for one in await self.mutes(visit) if mute_id(one) in sent.unmute]
            await self.change_mutes(visit, MuteChanges(remove=unmuted))
        if sent.unmute and not sent.was:  # a page of 2.0 sends that button without the switches
            return visit
        known = (await self.categories.all()).values()

        def choices_for(held: Preferences) -> list[Choice]:
            switches = msgspec.structs.replace(visit.switches, preferences=held)
            return [
                one
                for channel in visit.channels
                for one in switches.read_choices(sent, channel, visit.categories, known)
            ]

        after = await self._store_choices(visit, choices_for, frequencies(visit.categories, sent))
        log.info("preferences_saved", user_id=str(visit.user.id))
        return after

    async def newsletters(self, visit: RecipientVisit) -> Newsletters:
        """The visitor's newsletters. An address that may be someone else's by now reveals no lists."""
        is_former_address = visit.address and not channels_to(visit.contact, visit.address)
        if is_former_address or not visit.acts_for_user:
            return Newsletters()
        return await self.newsletter_store.find(visit.user.id, visit.address)

    async def mutes(self, visit: RecipientVisit) -> Sequence[Mute]:
        """The visitor's mutes, without those for the categories of other senders."""
        own = {one.id for one in visit.categories}
        others = (await self.categories.all()).keys() - own
        return [one for one in await self.people.mutes(visit.user.id) if one.category not in others]

    async def change_mutes(self, visit: RecipientVisit, changes: MuteChanges) -> None:
        """Mute and unmute as the recipient.

        Raises:
            Gone: the user has been erased.
            Conflict: `too_many_mutes`.
        """
        await self.mute_store.change(visit.user.id, changes, actor=RECIPIENT)

    def preferences_path(self, visit: RecipientVisit) -> str:
        """The path of the visitor's preference centre."""
        return preferences_path(
            self.secrets[0],
            visit.user.id,
            visit.sender.id,
            channel=visit.channel,
            address=visit.address,
            category=visit.category.id if visit.category else None,
        )


def _list_offered_mutes(link: RecipientLink) -> list[Mute]:
    topic = link.topic or ""
    if link.category:  # "Unsubscribe only in this workspace" on a page of 2.0 leads to such a link
        return [Mute(topic=topic, category=link.category, channel=link.channel)]
    names = dict.fromkeys((topic, *reversed(prefixes_of(topic))))
    return [Mute(topic=name) for name in names if has_name(name)]
