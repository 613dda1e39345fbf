"""Notifications: sending, reading and cancelling them through the public API."""

import asyncio
from collections.abc import AsyncGenerator, Collection, Container, Mapping
from datetime import datetime
from itertools import chain, repeat
from typing import Any, cast
from uuid import UUID

from msgspec import UNSET, UnsetType, structs

from tidings.client.event_stream import PATIENCE, LiveStep, live_steps
from tidings.client.http import HttpClient, Params
from tidings.client.paging import Listing, each, query
from tidings.contracts.base import given
from tidings.contracts.batches import BatchAnswer, BatchDefaults, DryBatch, NewBatch
from tidings.contracts.cancels import CancelAnswer, CancelledNotification, NewCancel, NewCancels
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.contents import InlineContent, NotificationContent
from tidings.contracts.explaining import DryRun, Explanation
from tidings.contracts.lookups import Lookup, NewLookup
from tidings.contracts.notifications import (
    Accepted,
    NewNotification,
    NewRepeat,
    Notification,
    Notifications,
    Repeated,
)
from tidings.contracts.subjects import SubjectMatches, SubjectSearch
from tidings.kit.ids import new_id

PATH = "/v1/notifications"
SENDS = 5
PAUSES = (0.05, 0.1, 0.2, 0.5)
LONGEST_PAUSE = 1.0


class NotificationsClient(HttpClient):
    """Send notifications and follow them."""

    async def send(self, notification: NewNotification) -> Accepted:
        """Send a notification. When this returns, the notification is committed.

        With a `topic`, `to=FOLLOWERS` sends to its followers.

        While the gateway is not responding, the call is made up to five times. An idempotency key makes that
        safe.

        Raises:
            RemoteProblem: rejected; `errors` names each invalid field.
            RemoteUnavailable: no response, and the notification may have been accepted. With your own
                `request_id`, you can safely send it again.
        """
        return await self._post_with_retries(
            Accepted, PATH, _build_body(notification), key=_key_for(notification)
        )

    async def send_batch(self, batch: NewBatch) -> BatchAnswer:
        """Send up to 1,000 notifications. Those that the response accepts are committed.

        An item is a `NewNotification` or a mapping. Each field that you give overrides its default, and None
        removes the default. Retries work as in `send`.

        Raises:
            RemoteProblem: the whole batch was rejected. Single rejected items are in the response.
            RemoteUnavailable: no response, and some notifications may have been accepted. With your own
                `request_id`s, you can safely send the batch again.
        """
        return await self._post_with_retries(
            BatchAnswer, f"{PATH}/batch", _batch_body(batch), key=str(new_id())
        )

    async def read(self, notification_id: UUID) -> Notification:
        """A notification with its timeline.

        Raises:
            RemoteProblem: `unknown_notification`.
            RemoteUnavailable: no response.
        """
        return await self._http.read(Notification, f"{PATH}/{notification_id}")

    async def lookup(self, wanted: NewLookup) -> Lookup:
        """The outcomes of up to 1,000 requests, by `ids` or `request_ids`. Unknown ones are left out.

        Raises:
            RemoteProblem: `lookup_too_large`, if the requests have over 100,000 notifications together.
            RemoteUnavailable: no response.
        """
        return await self._post_with_retries(Lookup, f"{PATH}/lookup", wanted)

    async def search(self, wanted: SubjectSearch) -> SubjectMatches:
        """Notifications by words of their subjects, in one part of the history. `next_cursor` leads on.

        Raises:
            RemoteProblem: the text has no word, or the cursor is invalid.
            RemoteUnavailable: no response.
        """
        return await self._post_with_retries(SubjectMatches, f"{PATH}/search", wanted)

    async def dry_run(self, notification: NewNotification) -> DryRun:
        """Predict what would happen to a notification now. Nothing is sent, stored or counted.

        If `send` would reject the notification, the result contains the error's `code`.

        Raises:
            RemoteProblem: the request cannot be read, or the key has no permission to send.
            RemoteUnavailable: no response.
        """
        params = {"dry_run": "true"}
        return await self._post_with_retries(
            DryRun, PATH, _build_body(notification), key=_key_for(notification), params=params
        )

    async def dry_run_batch(self, batch: NewBatch) -> DryBatch:
        """Predict what would happen to each notification of a batch now, as `dry_run` does for one.

        A thousand notifications take some seconds, so the call is not retried after a timeout.

        Raises:
            RemoteProblem: the whole batch cannot be read, or the key has no permission to send.
            RemoteUnavailable: no response.
        """
        headers = {"Idempotency-Key": str(new_id())}
        answer = await self._http.call(
            "POST", f"{PATH}/batch", body=_batch_body(batch), params={"dry_run": "true"}, headers=headers
        )
        return answer.read(DryBatch)

    async def explain(self, notification_id: UUID) -> Explanation:
        """Explain the state of a notification: every decision about it, in order.

        Raises:
            RemoteProblem: `unknown_notification`.
            RemoteUnavailable: no response.
        """
        return await self._http.read(Explanation, f"{PATH}/{notification_id}/explain")

    def find(
        self,
        *,
        request_id: str | None = None,
        user_id: str | None = None,
        status: Status | Collection[Status] | None = None,
        channel: Channel | None = None,
        template_id: str | None = None,
        reason: Reason | None = None,
        bounced: bool | None = None,
        digested: bool | None = None,
        group_id: UUID | None = None,
        since: datetime | None = None,
        until: datetime | None = None,
        sandbox: bool | None = None,
        replay_of: UUID | None = None,
        schedule_id: UUID | None = None,
        broadcast_id: UUID | None = None,
        topic: str | None = None,
        digest_id: UUID | None = None,
        replace_key: str | None = None,
    ) -> Listing[Notification, Notifications]:
        """Notifications that match all given filters, newest first and without timelines.

        `status` is one state or several. `bounced` selects notifications whose recipient a provider rejected,
        immediately or later. `sandbox` selects notifications that were sent with test keys, or
        the others. `since` and `until` compare with `accepted_at` and need a UTC offset; `until` is
        exclusive. A `topic` that ends with `/` is a prefix. `digest_id` selects the events of a digest, and
        `digested` those of any digest, or the others.
        """
        return each(
            self._http,
            Notifications,
            PATH,
            lambda page: page.notifications,
            request_id=request_id,
            user_id=user_id,
            status=status,
            channel=channel,
            template_id=template_id,
            reason=reason,
            bounced=bounced,
            digested=digested,
            group_id=group_id,
            since=since,
            until=until,
            sandbox=sandbox,
            replay_of=replay_of,
            schedule_id=schedule_id,
            broadcast_id=broadcast_id,
            topic=topic,
            digest_id=digest_id,
            replace_key=replace_key,
        )

    async def content(self, notification_id: UUID) -> NotificationContent:
        """The content of a notification, rendered again from the stored data.

        Raises:
            RemoteProblem: `unknown_notification`, `redacted_notification`, or `content_lost`.
            RemoteUnavailable: no response from the gateway or from the channel's service.
        """
        return await self._http.read(NotificationContent, f"{PATH}/{notification_id}/content")

    async def repeat(
        self,
        notification_id: UUID,
        *,
        reason: str | None = None,
        ignore_expiry: bool = False,
        again: bool = False,
        variables: Mapping[str, Any] | None = None,
        content: InlineContent | None = None,
        to_current_address: bool | UnsetType = UNSET,
        key: str | None = None,
    ) -> Repeated:
        """Send a notification again, as a new one. Calls with the same `key` send it only once.

        Secret values are deleted after a notification was sent. Pass them again in `variables`, or in
        `content` if that was confidential. The notification's `deleted_secrets` lists them.

        Raises:
            RemoteProblem: rejected; the notification may have expired or been redacted, or need a secret
                (`deleted_secret`). If the user may get its broadcast twice (`already_sent`), use `again`.
            RemoteUnavailable: no response, and it may have been sent. With your own `key`, you can safely
                call again.
        """
        body = NewRepeat(
            reason=reason,
            ignore_expiry=ignore_expiry,
            again=again,
            variables=dict(variables or {}),
            content=content,
            to_current_address=to_current_address,
        )
        return await self._post_with_retries(
            Repeated, f"{PATH}/{notification_id}/repeat", body, key=key or str(new_id())
        )

    async def cancel(self, notification_id: UUID, *, reason: str | None = None) -> CancelledNotification:
        """Cancel a notification. When this returns, it will never be sent. Calling it twice is not an error.

        Raises:
            RemoteProblem: `unknown_notification`, `already_sending`, or `already_settled`.
            RemoteUnavailable: no response, or no decision was possible: the notification may still be sent.
        """
        path = f"{PATH}/{notification_id}/cancel"
        return await self._post_with_retries(CancelledNotification, path, NewCancel(reason=reason))

    async def cancel_many(self, wanted: NewCancels) -> CancelAnswer:
        """Cancel up to 1,000 notifications independently. Call again while `left` is above 0.

        Raises:
            RemoteProblem: the whole request was rejected. Single rejected notifications are in the response.
            RemoteUnavailable: no response, and some notifications may be cancelled.
        """
        return await self._post_with_retries(CancelAnswer, f"{PATH}/cancel", wanted)

    async def wait(self, notification_id: UUID, *, seconds: float = 60.0) -> Notification:
        """Wait until a notification is finished, and return it with its timeline.

        Raises:
            TimeoutError: the notification is not finished after that many seconds, but will be later.
            RemoteProblem: `unknown_notification`.
            RemoteUnavailable: no response.
        """
        status = "not yet read"
        try:
            async with asyncio.timeout(seconds):
                for pause in chain(PAUSES, repeat(LONGEST_PAUSE)):
                    found = await self.read(notification_id)
                    if found.settled:
                        return found
                    status = found.status
                    await asyncio.sleep(pause)
        except TimeoutError:
            raise TimeoutError(f"Notification {notification_id} is {status} after {seconds:g} s") from None
        raise AssertionError("pauses never end")  # pragma: no cover

    def events(
        self,
        notification_id: UUID,
        *,
        follow: bool = False,
        after: str | None = None,
        patience: float = PATIENCE,
    ) -> AsyncGenerator[LiveStep]:
        """Each step of a notification, past and future, until it is finished.

        With `follow`, the steps continue after that, for receipts. A lost connection is opened again and
        continues after the last step. `after` is the `event_id` of the last step that you already have.

        Raises:
            RemoteProblem: `unknown_notification`.
            RemoteUnavailable: no gateway has responded for `patience` seconds.
        """
        path = f"{PATH}/{notification_id}/events"
        return live_steps(self._http, path, query(follow=follow), after=after, patience=patience)

    def feed(
        self,
        *,
        status: Collection[Status] = (),
        channel: Channel | None = None,
        user_id: str | None = None,
        template_id: str | None = None,
        after: str | None = None,
        patience: float = PATIENCE,
    ) -> AsyncGenerator[LiveStep]:
        """Each step that matches all filters, from now on or after the event `after`, without an end.

        Lost connections and errors are handled as in `events`.
        """
        params = query(status=status, channel=channel, user_id=user_id, template_id=template_id)
        return live_steps(self._http, "/v1/events", params, after=after, patience=patience)

    async def _post_with_retries[T](
        self, kind: type[T], path: str, body: object, *, key: str | None = None, params: Params | None = None
    ) -> T:
        """Post in up to five attempts, all with the same idempotency `key`."""
        headers = {"Idempotency-Key": key} if key else {}
        answer = await self._http.call(
            "POST", path, body=body, params=params, headers=headers, attempts=SENDS
        )
        return answer.read(kind)


def _key_for(notification: NewNotification) -> str | None:
    """A new idempotency key, unless the `request_id` is one."""
    return None if notification.request_id else str(new_id())


def _build_body(notification: NewNotification, defaults: Container[str] = ()) -> dict[str, object]:
    """The fields that the caller wrote, with None only for a recipient or to remove one of the `defaults`.

    Elsewhere None has no effect, but a gateway of 1.4 may not know the field.
    """
    fields = cast("dict[str, object]", given(notification))
    return {
        name: value
        for name, value in fields.items()
        if value is not None or name in {"to", "user_id"} or name in defaults
    }


def _batch_body(batch: NewBatch) -> NewBatch:
    defaults = cast("dict[str, object]", given(batch.defaults or BatchDefaults()))
    items = [
        _build_body(one, defaults) if isinstance(one, NewNotification) else one for one in batch.notifications
    ]
    return structs.replace(batch, notifications=items)
