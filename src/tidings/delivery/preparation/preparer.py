"""All decisions about a message before it goes to a provider, for sends and dry runs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

import msgspec

from tidings.client.internal.links import with_inert_links
from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Reason, Step, Verdict, WhenAmbiguous
from tidings.contracts.contents import NotificationContent
from tidings.contracts.expiry import UnusableExpiry, with_pending_expiry
from tidings.contracts.messages import DeliveryMessage, RecordedRecipient, ResultLabels
from tidings.contracts.notifications import MAX_OF_SUBJECT
from tidings.contracts.secrets import hidden
from tidings.contracts.stored_details import describe_template
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Category, Contact
from tidings.delivery.channel import DeliveryChannel, OutboundMessage
from tidings.delivery.outcome import Expired, Failed, Outcome, Retry, Suppressed
from tidings.delivery.preparation import consent, digests
from tidings.delivery.preparation.content import ContentRenderer, UnsendableContent
from tidings.delivery.preparation.frequency_caps import FrequencyCaps
from tidings.delivery.preparation.links import RecipientLinks
from tidings.delivery.preparation.lookups import LookupClient
from tidings.delivery.preparation.provided_variables import (
    ProvidedVariables,
)
from tidings.delivery.preparation.visibility import SHOWS_NOTHING, shows_nothing
from tidings.kit.formats.datetimes import format_time
from tidings.kit.ids import now
from tidings.kit.telemetry.tracing.spans import span

_CAP_DETAILS = {Verdict.SKIPPED: "the user has set no limit", Verdict.UNKNOWN: "Redis is not responding"}
_USER_CHANGED = Retry(Reason.PACED, "The user has changed while the message waited", after=1.0, counted=False)


class PreparedSends[Content, Target](msgspec.Struct, frozen=True):
    """The messages to send, by the key of each address or device; at least one.

    `left_out` are the devices or addresses that none of the providers can reach.
    """

    contact: Contact
    outbound_messages: Mapping[str, OutboundMessage[Content, Target]]
    when_ambiguous: WhenAmbiguous
    left_out: Mapping[str, Failed]
    category: Category
    shows_nothing: bool


@dataclass(eq=False, repr=False)
class MessagePreparer[Content, Target]:
    """Checks and composes messages: expiry, contact, template, consent, content, address, limits."""

    channel: DeliveryChannel[Content, Target]
    lookups: LookupClient
    caps: FrequencyCaps
    links: RecipientLinks
    provided: ProvidedVariables

    def __post_init__(self) -> None:
        self._renderer = ContentRenderer(self.channel, self.links, self.provided)

    async def prepare(
        self,
        message: DeliveryMessage,
        trace: Trace,
        *,
        at: datetime,
        counts: bool = True,
        contact: Contact | None = None,
        looked_up: Contact | Failed | Retry | None = None,
        is_begun: bool = False,
    ) -> PreparedSends[Content, Target] | Outcome:
        """Check a notification and render its messages, or return why it may not be sent `at` that time.

        It counts towards the user's frequency caps, unless `counts` is false. `contact` is used instead of
        the user's stored details. `looked_up` saves fetching those details if the caller just did. `is_begun`
        means that an earlier attempt may have arrived, so a digest is not rebuilt for muted events.
        """
        if _has_expired(message, at, trace):
            return Expired()
        with span("look up"):
            found = await self._look_up_inputs(message, trace, contact, looked_up)
        if not isinstance(found, tuple):
            return found
        contact, template, category = found
        if message.is_digest:
            stored = looked_up if isinstance(looked_up, Contact) else contact
            checked = digests.check_events(message, stored, category, trace, is_begun=is_begun)
            if isinstance(checked, Suppressed):
                return checked
            message = checked
        message, refused = _apply_template_expiry(message, template, at, trace)
        if refused is None and message.template_channels:
            refused = self._skip_unreachable_channel(message, contact, trace)
        is_hidden = shows_nothing(message, template, contact)
        refused = refused or consent.check_consent(
            message, contact, category, self.channel.name, at, trace=trace, shows_nothing=is_hidden
        )
        if refused is None and (unopened := await self.lookups.check_guest_inbox(message, contact)):
            refused = _trace_outcome(trace, Step.ADDRESS, unopened)
        if refused is not None:
            return refused
        prepared = await self._compose_sends(message, contact, template, category, trace)
        if not isinstance(prepared, PreparedSends):
            return prepared
        return await self._check_limits(prepared, message, trace, at=at, counts=counts) or prepared

    async def recheck(
        self, prepared: PreparedSends[Content, Target], message: DeliveryMessage, key: str
    ) -> Outcome | None:
        """Check limits, recipient and expiry again after a wait. Returns None if the send may continue.

        If the user has changed, the message is retried from the start.
        """
        # Limits count a message only once. The contact is read last, because they may wait for Redis.
        limited = await self._check_limits(prepared, message, Trace(), at=now(), counts=True)
        stored = await self.lookups.get_contact(message)
        contact = stored
        if isinstance(stored, Contact) and message.address:
            contact = await self.lookups.get_addressed_contact(message, stored)
        if not isinstance(contact, Contact):
            return contact if isinstance(contact, Retry) else _USER_CHANGED
        is_outdated = isinstance(stored, Contact) and digests.has_outdated_address(message, stored)
        contact = _with_guest_name(contact, message)
        if is_outdated or _narrow_to_target(contact, key) != _narrow_to_target(prepared.contact, key):
            return _USER_CHANGED
        return Expired() if message.expires_at and message.expires_at <= now() else limited

    async def release_frequency_caps(self, message: DeliveryMessage, contact: Contact | None = None) -> None:
        """Stop counting an unsent message towards the frequency caps. Its next attempt is checked again.

        With the `contact`, users without caps cost no call to Redis.
        """
        if contact is None or contact.preferences.frequency_caps:
            user_id = message.user_id if contact is None else contact.user_id
            channel = self.channel.name
            await self.caps.release(user_id, channel, message.notification_id, sandbox=message.sandbox)

    async def preview_content(self, message: DeliveryMessage) -> NotificationContent | Failed | Retry:
        """Render a message for display, whether or not it may be sent. Its links act for no real user."""
        found = await self._look_up_inputs(message, Trace())
        if not isinstance(found, tuple):
            return found
        contact, template, category = found
        sender = consent.sender_of(message, category).id
        added = await self._renderer.collect_variables(
            template, message, contact, category, sender, inert=True
        )
        if isinstance(added, Retry):
            return added
        content = await self._renderer.render(template, message, contact, added)
        if isinstance(content, (Failed, Retry)):
            return content
        link = None if category.required else added.links["unsubscribe_url"]
        targets = self.channel.targets(contact)
        outbound = OutboundMessage(message, contact, targets[0][1], content, link) if targets else None
        return self.channel.preview(template, content, outbound)

    async def _look_up_inputs(
        self,
        message: DeliveryMessage,
        trace: Trace,
        given: Contact | None = None,
        looked_up: Contact | Failed | Retry | None = None,
    ) -> tuple[Contact, CompiledTemplate, Category] | Failed | Retry:
        """Look up the contact, template and category of a message, and note them in the trace."""
        # The template is nearly always cached, so waiting for both at the same time would cost more than it
        # saves.
        contact = looked_up or await self.lookups.get_contact(message)
        if given is not None and not isinstance(contact, Retry):
            contact = given  # the categories came with the contact
        elif message.address and isinstance(contact, Contact):
            contact = await self.lookups.get_addressed_contact(message, contact)
        if isinstance(contact, Failed) and contact.reason is Reason.UNKNOWN_USER:
            trace.recipient = RecordedRecipient()  # the user may be erased, so events must name no address
        if not isinstance(contact, Contact):
            return _trace_outcome(trace, Step.CONTACT, contact)
        trace.note(Step.CONTACT, Verdict.PASSED)
        address = CHANNELS[message.channel].address_of(contact)
        trace.recipient = RecordedRecipient(address=address, external_id=contact.external_id)
        template = await self.lookups.get_template(message)
        if not isinstance(template, CompiledTemplate):
            return _trace_outcome(trace, Step.TEMPLATE, template)
        if message.content is None:
            trace.note(Step.TEMPLATE, Verdict.PASSED, describe_template(template.id, template.version))
        else:
            trace.note(Step.TEMPLATE, Verdict.SKIPPED, "the content came with the request")
        category = await self.lookups.get_category(template.category)
        if isinstance(category, Retry):
            return category
        sender = consent.sender_of(message, category).id
        channel = self.channel
        trace.labels = ResultLabels(
            0, category.id, sender, channel.mailbox_provider(contact), channel.country(contact)
        )
        return _with_guest_name(contact, message), template, category

    def _skip_unreachable_channel(
        self, message: DeliveryMessage, contact: Contact, trace: Trace
    ) -> Outcome | None:
        """Suppress the message, without a dead letter, if its template chose a channel that the user lacks.

        If the user has no address on any of the channels, the first one fails, so that this is noticed.
        """
        reached = [one for one in message.template_channels if CHANNELS[one].reaches(contact)]
        channel = self.channel.name
        if channel in reached or (not reached and channel is message.template_channels[0]):
            return None
        missing = self._no_target_failure(())
        text = f"{missing.detail}, so this channel of the template is skipped"
        return _trace_outcome(trace, Step.ADDRESS, Suppressed(missing.reason, text))

    async def _compose_sends(
        self,
        message: DeliveryMessage,
        contact: Contact,
        template: CompiledTemplate,
        category: Category,
        trace: Trace,
    ) -> PreparedSends[Content, Target] | Failed | Retry | Suppressed:
        """Render the content, load its files, and build an outbound message for each address or device."""
        sender = consent.sender_of(message, category)
        if sender.refusal:
            return _trace_outcome(trace, Step.RENDER, Failed(Reason.SENDER_NOT_ALLOWED, sender.refusal))
        added = await self._renderer.collect_variables(
            template, message, contact, category, sender.id, inert=message.sandbox
        )
        if isinstance(added, Retry):
            return _trace_outcome(trace, Step.RENDER, added)
        with span("render"):
            content = await self._renderer.render(template, message, contact, added)
            if not isinstance(content, (Failed, Retry)):
                content = await self.channel.load_files(message, content)
        if isinstance(content, UnsendableContent) and message.is_digest and message.of_events:
            text = f"Its events are sent singly. {content.detail}"
            return _trace_outcome(trace, Step.RENDER, digests.replacement_outcome(text))
        if isinstance(content, (Failed, Retry)):
            return _trace_outcome(trace, Step.RENDER, content)
        trace.note(Step.RENDER, Verdict.PASSED, self.channel.render_detail(content))
        if trace.labels:
            parts = self.channel.parts(content)
            if parts:
                trace.labels = msgspec.structs.replace(trace.labels, parts=parts)
        # Secrets are hidden before rendering, which can change them.
        shown = (
            await self._renderer.render(template, hidden(message), contact, added)
            if message.secrets
            else content
        )
        trace.note(Step.SUBJECT, Verdict.PASSED, self._subject_for_lists(shown))
        link = None if category.required else added.links["unsubscribe_url"]
        is_large = self.channel.has_large_files(content)
        outbound_messages = {
            key: self.channel.with_copies(
                OutboundMessage(
                    message, contact, target, content, link, is_large=is_large, is_required=category.required
                )
            )
            for key, target in self.channel.targets(contact)
        }
        left_out = self.channel.unreachable_targets(contact)
        reasons = list(dict.fromkeys(left_out.values())) if left_out else ()
        for one in reasons:
            trace.note(Step.ADDRESS, Verdict.SKIPPED, one.detail)
        if not outbound_messages:
            return _trace_outcome(trace, Step.ADDRESS, self._no_target_failure(reasons))
        count = len(outbound_messages)
        trace.note(Step.ADDRESS, Verdict.PASSED, f"{count} devices" if count > 1 else None)
        policy = self.channel.when_ambiguous(template, content)
        is_hidden = shows_nothing(message, template, contact)
        return PreparedSends(contact, outbound_messages, policy, left_out, category, is_hidden)

    def _subject_for_lists(self, shown: Content | Failed | Retry) -> str | None:
        """The shortened subject or title that lists of notifications show, with its links disabled."""
        text = None if isinstance(shown, (Failed, Retry)) else self.channel.subject(shown)
        return with_inert_links(text)[:MAX_OF_SUBJECT] if text else None

    def _no_target_failure(self, left_out: Sequence[Failed]) -> Failed:
        """The failure for a user without an address or device that a provider can reach."""
        if not left_out:
            reason = self.channel.no_target
            kind = CHANNELS[self.channel.name].address
            hint = ", or only suppressed ones" if kind and not kind.is_single else ""
            return Failed(reason, f"The user has {reason.replace('_', ' ')}{hint}")
        providers = {one.provider for one in left_out}
        detail = "; ".join(one.detail for one in left_out)
        return Failed(left_out[0].reason, detail, providers.pop() if len(providers) == 1 else None)

    async def _check_limits(
        self,
        prepared: PreparedSends[Content, Target],
        message: DeliveryMessage,
        trace: Trace,
        *,
        at: datetime,
        counts: bool,
    ) -> Suppressed | Retry | None:
        """Check the user's frequency caps and the channel's limits. Returns None if none is exceeded.

        With `counts`, the message also counts towards them.
        """
        contact = prepared.contact
        category = prepared.category
        cap = Verdict.SKIPPED
        limited = None
        exemption = SHOWS_NOTHING if prepared.shows_nothing else None
        if category.required:
            exemption = consent.REQUIRED
        if contact.preferences.frequency_caps and not exemption:
            cap = await self._check_frequency_caps(message, contact, at=at, counts=False)
        if cap is not Verdict.STOPPED:
            limited = await self.channel.check_limits(prepared.outbound_messages, at, counts=counts)
        if counts and cap is Verdict.PASSED and limited is None:
            cap = await self._check_frequency_caps(message, contact, at=at, counts=True)
        trace.note(Step.FREQUENCY_CAP, cap, exemption or _CAP_DETAILS.get(cap))
        if cap is Verdict.STOPPED:
            text = "The user has received as many notifications as their frequency cap allows"
            return Suppressed(Reason.FREQUENCY_CAPPED, text)
        return None if limited is None else _trace_outcome(trace, Step.LIMITS, limited)

    async def _check_frequency_caps(
        self, message: DeliveryMessage, contact: Contact, *, at: datetime, counts: bool
    ) -> Verdict:
        """Whether the user's frequency caps allow the message."""
        user_id = contact.user_id
        channel = self.channel.name
        caps = contact.preferences.frequency_caps
        return await self.caps.check(
            user_id, channel, message.notification_id, caps, at=at, counts=counts, sandbox=message.sandbox
        )


def _with_guest_name(contact: Contact, message: DeliveryMessage) -> Contact:
    """Several people may write to one guest, or share its mailbox. So each message keeps its own name."""
    return msgspec.structs.replace(contact, name=message.guest_name) if message.guest_name else contact


def _has_expired(message: DeliveryMessage, at: datetime, trace: Trace) -> bool:
    if message.expires_at is None or message.expires_at > at:
        return False
    trace.note(Step.EXPIRY, Verdict.STOPPED, f"at {format_time(message.expires_at)}")
    return True


def _apply_template_expiry(
    message: DeliveryMessage, template: CompiledTemplate, at: datetime, trace: Trace
) -> tuple[DeliveryMessage, Outcome | None]:
    """The message with its template's expiry, if the gateway left that to the worker; and why it ends."""
    try:
        message = with_pending_expiry(message, template.expires_after)
    except UnusableExpiry as error:
        name = template.expires_after.variable if template.expires_after else None
        text = f"The variable `{name}` is the expiry of the template. It {error}"
        return message, _trace_outcome(trace, Step.EXPIRY, Failed(Reason.RENDER_FAILED, text))
    return message, Expired() if _has_expired(message, at, trace) else None


def _trace_outcome[StopOutcome: Failed | Retry | Suppressed](
    trace: Trace, step: Step, outcome: StopOutcome
) -> StopOutcome:
    """Add an outcome to the trace and return it. Its detail is left out, because it may quote a variable."""
    verdict = Verdict.WAITS if isinstance(outcome, Retry) else Verdict.STOPPED
    trace.note(step, verdict, outcome.reason)
    return outcome


def _narrow_to_target(contact: Contact, key: str) -> Contact:
    """Copy a contact, keeping only the device or chat destination that the send `key` goes to.

    Comparing such copies shows whether the user has changed while the send waited. Other devices must not
    count, because other sends of the same message may have removed them. Nor does the security try,
    which the send's reservation checks.
    """
    # The key of a repeated push continues after the id.
    tokens = [one for one in contact.tokens if key.startswith(str(one.id))]
    destinations = [one for one in contact.destinations if key.startswith(str(one.id))]
    entries = [
        msgspec.structs.replace(one, tried_by=None, next_try_at=None)
        for one in contact.email_suppressions or ()
    ]
    return msgspec.structs.replace(
        contact, tokens=tokens, destinations=destinations, email_suppressions=entries
    )
