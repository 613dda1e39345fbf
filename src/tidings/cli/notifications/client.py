"""The requests of `tidings send`, `status`, `cancel`, `repeat` and `explain`."""

import asyncio
from time import monotonic
from uuid import UUID

from rich.console import Console
from rich.text import Text

from tidings.cli.errors import CannotContinue
from tidings.cli.notifications import tables
from tidings.cli.output import answer, out
from tidings.cli.target import Target
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Status
from tidings.contracts.explaining import Would
from tidings.contracts.notifications import NewNotification, NewRepeat, Notification

ASK_EVERY = 0.1
SUCCEEDED = {Status.SENT, Status.DELIVERED}
DELAYED = {Status.PARKED, Status.RETRYING}


async def send(
    target: Target, notification: NewNotification, *, wait: float | None, as_json: bool = False
) -> bool:
    """Send a notification and print its id; returns whether it succeeded.

    With `wait`, print its state until it is finished, for at most that many seconds. It succeeded if the
    provider accepted it. `as_json`: print the API's response instead.

    Raises:
        CannotContinue: the request was rejected, the gateway is not responding, or the notification was not
            finished in time.
    """
    async with target.open() as tidings:
        accepted = await tidings.notifications.send(notification)
        if wait is None:
            answer(accepted, tables.show_accepted, as_json=as_json)
            return True
        tables.show_remarks(accepted)
        settled = await _follow(tidings, accepted.id, wait)
    answer(settled, tables.show_notification, as_json=as_json)
    return settled.status in SUCCEEDED


async def dry_run(target: Target, notification: NewNotification, *, as_json: bool) -> bool:
    """Print every decision about a notification without sending it; returns whether it would be sent.

    Raises:
        CannotContinue: the request was rejected before the first decision, or the gateway is not responding.
    """
    async with target.open() as tidings:
        outlook = await tidings.notifications.dry_run(notification)
    answer(outlook, tables.show_dry_run, as_json=as_json)
    return outlook.would in {Would.SEND, Would.WAIT}


async def status(target: Target, notification_id: UUID, *, as_json: bool) -> None:
    """Print a notification with its timeline.

    Raises:
        CannotContinue: the notification does not exist, or the gateway is not responding.
    """
    async with target.open() as tidings:
        found = await tidings.notifications.read(notification_id)
    answer(found, tables.show_notification, as_json=as_json)


async def cancel(target: Target, notification_id: UUID, reason: str | None) -> None:
    """Cancel a notification, and print it with its timeline.

    Raises:
        CannotContinue: the notification does not exist, is being sent or is finished, or the gateway is not
            responding.
    """
    async with target.open() as tidings:
        tables.show_notification(await tidings.notifications.cancel(notification_id, reason=reason))


async def repeat(target: Target, notification_id: UUID, wanted: NewRepeat) -> None:
    """Send a notification again, and print the id of the new one.

    Raises:
        CannotContinue: the request was rejected, or the gateway is not responding.
    """
    async with target.open() as tidings:
        made = await tidings.notifications.repeat(
            notification_id,
            reason=wanted.reason,
            ignore_expiry=wanted.ignore_expiry,
            to_current_address=wanted.to_current_address,
            variables=wanted.variables,
        )
    out(str(made.id))


async def explain(target: Target, notification_id: UUID, *, as_json: bool) -> None:
    """Explain why a notification is in its state.

    Raises:
        CannotContinue: the notification does not exist, or the gateway is not responding.
    """
    async with target.open() as tidings:
        explanation = await tidings.notifications.explain(notification_id)
    answer(explanation, tables.show_explanation, as_json=as_json)


async def _follow(tidings: Tidings, notification_id: UUID, seconds: float) -> Notification:
    """The finished notification. The cause of a delay is printed immediately, also without a terminal."""
    console = Console(stderr=True, soft_wrap=True)
    started, printed = monotonic(), ""
    with console.status("accepted") as line:
        while True:
            found = await tidings.notifications.read(notification_id)
            if found.settled:
                return found
            if monotonic() - started > seconds:
                raise CannotContinue(
                    f"{notification_id} is not finished after {seconds:.0f} s. Its state is "
                    f"{tables.state(found)}\nSee it later with: tidings status {notification_id}"
                )
            state = tables.state(found)
            if found.status in DELAYED and state != printed:
                console.print(Text(printed := state))
            line.update(Text(state))
            await asyncio.sleep(ASK_EVERY)
