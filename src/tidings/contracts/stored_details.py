"""The words that programs recognise in the `detail` of stored events and decisions.

These rows have no field for the facts below, and earlier releases have written them too. So never change
these words.
"""

from typing import Final

NO_CATEGORY: Final = "There is no category "
"""With the category's id, it ends the detail of a suppressed notification."""
ON_SUPPRESSION_LIST: Final = "The address is on the suppression list: "
"""The reason of the entry follows."""
ADDRESS_OPTED_OUT: Final = "The address has an opt-out, and this account has not confirmed the address"
"""Begins the detail of a notification that the account's own choices would allow."""
ON_PROVIDERS_LIST: Final = (
    "The provider did not send the email, because the address is on its own suppression list."
)
"""Begins the detail of such an email's event. The remedy and the provider's words follow."""
CANNOT_REACH: Final = "it does not reach this address or device"
"""Says why a provider was left out."""
SENT_AGAIN: Final = "[sent again: "
"""Begins a remark at the end of the detail of a send that may be a duplicate."""
TAKEN: Final = "taken"
"""The result of a call that the provider has accepted."""
ENDPOINT_GONE: Final = "It responded with 410 Gone"
"""The `status_because` of a callback endpoint that Tidings has disabled."""

_VERSION: Final = ", version "
_FROM: Final = "from "


def describe_call(provider: str, result: str) -> str:
    """The detail of the step `provider`, for a call or for the one that a dry run would make."""
    return f"{provider}: {result}"


def read_call(detail: str | None) -> tuple[str, str]:
    """The provider and the result of a call."""
    provider, _, result = (detail or "").rpartition(": ")
    return provider, result


def describe_template(template_id: str, version: int) -> str:
    """The detail of the step `template`."""
    return f"{template_id}{_VERSION}{version}"


def read_template_version(detail: str | None) -> str:
    """The version in the detail of the step `template`; empty if it names none."""
    return (detail or "").partition(_VERSION)[2]


def describe_sender(sender_id: str, address: str) -> str:
    """The detail of the step `render`, for an email with a named sender."""
    return f"{_FROM}{sender_id}, {address}"


def read_sender(detail: str | None) -> str:
    """The id and the address of the sender in the detail of the step `render`; empty if it names none."""
    return detail.removeprefix(_FROM) if detail and detail.startswith(_FROM) else ""
