"""Dry runs: the decisions of the gateway and of each channel about a request that is not sent or stored."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from uuid import UUID

import msgspec

from tidings.contracts.codes import Channel, Reason, Step, Verdict
from tidings.contracts.explaining import ChannelOutlook, DryRun, ExplainedStep, Would
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import MAX_IN_LIST, NewNotification
from tidings.contracts.scopes import Scope
from tidings.contracts.users import Contact
from tidings.gateway.access.limits.usage import RateLimitUsage
from tidings.gateway.history.explain.explanation import INLINE, step_of
from tidings.gateway.notifications.channel_services import ChannelServices
from tidings.gateway.notifications.replacing.rules import NEWER_EXISTS, NOT_REPLACED_FOR_OTHER_KEY
from tidings.gateway.notifications.storage.resolved import (
    NewRow,
    ResolvedRecipient,
    ResolvedRequest,
    StoredResult,
)
from tidings.gateway.notifications.store import NotificationStore
from tidings.gateway.sending.accept.acceptance import idempotency_key_of
from tidings.gateway.sending.accept.fingerprints import fingerprint_of
from tidings.gateway.sending.accept.quota import FanOutQuota
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.kit.errors import (
    ContentTooLarge,
    Forbidden,
    ProblemError,
    TooManyRequests,
    Unavailable,
    Unprocessable,
)
from tidings.kit.http.callers import check_caller
from tidings.kit.ids import normalize_id, now
from tidings.kit.security.auth import Principal

MAX_TRIED = 100
"""For how many recipients of a fan-out the channels are asked."""
MAX_TRIED_IN_BATCH = 2_000
"""The fan-outs of a batch, which has up to 1,000, share this number equally."""
_BEST_FIRST = (Would.SEND, Would.WAIT, Would.UNKNOWN, Would.NOT_SEND)
_IMMEDIATELY = datetime.min.replace(tzinfo=UTC)
_NEVER = datetime.max.replace(tzinfo=UTC)
_STEPS = {
    "unknown_user": Step.CONTACT,
    "unknown_template": Step.TEMPLATE,
    "archived_template": Step.TEMPLATE,
    "template_lacks_channel": Step.TEMPLATE,
    "missing_variable": Step.TEMPLATE,
    "invalid_variables": Step.TEMPLATE,
    "render_failed": Step.TEMPLATE,
    "time_without_offset": Step.TEMPLATE,
    "already_expired": Step.EXPIRY,
    "expires_before_sending": Step.SCHEDULE,
    "missing_time_zone": Step.SCHEDULE,
    "too_far_ahead": Step.SCHEDULE,
    "expires_before_fallback": Step.FALLBACK,
}


def rejected_dry_run(before: Sequence[ExplainedStep], error: ProblemError) -> DryRun:
    """The result of a dry run whose request would be rejected with `error`."""
    name = _STEPS.get(error.code, Step.REQUEST)
    step = ExplainedStep(step=name, verdict=Verdict.STOPPED, detail=f"{error.code}: {error.detail}")
    return DryRun(would=Would.NOT_SEND, code=error.code, detail=error.detail, steps=[*before, step])


def accepted_dry_run(steps: list[ExplainedStep], channels: list[ChannelOutlook]) -> DryRun:
    """The result of a dry run whose request would be accepted: the best outcome of its channels."""
    best = min(channels, key=_outcome_sort_key)
    return DryRun(
        would=best.would,
        reason=best.reason,
        detail=best.detail,
        until=best.until,
        steps=steps,
        channels=channels,
    )


def _outcome_sort_key(outcome: ChannelOutlook | DryRun) -> tuple[int, datetime]:
    return _BEST_FIRST.index(outcome.would), outcome.until or _NEVER


@dataclass(frozen=True, slots=True)
class DryRunner:
    """Predicts the outcomes of requests. A dry run is rate-limited as a request, not as notifications."""

    resolver: RequestResolver
    keys: NotificationStore
    services: ChannelServices

    async def run(
        self,
        request: NewNotification,
        idempotency_key: str | None,
        caller: Principal,
        usage: RateLimitUsage,
        batch_keys: frozenset[str] = frozenset(),
        *,
        batch_size: int = 1,
        unmerged: NewNotification | None = None,
    ) -> DryRun:
        """The outcome that the request would have now. `batch_keys` are the idempotency keys of its batch.

        If there is an `unmerged` request, it gives the fingerprint (batches/rules.py).

        Raises:
            TooManyRequests: the caller sends too many requests.
        """
        steps: list[ExplainedStep] = []
        max_checked = min(MAX_TRIED, MAX_TRIED_IN_BATCH // batch_size)
        try:
            key = idempotency_key_of(request, idempotency_key)
            fingerprint = await asyncio.to_thread(fingerprint_of, unmerged or request, key)
            with self.resolver.new_quota() as quota:
                outcome = await self._simulate_accept(
                    request,
                    key,
                    caller,
                    usage,
                    steps,
                    fingerprint=fingerprint,
                    batch_keys=batch_keys,
                    quota=quota,
                    max_checked=max_checked,
                )
        except (Unprocessable, ContentTooLarge, Forbidden) as error:
            return rejected_dry_run(steps, error)
        may_read = caller.may(Scope.NOTIFICATIONS_READ) or caller.may(Scope.USERS_READ)
        return outcome if may_read else _without_subjects(outcome)

    async def _simulate_accept(
        self,
        request: NewNotification,
        key: str,
        caller: Principal,
        usage: RateLimitUsage,
        steps: list[ExplainedStep],
        *,
        fingerprint: bytes,
        batch_keys: frozenset[str],
        quota: FanOutQuota,
        max_checked: int,
    ) -> DryRun:
        """Predict the outcome with the steps of `RequestAcceptor`, in the same order."""
        earlier = await self.keys.receipt(caller.owner, key)
        if earlier is not None and not await self._may_count_as_new(request, earlier, fingerprint):
            return _dry_run_for_used_key(earlier, fingerprint)
        steps.append(ExplainedStep(step=Step.IDEMPOTENCY, verdict=Verdict.PASSED))
        named = request.user_id if request.is_explicit else None
        if named is None:
            await usage.count_request()
        elif limited := await _check_rate_limits(normalize_id(named), request.channels, usage, steps):
            return limited
        try:
            resolved = await self.resolver.resolve(
                request, key, fingerprint, caller, batch_keys=batch_keys, quota=quota, dry_run=True
            )
        except Unavailable as error:
            return _stopped_dry_run(
                steps, Step.REQUEST, error.detail, code=error.code, verdict=Verdict.UNKNOWN
            )
        if any(one.named.contact for one in resolved.recipients):
            message = "The user would be stored or updated with the details in `to`"
            steps.append(ExplainedStep(step=Step.CONTACT, verdict=Verdict.PASSED, detail=message))
        if resolved.is_fan_out and resolved.recipients:
            try:
                counted = await usage.count_fan_out(resolved.user_ids, resolved.channels, dry_run=True)
            except TooManyRequests as error:
                return _stopped_dry_run(steps, Step.LIMITS, error.detail, code=error.code)
            resolved = resolved.without(counted.limited, "rate_limited")
            steps.append(_within_limits_step(usage))
        elif named is None:
            limited = await _check_rate_limits(resolved.first.user_id, resolved.channels, usage, steps)
            if limited:
                return limited
        steps += [
            ExplainedStep(step=Step.REQUEST, verdict=Verdict.PASSED),
            _template_check_step(resolved.first),
        ]
        return await self._simulate_replacement(resolved, earlier, steps, max_checked)

    async def _may_count_as_new(
        self, request: NewNotification, earlier: StoredResult, fingerprint: bytes
    ) -> bool:
        """Whether a repeated request has a `replace_key`, and was replaced or cancelled since."""
        is_repeat = request.replace_key is not None and earlier.fingerprint == fingerprint
        return is_repeat and bool(await self.keys.renewable([earlier.notification_id]))

    async def _simulate_replacement(
        self,
        resolved: ResolvedRequest,
        earlier: StoredResult | None,
        steps: list[ExplainedStep],
        max_checked: int,
    ) -> DryRun:
        """Predict what a request's `replace_key` does, if it has one, and then the delivery."""
        if not (resolved.replacement and resolved.recipients):
            return await self._simulate_delivery(resolved, steps, max_checked)
        plan = await self.keys.plan_replacement(resolved)
        if earlier is not None and not plan.renews(resolved):
            return _dry_run_for_used_key(earlier, resolved.fingerprint)
        decision = plan.apply(resolved, is_retry=earlier is not None)
        resolved = decision.to_store
        if decision.other_key_waits:
            warnings = [*resolved.warnings, NOT_REPLACED_FOR_OTHER_KEY]
            resolved = msgspec.structs.replace(resolved, warnings=warnings)
        if not resolved.recipients:
            same = next(iter(decision.duplicates.values()))
            detail = f"The latest request with this `replace_key` is the same: {same}"
            stopped = _stopped_dry_run(steps, Step.DEDUPE, detail, replay_of=same)
            return _with_warnings_and_recipients(stopped, resolved)
        if decision.outdated:
            outdated = set(decision.outdated)
            staying = [
                one for one in resolved.recipients if one.rows[0].message.notification_id not in outdated
            ]
            warnings = [*resolved.warnings, NEWER_EXISTS]
            resolved = msgspec.structs.replace(resolved, recipients=staying, warnings=warnings)
            if not staying:
                stopped = _stopped_dry_run(steps, Step.DEDUPE, NEWER_EXISTS.message)
                return _with_warnings_and_recipients(stopped, resolved)
        detail = f"Waiting notifications that its `replace_key` would cancel: {len(decision.replaced):,}"
        steps.append(ExplainedStep(step=Step.DEDUPE, verdict=Verdict.PASSED, detail=detail))
        return await self._simulate_delivery(resolved, steps, max_checked)

    async def _simulate_delivery(
        self, resolved: ResolvedRequest, steps: list[ExplainedStep], max_checked: int
    ) -> DryRun:
        """Predict deduplication and delivery, with dry runs on the channels for up to `max_checked` users."""
        if not resolved.is_fan_out:
            steps += _waiting_steps(resolved.first_row)
        if resolved.claims:
            holders = await self.keys.holders(resolved)
            resolved = resolved.without(holders, "deduplicated")
            if not resolved.recipients:
                earlier = next(iter(holders.values()))
                message = f"An earlier notification has this `dedupe_key`: {earlier}"
                stopped = _stopped_dry_run(steps, Step.DEDUPE, message, replay_of=earlier)
                return _with_warnings_and_recipients(stopped, resolved)
            steps.append(ExplainedStep(step=Step.DEDUPE, verdict=Verdict.PASSED))
        if not resolved.is_fan_out:
            return _with_warnings_and_recipients(
                accepted_dry_run(steps, await self._dry_run_channels(resolved.recipients[0])), resolved
            )
        if not resolved.recipients:
            stopped = _stopped_dry_run(steps, Step.RECIPIENTS, _describe_recipient_counts(resolved))
            return _with_warnings_and_recipients(
                msgspec.structs.replace(stopped, reason=Reason.NO_RECIPIENTS), resolved
            )
        return _with_warnings_and_recipients(
            await self._find_best_outcome(resolved, steps, max_checked), resolved
        )

    async def _find_best_outcome(
        self, fan_out: ResolvedRequest, steps: list[ExplainedStep], max_checked: int
    ) -> DryRun:
        """Dry-run up to `max_checked` recipients, earliest first; returns the outcome closest to a send."""
        tried: list[DryRun] = []
        for one in sorted(fan_out.recipients, key=_earliest_send_time)[:max_checked]:
            if any(_can_skip_recipient(outcome, one) for outcome in tried):
                break
            check_caller()
            detail = (
                f"{_describe_recipient_counts(fan_out)}. The channels are those of the user {one.user_id}"
            )
            step = ExplainedStep(step=Step.RECIPIENTS, verdict=Verdict.PASSED, detail=detail)
            tried.append(
                accepted_dry_run(
                    [*steps, step, *_waiting_steps(one.rows[0])], await self._dry_run_channels(one)
                )
            )
        best = min(tried, key=_outcome_sort_key)
        if best.would is Would.NOT_SEND and len(tried) < len(fan_out.recipients):
            detail = f"{len(tried):,} recipients were checked, and none would get it. The others may get it"
            return msgspec.structs.replace(best, would=Would.UNKNOWN, reason=None, detail=detail)
        return best

    async def _dry_run_channels(self, recipient: ResolvedRecipient) -> list[ChannelOutlook]:
        outlooks: list[ChannelOutlook] = []
        contact = recipient.named.contact
        for row in recipient.rows:
            due = row.send_at
            if row.fallback_of is not None:
                due = await self._fallback_time(row, recipient.rows[0], outlooks[0], contact)
            outlooks.append(await self._dry_run_channel(row, due, contact))
        return outlooks

    async def _fallback_time(
        self, fallback: NewRow, first: NewRow, outlook: ChannelOutlook, contact: Contact | None
    ) -> datetime | None:
        """When a fallback is due, given the `outlook` of the first notification. None means immediately."""
        if outlook.would is Would.NOT_SEND:
            return None
        if outlook.reason is Reason.QUIET_HOURS and outlook.until and fallback.send_at:
            beside = await self._dry_run_channel(fallback, first.send_at, contact)
            if beside.reason is Reason.QUIET_HOURS:
                own_time = fallback.message.due_at or fallback.send_at
                delay = own_time - (first.send_at or first.message.accepted_at)
                return max(fallback.send_at, outlook.until + delay)
        return fallback.send_at

    async def _dry_run_channel(
        self, row: NewRow, due: datetime | None, contact: Contact | None
    ) -> ChannelOutlook:
        message, steps = _without_files(row.message)
        found = await self.services.dry_run(message, due or now(), contact)
        would = found.would
        until = found.until
        if due is not None and would is Would.SEND:
            would = Would.WAIT
            until = due
        return ChannelOutlook(
            channel=message.channel,
            fallback=row.fallback_of is not None,
            would=would,
            reason=found.reason,
            detail=found.detail,
            until=until,
            steps=[*steps, *map(step_of, found.decisions)],
        )


def _earliest_send_time(recipient: ResolvedRecipient) -> datetime:
    return min(row.send_at or _IMMEDIATELY for row in recipient.rows)


def _can_skip_recipient(outcome: DryRun, recipient: ResolvedRecipient) -> bool:
    """Whether a dry run need not check `recipient`, given the `outcome` of an earlier recipient.

    That is the case if `recipient` cannot get the notification sooner, or if a service is down.
    """
    if outcome.would is Would.WAIT:
        return (outcome.until or _NEVER) <= _earliest_send_time(recipient)
    return outcome.would is not Would.NOT_SEND


def _waiting_steps(row: NewRow) -> list[ExplainedStep]:
    """The step that tells that a notification would wait for its digest or its `send_at`, if it would."""
    name = Step.DIGEST if row.digest_key else Step.SCHEDULE
    return [ExplainedStep(step=name, verdict=Verdict.WAITS, until=row.send_at)] if row.send_at else []


def _stopped_dry_run(
    steps: Sequence[ExplainedStep],
    last: Step,
    detail: str,
    *,
    code: str | None = None,
    replay_of: UUID | None = None,
    verdict: Verdict = Verdict.STOPPED,
) -> DryRun:
    """The result of a dry run that ends at the gateway's step `last`, before it reaches a channel."""
    return DryRun(
        would=Would.UNKNOWN if verdict is Verdict.UNKNOWN else Would.NOT_SEND,
        code=code,
        detail=detail,
        replay_of=replay_of,
        steps=[*steps, ExplainedStep(step=last, verdict=verdict, detail=detail)],
    )


def _dry_run_for_used_key(earlier: StoredResult, fingerprint: bytes) -> DryRun:
    if earlier.fingerprint == fingerprint:
        code = None
        detail = f"The response would name notification {earlier.notification_id} again"
    else:
        code = "idempotency_key_reused"
        detail = f"The key was used for another request; it became notification {earlier.notification_id}"
    return _stopped_dry_run([], Step.IDEMPOTENCY, detail, code=code, replay_of=earlier.notification_id)


async def _check_rate_limits(
    user_id: str, channels: Sequence[Channel], usage: RateLimitUsage, steps: list[ExplainedStep]
) -> DryRun | None:
    """Check the rate limits in a dry run; returns the final result if a limit is used up.

    Otherwise, it appends a passed step to `steps` and returns None.
    """
    spent = await usage.find_exhausted_limit(user_id, channels)
    if spent is not None:
        detail = f"The limit `{spent.limit.name}` is used up: {spent.limit.quota:,} {spent.limit.words}"
        return _stopped_dry_run(steps, Step.LIMITS, detail, code="rate_limited")
    steps.append(_within_limits_step(usage))
    return None


def _within_limits_step(usage: RateLimitUsage) -> ExplainedStep:
    if usage.statuses:
        return ExplainedStep(step=Step.LIMITS, verdict=Verdict.PASSED)
    return ExplainedStep(
        step=Step.LIMITS, verdict=Verdict.SKIPPED, detail="limits are currently not enforced"
    )


def _with_warnings_and_recipients(outcome: DryRun, resolved: ResolvedRequest) -> DryRun:
    """Add the request's warnings to a dry run's result, and for a fan-out, who is included or left out."""
    outcome = msgspec.structs.replace(outcome, warnings=list(resolved.warnings))
    if not resolved.is_fan_out:
        return outcome
    return msgspec.structs.replace(
        outcome,
        recipients=len(resolved.recipients),
        user_ids=resolved.user_ids[:MAX_IN_LIST],
        left_out=list(resolved.left_out[:MAX_IN_LIST]),
        left_out_count=len(resolved.left_out),
    )


def _without_subjects(outcome: DryRun) -> DryRun:
    """The result without the rendered subjects, which can contain a user's details."""

    def hide(step: ExplainedStep) -> ExplainedStep:
        return msgspec.structs.replace(step, detail=None) if step.step == Step.SUBJECT else step

    channels = [msgspec.structs.replace(one, steps=list(map(hide, one.steps))) for one in outcome.channels]
    return msgspec.structs.replace(outcome, channels=channels)


def _describe_recipient_counts(fan_out: ResolvedRequest) -> str:
    reasons = Counter(one.reason for one in fan_out.left_out)
    left_out = ", ".join(f"{count:,} {reason}" for reason, count in reasons.items())
    return f"Recipients: {len(fan_out.recipients):,}. Left out: {left_out or 'no one'}"


def _template_check_step(message: DeliveryMessage) -> ExplainedStep:
    if message.content is not None:
        return ExplainedStep(step=Step.TEMPLATE, verdict=Verdict.SKIPPED, detail=INLINE)
    if message.template_version is None:
        text = "The template service is not responding. The template is checked before sending"
        return ExplainedStep(step=Step.TEMPLATE, verdict=Verdict.UNKNOWN, detail=text)
    text = f"{message.template_id}, version {message.template_version} would be used"
    return ExplainedStep(step=Step.TEMPLATE, verdict=Verdict.PASSED, detail=text)


def _without_files(message: DeliveryMessage) -> tuple[DeliveryMessage, list[ExplainedStep]]:
    """The message without attachments: a dry run does not store them, so the channel could not fetch them."""
    if message.email is None or not message.email.attachments:
        return message, []
    text = "attachments are not fetched in a dry run"
    email = msgspec.structs.replace(message.email, attachments=[])
    step = ExplainedStep(step=Step.ATTACHMENTS, verdict=Verdict.SKIPPED, detail=text)
    return msgspec.structs.replace(message, email=email), [step]
