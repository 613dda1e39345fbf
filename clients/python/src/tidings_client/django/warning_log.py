"""Logs the API's warnings, because Django's `send` cannot return them."""

import logging
from collections.abc import Iterable
from time import monotonic
from typing import Final

from tidings_client.answers import RequestWarning

PERIOD_SECONDS: Final = 3600.0
MAX_LOGGED: Final = 100

_log = logging.getLogger("tidings_client")


class WarningLog:
    """Logs each warning once an hour, and at most 100 different ones."""

    def __init__(self) -> None:
        self._logged: set[str] = set()
        self._forget_at = 0.0

    def add(self, warnings: Iterable[RequestWarning]) -> None:
        """Log those of the warnings that are new."""
        if (at := monotonic()) >= self._forget_at:
            self._logged, self._forget_at = set(), at + PERIOD_SECONDS
        for one in warnings:
            if one.message not in self._logged and len(self._logged) < MAX_LOGGED:
                self._logged.add(one.message)
                _log.warning("Tidings has accepted an email with the warning %s: %s", one.code, one.message)


warning_log = WarningLog()
"""Shared by all email backends of the process."""
