"""The relay's calls to the public API. None is retried here, so that each error is certain."""

from collections.abc import Sequence
from datetime import UTC, datetime
from http import HTTPStatus
from time import time
from typing import Final, Literal
from uuid import UUID

import aiohttp
import msgspec

from tidings.client.api.notifications import PATH
from tidings.client.http import Answer, RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.batches import BatchAnswer, BatchItem, BatchProblem
from tidings.contracts.keys import ApiKey
from tidings.contracts.lookups import LookedUp, Lookup
from tidings.contracts.scopes import Scope
from tidings.kit.diagnosis.clocks import NOTICED, clock_in
from tidings.kit.telemetry.logs import log_request_warning

CALL_SECONDS: Final = 25.0
"""The gateway may download attachments for 20 s."""
SCOPES: Final = (Scope.NOTIFICATIONS_WRITE, Scope.NOTIFICATIONS_READ)
CALL_FAILED: Final = (RemoteProblem, RemoteUnavailable)
_FOREIGN: Final = "unknown"
"""The code of an error response that is not from Tidings, such as a web page."""
_NOT_THE_GATEWAY: Final = "Another server than the gateway responded, with HTTP {}"


class RelayClient:
    """Every method can raise the errors in `CALL_FAILED`."""

    def __init__(self, session: aiohttp.ClientSession, url: str, api_key: str) -> None:
        self._http = ServiceHttp(session, url, lambda: api_key, seconds=CALL_SECONDS, rest_seconds=1)
        self._lead = 0.0

    def on_gateway_clock(self, ours: float) -> datetime:
        """A time of our clock, as the gateway's clock showed it."""
        return datetime.fromtimestamp(max(ours + self._lead, 0), UTC)

    async def _call_gateway(self, method: str, path: str, body: object = None) -> Answer:
        """Call the gateway, and compare the clocks. Its `Date` is rounded down, and renewed once a second."""
        asked = time()
        response = await self._http.call(method, path, body=body)
        if date := clock_in(response.headers):
            theirs = date.timestamp()
            answered = time()
            least, most = theirs - answered, theirs + 1 + NOTICED - asked
            if not least <= self._lead <= most:
                self._lead = 0 if least <= 0 <= most else least
        return response

    def _refine_lead(self, items: Sequence[BatchItem], asked: float) -> None:
        """Compare the clocks more exactly than `Date` can, because a row may closely follow a cancel."""
        times = [
            one.accepted_at for one in items if one.accepted_at and not (one.replayed or one.deduplicated)
        ]
        if times:
            least, most = max(times).timestamp() - time(), min(times).timestamp() - asked
            self._lead = min(max(self._lead, least), most)

    async def missing_scopes(self) -> list[str]:
        """The scopes that the relay needs, and that its key does not have."""
        try:
            key = (await self._call_gateway("GET", "/v1/api-keys/current")).read(ApiKey)
        except CALL_FAILED as error:
            problem = error.problem
            if problem and (problem.code == _FOREIGN or problem.status == HTTPStatus.NOT_FOUND):
                raise RemoteUnavailable(_NOT_THE_GATEWAY.format(problem.status)) from None
            raise
        return [] if "*" in key.scopes else [scope for scope in SCOPES if scope not in key.scopes]

    async def send(self, requests: Sequence[bytes]) -> list[BatchItem]:
        """Send requests in JSON as one batch. Returns a result for each."""
        body = {"notifications": [msgspec.Raw(one) for one in requests]}
        asked = time()
        items = (await self._call_gateway("POST", f"{PATH}/batch", body)).read(BatchAnswer).items
        self._refine_lead(items, asked)
        for warning in (one for item in items for one in item.warnings):
            log_request_warning(warning.code, warning.message)
        return items

    async def look_up(self, by: Literal["ids", "request_ids"], names: Sequence[UUID | str]) -> list[LookedUp]:
        """The notifications that Tidings knows, of up to 1,000."""
        if not names:
            return []
        try:
            response = await self._call_gateway("POST", f"{PATH}/lookup", {by: names})
        except RemoteProblem as error:
            if error.code != "lookup_too_large" or len(names) == 1:
                raise
            half = len(names) // 2
            return await self.look_up(by, names[:half]) + await self.look_up(by, names[half:])
        return response.read(Lookup).notifications


def problem_in(error: RemoteProblem | RemoteUnavailable) -> BatchProblem:
    """The failure of a whole call, in the form of a problem of one row."""
    if (problem := error.problem) is None:
        status = HTTPStatus.SERVICE_UNAVAILABLE
        return BatchProblem(status=status, code="gateway_unavailable", detail=str(error))
    detail = _NOT_THE_GATEWAY.format(problem.status) if problem.code == _FOREIGN else problem.detail
    seconds = error.retry_after if isinstance(error, RemoteUnavailable) else None
    return BatchProblem(
        status=problem.status,
        code=problem.code,
        detail=detail.replace("\0", ""),  # jsonb cannot contain it
        limit=problem.limit,
        retry_after=None if seconds is None else int(seconds),
    )
