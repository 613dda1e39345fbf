"""The common part of HTTP providers that accept several messages in one request.

A batch's idempotency key is random and not stored. To repeat the batch, another worker would need the same
bytes, including the emails of users who have opted out since.
"""

import asyncio
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, replace
from http import HTTPStatus
from time import monotonic
from typing import Any, ClassVar, Final

import structlog

from tidings.contracts.codes import ErrorOwner, Priority
from tidings.contracts.texts import without_quoted_text
from tidings.delivery.channel import OutboundMessage, RecordAndClaim, Send
from tidings.delivery.outcome import Evidence, ProviderResponse, Refused, still_unknown
from tidings.delivery.providers.http import ApiReply, ApiRequest, HttpProvider, RejectedMessage
from tidings.delivery.providers.statuses import requested_delay
from tidings.kit.telemetry.logs import mask_address

MAX_MESSAGES: Final = 100
MAX_BYTES: Final = 10 * 1024 * 1024
"""The size of a batch. Providers accept more, but a request has to be sent within its time limit."""
REPEAT_SECONDS: Final = 600.0
"""How long a batch with an unknown outcome is repeated. No later attempt has the same key.

The worker holds its messages meanwhile, and RabbitMQ takes them back after 30 minutes."""
LONGEST_DELAY: Final = 15.0
"""The wait between repetitions grows to this many seconds, unless the provider asks for more."""

log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class _BatchMember:
    """One message of a batch request: its send, and its JSON body."""

    send: Send[Any, Any]
    body: bytes


class BatchProvider[Content, Target](HttpProvider[Content, Target]):
    """Base class for HTTP providers that accept several messages in one request, as a JSON array.

    Subclasses build that request and split its response. If the provider supports idempotency keys
    (`idempotent`), each batch gets a new key.
    """

    max_reply_bytes: ClassVar[int] = 1024 * 1024
    _batches: bool
    """Whether the providers file turns batches on."""

    @abstractmethod
    def _batch_request(self, body: bytes) -> ApiRequest:
        """Build the HTTP request for a batch, whose `body` is a JSON array of messages."""

    @abstractmethod
    def _split_reply(self, reply: ApiReply) -> Sequence[ApiReply]:
        """Split a batch's response into one for each message, in order. Empty if it cannot be read."""

    def batch_size(self, outbound: OutboundMessage[Content, Target], /) -> int:
        return MAX_MESSAGES if self._batches and outbound.message.priority is Priority.BULK else 1

    async def send_all(
        self, sends: Sequence[Send[Content, Target]], record_and_claim: RecordAndClaim
    ) -> None:
        members = []
        for send in sends:
            if send.in_batch and (body := await self._build_body(send.outbound)):
                members.append(_BatchMember(send, body))
            else:
                send.in_batch = False
        work = [super().send_all([send for send in sends if not send.in_batch], record_and_claim)]
        work += [
            self._send_batch(one, record_and_claim, has_slot=not at)
            for at, one in enumerate(_pack_batches(members))
        ]
        for error in await asyncio.gather(*work, return_exceptions=True):
            if error is not None:
                raise error

    async def _build_body(self, outbound: OutboundMessage[Content, Target]) -> bytes | None:
        """Build the JSON body that would send this message alone; None if it cannot be built."""
        try:
            request = await self._build_request(outbound)
        except Exception:  # noqa: BLE001 - it is raised again when the message goes alone, and stops no other
            return None
        return None if isinstance(request, Refused) else request.body

    async def _send_batch(
        self, batch: Sequence[_BatchMember], record_and_claim: RecordAndClaim, *, has_slot: bool
    ) -> None:
        """Claim the right to send a batch's messages, send them in one request, and record the responses.

        `has_slot`: the request is already counted against the provider's rate limit, which is only true for
        the first of several batches. Otherwise this waits for the rate limit first.
        """
        first = batch[0].send
        if not has_slot:
            await first.pace()
        if len(batch) == 1:
            first.in_batch = False  # alone, it is protected by its own key
            await super().send_all([first], record_and_claim)
            return
        allowed = await record_and_claim((), [member.send for member in batch])
        batch = [member for member, is_allowed in zip(batch, allowed, strict=True) if is_allowed]
        if not batch:
            return
        sends = [member.send for member in batch]
        request = self._batch_request(b"[%b]" % b",".join(member.body for member in batch))
        result = await self._post_batch(request, sends)
        if self.idempotent and isinstance(result, Refused) and result.owner is ErrorOwner.AMBIGUOUS:
            result = await self._repeat_batch(request, sends, result)
        responses = _refusal_for_each(result, sends) if isinstance(result, Refused) else result
        await record_and_claim(list(zip(sends, responses, strict=True)), ())

    async def _repeat_batch(
        self, request: ApiRequest, sends: Sequence[Send[Content, Target]], lost: Refused
    ) -> list[ProviderResponse] | Refused:
        """Retry a batch request whose response was `lost`, with the same idempotency key and a backoff.

        The outcome stays unknown unless a response contains a result for each message.
        """
        ends_at = monotonic() + min(REPEAT_SECONDS, *(send.retry_window for send in sends))
        unknown = lost
        delay = 0.0
        while monotonic() + (wait := max(delay, unknown.retry_after or 0)) < ends_at:
            log.warning("batch_repeated", provider=self.name, messages=len(sends), after_seconds=wait)
            # Otherwise batch after batch would end in doubt, and hold its messages for the whole time.
            sends[0].note_failure(_refusal_for_each(unknown, sends)[0])
            await asyncio.sleep(wait)
            await sends[0].pace()
            for send in sends:
                send.begin()
            again = await self._post_batch(request, sends)
            if not isinstance(again, Refused):
                return again
            unknown = still_unknown(lost, again)
            delay = min(2 * delay + 1, LONGEST_DELAY)
        return unknown

    async def _post_batch(
        self, request: ApiRequest, sends: Sequence[Send[Content, Target]]
    ) -> list[ProviderResponse] | Refused:
        """Post a batch request. Returns a response for each send, or the error of the whole request.

        Errors that the batching may have caused are marked, so that their messages are sent again alone.
        """
        reply = await self._try_request(request)
        if isinstance(reply, Refused):
            return reply
        parts = self._split_reply(reply) if reply.status == HTTPStatus.OK else ()
        if len(parts) != len(sends):
            return self._batch_refusal(reply, sends[0].outbound)
        responses = [self._to_response(part, send.outbound) for part, send in zip(parts, sends, strict=True)]
        return [
            replace(one, of_batch=True)
            if isinstance(one, Refused) and one.owner is ErrorOwner.CONTENT
            else one
            for one in responses
        ]

    def _batch_refusal(self, reply: ApiReply, outbound: OutboundMessage[Content, Target]) -> Refused:
        """Interpret a response that lacks a result for each message as an error of the whole batch."""
        response = self._to_response(reply, outbound)
        if not isinstance(response, Refused) or response.owner is ErrorOwner.AMBIGUOUS:
            detail = f"HTTP {reply.status} without a result for each email"
            return Refused(
                self.name, ErrorOwner.AMBIGUOUS, detail, requested_delay(reply.headers, ErrorOwner.OUTAGE)
            )
        # The provider, or a proxy in front of it, may have failed after the messages were accepted.
        if reply.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            return replace(response, owner=ErrorOwner.AMBIGUOUS, evidence=Evidence.PROVIDER)
        if response.owner is ErrorOwner.OUTAGE:
            return replace(response, evidence=Evidence.PROVIDER)
        of_one = not response.provider_wide or response.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}
        return replace(response, of_batch=of_one)

    def _refusal_from_reply(self, reply: ApiReply, verdict: RejectedMessage | None) -> Refused:
        """Convert a provider's HTTP error response to a `Refused` result.

        After a 5xx, a provider that supports idempotency keys may have accepted the message anyway. The
        result says so, because the retry must then reuse its key to avoid a duplicate, and so cannot join a
        batch.
        """
        in_doubt = self.idempotent and reply.status >= HTTPStatus.INTERNAL_SERVER_ERROR
        return replace(super()._refusal_from_reply(reply, verdict), may_have_arrived=in_doubt)


def _refusal_for_each(error: Refused, sends: Sequence[Send[Any, Any]]) -> list[Refused]:
    """Copy the error of a batch request for each of its messages, with all texts and addresses hidden."""
    detail = error.detail
    for send in sends:
        detail = without_quoted_text(detail, send.outbound.message)
    first = replace(error, detail=mask_address(detail))
    return [first, *[replace(first, is_echo=True)] * (len(sends) - 1)]


def _pack_batches(members: Sequence[_BatchMember]) -> list[list[_BatchMember]]:
    """Split messages into batches within the limits. Oversized messages go last, so they divide no batch."""
    batches: list[list[_BatchMember]] = []
    size = 0
    for member in sorted(members, key=lambda one: len(one.body) > MAX_BYTES):
        size += len(member.body)
        if not batches or len(batches[-1]) == MAX_MESSAGES or size > MAX_BYTES:
            batches.append([])
            size = len(member.body)
        batches[-1].append(member)
    return batches
