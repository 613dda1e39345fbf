"""Faults of APNs, and their effects before a request is checked."""

import asyncio
from typing import Annotated, Literal

from msgspec import Meta

from tidings.lab.simulator.faults import BaseFault, Status
from tidings.lab.simulator.providers.apns.connection import ConnectionEnd
from tidings.lab.simulator.providers.apns.request import ApnsRejection


class ApnsFault(BaseFault, frozen=True, kw_only=True, tag_field="provider", tag="apns"):
    """A fault of APNs. If a status has several reasons, `reason` is Apple's code.

    `goaway` closes the connection, as a server does that shuts down. `unprocessed` tells the client that no
    request was processed. `processed` says that this one was, and the push is accepted. In both cases, there
    is no response. `graceful` responds to all requests so far, and accepts no more.
    """

    status: Status | None = None
    reason: Annotated[str, Meta(pattern=r"^[A-Za-z]{1,60}$", examples=["ExpiredProviderToken"])] | None = None
    retry_after: Annotated[int, Meta(ge=0, description="seconds in the header Retry-After")] | None = None
    goaway: Literal["unprocessed", "processed", "graceful"] | None = None

    def __post_init__(self) -> None:
        self.check_effects("status", self.status, others=self.goaway is not None)
        if self.status is None and (self.reason is not None or self.retry_after is not None):
            raise ValueError("`reason` and `retry_after` need `status`")
        if self.goaway and (self.status or self.drop_connection or self.drop_response):
            raise ValueError("`goaway` excludes every other end of the request")


async def suffer(fault: ApnsFault) -> ConnectionEnd | None:
    """Apply the effects of a fault before the request is checked."""
    await asyncio.sleep(fault.latency_s)
    if fault.drop_connection:
        return ConnectionEnd.ABORT
    if fault.goaway == "unprocessed":
        return ConnectionEnd.GOAWAY_UNPROCESSED
    if fault.status is not None:
        raise ApnsRejection(fault.status, fault.reason, retry_after=fault.retry_after)
    return None
