"""The table `reports` of an SMTP provider."""

import re
from typing import Annotated, Any, Final

from msgspec import Meta

from tidings.delivery.receipts.fields import Path, Paths
from tidings.delivery.receipts.report_reader import ReportsConfig, Statuses

MAX_HEADER_CHARS: Final = 800
"""With its name and the reference, such a header fits into one line (RFC 5322, section 2.1.1)."""

_REFERENCE: Final = "{{id}}"
_HEADER_NAME: Final = re.compile(r"[Xx]-[A-Za-z0-9_-]{1,74}")
_HEADER_VALUE: Final = re.compile(rf"[ -~]{{1,{MAX_HEADER_CHARS}}}")


class RelayReports(ReportsConfig, frozen=True, kw_only=True):
    """The table `reports` of an SMTP relay.

    Tidings finds the fields of a report in the query, in a form, in a JSON object or in a list of objects. In
    a path such as `events.*.type`, `*` stands for each value of a list. The first `*` of `status` can also
    stand for each value of an object. Of several paths, the first with a value counts.

    The fields from `ignored` on contain the values of `status` with that meaning. A `*` at the end of a value
    stands for any text. Conditions are tried first, and then values, each in the order of the fields.
    """

    headers: dict[str, str] = {}
    """`X-` headers for each email, in which `{{id}}` becomes its reference. They replace a notification's
    headers with the same names, unless you set `max_tags`.
    """
    max_tags: Annotated[int, Meta(ge=1)] = 1
    """How many values the relay accepts in one of the `headers`, with commas between them. A notification's
    own tags follow the reference, as many as fit, except those that are UUIDs.
    """
    status: Path
    """The field with the kind of event."""
    to: Paths
    """The field with the recipient's address."""
    id: Paths = []
    """The field in which the relay returns the reference."""
    message_id: Paths = []
    """The field with the email's `Message-ID`, for reports without the reference."""
    reply: Paths = []
    """The field with the mail server's reply. If it blames your sender, the address is not suppressed."""
    time: Paths = []
    """The field with the event's time: ISO 8601 (UTC by default), or seconds or milliseconds since 1970."""
    details: list[Path] = []
    """Further fields that the timeline shows."""
    ping: dict[str, Any] = {}
    """The fields and values of the relay's test request, such as `{type = "webhook.test"}`. It gets 200 even
    without a valid signature, and changes nothing.
    """

    ignored: Statuses = []
    """Exceptions, such as automatic replies among the bounces. Events that you do not list are ignored too.
    """
    sent: Statuses = []
    """The relay has the email. This can prevent a duplicate after a lost response."""
    delivered: Statuses = []
    """The recipient's server accepted the email."""
    blocked: Statuses = []
    """The server rejected your sender or this email, so it is never a hard bounce."""
    hard_bounce: Statuses = []
    """The mailbox does not exist."""
    soft_bounce: Statuses = []
    """The mailbox cannot receive emails now."""
    delayed: Statuses = []
    """The relay retries."""
    dropped_after_bounce: Statuses = []
    """The relay did not send the email because of an earlier bounce. The address is suppressed."""
    dropped_after_complaint: Statuses = []
    """The relay did not send the email because of an earlier complaint. The address is suppressed."""
    dropped: Statuses = []
    """The relay did not send the email. This does not count against the address."""
    complained: Statuses = []
    """The recipient reported the email as spam."""
    unsubscribed: Statuses = []
    """The recipient opted out at the relay."""
    resubscribed: Statuses = []
    """The recipient ended that opt-out."""

    def __post_init__(self) -> None:
        """Check that the headers can be written, and that the reference comes back.

        Raises:
            ValueError: the message names the field.
        """
        for name, value in self.headers.items():
            _check_header(name, value)
        sends_reference = any(_REFERENCE in value for value in self.headers.values())
        if sends_reference != bool(self.id):
            raise ValueError(
                "`{{id}}` in `headers` and the field `id` belong together: `id` names the field in which the "
                "relay returns that header's value"
            )

    def fill_headers(self, reference: str) -> list[tuple[str, str]]:
        """The headers for the email with this reference."""
        return [(name, value.replace(_REFERENCE, reference)) for name, value in self.headers.items()]


def _check_header(name: str, value: str) -> None:
    if not _HEADER_NAME.fullmatch(name):
        raise ValueError(f"{name!r} in `headers` must be `X-` and up to 74 letters, digits, `-` or `_`")
    if not _HEADER_VALUE.fullmatch(value):
        raise ValueError(
            f"`{name}` in `headers` must be one line of 1 to {MAX_HEADER_CHARS} ASCII characters"
        )
    if "{{" in value.replace(_REFERENCE, "", 1):
        raise ValueError(f"`{name}` in `headers` can contain `{_REFERENCE}` once, and no other placeholder")
