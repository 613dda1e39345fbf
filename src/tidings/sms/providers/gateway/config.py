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
    unicode: str


class Rejections(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The responses whose meaning is known, with one or more conditions for each.

    `no_route`: this gateway cannot send to the number, but another provider may. `unclear`: the text message
    may have been sent.
    """

    opted_out: Conditions = []
    wrong_number: Conditions = []
    no_route: Conditions = []
    wrong_text: Conditions = []
    throttled: Conditions = []
    wrong_credentials: Conditions = []
    unavailable: Conditions = []
    unclear: Conditions = []


class Replies(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The fields of a text message from a phone to your number, so that STOP becomes an opt-out.

    `to` contains your number, which `advertising_from` needs. `from` can list several fields, of which the
    first with a value counts. `when` tells replies from other requests. If `utf16` applies, the text is in
    the field `hex`. The gateway's `id` and `time` of a reply show whether it is repeated or late.
    `media` contains the URLs of pictures.
    """

    from_: Paths = msgspec.field(name="from")
    text: Path
    to: Path | None = None
    id: Path | None = None
    time: Path | None = None
    when: FieldIs | None = None
    utf16: FieldIs | None = None
    hex: Path | None = None
    media: Path | None = None


class Reports(ReportsConfig, frozen=True, kw_only=True):
    """The gateway's delivery reports, whose fields are in the query, a form or JSON.

    The URL for each text message, `{{report_url}}`, contains a token that is made from `secret`. If the
    gateway has one URL for all reports, `id` is the field with `{{id}}`. `message_id` is the field with the
    gateway's own id, if reports contain nothing else.

    A `wrong_number` is only suppressed if `to` names the field that contains it. `response` is the body that
    the gateway expects from us.
    """

    status: Path
    delivered: Value | list[Value]
    failed: Value | list[Value] = []
    wrong_number: Value | list[Value] = []
    delayed: Value | list[Value] = []
    sent: Value | list[Value] = []
    details: list[Path] = []
    id: Path | None = None
    message_id: Path | None = None
    to: Path | None = None
    response: str = ""
    replies: Replies | None = None


class GatewayConfig(SmsProviderFields, frozen=True, kw_only=True, tag="http"):
    """Any gateway with an HTTP API. The placeholders are in `templates.py`.

    Only a response that meets `accepted` counts as a success, because many gateways respond with 200
    although they sent nothing. `check_url` sends nothing, and responds with 2xx if the credentials are valid.
    """

    simulator_path: ClassVar[str] = "/sms/gateway"

    url: Url
    method: Literal["GET", "POST", "PUT"] | None = None
    headers: dict[str, str] = {}
    username: Secret | None = None
    password: Secret | None = None
    query: Fields = {}
    form: Fields | None = None
    json: dict[str, Any] | None = None
    coding: Coding | None = None
    accepted: Condition
    message_id: ValueLocation | None = None
    price: ValueLocation | None = None
    rejected: Rejections = Rejections()
    check_url: Url | None = None
    reports: Reports | None = None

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
