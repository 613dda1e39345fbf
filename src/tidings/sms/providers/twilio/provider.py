"""Sends through Twilio.

Request: https://www.twilio.com/docs/messaging/api/message-resource#create-a-message-resource
"""

from base64 import b64encode
from http import HTTPStatus
from typing import Annotated, ClassVar, Final
from urllib.parse import urlencode

from msgspec import Meta

from tidings.delivery.providers.http import AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers_file import Secret, Url
from tidings.kit.ids import now
from tidings.kit.production import fault_of_link
from tidings.sms.composed_sms import OutboundSms
from tidings.sms.providers.config import SmsProviderFields, origin_of
from tidings.sms.providers.http import HttpSmsProvider, accepted, seconds_left
from tidings.sms.providers.resources import SmsResources
from tidings.sms.providers.twilio.errors import rejection

NOTIFICATION: Final = "notification"
"""The parameter with our id in the address for status callbacks."""
RETRIES: Final = "#rc=5&rp=all"
"""Without this, Twilio does not repeat a callback that gets an error, for example during a restart."""
LONGEST_SECONDS: Final = 36_000
"""The longest and default time in Twilio's queue: https://www.twilio.com/docs/api/errors/90007"""


class TwilioConfig(SmsProviderFields, frozen=True, kw_only=True, tag="twilio"):
    """Twilio. It needs `from` or a `messaging_service_sid`, or both."""

    status_page: ClassVar[str | None] = "https://status.twilio.com"

    account_sid: Annotated[str, Meta(pattern=r"^AC[0-9a-fA-F]{32}$")]
    """The id of your account, which begins with `AC`."""
    auth_token: Secret
    """The account's token, which also verifies status callbacks."""
    api_key: Secret | None = None
    """An API key, with which Tidings sends instead of the `auth_token`."""
    api_key_secret: Secret | None = None
    """The secret of that key."""
    messaging_service_sid: Annotated[str, Meta(pattern=r"^MG[0-9a-fA-F]{32}$")] | None = None
    """A messaging service, which selects the sender."""
    url: Url = "https://api.twilio.com"
    """The address of the API."""

    def __post_init__(self) -> None:
        """Check fields that depend on each other.

        Raises:
            ValueError: the message names them.
        """
        if (self.api_key is None) != (self.api_key_secret is None):
            raise ValueError("`api_key` and `api_key_secret` belong together")
        if not self.origins and self.messaging_service_sid is None:
            raise ValueError("set `from`, a `messaging_service_sid`, or both")

    @property
    def service(self) -> str | None:
        return self.messaging_service_sid


class TwilioProvider(HttpSmsProvider):
    """Creates a message. Twilio does not recognise a repeated request, and would send it again."""

    def __init__(self, name: str, config: TwilioConfig, resources: SmsResources) -> None:
        user = config.account_sid
        password = config.auth_token
        if config.api_key and config.api_key_secret:
            user = config.api_key
            password = config.api_key_secret
        login = b64encode(f"{user}:{password}".encode()).decode()
        secrets = (login, password, config.auth_token)
        super().__init__(name, resources.session, config.url, config.seconds, secrets=secrets)
        self._config = config
        self._headers = {"Authorization": f"Basic {login}", "Accept": "application/json"}
        self._messages = self._url / f"2010-04-01/Accounts/{config.account_sid}/Messages.json"
        self._webhook_url = resources.webhook_url(name)

    def _write_request(self, outbound: OutboundSms) -> ApiRequest:
        origin = origin_of(outbound, self._config)
        # A STOP blocks a whole messaging service, so marketing must stay out of the one that sends codes.
        service = None if origin in self._config.marketing_senders else self._config.messaging_service_sid
        fields = {
            "To": outbound.target,
            "From": origin,
            "MessagingServiceSid": service,
            "Body": outbound.content.text,
            "StatusCallback": self._status_callback(outbound),
            "ValidityPeriod": seconds_left(outbound, now(), minimum=1, maximum=LONGEST_SECONDS),
        }
        body = urlencode({name: value for name, value in fields.items() if value}).encode()
        headers = {**self._headers, "Content-Type": "application/x-www-form-urlencoded"}
        return ApiRequest(self._messages, headers, body)

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundSms
    ) -> AcceptedMessage | RejectedMessage | None:
        if reply.status == HTTPStatus.CREATED:
            sid = reply.field("sid")
            price = reply.field("price")
            # Usually, there is no price yet. It is negative, because it is taken from the balance.
            paid = f"{price.removeprefix('-')} {reply.field('price_unit')}".strip() if price else None
            return accepted(outbound, sid, paid) if sid else None
        code = reply.members.get("code")
        error = reply.field("message") or "no further details"
        return rejection(code if isinstance(code, int) else None, reply.status, error)

    def _ping_request(self) -> ApiRequest:
        # A standard API key has no access to the account itself, but to its messages.
        return ApiRequest(self._messages.with_query(PageSize="1"), self._headers, method="GET")

    def _status_callback(self, outbound: OutboundSms) -> str | None:
        """Our address for reports. Twilio would reject the request because of an address on this machine."""
        if self._url.scheme == "https" and fault_of_link(self._webhook_url):
            return None
        return f"{self._webhook_url}?{NOTIFICATION}={outbound.message.notification_id}{RETRIES}"
