"""The simulated APNs server, with its connections and active faults."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Annotated, Literal
from uuid import uuid4

from cryptography.hazmat.primitives.asymmetric import ec
from msgspec import Meta

from tidings.kit.settings import SettingsError
from tidings.lab.simulator.faults import BaseFault, Faults, Status
from tidings.lab.simulator.journal import Journal
from tidings.lab.simulator.providers.apns.connection import ApnsConnection, ApnsResponse, ConnectionEnd
from tidings.lab.simulator.providers.apns.request import ApnsRejection, check, device_of, open_signing_key
from tidings.lab.simulator.pushes import ArrivedPush
from tidings.lab.simulator.settings import SimulatorSettings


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


@asynccontextmanager
async def serve_apns(
    pushes: Journal[ArrivedPush], faults: Faults, settings: SimulatorSettings
) -> AsyncIterator[None]:
    """Accept pushes for as long as the block runs, if the settings name a port.

    Raises:
        SettingsError: the port is in use, there is no key file, or it contains something else.
    """
    if settings.apns_port is None:
        yield
        return
    if settings.apns_key_file is None:
        raise SettingsError("TIDINGS_SIMULATOR_APNS_PORT needs TIDINGS_SIMULATOR_APNS_KEY_FILE beside it")
    key = await asyncio.to_thread(open_signing_key, Path(settings.apns_key_file))
    answer = partial(_handle_request, pushes, faults, key)
    loop = asyncio.get_running_loop()
    connections: set[ApnsConnection] = set()
    try:
        server = await loop.create_server(
            lambda: ApnsConnection(answer, connections), settings.host, settings.apns_port
        )
    except OSError as error:
        raise SettingsError(f"TIDINGS_SIMULATOR_APNS_PORT cannot be used: {error}") from error
    try:
        yield
    finally:
        server.close()
        for connection in list(connections):
            connection.abort()
        await server.wait_closed()


async def _handle_request(
    pushes: Journal[ArrivedPush],
    faults: Faults,
    key: ec.EllipticCurvePublicKey,
    headers: Mapping[str, str],
    body: bytes,
) -> ApnsResponse | ConnectionEnd:
    """The response to a request, or the end of its connection."""
    try:
        fault = faults.strike(ApnsFault, [device_of(headers.get(":path", ""))])
        end = None if fault is None else await suffer(fault)
        if end is not None:
            return end
        push = check(headers, body, key)
    except ApnsRejection as refused:
        return _build_error_response(refused, headers.get("apns-id"))
    pushes.add(push)
    if fault is not None and fault.drop_response:
        return ConnectionEnd.ABORT
    if fault is not None and fault.goaway == "processed":
        return ConnectionEnd.GOAWAY_PROCESSED
    return ApnsResponse(
        200, {"apns-id": push.name}, farewell=fault is not None and fault.goaway == "graceful"
    )


def _build_error_response(refused: ApnsRejection, apns_id: str | None) -> ApnsResponse:
    headers = {"apns-id": apns_id or str(uuid4()).upper(), "content-type": "application/json"}
    if refused.retry_after is not None:
        headers["retry-after"] = str(refused.retry_after)
    return ApnsResponse(refused.status, headers, refused.body())
