"""The client for `await`. `sync.py` is made from this file by `clients/python/make_sync.py`."""

import logging
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from itertools import chain, repeat
from time import monotonic
from types import TracebackType
from typing import Any, Literal, Self, Unpack, overload
from urllib.parse import quote, urlencode
from uuid import UUID

from msgspec import UNSET, UnsetType

from tidings_client.answers import (
    Accepted,
    Audience,
    Batch,
    Broadcast,
    CallbackEndpoint,
    CancelledNotification,
    Cancels,
    ChangedFollowers,
    ChangedMembers,
    Choices,
    Destination,
    Destinations,
    Device,
    ErasureResult,
    FollowedTopics,
    Followers,
    IdentifiedUser,
    MarkedInbox,
    MergeResult,
    Mutes,
    Notification,
    Notifications,
    Preferences,
    Sender,
    Senders,
    Subscription,
    User,
    Users,
    Withdrawal,
)
from tidings_client.batches import BatchRequest
from tidings_client.calls import UPLOAD_SECONDS, Upload, make_call, read_answer
from tidings_client.configuration import Target, find_target, read_patience, read_secret
from tidings_client.errors import Problem, Refused, Unavailable, invalid
from tidings_client.operations import build_request
from tidings_client.options import (
    BroadcastOptions,
    Channel,
    ContentOptions,
    Digest,
    Frequency,
    NewNotification,
    Options,
    PreferenceChanges,
    Several,
    To,
    UserChanges,
    UserDetails,
    UserName,
    as_broadcast,
    as_notification,
    for_followers,
)
from tidings_client.repeating import Attempts, Outage, download_seconds, explaining_duplicates
from tidings_client.users import LastNotification, as_erasure, as_identification, as_subscription, as_user_id
from tidings_client.values import as_filters, as_id, with_numbers
from tidings_client.warning_log import log_rejected, log_unknown, log_warnings
lazy from tidings_client.connections import AsyncConnections

LOOKS = (0.1, 0.1, 0.2, 0.4, 0.8)
"""Seconds between looks at a notification; later ones are two seconds apart."""

_log = logging.getLogger("tidings_client")


class AsyncTidings:
    """An installation of Tidings. Threads, event loops and forked processes can share one client.

    Without arguments, it reads TIDINGS_URL, TIDINGS_API_KEY (or TIDINGS_API_KEY_FILE) and TIDINGS_PATIENCE.
    While the gateway is not responding, each call is retried for up to `patience` seconds (20 by default),
    and takes effect once. Once an outage has lasted longer, each call makes only one attempt. A call raises
    `Refused` or `Unavailable`, and nothing else.

    Results have only the common fields of the API. To get all fields, use `call`.

    Probable mistakes that do not stop a call are logged as warnings, with the logger `tidings_client`.
    """

    def __init__(
        self, url: str | None = None, api_key: str | None = None, *, patience: float | None = None
    ) -> None:
        self._url = url
        self._api_key = api_key
        self._patience = patience

    @overload
    async def send(
        self,
        to: To | Several,
        template: str,
        variables: Mapping[str, Any] | None = None,
        **options: Unpack[Options],
    ) -> Accepted: ...
    @overload
    async def send(
        self,
        to: To | Several,
        template: None = None,
        variables: None = None,
        **options: Unpack[ContentOptions],
    ) -> Accepted: ...
    async def send(
        self,
        to: To | Several,
        template: str | None = None,
        variables: Mapping[str, Any] | None = None,
        **options: Unpack[Options],
    ) -> Accepted:
        """Notify one recipient, or a list of them. When this returns, it will not be lost.

        For an account, call `identify` first, and send to `{"external_id": …}`. Name the event in
        `request_id`, such as "receipt-17". You can then call again, even after a crash: it is sent once.
        By default, Tidings remembers a `request_id` for 24 hours.

        For a reminder, give `send_at`, `expires_at`, and a `replace_key` in place of `request_id`. To move
        it, send it again with that key for the same recipient; otherwise cancel by the key first. A call
        after a cancel or a newer request counts as new, unless its `written_at` is earlier.

        Without a `channel`, the template decides. For your own content, and with `also` or `fallback`, the
        default is `email`. Your own content needs a `category`: see `ContentOptions`.

        A recipient whose `external_id` is None is a guest, and is found by address. On `inbox`, `chat` and
        `push`, that can reach another user with the same address.
        """
        return await self._send_notification(
            {"to": to, "template": template, "variables": variables, **options}
        )

    @overload
    async def send_to_followers(
        self,
        topic: str,
        /,
        template: str,
        variables: Mapping[str, Any] | None = None,
        **options: Unpack[Options],
    ) -> Accepted: ...
    @overload
    async def send_to_followers(
        self, topic: str, /, template: None = None, variables: None = None, **options: Unpack[ContentOptions]
    ) -> Accepted: ...
    async def send_to_followers(
        self,
        topic: str,
        /,
        template: str | None = None,
        variables: Mapping[str, Any] | None = None,
        **options: Unpack[Options],
    ) -> Accepted:
        """Notify the followers of a topic, except the `actor` and those who have muted it."""
        fields = {"template": template, "variables": variables, **options}
        return await self._send_notification(for_followers(topic, fields))

    async def send_many(
        self,
        notifications: Iterable[NewNotification | Mapping[str, Any]],
        *,
        all_or_nothing: bool = False,
        **defaults: Unpack[NewNotification],
    ) -> Batch:
        """Send up to 1,000 notifications. Each is accepted or rejected alone: see the `problem` of its item.

        Rejected notifications are logged, and raise no error.

        `defaults` apply to each notification that does not give the option. None removes a default, except
        for `category` and `confidential`.

        With `all_or_nothing`, up to 100 are accepted together. One rejected notification raises its error.

        A large batch can take longer than `patience`, and may then be sent despite `Unavailable`. So give
        each notification a `request_id`, set `patience` to 60, and repeat the call after that error.
        """
        batch = BatchRequest(notifications, defaults, all_or_nothing=all_or_nothing)
        result = batch.result(await self._send_batch(batch))
        log_rejected(result)
        return result

    async def read(self, notification_id: UUID | str) -> Notification:
        """What became of a notification."""
        return await self._call_api(Notification, "GET", f"/v1/notifications/{_in_path(notification_id)}")

    async def find(self, **filters: object) -> Notifications:
        """A page of notifications, newest first, by the API's filters, such as `topic` or `digest_id`."""
        return await self._call_api(
            Notifications, "GET", f"/v1/notifications{_encode_query(**as_filters(filters))}"
        )

    async def wait(self, notification_id: UUID | str, *, seconds: float = 60.0) -> Notification:
        """A notification once it is `settled`, or as it is after `seconds`. Needs `notifications:read`."""
        until = monotonic() + seconds
        for pause in chain(LOOKS, repeat(2.0)):
            found = await self.read(notification_id)
            if found.settled or monotonic() + pause > until:
                return found
            await self._connections.sleep(pause)
        raise AssertionError("pauses never end")  # pragma: no cover

    async def cancel(
        self, notification_id: UUID | str, *, reason: str | None = None
    ) -> CancelledNotification:
        """Cancel a notification: when this returns, it is never sent. `already_sending` is a refusal."""
        path = f"/v1/notifications/{_in_path(notification_id)}/cancel"
        return await self._call_api(CancelledNotification, "POST", path, {"reason": reason})

    async def cancel_many(self, **which: object) -> Cancels:
        """Cancel up to 1,000 notifications: by `request_ids`, by `group_id`, or by `filter={"topic": …}`.

        To cancel a reminder, give `filter={"replace_key": …}`.

        While some are `left`, call it again. For a filter, set `before` to the id of the last of the `items`.
        """
        if isinstance(filters := which.get("filter"), Mapping):
            which["filter"] = as_filters(filters, cancels=True)
        return await self._call_api(Cancels, "POST", "/v1/notifications/cancel", which)

    async def withdraw(
        self,
        *,
        request_id: str | UnsetType = UNSET,
        topic: str | UnsetType = UNSET,
        user_id: UserName | UnsetType = UNSET,
        reason: str | None = None,
    ) -> Withdrawal:
        """Cancel the matching notifications that wait, and remove the matching messages from inboxes.

        Give a `request_id`, a `topic` or a prefix, a `user_id`, or several that must all match. A
        `request_id` alone finds only what your API key has sent. The request is repeated until nothing is
        left. After an error, you can safely call it again.
        """
        named = {"request_id": request_id, "topic": topic, "user_id": user_id}
        given = {name: value for name, value in named.items() if value is not UNSET}
        if not given:
            raise invalid("Give a `request_id`, a `topic` or a `user_id`")
        filters = as_filters(given, cancels=True)
        which = {"request_ids": [request_id]} if [*filters] == ["request_id"] else {"filter": filters}
        cancelled = 0
        withdrawn = 0
        while True:
            page = await self.cancel_many(**which, withdraw=True, reason=reason)
            cancelled += page.cancelled
            withdrawn += page.withdrawn
            if not page.left:
                return Withdrawal(cancelled=cancelled, withdrawn=withdrawn)

    async def change_followers(
        self, topic: str, *, add: Iterable[UserName] = (), remove: Iterable[UserName] = ()
    ) -> ChangedFollowers:
        """Add followers and remove others, up to 1,000 together, by `id` or `external_id`.

        Store new users with `identify` first: unknown ids are not added, but logged and listed in `unknown`.
        Notifications about the topic that wait for a user in `remove` are cancelled. Mutes stay.
        """
        fields = {"add": _as_ids(add), "remove": _as_ids(remove)}
        path = f"/v1/topics/{_in_path(topic)}/followers"
        changed = await self._call_api(ChangedFollowers, "POST", path, fields)
        log_unknown(changed, fields["add"], "followers of a topic")
        return changed

    async def followers(self, topic: str, *, cursor: str | None = None) -> Followers:
        """A page of the users who follow a topic."""
        path = f"/v1/topics/{_in_path(topic)}/followers{_encode_query(cursor=cursor)}"
        return await self._call_api(Followers, "GET", path)

    async def followed(
        self, user_id: UserName, topic: str | None = None, *, cursor: str | None = None
    ) -> FollowedTopics:
        """A page of the topics that a user follows. `topic` selects one, or those with a prefix."""
        path = f"{await self._path_of(user_id)}/topics{_encode_query(topic=topic, cursor=cursor)}"
        return await self._call_api(FollowedTopics, "GET", path)

    async def unfollow(self, user_id: UserName, topic: str) -> ChangedFollowers:
        """Remove a user from a topic or a prefix, and cancel its notifications that wait for the user."""
        path = f"{await self._path_of(user_id)}/topics?topic={_in_path(topic)}"
        return await self._call_api(ChangedFollowers, "DELETE", path)

    async def mute(
        self, user_id: UserName, topic: str, *, category: str | None = None, channel: Channel | None = None
    ) -> None:
        """Send a user nothing about a topic or a prefix. `category` and `channel` narrow the mute."""
        fields = {"add": [{"topic": topic, "category": category, "channel": channel}]}
        await self._call_api(object, "POST", f"{await self._path_of(user_id)}/mutes", fields)

    async def unmute(
        self, user_id: UserName, topic: str, *, category: str | None = None, channel: Channel | None = None
    ) -> None:
        """Remove the mute with these arguments."""
        fields = {"remove": [{"topic": topic, "category": category, "channel": channel}]}
        await self._call_api(object, "POST", f"{await self._path_of(user_id)}/mutes", fields)

    async def mutes(self, user_id: UserName, *, cursor: str | None = None) -> Mutes:
        """A page of a user's mutes."""
        return await self._call_api(
            Mutes, "GET", f"{await self._path_of(user_id)}/mutes{_encode_query(cursor=cursor)}"
        )

    async def put_category(
        self, category_id: str, name: str, *, digest: Digest | None = None, **details: object
    ) -> None:
        """Store or replace a category. `details` are its other fields, such as `required`."""
        fields = {"name": name, **({} if digest is None else {"digest": digest}), **details}
        await self._call_api(object, "PUT", f"/v1/categories/{_in_path(category_id)}", fields)

    async def preferences(self, user_id: UserName) -> Preferences:
        """A user's choices and opt-outs."""
        return await self._call_api(Preferences, "GET", f"{await self._path_of(user_id)}/preferences")

    async def choices(
        self, user: UserName, *, topic: str | None = None, locale: str | None = None
    ) -> Choices:
        """Everything for a settings page. With a `topic` such as `acme/`, the switches that count there."""
        query = _encode_query(topic=topic, locale=locale, include_obstacles=True)
        return await self._call_api(Choices, "GET", f"{await self._path_of(user)}/choices{query}")

    async def choose(
        self, user: UserName, *, topic: str | UnsetType = UNSET, **changes: Unpack[PreferenceChanges]
    ) -> Preferences:
        """Save the choices that a user has made on your settings page. Other preferences do not change.

        Turning a switch off stores an opt-out, which stays with the address. Turning it on ends the opt-out.
        With a `topic` such as `acme/`, the switches only apply there, and are stored as mutes.
        """
        if topic is UNSET:
            return await self.set_preferences(user, by="recipient", **changes)
        if not topic:
            raise invalid("`topic` has no value. To choose for all topics, leave it out")
        path = f"{await self._path_of(user)}/preferences{_encode_query(by='recipient', topic=topic)}"
        return await self._call_api(Preferences, "PATCH", path, changes)

    async def set_preferences(
        self,
        user_id: UserName,
        *,
        by: Literal["recipient"] | None = None,
        **changes: Unpack[PreferenceChanges],
    ) -> Preferences:
        """Change preferences as your own decision. For a user's choice, use `choose`.

        Without `by="recipient"`, this stores no opt-out and removes none.
        """
        path = f"{await self._path_of(user_id)}/preferences{_encode_query(by=by)}"
        return await self._call_api(Preferences, "PATCH", path, changes)

    async def set_frequency(self, user_id: UserName, category: str, every: Frequency | None) -> None:
        """Choose how often a user gets the digest of a category. None selects the category's default."""
        user = None if isinstance(user_id, UUID) else await self.find_user(user_id)
        await self.set_preferences(user.id if user else user_id, categories={category: {"every": every}})

    async def send_broadcast(
        self,
        audience: str,
        template: str | None = None,
        variables: Mapping[str, Any] | None = None,
        *,
        request_id: str,
        **options: Unpack[BroadcastOptions],
    ) -> Broadcast:
        """Send a notification to everyone in an audience, each recipient once.

        For a newsletter, name a list with a category (`put_audience`). You can repeat the call with the same
        `request_id` at any time. It then returns the same broadcast.
        """
        fields = as_broadcast({"template": template, "variables": variables, **options})
        body = {"request_id": request_id, "audience": audience, **fields}
        return await self._call_api(Broadcast, "POST", "/v1/broadcasts", body)

    async def read_broadcast(self, broadcast_id: UUID | str) -> Broadcast:
        """A broadcast with its progress."""
        return await self._call_api(Broadcast, "GET", f"/v1/broadcasts/{_in_path(broadcast_id)}")

    async def pause_broadcast(self, broadcast_id: UUID | str) -> Broadcast:
        """Pause a broadcast. After a few seconds, it sends nothing until you resume it."""
        return await self._call_api(Broadcast, "POST", f"/v1/broadcasts/{_in_path(broadcast_id)}/pause")

    async def resume_broadcast(self, broadcast_id: UUID | str, *, newest_template: bool = False) -> Broadcast:
        """Continue a paused broadcast; with `newest_template`, in the newest version of its template."""
        query = _encode_query(newest_template="true" if newest_template else None)
        return await self._call_api(
            Broadcast, "POST", f"/v1/broadcasts/{_in_path(broadcast_id)}/resume{query}"
        )

    async def stop_broadcast(self, broadcast_id: UUID | str) -> Broadcast:
        """Stop a broadcast permanently."""
        return await self._call_api(Broadcast, "DELETE", f"/v1/broadcasts/{_in_path(broadcast_id)}")

    async def identify(self, external_id: UserName, **changes: Unpack[UserChanges]) -> IdentifiedUser:
        """Create or change the account with your own id. Details that you leave out do not change.

        Never give the `id` in Tidings as `external_id`, because it would name a new user.

        Once the owner has confirmed an address, give it with `confirmed=True`. The address then names this
        account, which gets the history, the lists and the opt-outs of the guest there.

        The account's messages go to a new address immediately. So to change an address, `send` your link
        to `{"external_id": …, "email": …, "confirmed": False}`, and call this once it is confirmed.
        """
        body = as_identification(external_id, changes)
        user = await self._call_api(IdentifiedUser, "POST", "/v1/users/identify", body)
        for guest in user.unmerged_guests:
            if guest.reason == "merge_off":  # the caller has asked for this
                continue
            _log.warning(
                "Tidings has not merged the guest %s into the user %s (%s). For one person, call `merge`",
                guest.id,
                user.id,
                guest.reason,
            )
        return user

    async def subscribe(
        self, audience: str, to: UserName, *, category: str | None = None, channel: Channel | None = None
    ) -> Subscription:
        """Add a person to a list, by address or id, and turn its category on, even after an opt-out.

        This counts as the person's own choice. Any remaining `obstacle` is returned and logged. Create the
        list with `put_audience` first.
        """
        path = f"/v1/audiences/{_in_path(audience)}/subscribe"
        subscription = await self._call_api(
            Subscription, "POST", path, as_subscription(to, category, channel)
        )
        if obstacle := subscription.obstacle:
            _log.warning(
                "The user %s has subscribed to %s, but gets nothing (%s): %s",
                subscription.user_id,
                audience,
                obstacle.reason,
                obstacle.message,
            )
        return subscription

    async def unsubscribe(
        self, audience: str, to: UserName, *, category: str | None = None, channel: Channel | None = None
    ) -> Subscription:
        """Remove a person from a list, by address or id, and store an opt-out for its category."""
        path = f"/v1/audiences/{_in_path(audience)}/unsubscribe"
        return await self._call_api(Subscription, "POST", path, as_subscription(to, category, channel))

    async def merge(self, user: UserName, *, from_user: UserName, dry_run: bool = False) -> MergeResult:
        """Merge `from_user` into `user`, whose details win. This cannot be undone: `dry_run` previews it."""
        body = {"from": as_user_id(from_user)}
        path = f"{await self._path_of(as_user_id(user))}/merge"
        return await self._call_api(MergeResult, "POST", f"{path}/dry-run" if dry_run else path, body)

    async def export_user(self, user: UserName) -> dict[str, Any]:
        """All data about a person, ready for JSON. It has their notifications if your key can read those."""
        return await self._call_api(dict[str, Any], "GET", f"{await self._path_of(as_user_id(user))}/export")

    async def erase(
        self,
        external_id: UserName | UnsetType = UNSET,
        *,
        addresses: str | Iterable[str | None] | None = None,
        unsubscribe: bool = False,
        after: LastNotification | None = None,
    ) -> ErasureResult:
        """Erase the account with your own id, and the guests at the person's `addresses`. Either is enough.

        Name only confirmed addresses, or `[]` if there are none. When a person deletes the account, set
        `unsubscribe`: it stops optional messages to the guests who remain at its unconfirmed addresses.
        Without either, a guest at the account's address causes the error `guest_at_address`.

        To say goodbye first, give the result of `send`, or of Django's `send_mail`, as `after`. Tidings then
        waits for that notification for up to an hour.
        """
        body = as_erasure(external_id, addresses, after, unsubscribe=unsubscribe)
        return await self._call_api(ErasureResult, "POST", "/v1/users/erase", body, once=True)

    async def put_user(self, external_id: UserName, **details: Unpack[UserDetails]) -> User:
        """Like `identify`, but clears the name, addresses, locale and time zone that you leave out."""
        return await self._call_api(User, "PUT", f"/v1/users/external/{_in_path(external_id)}", details)

    async def find_user(self, external_id: UserName) -> User | None:
        """The user with this id from your own system, if there is one."""
        found = await self._call_api(Users, "GET", f"/v1/users?external_id={_in_path(external_id)}")
        return next(iter(found.users), None)

    async def erase_user(self, user_id: UserName, *, include_paired: bool | None = None) -> None:
        """Like `erase`, but for one user, by either id.

        A guest at the account's address causes the error `guest_at_address`, until you decide:
        `include_paired=True` erases the guest too, and False leaves the guest.
        """
        query = _encode_query(include_paired=include_paired)
        await self._call_api(type(None), "DELETE", await self._path_of(user_id, by_id=True) + query)

    async def add_device(
        self, user_id: UserName, provider: str, token: str | None = None, **details: object
    ) -> Device:
        """Register a device, as an app does at each start. `details` are, for browsers, a `subscription`.

        If the call may be late, add `written_at`, the time of the sign-in. A later sign-in or sign-out then
        causes the error `outdated_sign_in`.
        """
        fields = {"provider": provider, "token": token, **details}
        return await self._call_api(
            Device, "POST", f"{await self._path_of(user_id, by_id=True)}/tokens", fields
        )

    async def remove_device(self, user_id: UserName, device_id: UUID | str) -> None:
        """Remove a device by its token or its id, as at sign-out. Removing it twice is not an error."""
        path = f"{await self._path_of(user_id, by_id=True)}/tokens/{_in_path(device_id)}"
        await self._call_api(type(None), "DELETE", path)

    async def add_destination(
        self,
        user: UserName,
        provider: str,
        address: str | int,
        *,
        name: str | None = None,
        secret: str | None = None,
        replace: bool = False,
    ) -> Destination:
        """Add a chat destination: the URL of a webhook, or the id of a Telegram chat.

        To change a URL, set `replace`. The user then loses their other destinations of this provider.

        The provider `webhook` signs with `secret`. Without one, the response contains a new one.
        """
        fields = {"provider": provider, "address": address, "name": name, "secret": secret}
        query = _encode_query(replace="true" if replace else None)
        path = f"{await self._path_of(user)}/destinations{query}"
        return await self._call_api(Destination, "POST", path, fields, once=True)

    async def destinations(self, user: UserName) -> list[Destination]:
        """A user's chat destinations, without their addresses."""
        path = f"{await self._path_of(user)}/destinations"
        return (await self._call_api(Destinations, "GET", path)).destinations

    async def remove_destination(self, user: UserName, destination_id: UUID | str) -> None:
        """Remove a chat destination from this user. Removing it twice is not an error."""
        path = f"{await self._path_of(user)}/destinations/{_in_path(destination_id)}"
        await self._call_api(type(None), "DELETE", path)

    async def inbox_token(
        self, external_id: UserName, *, seconds: int = 900, preferences: bool = False
    ) -> dict[str, Any]:
        """A token that opens the in-app inbox of one user. Return it from your endpoint for the bell.

        With `preferences`, it also opens the preferences of that user.
        """
        fields = {"recipient": as_id(external_id), "seconds": seconds, "preferences": preferences}
        return await self._call_api(dict[str, Any], "POST", "/v1/tokens", fields)

    async def mark_inbox(
        self,
        user: UserName,
        topic: str,
        *,
        seen: Literal[True] | None = None,
        read: Literal[True] | None = None,
        archived: Literal[True] | None = None,
        category: str | None = None,
    ) -> MarkedInbox:
        """Mark a user's inbox messages about a topic or a prefix, as if the user had done it in the bell.

        The counts in the result are those of that topic.
        """
        fields = {"seen": seen, "read": read, "archived": archived, "category": category}
        path = f"{await self._path_of(user)}/inbox/mark?topic={_in_path(topic)}"
        return await self._call_api(MarkedInbox, "POST", path, fields)

    async def find_senders(self, address: str) -> list[Sender]:
        """The senders with this address that the API key can use."""
        path = f"/v1/senders?address={_in_path(address)}"
        return (await self._call_api(Senders, "GET", path)).senders

    async def put_audience(
        self,
        audience_id: str,
        name: str,
        filter: Mapping[str, Any] | None = None,  # noqa: A002 - its name in the API
        *,
        category: str | None = None,
    ) -> Audience:
        """Store or replace a group of users: everyone who matches the `filter` or, without one, a list.

        The `category` of a list is the one that `subscribe` turns on. For a newsletter, give the list's own
        id: Tidings creates that category, and people can then leave each list separately.
        """
        fields = {"name": name, **({} if filter is None else {"filter": with_numbers(filter)})}
        if category is not None:
            fields["category"] = category
        return await self._call_api(Audience, "PUT", f"/v1/audiences/{_in_path(audience_id)}", fields)

    async def change_members(
        self, audience_id: str, *, add: Iterable[UserName] = (), remove: Iterable[UserName] = ()
    ) -> ChangedMembers:
        """Add users to a list and remove others, up to 1,000 together, by `id` or `external_id`.

        Opt-outs do not change. For a person's own choice, use `subscribe` and `unsubscribe`. Unknown ids are
        not added, but logged and listed in `unknown`.
        """
        fields = {"add": _as_ids(add), "remove": _as_ids(remove)}
        path = f"/v1/audiences/{_in_path(audience_id)}/members"
        changed = await self._call_api(ChangedMembers, "POST", path, fields)
        log_unknown(changed, fields["add"], "members of a list")
        return changed

    async def put_callback_endpoint(
        self, name: str, url: str, *, events: Sequence[str] = ("*",), secret: str | None = None
    ) -> CallbackEndpoint:
        """Add or update the endpoint with this name, which gets events at `url`.

        Each process can call this at its start. Catch `Unavailable` there, so that your application also
        starts while Tidings is down.

        The `secret` that signs them is TIDINGS_CALLBACK_SECRET unless given, as for `verify_callback`.
        """
        secret = secret or read_secret("TIDINGS_CALLBACK_SECRET")
        fields = {"url": url, "events": events, "secret": secret}
        path = f"/v1/callback-endpoints/named/{_in_path(name)}"
        return await self._call_api(CallbackEndpoint, "PUT", path, fields, once=True)

    async def call(
        self,
        operation: str,
        *,
        path: Mapping[str, object] | None = None,
        query: Mapping[str, object] | None = None,
        body: object = None,
        headers: Mapping[str, str] | None = None,
    ) -> Any:  # noqa: ANN401 - any JSON
        """Call any operation of the API, such as `"GET /v1/users/{user_id}"`, and return its JSON.

        A write gets an `Idempotency-Key`, unless it has its own key or is too large. An import takes the
        bytes or the text of a file as its `body`, and returns a list with the lines of the response.
        """
        request = build_request(operation, path or {}, query or {}, body)
        return await self._call_api(
            object, request.method, request.url, request.body, once=request.takes_key, headers=headers
        )

    async def close(self) -> None:
        """Close the connections, as you must before an event loop ends. A later call opens new ones."""
        await self._connections.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()

    async def _path_of(self, user: UserName, *, by_id: bool = False) -> str:
        # Paths that begin with /v1/users/external/ belong to another operation.
        if as_id(user) == "external" or (by_id and isinstance(user, Mapping)):
            if not (found := await self.find_user(user)):
                raise Refused(Problem(code="unknown_user", status=404, detail="No user has this external_id"))
            user = found.id
        return f"/v1/users/{_in_path(user)}"

    async def _send_notification(self, fields: Mapping[str, Any]) -> Accepted:
        body = as_notification(fields, {})
        # With a key in the header, the gateway would take `request_id` as a name only.
        once = "request_id" not in body
        with explaining_duplicates([body]):
            return await self._call_api(Accepted, "POST", "/v1/notifications", body, once=once)

    async def _send_batch(self, batch: BatchRequest) -> Batch:
        if batch.is_all_refused:
            return Batch(accepted=0, refused=0, items=[])
        with explaining_duplicates(batch.requests):
            return await self._call_api(Batch, "POST", "/v1/notifications/batch", batch.body, once=True)

    async def _call_api[T](
        self,
        kind: type[T],
        method: str,
        path: str,
        body: object = None,
        *,
        once: bool = False,
        headers: Mapping[str, str] | None = None,
    ) -> T:
        call = make_call(self._target, method, path, body, once=once, own_headers=headers)
        attempts = Attempts(self._outage)
        extra_seconds = UPLOAD_SECONDS if isinstance(body, Upload) else download_seconds(call.body)
        while True:
            try:
                answer = await self._connections.ask(call, attempts.seconds() + extra_seconds)
                found = read_answer(self._target, answer, kind)
            except Unavailable as trouble:
                pause = attempts.pause_after(trouble)
                call = call.for_retry()
            else:
                self._outage.over()
                log_warnings(method, path, answer)
                return found
            await self._connections.sleep(pause)

    @cached_property
    def _outage(self) -> Outage:
        return Outage(read_patience() if self._patience is None else self._patience)

    @cached_property
    def _target(self) -> Target:
        return find_target(self._url, self._api_key)

    @cached_property
    def _connections(self) -> AsyncConnections:
        return AsyncConnections()


def _as_ids(users: Iterable[UserName]) -> list[str]:
    # A single id is also an iterable: of its letters.
    return [as_id(users)] if isinstance(users, UUID | str | int | Mapping) else [as_id(one) for one in users]


def _encode_query(**parameters: object) -> str:
    given = {
        name: str(value).lower() if isinstance(value, bool) else value
        for name, value in parameters.items()
        if value is not None
    }
    return f"?{urlencode(given, doseq=True, errors='replace')}" if given else ""


def _in_path(part: UserName) -> str:
    return quote(as_id(part), safe="")


tidings = AsyncTidings()
"""The one that the environment configures."""
