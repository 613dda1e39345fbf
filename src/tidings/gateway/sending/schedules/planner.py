"""Validates new schedules, and finds their next occurrences."""

from datetime import datetime
from itertools import islice
from zoneinfo import ZoneInfo

from msgspec.structs import replace

from tidings.contracts.contents import INLINE, InlineContent
from tidings.contracts.notifications import NewNotification
from tidings.contracts.schedules import NewSchedule, RecurringNotification, Schedule
from tidings.contracts.secrets import HIDDEN, hidden_variables
from tidings.contracts.texts import content_without_text, may_read_text, variables_without_text
from tidings.contracts.time_zones import missing_time_zone_error
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.notifications.storage.resolved import ResolvedRequest
from tidings.gateway.sending.accept.downloads import check_stored_links
from tidings.gateway.sending.accept.fingerprints import encode_storable
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.gateway.sending.accept.stored_messages import revalidate_message
from tidings.gateway.sending.accept.timing import LONGEST_AHEAD, too_far_ahead_error
from tidings.gateway.sending.accept.warnings import nested_field_path
from tidings.gateway.sending.schedules.due import first_after
from tidings.gateway.sending.schedules.occurrences import Occurrence, Recurrence
from tidings.gateway.sending.schedules.rule import parse_rule
from tidings.gateway.sending.schedules.store import StoredSchedule
from tidings.gateway.sending.schedules.worker import as_request
from tidings.gateway.sending.time_zones import is_assumed
from tidings.kit.errors import Unprocessable, invalid_field
from tidings.kit.formats.wall_clock import zone_named
from tidings.kit.ids import new_id, now
from tidings.kit.security.auth import Principal

SHOWN_MOMENTS = 5
_BY_URL = "A schedule cannot store files. Give attachments by `url`; they are downloaded for each occurrence"


class SchedulePlanner:
    """Finds the first and the next occurrences of schedules."""

    def __init__(self, resolver: RequestResolver) -> None:
        self._resolver = resolver

    async def plan_new(
        self, new: NewSchedule, caller: Principal
    ) -> tuple[NewSchedule, ZoneInfo, Occurrence, list[RequestWarning]]:
        """Validate a schedule; returns it with its `user_id`, its time zone, first occurrence and warnings.

        Raises:
            Unprocessable: the rule is not valid or has no occurrence, no time zone is known, or its
                notifications could never be delivered.
            ContentTooLarge: the notification is too large.
            Forbidden: the caller may not store the recipient.
            Unavailable: only the user service has the data, and it is not responding.
        """
        try:
            rule = parse_rule(new.rrule)
        except ValueError as error:
            raise invalid_field("$.rrule", str(error), code="invalid_rule") from error
        _check_start_within_a_year(new)
        _reject_inline_attachments(new)
        try:
            request = as_request(new.notification)
            check_stored_links(request.email)
            encode_storable(request)
            resolved = await self._resolve_request(request, caller)
        except Unprocessable as error:
            error.errors = [replace(one, field=nested_field_path(one.field)) for one in error.errors]
            raise
        user_id = resolved.first.user_id
        # A default channel is stored, so the schedule keeps it.
        channel = None if resolved.first.template_channels else resolved.first.channel
        notification = new.notification.without_template_category()
        new = replace(new, notification=replace(notification, user_id=user_id, to=None, channel=channel))
        zone = await self._resolve_time_zone(new.time_zone, user_id)
        if is_assumed(zone):
            problem = "The recipient has no time zone. Give the schedule or the user a `time_zone`"
            raise missing_time_zone_error("$.time_zone", problem)
        warnings = [replace(one, field=nested_field_path(one.field)) for one in resolved.warnings]
        return new, zone, _require_next_occurrence(Recurrence(rule, new.start_at_local), zone), warnings

    async def find_next_occurrence(self, stored: StoredSchedule) -> tuple[ZoneInfo, Occurrence]:
        """The time zone of a stored schedule, and its next occurrence.

        Raises:
            Unprocessable: the schedule has no more occurrences, or its recipient does not exist any more.
            Unavailable: the user service has to be asked for the time zone, and is not responding.
        """
        zone = await self._resolve_time_zone(stored.schedule.time_zone, stored.user_id, stored.zone)
        return zone, _require_next_occurrence(stored.recurrence, zone)

    async def check_sender(self, stored: StoredSchedule, caller: Principal) -> None:
        """Check that a caller who resumes a schedule is allowed to use the sender of its notifications.

        Nothing is checked unless the caller's API key is restricted to certain senders.

        Raises:
            Forbidden: `sender_not_allowed`.
            Unprocessable: the schedule's notification is no longer valid.
        """
        if caller.senders:
            owner = replace(caller, senders=tuple(stored.senders))
            request = as_request(stored.schedule.notification)
            resolved = await self._resolve_request(request, owner, occurs_at=now())
            await revalidate_message(self._resolver, resolved.first, version=None, key_senders=caller.senders)

    async def build_response(self, stored: StoredSchedule, caller: Principal) -> Schedule:
        """The schedule as the caller may see it, with its next five times."""
        return replace(await self.without_secrets(stored, caller), next_at=_next_times(stored))

    async def without_secrets(self, stored: StoredSchedule, caller: Principal) -> Schedule:
        """The schedule with dots for its secret values, and for its text unless the caller may read that.

        The newest version of its template decides which variables are secret.
        """
        notification = stored.schedule.notification
        if not may_read_text(caller, stored.owner):
            notification = _without_text(notification)
        if notification.content is not None and notification.is_confidential:
            notification = replace(notification, content=_mask_content(notification.content))
        if notification.template_id is not None and notification.variables:
            variables = notification.variables
            paths = await self._resolver.templates.current_secret_paths(notification.template_id, variables)
            notification = replace(notification, variables=hidden_variables(variables, paths))
        return replace(stored.schedule, notification=notification)

    async def _resolve_request(
        self, request: NewNotification, caller: Principal, *, occurs_at: datetime | None = None
    ) -> ResolvedRequest:
        """Validate and resolve a schedule's request: as a new one, or with `occurs_at` as an occurrence."""
        if request.to is None and request.user_id is None:
            message = "A schedule has one recipient, and cannot send to followers. Give `to` or `user_id`"
            raise invalid_field("$.to", message, code="missing_recipient")
        return await self._resolver.resolve(
            request, "", b"", caller, schedule_id=new_id(), occurs_at=occurs_at
        )

    async def _resolve_time_zone(
        self, time_zone: str | None, user_id: str, last_known: str | None = None
    ) -> ZoneInfo:
        if time_zone is None:
            return await self._resolver.recipients.zone_of(user_id, last_known)
        try:
            return zone_named(time_zone)
        except ValueError as error:
            raise invalid_field("$.time_zone", str(error)) from error


def _next_times(stored: StoredSchedule) -> list[datetime]:
    if stored.planned is None:
        return []
    found = stored.recurrence.occurrences(ZoneInfo(stored.zone), since=stored.planned)
    return [one.at for one in islice(found, SHOWN_MOMENTS)]


def _without_text(notification: RecurringNotification) -> RecurringNotification:
    email = notification.email and replace(
        notification.email,
        headers=dict.fromkeys(notification.email.headers, HIDDEN),
        attachments=[replace(one, url=HIDDEN) for one in notification.email.attachments],
    )
    content = notification.content and content_without_text(notification.content, notification.category)
    variables = variables_without_text(notification.variables)
    return replace(notification, variables=variables, content=content, email=email)


def _mask_content(content: InlineContent) -> InlineContent:
    dots = {channel: kind.saying(HIDDEN) for channel, kind in INLINE.items() if content.on(channel)}
    return replace(content, **dots)


def _require_next_occurrence(recurrence: Recurrence, zone: ZoneInfo) -> Occurrence:
    first = first_after(recurrence, zone, now())
    if first is None:
        raise invalid_field(
            "$.rrule", "The rule has no occurrence in the next five years", code="no_occurrence"
        )
    return first


def _check_start_within_a_year(new: NewSchedule) -> None:
    # UTC is exact enough for a limit of a year.
    ahead = new.start_at_local - now().replace(tzinfo=None)
    if ahead > LONGEST_AHEAD:
        raise too_far_ahead_error("$.start_at_local")
    if ahead < -LONGEST_AHEAD:
        message = f"This time is more than {LONGEST_AHEAD.days} days ago. Start with a later occurrence"
        raise invalid_field("$.start_at_local", message)


def _reject_inline_attachments(new: NewSchedule) -> None:
    attachments = new.notification.email.attachments if new.notification.email else []
    for number, one in enumerate(attachments):
        if one.content is not None:
            field = f"$.notification.email.attachments[{number}].content"
            raise invalid_field(field, _BY_URL)
