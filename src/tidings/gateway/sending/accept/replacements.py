"""Checks the `replace_key` of a request."""

import asyncio

import msgspec

from tidings.contracts.notifications import NewNotification
from tidings.gateway.notifications.storage.resolved import Replacement
from tidings.gateway.sending.accept.fingerprints import fingerprint_of
from tidings.kit.diagnosis.releases import FORMAT_OF_1_1, UpgradeGate
from tidings.kit.errors import invalid_field
from tidings.kit.formats.datetimes import storable_time


async def resolve_replacement(
    request: NewNotification, batch_keys: frozenset[str], gate: UpgradeGate
) -> Replacement | None:
    """The facts that the commit needs to replace earlier notifications; None without a `replace_key`.

    Raises:
        Unprocessable: the request also has a `dedupe_key`.
        Unavailable: `upgrade_in_progress`.
    """
    if request.replace_key is None:
        return None
    if request.dedupe_key is not None:
        message = "Give either `replace_key` or `dedupe_key`. A `replace_key` also prevents duplicates"
        raise invalid_field("$.replace_key", message)
    gate.require("`replace_key`", since=FORMAT_OF_1_1)
    common = msgspec.structs.replace(request, request_id=None, to=None, user_id=None)
    if request.email and request.email.attachments:
        fingerprint = await asyncio.to_thread(fingerprint_of, common, "")
    else:
        fingerprint = fingerprint_of(common, "")
    return Replacement(
        key=request.replace_key,
        fingerprint=fingerprint,
        written_at=request.written_at and storable_time("written_at", request.written_at),
        has_time=bool(request.send_at or request.send_at_local),
        batch_keys=batch_keys,
    )
