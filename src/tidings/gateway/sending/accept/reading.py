"""Reads a request to notify from its JSON."""

from tidings.contracts.notifications import NewNotification
from tidings.kit.errors import invalid_field
from tidings.kit.http.json_bodies import read_as


def read_notification(fields: object, *, subject: str = "request") -> NewNotification:
    """The request in decoded JSON. `subject` names it in errors.

    Raises:
        Unprocessable: it is not valid, or a null recipient would send it to all followers of its topic.
    """
    request = read_as(NewNotification, fields, subject=subject)
    if request.is_for_several and request.to is None and isinstance(fields, dict):
        for name in ("to", "user_id"):
            if name in fields:
                message = (
                    f"`{name}` is null. Name a recipient, or leave the field out to send to all followers"
                )
                raise invalid_field(f"$.{name}", message)
    return request
