"""Faults on request: what fails, how often, and for which recipients."""

import random
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Sequence
from email.parser import BytesHeaderParser
from time import monotonic
from typing import Annotated, Any, Literal

import msgspec
from msgspec import Meta

Status = Annotated[int, Meta(ge=400, le=599, description="respond with this and the provider's own body")]


class BaseFault(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, omit_defaults=True):
    """The recipients and the frequency of a fault, and the effects that every server can have."""

    rate: Annotated[
        float, Meta(ge=0, le=1, description="share of the matching messages that have the fault")
    ] = 1.0
    times: Annotated[int, Meta(ge=1, description="number of messages that have the fault")] | None = None
    above_per_second: (
        Annotated[int, Meta(ge=1, description="only if so many requests have passed in the last second")]
        | None
    ) = None
    latency_s: Annotated[float, Meta(ge=0, le=600, description="seconds to wait before the response")] = 0.0
    drop_connection: Annotated[
        bool, Meta(description="close the connection without a response; the message is not accepted")
    ] = False
    drop_response: Annotated[
        bool, Meta(description="accept the message, then close the connection without a response")
    ] = False
    match: (
        Annotated[str, Meta(min_length=1, description="only if a recipient or token contains this")] | None
    ) = None
    sender: (
        Annotated[str, Meta(min_length=1, description="only if the From of an email contains this")] | None
    ) = None

    def check_effects(self, refusal: str, refuses: object, *, others: bool = False) -> None:
        """Reject a fault without an effect, or with two that exclude each other.

        `refuses` is the value of the field `refusal`. `others` says whether there is another effect.

        Raises:
            ValueError: the message names the fields.
        """
        drops = {"drop_connection": self.drop_connection, "drop_response": self.drop_response}
        effects = [name for name, present in {refusal: refuses is not None, **drops}.items() if present]
        if len(effects) > 1:
            raise ValueError(f"`{effects[0]}` and `{effects[1]}` exclude each other")
        if not effects and not self.latency_s and not others:
            raise ValueError(
                f"Name an effect: `{refusal}`, `latency_s`, `drop_connection` or `drop_response`"
            )


class ApiFault(BaseFault, frozen=True, kw_only=True):
    """A fault of a provider's HTTP API.

    A slow response is sent byte by byte, starting with its status line. So the client never waits long for
    the next data.
    """

    status: Status | None = None
    retry_after: Annotated[int, Meta(ge=0, description="seconds in the header Retry-After")] | None = None
    bad_gateway: Annotated[bool, Meta(description="accept the message, then respond with a proxy's 502")] = (
        False
    )
    malformed_answer: Annotated[
        bool, Meta(description="accept the message, then respond with broken JSON")
    ] = False
    slow_answer_s: Annotated[
        float,
        Meta(ge=0, le=600, description="accept the message, then respond byte by byte for so many seconds"),
    ] = 0.0

    @property
    def has_other_effects(self) -> bool:
        """Whether there is an effect other than those of every server."""
        return self.bad_gateway or self.malformed_answer or bool(self.slow_answer_s)

    @property
    def refusal(self) -> int | None:
        """The status with which the message is rejected."""
        return self.status

    def __post_init__(self) -> None:
        self.check_effects("status", self.status, others=self.has_other_effects)
        if self.retry_after is not None and self.status is None:
            raise ValueError("`retry_after` needs `status`")
        lost = self.status is not None or self.drop_connection or self.drop_response
        if self.bad_gateway and (lost or self.refusal or self.malformed_answer or self.slow_answer_s):
            raise ValueError("`bad_gateway` excludes every other change to the response")
        if lost and (self.malformed_answer or self.slow_answer_s):
            raise ValueError("`malformed_answer` and `slow_answer_s` need a response that accepts the email")


class CodedFault(ApiFault, frozen=True, kw_only=True):
    """A fault with a provider's own code in `error`, which needs the matching status."""

    error: object = None

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.error is not None and self.status is None:
            raise ValueError("`error` needs `status`")


class SmsFault(ApiFault, frozen=True, kw_only=True):
    """A fault of an API for text messages.

    `lost`: the response says that the message was accepted, but it arrives nowhere and has no reports.
    `reports`: the delivery reports arrive before the response, twice, or never.
    """

    lost: Annotated[bool, Meta(description="respond as usual, but send nothing")] = False
    reports: (
        Annotated[Literal["early", "twice", "never"], Meta(description="how delivery reports arrive")] | None
    ) = None

    @property
    def has_other_effects(self) -> bool:
        """Whether there is an effect other than those of every server."""
        return super().has_other_effects or self.lost or bool(self.reports or self.refusal)

    def __post_init__(self) -> None:
        super().__post_init__()
        if (self.refusal is not None or self.drop_connection) and (self.lost or self.reports):
            raise ValueError("`lost` and `reports` need a response that accepts the text message")
        if self.lost and self.reports:
            raise ValueError("`lost` and `reports` exclude each other, because a lost message has no reports")


class Faults:
    """The active faults. Each time, only the first matching fault that occurs has an effect."""

    def __init__(self) -> None:
        self._faults: dict[str, BaseFault] = {}
        self._fired: Counter[str] = Counter()
        self._passed_at: defaultdict[str, deque[float]] = defaultdict(deque)

    def replace(self, faults: Sequence[BaseFault]) -> None:
        """Replace all faults with these, and reset the counts."""
        # Names in a path contain no slash, so these never collide with them.
        self._faults = {f"/{place}": fault for place, fault in enumerate(faults)}
        self._fired.clear()
        self._passed_at.clear()

    def put(self, name: str, fault: BaseFault) -> None:
        """Add a fault after the others, or replace the one of this name. Only its own count is reset."""
        self._faults[name] = fault
        del self._fired[name]
        self._passed_at.pop(name, None)

    def remove(self, name: str) -> None:
        """Remove the fault of this name, if there is one."""
        self._faults.pop(name, None)
        del self._fired[name]
        self._passed_at.pop(name, None)

    def report(self) -> list[tuple[Any, int]]:
        """Every active fault, including used-up ones, and how often it has occurred."""
        return [(fault, self._fired[name]) for name, fault in self._faults.items()]

    def strike[F: BaseFault](
        self,
        kind: type[F],
        subjects: Sequence[str],
        fits: Callable[[F], bool] = lambda _: True,
        *,
        emails: Sequence[bytes] = (),
    ) -> F | None:
        """The fault of this kind that occurs now, if any.

        Ignoring case, its `match` is compared with the `subjects`, and its `sender` with the `emails`' From.
        """
        for name, fault in self._faults.items():
            if not isinstance(fault, kind) or not fits(fault):
                continue
            if fault.times is not None and self._fired[name] >= fault.times:
                continue
            if fault.match and not any(fault.match.lower() in subject.lower() for subject in subjects):
                continue
            if fault.sender and not any(fault.sender.lower() in _sender_of(email) for email in emails):
                continue
            if fault.above_per_second and self._pass_within_limit(name, fault.above_per_second):
                continue
            if random.random() < fault.rate:  # noqa: S311 - chance, not secrecy
                self._fired[name] += 1
                return fault
        return None

    def _pass_within_limit(self, name: str, limit: int) -> bool:
        """Count a request, unless `limit` others have passed this fault in the last second."""
        passed_at = self._passed_at[name]
        while passed_at and passed_at[0] <= monotonic() - 1:
            passed_at.popleft()
        if len(passed_at) >= limit:
            return False
        passed_at.append(monotonic())
        return True


def _sender_of(email: bytes) -> str:
    return str(BytesHeaderParser().parsebytes(email)["From"] or "").lower()
