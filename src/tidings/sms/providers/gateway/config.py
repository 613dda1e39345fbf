"""The settings of a gateway: its request, the meaning of its responses, and its delivery reports."""

from collections.abc import Iterator
from typing import Any, ClassVar, Final, Literal

import msgspec

from tidings.delivery.providers_file import Secret, Url
from tidings.delivery.receipts.fields import FieldIs, Path, Paths, Value
from tidings.delivery.receipts.report_reader import ReportsConfig
from tidings.sms.providers.config import SmsProviderFields
from tidings.sms.providers.gateway.conditions import Condition, ValueLocation
from tidings.sms.providers.gateway.templates import PLACEHOLDERS, placeholders

Fields = dict[str, Value]
Conditions = Condition | list[Condition]

_NUMBER: Final = frozenset({"to", "digits"})
_TEXT: Final = frozenset({"text", "hex"})


class Coding(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The gateway's names for the two encodings, which replace `{{coding}}`."""

    gsm: str
    """The name of the GSM alphabet."""
    unicode: str
    """The name of Unicode (UCS-2)."""


class Rejections(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The responses whose meaning is known.

    Tidings checks them in this order, and `accepted` after them. If none applies, the HTTP status decides,
    and the outcome of a 2xx is unknown.
    """

    opted_out: Conditions = []
    """The recipient has opted out. Tidings adds the number to the suppression list."""
    wrong_number: Conditions = []
    """The number is not valid, so the notification is not sent."""
    no_route: Conditions = []
    """This gateway cannot send to the number. Tidings tries the next provider."""
    wrong_text: Conditions = []
    """The text is rejected, so the notification is not sent."""
    throttled: Conditions = []
    """You send too fast. Tidings tries the next provider, or waits."""
    wrong_credentials: Conditions = []
    """The login is rejected. Tidings pauses the provider, and tries the next one."""
    unavailable: Conditions = []
    """The gateway is down. Tidings tries the next provider, or retries later."""
    unclear: Conditions = []
    """The text message may have been sent, so its outcome is unknown."""


class Replies(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The fields of a text message from a phone to your number, so that STOP becomes an opt-out."""

    from_: Paths = msgspec.field(name="from")
    """The field with the phone's number. Of several fields, the first with a value counts."""
    text: Path
    """The field with the text. In a query or a form, it can be UTF-8 or Latin-1."""
    to: Path | None = None
    """The field with your number. `marketing_from` and `advertising_from` need it."""
    id: Path | None = None
    """The field with the gateway's id of the reply, so that a repeated STOP or START cannot undo a later
    reply. Without it, the same text from one number in the same minute counts as a repetition, but an opt-out
    always applies.
    """
    time: Path | None = None
    """The field with the time of the reply, so that a late START cannot end a later STOP: ISO 8601 (UTC by
    default), or seconds since 1970. Without it, the time of the request counts.
    """
    when: FieldIs | None = None
    """A value that only replies have. Without it, every request with a text is a reply, unless it reports the
    state of a notification.
    """
    utf16: FieldIs | None = None
    """A value that marks a text in UTF-16."""
    hex: Path | None = None
    """The field that contains a text in UTF-16, in hexadecimal."""
    media: Path | None = None
    """The field with the URLs of pictures, such as `media.*.url`."""


class Reports(ReportsConfig, frozen=True, kw_only=True):
    """The gateway's delivery reports, whose fields are in the query, a form or JSON.

    For a batch, put `*` in the place of its list, as in `results.*.status`. The URL for each text message,
    `{{report_url}}`, contains a token that is made from `secret`.
    """

    status: Path
    """The field with the state."""
    delivered: Value | list[Value]
    """The values of `status` for a delivery. A `*` at the end of such a value stands for any text."""
    failed: Value | list[Value] = []
    """The values for a failure."""
    wrong_number: Value | list[Value] = []
    """The values for numbers that do not exist. A number is only suppressed if you set `to`."""
    delayed: Value | list[Value] = []
    """The values for a delay."""
    sent: Value | list[Value] = []
    """Exceptions from a `*`. Like all values that you do not list, they mean that the gateway has the text
    message.
    """
    details: list[Path] = []
    """Fields that the timeline shows."""
    id: Path | None = None
    """The field that contains `{{id}}`. It is only needed without `{{report_url}}`."""
    message_id: Path | None = None
    """The field with the gateway's own id, if reports contain no other. Redis keeps these ids for 4 days."""
    to: Path | None = None
    """The field with the recipient's number."""
    response: str = ""
    """The body that the gateway expects from Tidings."""
    replies: Replies | None = None
    """The format of replies from phones."""


class GatewayConfig(SmsProviderFields, frozen=True, kw_only=True, tag="http"):
    """Any gateway with an HTTP API.

    Placeholders can stand in the path and the query of `url`, and in the values of `query`, `form` and
    `json`.
    """

    simulator_path: ClassVar[str] = "/sms/gateway"

    url: Url
    """The address of the API."""
    method: Literal["GET", "POST", "PUT"] | None = None
    """By default `POST` with a body, and otherwise `GET`."""
    headers: dict[str, str] = {}
    """Further headers."""
    username: Secret | None = None
    """The user for HTTP Basic authentication."""
    password: Secret | None = None
    """The password of that user."""
    query: Fields = {}
    """Parameters in the URL."""
    form: Fields | None = None
    """The body, as an HTML form."""
    json: dict[str, Any] | None = None
    """The body, as JSON."""
    coding: Coding | None = None
    """The values of `{{coding}}`."""
    accepted: Condition
    """The condition for a success. It must be about the body, because many gateways report errors with 200.
    """
    message_id: ValueLocation | None = None
    """The location of the gateway's id in the response."""
    price: ValueLocation | None = None
    """The location of the price in the response."""
    rejected: Rejections = Rejections()
    """The conditions for errors."""
    check_url: Url | None = None
    """An address for `tidings doctor` that sends nothing, and responds with 2xx if the credentials are valid.
    """
    reports: Reports | None = None
    """The format of delivery reports and replies."""

    def __post_init__(self) -> None:
        """Check that the request can work, so that a mistake is found before the first text message.

        Raises:
            ValueError: the message names the field.
        """
        for fault in self._find_faults():
            raise ValueError(fault)

    def _find_faults(self) -> Iterator[str]:
        used = set(placeholders([self.url, self.query, self.form, self.json]))
        if unknown := sorted(used - PLACEHOLDERS):
            known = ", ".join(f"{{{{{name}}}}}" for name in sorted(PLACEHOLDERS))
            yield f"there is no placeholder `{{{{{unknown[0]}}}}}`, only {known}"
        if not used & _NUMBER or not used & _TEXT:
            yield "the request contains no `{{to}}` or no `{{text}}`: add them to `query`, `form` or `json`"
        if "coding" in used and self.coding is None:
            yield '`{{coding}}` needs the field `coding`, such as `{gsm = "0", unicode = "2"}`'
        if "report_url" in used and self.reports is None:
            yield "`{{report_url}}` needs the table `reports`"
        if self.reports and self.reports.message_id and self.message_id is None:
            yield "`message_id` in `reports` needs the field `message_id`, which finds the id in the response"
        if self.form is not None and self.json is not None:
            yield "a request has either `form` or `json`"
        if any(placeholders([self.headers, self.url.split("/")[2]])):
            yield "placeholders are not allowed in `headers` and in the host of the `url`"
        if not self.accepted.is_about_body:
            yield (
                "`accepted` needs a condition on the body, because gateways respond with 200 although they"
                ' sent nothing. If yours has no body, add `pattern = "^"`'
            )
