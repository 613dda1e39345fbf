"""Logs the probable mistakes in responses, because few applications read the result of a call that worked."""

import logging
import re
from collections import defaultdict
from collections.abc import Collection
from contextlib import suppress
from time import monotonic
from typing import Final

import msgspec

from tidings_client.answers import Batch, ChangedMembers, RequestWarning
from tidings_client.calls import Answer

PERIOD_SECONDS: Final = 3600.0
MAX_LOGGED: Final = 100
"""The limit for each code, so that messages with changing ids or counts hide no other warning."""

_SENDING: Final = re.compile(r"POST /v1/(notifications|broadcasts|schedules)\b(?!.*dry[-_]run(?!=false))")
"""The calls whose body's warnings are logged. The caller of a dry run reads them."""

_log = logging.getLogger("tidings_client")


class _Result(msgspec.Struct):
    """A response, or an item of a batch."""

    id: str | None = None
    warnings: list[RequestWarning] = []
    items: list[_Result] = []


class _RecentWarnings:
    """The warnings that this process has logged in the current hour."""

    def __init__(self) -> None:
        self._messages: defaultdict[str, set[str]] = defaultdict(set)
        self._forget_at = 0.0

    def add(self, warning: RequestWarning) -> bool:
        """Remember a warning. Returns whether to log it."""
        if (at := monotonic()) >= self._forget_at:
            self._messages = defaultdict(set)
            self._forget_at = at + PERIOD_SECONDS
        messages = self._messages[warning.code]
        if warning.message in messages or len(messages) >= MAX_LOGGED:
            return False
        messages.add(warning.message)
        return True


_recent = _RecentWarnings()


def log_warnings(method: str, path: str, answer: Answer) -> None:
    """Log the header `Tidings-Warning`, and once an hour each warning in the response to a send or a cancel.

    Unreadable warnings are ignored, because the call has succeeded.
    """
    if header := answer.headers.get("tidings-warning"):
        with suppress(msgspec.DecodeError):
            for warning in msgspec.json.decode(header, type=list[RequestWarning]):
                _log.warning("Tidings warns of %s at %s: %s", warning.code, warning.field, warning.message)
    if b'"warnings"' in answer.body and _SENDING.match(f"{method} {path}"):
        with suppress(msgspec.DecodeError):
            response = msgspec.json.decode(answer.body, type=_Result)
            for result in (response, *response.items):
                _log_new_warnings(result)


def log_rejected(batch: Batch) -> None:
    """Log one line for the rejected notifications of a batch. Their messages may contain addresses."""
    rejected = [(one.index, one.problem) for one in batch.items if one.problem]
    if not rejected:
        return
    index, problem = rejected[0]
    _log.warning(
        "Tidings has rejected %d of a batch's %d notifications, first at index %d (%s). "
        "Read the `problem` of each entry in `items`",
        len(rejected),
        len(batch.items),
        index,
        f"{problem.code} at {problem.errors[0].field}" if problem.errors else problem.code,
    )


def log_unknown(changed: ChangedMembers, added: Collection[str], target: str) -> None:
    """Log how many users could not be added. Their ids may be addresses, so the line has none."""
    # Removing an unknown user is ordinary, as after an erasure.
    if count := len(set(changed.unknown).intersection(added)):
        _log.warning(
            "Tidings has not added %d of %d users to the %s, because no user has their ids. "
            "Store them with `identify` first. `unknown` in the result lists the ids",
            count,
            len(added),
            target,
        )


def _log_new_warnings(result: _Result) -> None:
    for one in result.warnings:
        if _recent.add(one):
            suffix = f" (id {result.id})" if result.id else ""
            _log.warning("Tidings warns of %s at %s: %s%s", one.code, one.field, one.message, suffix)
