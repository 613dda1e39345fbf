"""The common part of all chat providers: one request for each message, to an address that is a secret."""

import re
from abc import abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import ClassVar
from urllib.parse import unquote, urlsplit

import msgspec
from multidict import CIMultiDict

import tidings
from tidings.chat.providers.texts import FIELD, Draft
from tidings.chat.targets import OpenDestination, Pace
from tidings.contracts.chat import RenderedChat
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import BeforeBody, OutboundMessage, ProbeResult, Provider
from tidings.delivery.outcome import MAX_WAIT_SECONDS, Evidence, ProviderAccepted, ProviderResponse, Refused
from tidings.delivery.providers.http import (
    JSON,
    MAX_DETAIL_CHARS,
    MAX_REPLY_BYTES,
    AcceptedMessage,
    ApiReply,
    RejectedMessage,
)
from tidings.delivery.providers.statuses import owner_of_status, requested_delay
from tidings.kit.ids import now
from tidings.kit.security.outbound import ForbiddenAddress, NotConnected, Outbound, TooLarge, Unreachable

OutboundChat = OutboundMessage[RenderedChat, OpenDestination]
Verdict = AcceptedMessage | RejectedMessage | None
"""The meaning of a response. None means that its status decides."""

_USER_AGENT = f"tidings/{tidings.__version__}"
_WORD = re.compile(r"[a-zA-Z0-9]+")
_URL = re.compile(r"https?(?::|%3A)\S+", re.IGNORECASE)
_ORIGIN = re.compile(r"^[^/]*//([^/?#]*@)?[^/?#]*")
_SHORTEST_PIECE = 4
_LONGEST_PIECE = 8
_NOT_KEPT = "The text is not kept, because it could quote a secret of the message"


@dataclass(frozen=True, slots=True, repr=False)
class ChatRequest:
    """A request to a chat service. Its `secrets` are removed from the texts of its response."""

    url: str
    headers: Mapping[str, str]
    body: bytes
    secrets: tuple[str, ...] = ()
    method: str = "POST"


class ChatProvider(Provider[RenderedChat, OpenDestination]):
    """A chat service. Subclasses write the request and interpret the response.

    Its `name` is the `provider` with which destinations are registered. An error only concerns its
    destination: anyone can register an address that always fails.
    """

    has_shared_server = False
    needs_https = True
    """Whether only the servers in `TIDINGS_CHAT_HOSTS` can use `http://`."""
    documented: ClassVar[frozenset[str]] = frozenset()
    """The service's fixed codes and texts of errors. For a message with secrets, nothing else is kept."""

    def __init__(self, outbound: Outbound, seconds: float) -> None:
        self._outbound = outbound
        self._seconds = seconds

    @abstractmethod
    def paces(self, target: OpenDestination, /) -> list[Pace]:
        """The limits of this destination, which all apply."""

    @abstractmethod
    def _write_request(self, draft: Draft, outbound: OutboundChat, /) -> ChatRequest | Refused:
        """The request that sends the message, or the reason why there is none."""

    @abstractmethod
    def _read_outcome(self, reply: ApiReply, request: ChatRequest, outbound: OutboundChat, /) -> Verdict:
        """The meaning of the response to this request."""

    def _rejects_button(self, _reply: ApiReply, /) -> bool:
        """Whether the service would accept the message with its links as text."""
        return False

    async def _new_address(self, _reply: ApiReply, _outbound: OutboundChat, /) -> OutboundChat | None:
        """The same message for the address to which its destination has moved, if the response names one."""
        return None

    def can_reach(self, target: OpenDestination) -> bool:
        return target.provider == self.name

    def fits(self, outbound: OutboundChat) -> bool:
        """Only the main texts count: the body and the `fields`, or the title of a message without them."""
        self._write_request(draft := Draft(outbound.content), outbound)
        main = "body" if draft.body.strip() or draft.facts else "title"
        return not any(f"the {part} was shortened" in draft.changes for part in (main, FIELD))

    async def probe(self) -> ProbeResult | Refused:
        """Always succeed: the address of each destination is its own credential."""
        return ProbeResult("It needs no credentials: each destination has its own URL")

    async def send(self, outbound: OutboundChat, before_body: BeforeBody) -> ProviderResponse:
        draft = Draft(outbound.content)
        request = self._write_request(draft, outbound)
        if isinstance(request, Refused):
            return _name_destination(outbound.target, request)
        await before_body()
        reply = await self._send_request(request)
        if isinstance(reply, ApiReply) and (moved := await self._new_address(reply, outbound)):
            outbound = moved
            draft.changes["the chat has moved to a new id"] = None
            reply = await self._post_again(draft, outbound)
        if isinstance(reply, ApiReply) and self._rejects_button(reply):
            draft = Draft(outbound.content, with_buttons=False)
            draft.changes["a link was rejected, so all links were sent as text"] = None
            reply = await self._post_again(draft, outbound)
        target = outbound.target
        if isinstance(reply, Refused):
            return _name_destination(target, reply)
        has_secrets = bool(outbound.message.secrets)
        verdict = self._read_outcome(reply, request, outbound)
        if not isinstance(verdict, AcceptedMessage):
            refused = self._build_refusal(reply, verdict, *request.secrets, has_secrets=has_secrets)
            return _name_destination(target, refused)
        detail = "; ".join([f"{target.shown}: HTTP {reply.status}{verdict.detail}", *draft.changes])
        ref = redact_text(verdict.ref, *request.secrets) if verdict.ref and not has_secrets else None
        return ProviderAccepted(provider=self.name, provider_ref=ref, detail=detail, at=now())

    async def _post_again(self, draft: Draft, outbound: OutboundChat) -> ApiReply | Refused:
        request = self._write_request(draft, outbound)
        return request if isinstance(request, Refused) else await self._send_request(request)

    async def _send_request(self, request: ChatRequest) -> ApiReply | Refused:
        headers = CIMultiDict(request.headers)
        headers.setdefault("User-Agent", _USER_AGENT)
        try:
            fetched = await self._outbound.request(
                request.method,
                request.url,
                headers=headers,
                body=request.body or None,
                limit_bytes=MAX_REPLY_BYTES,
                seconds=self._seconds,
                needs_https=self.needs_https,
            )
        except TooLarge:  # only raised for a success: the body of an error is cut
            return ApiReply(HTTPStatus.OK, {}, b"<too large to be read>")  # it counts as a web page
        except ForbiddenAddress as error:
            detail = f"{error}. An operator can allow a host in TIDINGS_CHAT_HOSTS"
            return self._refuse_without_response(ErrorOwner.RECIPIENT, detail)
        except NotConnected as error:
            return self._refuse_without_response(ErrorOwner.OUTAGE, str(error))
        except Unreachable as error:
            return self._refuse_without_response(ErrorOwner.AMBIGUOUS, str(error))
        return ApiReply(fetched.status, fetched.headers, fetched.body)

    def _refuse_without_response(self, owner: ErrorOwner, detail: str) -> Refused:
        return Refused(self.name, owner, detail, evidence=Evidence.RECIPIENT)

    def _build_refusal(
        self, reply: ApiReply, verdict: RejectedMessage | None, *secrets: str, has_secrets: bool = False
    ) -> Refused:
        verdict = verdict or rejection(owner_of_status(reply.status), reply.text)
        if HTTPStatus.MULTIPLE_CHOICES <= reply.status < HTTPStatus.BAD_REQUEST:
            words = "Redirects are not followed"
        elif has_secrets:
            words = self._keep_fixed_words(verdict)
        else:
            words = redact_text(verdict.detail, *secrets)
        return Refused(
            self.name,
            verdict.owner,
            f"HTTP {reply.status}: {words}",
            retry_after=verdict.wait or requested_delay(reply.headers, verdict.owner),
            dead=verdict.dead,
            evidence=verdict.evidence or Evidence.PROVIDER,
        )

    def _keep_fixed_words(self, rejected: RejectedMessage) -> str:
        """A server may quote the request, in which secrets are escaped and shortened beyond recognition."""
        return max((one for one in self.documented if one in rejected.detail), key=len, default=_NOT_KEPT)


class JsonChatProvider(ChatProvider):
    """A chat service to which we post JSON."""

    @abstractmethod
    def _build_payload(self, draft: Draft, outbound: OutboundChat, /) -> object:
        """The body of the request, as JSON."""

    @abstractmethod
    def _interpret_reply(self, reply: ApiReply, url: str, /) -> Verdict:
        """The meaning of a response from this URL."""

    def _build_url(self, target: OpenDestination, /) -> str:
        return target.address

    def _build_headers(self, _outbound: OutboundChat, _body: bytes, /) -> Mapping[str, str]:
        return {}

    def _write_request(self, draft: Draft, outbound: OutboundChat) -> ChatRequest:
        url = self._build_url(outbound.target)
        body = msgspec.json.encode(self._build_payload(draft, outbound))
        headers = {**JSON, **self._build_headers(outbound, body)}
        return ChatRequest(url, headers, body, (url, outbound.target.secret or ""))

    def _read_outcome(self, reply: ApiReply, request: ChatRequest, _outbound: OutboundChat) -> Verdict:
        return self._interpret_reply(reply, request.url)


def is_success(reply: ApiReply) -> bool:
    """Whether the status is 2xx."""
    return HTTPStatus.OK <= reply.status < HTTPStatus.MULTIPLE_CHOICES


def rejection(owner: ErrorOwner, words: str, wait: float | None = None) -> RejectedMessage:
    """An error of one destination, which stays stored."""
    wait = min(wait, MAX_WAIT_SECONDS) if wait and wait > 0 else None
    return RejectedMessage(owner, words, wait, evidence=Evidence.RECIPIENT)


def gone(words: str) -> RejectedMessage:
    """The service says in its documented way that the destination no longer exists."""
    return RejectedMessage(ErrorOwner.RECIPIENT, words, dead=True, evidence=Evidence.RECIPIENT)


def _name_destination(target: OpenDestination, refused: Refused) -> Refused:
    """The rejection with its destination, unless it concerns all of them."""
    if refused.provider_wide:
        return refused
    detail = refused.detail
    if target.shown.startswith("…") and (host := urlsplit(target.address).hostname):  # the host is the secret
        detail = detail.replace(host, target.shown)
    return replace(refused, detail=f"{target.shown}: {detail}")


def redact_text(text: str, *secrets: str) -> str:
    """A server's text on one line, without URLs and without words that contain a piece of a secret.

    Error pages quote a path encoded, in parts or cut off, so replacing the whole secret is not enough.
    """
    hidden = " ".join(_ORIGIN.sub(r"\1", secret) for secret in secrets)
    pieces = {
        word[start : start + _LONGEST_PIECE]
        for word in _WORD.findall(f"{hidden} {unquote(hidden)}")
        if len(word) >= _SHORTEST_PIECE
        for start in range(max(len(word) - _LONGEST_PIECE, 0) + 1)
    }
    line = "".join(one if one.isprintable() else " " for one in text[: 2 * MAX_DETAIL_CHARS])
    line = _URL.sub("***", line)
    for secret in filter(None, secrets):  # its words may be too short for the pieces
        line = line.replace(secret, "***")
    line = _WORD.sub(lambda word: "***" if any(piece in word[0] for piece in pieces) else word[0], line)
    return line[:MAX_DETAIL_CHARS]
