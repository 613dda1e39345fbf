"""Turns the end of an SMTP conversation into the provider's response."""

import re
from collections.abc import Sequence
from dataclasses import replace

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence, ProviderAccepted, Refused
from tidings.email.providers.smtp.errors import ConversationLost, ReplyRefused, SmtpError
from tidings.email.providers.smtp.evidence import find_evidence
from tidings.email.providers.smtp.mail import Envelope
from tidings.email.providers.smtp.replies import (
    Stage,
    blame_for,
    defers_recipient,
    names_dead_mailbox,
    wait_asked_for,
)
from tidings.email.providers.smtp.wire import SmtpReply
from tidings.kit.ids import now
from tidings.kit.telemetry.logs import mask_address

MAX_DETAIL_CHARS = 900

_CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f]+")


def accepted_response(
    provider: str, reply: SmtpReply, envelope: Envelope, replies: Sequence[SmtpReply]
) -> ProviderAccepted:
    """The response for an accepted body. `replies` are those to RCPT; the detail names rejected copies."""
    detail = str(reply)
    recipients = envelope.recipients
    deferred = []
    refused = []
    # Without copies, the only recipient was accepted.
    copies = zip(recipients[1:], replies[1:], strict=True) if len(recipients) > 1 else None
    if copies and (rejected := [(address, one) for address, one in copies if not one.positive]):
        left_out = ", ".join(f"{address} ({one})" for address, one in rejected)
        detail = mask_address(
            f"{detail}; {len(rejected)} of {len(recipients)} recipients left out: {left_out}"
        )
        deferred = [envelope.copies[to] for to, one in rejected if defers_recipient(one.code, one.text)]
        refused = [key for to, _ in rejected if (key := envelope.copies[to]) not in deferred]
    return ProviderAccepted(
        provider=provider,
        detail=to_detail(detail),
        at=now(),
        deferred=tuple(deferred),
        rejected=tuple(refused),
    )


def refusal_from_error(provider: str, error: SmtpError, recipients: Sequence[str] = ()) -> Refused:
    """The response for a conversation that ended early."""
    if isinstance(error, ConversationLost):
        owner = ErrorOwner.AMBIGUOUS if error.stage is Stage.BODY else ErrorOwner.OUTAGE
        # A relay may hang or disconnect while it checks one recipient.
        evidence = Evidence.UNCLEAR if error.stage in {Stage.RECIPIENT, Stage.DATA} else Evidence.PROVIDER
        return Refused(provider, owner, to_detail(error), evidence=evidence)
    if not isinstance(error, ReplyRefused):
        return Refused(provider, ErrorOwner.CREDENTIAL, to_detail(error))
    reply = error.reply
    stage = error.stage
    blame = blame_for(reply.code, reply.text, stage)
    final = blame.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}
    # A reply to the body is for all recipients together, so it may be about a copy.
    of_first = blame.owner is ErrorOwner.RECIPIENT and (stage is Stage.RECIPIENT or len(recipients) <= 1)
    return Refused(
        provider,
        blame.owner,
        to_detail(reply),
        retry_after=None if final else wait_asked_for(reply.code, reply.text),
        dead=of_first and names_dead_mailbox(reply.code, reply.text, next(iter(recipients), None), stage),
        evidence=find_evidence(reply, stage, blame, recipients),
        elsewhere=blame.elsewhere,
    )


def as_copy_refusal(refused: Refused) -> Refused:
    """The rejection of a copy that is sent alone. It blames neither the user's address nor the provider.

    The server accepted the email itself, and each retry must use up an attempt, so that the copy ends.
    """
    is_temporary = refused.owner in {ErrorOwner.OUTAGE, ErrorOwner.CREDENTIAL}
    return replace(
        refused,
        owner=ErrorOwner.THROTTLE if is_temporary else refused.owner,
        detail=mask_address(refused.detail),
        dead=False,
        evidence=Evidence.RECIPIENT,
    )


def to_detail(result: object) -> str:
    """A reply or an error as text that can be stored and reported."""
    text = str(result)
    return (text if text.isprintable() else _CONTROLS.sub(" ", text))[:MAX_DETAIL_CHARS]
