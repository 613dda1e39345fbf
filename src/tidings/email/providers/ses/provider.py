"""Sends through Amazon SES, API v2, with the whole email as MIME.

Request: https://docs.aws.amazon.com/ses/latest/APIReference-V2/API_SendEmail.html
"""

import re
from http import HTTPStatus
from typing import Annotated, Any, ClassVar

import msgspec
from msgspec import Meta

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Evidence
from tidings.delivery.providers.aws import ACCOUNT_ERRORS, COMMON_ERRORS, AwsProvider, error_code
from tidings.delivery.providers.aws_credentials import CredentialSource, check_credentials
from tidings.delivery.providers.http import JSON, AcceptedMessage, ApiReply, ApiRequest, RejectedMessage
from tidings.delivery.providers.statuses import QUOTA_SECONDS
from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.email.composed_email import ComposedEmail, OutboundEmail
from tidings.email.mime.builder import feedback_identifiers, write_email
from tidings.email.providers.http import HttpEmailProvider
from tidings.email.providers.recipients import recipients, reference_of
from tidings.email.providers.resources import EmailResources
from tidings.email.refusals.phrases import names_recipient

_BY_CODE = {
    **COMMON_ERRORS,
    "AccountSuspendedException": ErrorOwner.CREDENTIAL,
    "SendingPausedException": ErrorOwner.CREDENTIAL,
    "MailFromDomainNotVerifiedException": ErrorOwner.CREDENTIAL,
    "NotFoundException": ErrorOwner.CREDENTIAL,
    "TooManyRequestsException": ErrorOwner.THROTTLE,
    "LimitExceededException": ErrorOwner.THROTTLE,
    "MessageRejected": ErrorOwner.CONTENT,
    "BadRequestException": ErrorOwner.CONTENT,
}
_ABOUT_THE_ACCOUNT = {
    *ACCOUNT_ERRORS,
    "AccountSuspendedException",
    "SendingPausedException",
    "NotFoundException",
}
_ABOUT_THE_SENDER = "MailFromDomainNotVerifiedException"
_NOT_VERIFIED = re.compile(r"not verified", re.IGNORECASE)
_DAILY_QUOTA = re.compile(r"quota", re.IGNORECASE)
_NAMES_AN_ADDRESS = re.compile(
    r"illegal address|missing final '@domain'|(local address|domain) (contains|starts|ends)", re.IGNORECASE
)
_FEEDBACK_TAGS = ("ses:feedback-id-a", "ses:feedback-id-b")
"""SES writes the header `Feedback-ID` itself, and begins it with the values of these tags."""
_ACCESS_DENIED = "AccessDeniedException"
_IDENTITY = ":identity/"
"""In the name of the resource, if the key's policy does not allow this sender or recipient:
https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonses.html"""


class SesConfig(ProviderConfig, frozen=True, kw_only=True, tag="ses"):
    """Amazon SES, API v2."""

    status_page: ClassVar[str | None] = "https://health.aws.amazon.com/health/status"

    region: Annotated[str, Meta(pattern=r"^[a-z0-9-]+$")]
    """The AWS region, such as `eu-west-1`."""
    credentials: CredentialSource | None = None
    """A source of temporary keys, instead of a fixed key. It needs the extra `aws`, which the image contains.
    `web_identity` is the role of a service account in EKS, and needs access to STS. `container` is the role
    of an ECS task, or EKS Pod Identity. `instance_profile` is the role of the EC2 instance. `environment`
    reads `AWS_ACCESS_KEY_ID` and its siblings, which cannot be renewed. `auto` takes the first source that is
    set up, including `~/.aws`, so a pod without a role can get its node's role.
    """
    access_key_id: Secret | None = None
    """The id of a fixed key."""
    secret_access_key: Secret | None = None
    """The secret of that key."""
    session_token: Secret | None = None
    """The token of that key, if it is temporary."""
    configuration_set: str | None = None
    """The configuration set that publishes events to the SNS topic."""
    url: Url | None = None
    """Another address of the API, such as the simulator's."""
    topic_arn: str | None = None
    """The SNS topic with the events. It turns on the webhook, which accepts no other topic."""
    certificate_url_prefix: Url | None = None
    """The address of the certificates that sign events. It is only for a simulator."""

    def __post_init__(self) -> None:
        """Check that there is either a key or a source of keys."""
        check_credentials(self)

    @property
    def missing_report_field(self) -> str | None:
        """Without a configuration set, SES only reports events if the sender's identity is set up for it."""
        return None if self.configuration_set else "configuration_set"


class SesProvider(AwsProvider[ComposedEmail, str], HttpEmailProvider):
    """Sends MIME, so that headers, inline images and names stay unchanged.

    SES replaces our Message-ID and Date, which would break a signature over them. So our DKIM key is not
    used, and SES signs with the key that is set up for the domain (Easy DKIM or BYODKIM).
    """

    def __init__(self, name: str, config: SesConfig, resources: EmailResources) -> None:
        url = config.url or f"https://email.{config.region}.amazonaws.com"
        super().__init__(name, resources.session, config, service="ses", url=url)
        self._paths = resources.return_path
        self._send_url = self._url / "v2/email/outbound-emails"
        self._configuration_set = config.configuration_set

    def _write_request(self, outbound: OutboundEmail) -> ApiRequest:
        whom = recipients(outbound)
        destination = {"ToAddresses": [whom.to.address], "CcAddresses": whom.cc, "BccAddresses": whom.bcc}
        tags = {"notification_id": reference_of(outbound, whom, self._paths)}
        tags.update(zip(_FEEDBACK_TAGS, feedback_identifiers(outbound), strict=False))
        body: dict[str, Any] = {
            "Destination": destination,
            "Content": {"Raw": {"Data": write_email(outbound, signed=False, feedback_id=False)}},
            "EmailTags": [{"Name": name, "Value": value} for name, value in tags.items()],
        }
        if self._configuration_set is not None:
            body["ConfigurationSetName"] = self._configuration_set
        return ApiRequest(self._send_url, JSON, msgspec.json.encode(body))

    def _interpret_reply(
        self, reply: ApiReply, outbound: OutboundEmail
    ) -> AcceptedMessage | RejectedMessage | None:
        if reply.status == HTTPStatus.OK:
            ref = reply.field("MessageId")
            return AcceptedMessage(ref) if ref else None
        code = error_code(reply)
        error = reply.field("message") or reply.field("Message")
        owner = _BY_CODE.get(code)
        if owner is None:
            return None
        text = f"{code}: {error}"
        if owner is ErrorOwner.THROTTLE:
            spent = code == "LimitExceededException" or _DAILY_QUOTA.search(error)
            return RejectedMessage(owner, text, wait=QUOTA_SECONDS if spent else None)
        not_allowed = code == _ACCESS_DENIED and _IDENTITY in error
        if code == _ABOUT_THE_SENDER or not_allowed or _NOT_VERIFIED.search(error):
            is_in_sandbox = names_recipient(error, recipients(outbound).addresses)
            evidence = Evidence.UNCLEAR if is_in_sandbox else Evidence.SENDER
            return RejectedMessage(ErrorOwner.CREDENTIAL, text, evidence=evidence)
        if _NAMES_AN_ADDRESS.search(error) and recipients(outbound).only_one:
            owner = ErrorOwner.RECIPIENT
        return RejectedMessage(
            owner, text, evidence=Evidence.PROVIDER if code in _ABOUT_THE_ACCOUNT else None
        )

    def _ping_request(self) -> ApiRequest:
        return ApiRequest(self._url / "v2/email/account", JSON, method="GET")

    def _is_ping_successful(self, reply: ApiReply) -> bool:
        # The key may have no permission except for sending. But SES checks its signature first, so it is
        # valid.
        return super()._is_ping_successful(reply) or error_code(reply) == _ACCESS_DENIED
