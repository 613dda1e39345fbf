"""Sends through AWS End User Messaging.

Request: https://docs.aws.amazon.com/pinpoint/latest/apireference_smsvoicev2/API_SendTextMessage.html
"""

from http import HTTPStatus
from typing import Annotated, Any, ClassVar, Final, Literal

import msgspec
from msgspec import Meta

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.providers.aws import COMMON_ERRORS, AwsProvider, error_code
from tidings.delivery.providers.aws_credentials import CredentialSource, check_credentials
from tidings.delivery.providers.http import AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers_file import Secret, Url
from tidings.kit.formats.phone_numbers import country_of
from tidings.kit.ids import now
from tidings.sms.composed_sms import ComposedSms, OutboundSms
from tidings.sms.providers.aws.errors import rejection
from tidings.sms.providers.config import SmsProviderFields, origin_of
from tidings.sms.providers.http import HttpSmsProvider, accepted, seconds_left
from tidings.sms.providers.resources import SmsResources

NOTIFICATION: Final = "notification_id"
"""The name of our id in the context, which events repeat."""
MIN_SECONDS = 5
MAX_SECONDS = 259_200
_ACCESS_DENIED: Final = "AccessDeniedException"

RegisteredId = Annotated[str, Meta(pattern=r"^\S{1,64}$")]


class IndiaRegistration(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The ids under which a sender id and its texts are registered in India (DLT)."""

    entity_id: RegisteredId
    """The id of your organisation."""
    template_ids: Annotated[dict[str, RegisteredId], Meta(min_length=1)]
    """The registered id for each of your templates or `inline-content`, as in `{shipped = "1207…"}`. Other
    templates get neither id.
    """


class AwsSmsConfig(SmsProviderFields, frozen=True, kw_only=True, tag="aws"):
    """AWS End User Messaging. `from` can be a phone number, a sender id, or the id of a pool."""

    status_page: ClassVar[str | None] = "https://health.aws.amazon.com/health/status"

    region: Annotated[str, Meta(pattern=r"^[a-z0-9-]+$")]
    """As for the email provider `ses`."""
    credentials: CredentialSource | None = None
    """As for the email provider `ses`."""
    access_key_id: Secret | None = None
    """As for the email provider `ses`."""
    secret_access_key: Secret | None = None
    """As for the email provider `ses`."""
    session_token: Secret | None = None
    """As for the email provider `ses`."""
    configuration_set: str | None = None
    """As for the email provider `ses`."""
    protect_configuration: str | None = None
    """AWS's protect configuration, which blocks countries."""
    message_type: Literal["TRANSACTIONAL", "PROMOTIONAL"] | None = None
    """Replaces the type of your number."""
    max_price: Annotated[float, Meta(ge=0.00001, lt=100)] | None = None
    """The highest price of one text message, in US dollars."""
    india: IndiaRegistration | None = None
    """The ids that India requires."""
    url: Url | None = None
    """As for the email provider `ses`."""
    topic_arn: str | None = None
    """The SNS topic with the events and the replies from phones. It turns on the webhook."""
    certificate_url_prefix: Url | None = None
    """As for the email provider `ses`."""

    def __post_init__(self) -> None:
        """Check that there is either a key or a source of keys."""
        check_credentials(self)


class AwsSmsProvider(AwsProvider[ComposedSms, str], HttpSmsProvider):
    """Sends one signed request for each text message. AWS does not recognise a repeated request."""

    def __init__(self, name: str, config: AwsSmsConfig, resources: SmsResources) -> None:
        url = config.url or f"https://sms-voice.{config.region}.amazonaws.com"
        super().__init__(name, resources.session, config, service="sms-voice", url=url)
        self._config = config

    def _write_request(self, outbound: OutboundSms) -> ApiRequest:
        config = self._config
        fields = {
            "DestinationPhoneNumber": outbound.target,
            "OriginationIdentity": origin_of(outbound, config),
            "MessageBody": outbound.content.text,
            "MessageType": config.message_type,
            "ConfigurationSetName": config.configuration_set,
            "ProtectConfigurationId": config.protect_configuration,
            "MaxPrice": None if config.max_price is None else f"{config.max_price:.5f}",
            "TimeToLive": seconds_left(outbound, now(), minimum=MIN_SECONDS, maximum=MAX_SECONDS),
            "DestinationCountryParameters": _build_india_parameters(outbound, config.india),
            "Context": {NOTIFICATION: str(outbound.message.notification_id)},
        }
        return self._build_operation_request(
            "SendTextMessage", {name: value for name, value in fields.items() if value}
        )

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundSms
    ) -> AcceptedMessage | RejectedMessage | None:
        if reply.status == HTTPStatus.OK:
            ref = reply.field("MessageId")
            return accepted(outbound, ref) if ref else None
        return rejection(reply)

    def _ping_request(self) -> ApiRequest:
        return self._build_operation_request("DescribeAccountAttributes", {})

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        # The key may have no permission except for sending. But AWS checks its signature first. A disabled
        # account has a reason.
        denied = error_code(reply) == _ACCESS_DENIED and not reply.field("Reason")
        return super()._is_ping_successful(reply) or denied

    def _ping_error_owner(self, reply: ApiReply) -> ErrorOwner:
        # A wrong signature has the status 400, like an invalid text message.
        return COMMON_ERRORS.get(error_code(reply)) or super()._ping_error_owner(reply)

    def _build_operation_request(self, operation: str, fields: dict[str, Any]) -> ApiRequest:
        target = f"PinpointSMSVoiceV2.{operation}"
        headers = {"Content-Type": "application/x-amz-json-1.0", "X-Amz-Target": target}
        return ApiRequest(self._url, headers, msgspec.json.encode(fields))


def _build_india_parameters(outbound: OutboundSms, india: IndiaRegistration | None) -> dict[str, str]:
    """The ids for a recipient in India. A template that is not registered gets neither of them."""
    registered = india and india.template_ids.get(outbound.message.template_id)
    if india is None or not registered or country_of(outbound.target) != "IN":
        return {}
    return {"IN_ENTITY_ID": india.entity_id, "IN_TEMPLATE_ID": registered}
