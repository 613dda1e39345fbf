"""Compares the tables of the application with the mailboxes, and with the API's records."""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from typing import Final
from uuid import UUID

import msgspec

from tidings.contracts.codes import Status
from tidings.contracts.notifications import Notification
from tidings.lab.prove.callers import AcceptedRequest
from tidings.lab.prove.shop import MAILBOX

NOT_COMMITTED: Final = "sent although the order was rolled back"
CANCELLED: Final = "sent although the order was deleted in time"
LEFT_OUT: Final = "committed without a notification"
SEVERAL: Final = "with several notifications for one order"
STRAY: Final = "with a message that belongs elsewhere"
WRONG_ID: Final = "without the id of the notification in the row"
NO_OUTCOME: Final = "without an outcome in the row"
WRONG_OUTCOME: Final = "with a wrong outcome in the row"

OUTCOMES: Final = {status.value for status in Status if status.settled}
_ARRIVED: Final = {Status.SENT.value, Status.DELIVERED.value}


class Order(msgspec.Struct, frozen=True, kw_only=True):
    """An order that the application began, as its database shows it.

    `status` and `notification_id` are from its row in the outbox. For a `deleted` order, `status` is the last
    one, and `was_due` says whether its time had come.
    """

    number: int
    committed: bool
    deleted: bool = False
    was_due: bool = False
    status: str | None = None
    notification_id: UUID | None = None

    @property
    def is_cancelled(self) -> bool:
        """Whether it was deleted before it was due, or while its row said that it had not been sent."""
        return self.deleted and (not self.was_due or self.status == "waiting")


class OrderFault(msgspec.Struct, frozen=True, kw_only=True):
    """A broken promise, in the mailbox of an order."""

    mailbox: str
    fault: str


class Orders(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of orders.

    `kept` ones were committed and not deleted. `cancelled` ones were deleted in time, and `deleted_late` ones
    after the relay had taken their rows.
    """

    kept: int
    rolled_back: int
    cancelled: int
    deleted_late: int
    wrong: list[OrderFault]

    @property
    def faults(self) -> dict[str, int]:
        """The number of each fault, by its description."""
        return Counter(f"{{}} {one.fault}" for one in self.wrong)


class OrderComparison:
    """The three records of a run with an outbox. `messages` maps mailboxes to the notifications in them."""

    def __init__(
        self,
        orders: Sequence[Order],
        recorded: Mapping[UUID, Notification],
        messages: Mapping[str, Collection[str]],
    ) -> None:
        self._orders = orders
        self._recorded = recorded
        self._messages = messages
        self._notifications: defaultdict[str, list[Notification]] = defaultdict(list)
        for one in recorded.values():
            self._notifications[MAILBOX.format(one.metadata.get("order"))].append(one)

    @property
    def accepted(self) -> dict[str, AcceptedRequest]:
        """A response for each notification. Only the relay has seen the real ones."""
        return {
            str(one.id): AcceptedRequest(one.id, one.accepted_at.timestamp())
            for one in self._recorded.values()
        }

    def result(self) -> Orders:
        """The figures, and all faults except for missing and repeated emails."""
        orders = self._orders
        faults = dict.fromkeys([*self._messages, *self._notifications], STRAY) | {
            MAILBOX.format(order.number): self._fault_of(order) for order in orders
        }
        return Orders(
            kept=sum(order.committed and not order.deleted for order in orders),
            rolled_back=sum(not order.committed for order in orders),
            cancelled=sum(order.is_cancelled for order in orders),
            deleted_late=sum(order.deleted and not order.is_cancelled for order in orders),
            wrong=[OrderFault(mailbox=mailbox, fault=fault) for mailbox, fault in faults.items() if fault],
        )

    def _fault_of(self, order: Order) -> str | None:
        mailbox = MAILBOX.format(order.number)
        notifications = self._notifications.get(mailbox, [])
        messages = set(self._messages.get(mailbox, ()))
        if (notifications or messages) and (not order.committed or order.is_cancelled):
            return CANCELLED if order.committed else NOT_COMMITTED
        if len(notifications) > 1:
            return SEVERAL
        if messages - {str(one.id) for one in notifications}:
            return STRAY
        if not order.committed or order.deleted:
            return None
        return _fault_in_row(order, notifications[0], arrived=bool(messages)) if notifications else LEFT_OUT


def _fault_in_row(order: Order, notification: Notification, *, arrived: bool) -> str | None:
    if order.notification_id != notification.id:
        return WRONG_ID
    if order.status not in OUTCOMES:
        return NO_OUTCOME
    agrees = order.status == notification.status and (order.status in _ARRIVED) == arrived
    return None if agrees else WRONG_OUTCOME
