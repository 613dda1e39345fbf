"""Predicts whether a broadcast has to wait for a channel's allowances."""

from collections.abc import Sequence
from datetime import UTC
from math import ceil
from typing import Any

from tidings.contracts.allowances import Forecast, NewForecast
from tidings.contracts.warnings import RequestWarning
from tidings.delivery.channel import DeliveryChannel
from tidings.delivery.providers_file import Providers
from tidings.delivery.routing.routes import Routes
from tidings.kit.ids import now

AUDIENCE = "$.audience"


class Forecasts:
    """Predicts whether a broadcast exceeds the remaining daily limits. Nothing is reserved."""

    def __init__(self, channel: DeliveryChannel[Any, Any], routes: Routes[Any, Any], file: Providers) -> None:
        self._channel = channel
        self._routes = routes
        self._file = file

    async def predict(self, wanted: NewForecast) -> Forecast:
        """Collect a warning for each limit or budget that is too small for a broadcast."""
        own = await self._channel.forecast(wanted)
        return Forecast(warnings=[*own, *await self._budget_warnings(wanted)])

    async def _budget_warnings(self, wanted: NewForecast) -> Sequence[RequestWarning]:
        """Warn if a broadcast has more recipients than the providers' daily sending budgets have room for.

        The budgets of all providers for its priority are added up, because one takes over when another runs
        out.
        """
        names = list(dict.fromkeys(name for step in self._file.lanes[wanted.priority] for name, _ in step))
        is_today = wanted.at.astimezone(UTC).date() <= now().date()
        per_day = left = 0
        for name in names:
            budget = self._routes.by_name[name].budget
            share = budget.shares.get(wanted.priority)
            if share is None:
                return []
            remaining = await budget.remaining() if is_today else None
            per_day += share
            left += remaining.left_today_for[wanted.priority] if remaining else share
        if wanted.recipients <= left:
            return []
        detail = (
            f"The daily budget of {' and '.join(names)} has room for {left:,} of the {wanted.recipients:,} "
            f"recipients. {describe_wait(wanted.recipients - left, per_day)} To send sooner, "
            "raise `per_day` in the providers file"
        )
        return [RequestWarning(code="waits_for_budget", field=AUDIENCE, message=detail)]


def describe_wait(recipients: int, per_day: int) -> str:
    """The sentences of a warning that say how long recipients wait for a daily allowance."""
    days = ceil(recipients / per_day)
    return (
        f"The others wait. Broadcasts can use at most {per_day:,} a day, so this one needs "
        f"{days:,} more day{'s' if days != 1 else ''}, or longer if you also send other notifications."
    )
