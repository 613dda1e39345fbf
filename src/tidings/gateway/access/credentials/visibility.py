"""Access rules besides scopes: a test key only sees data that test keys have created."""

from tidings.contracts.notifications import Notification
from tidings.kit.security.auth import ALL_SCOPES, Principal


def owner_filter_for(caller: Principal, scope: str = ALL_SCOPES) -> str | None:
    """The owner whose data the caller may see; None for the data of all owners.

    Seeing everything takes a live key with this `scope`.
    """
    return None if caller.may(scope) and not caller.sandbox else caller.owner


def if_visible_to(caller: Principal, found: Notification | None) -> Notification | None:
    """The notification, if the caller may see it."""
    return None if found is not None and caller.sandbox and not found.sandbox else found
