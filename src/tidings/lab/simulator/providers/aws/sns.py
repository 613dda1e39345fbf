"""Amazon SNS: signed messages to a subscribed address, and the pages to which they link.

https://docs.aws.amazon.com/sns/latest/dg/sns-message-and-json-formats.html and
https://docs.aws.amazon.com/sns/latest/dg/sns-verify-signature-of-message.html
"""

import secrets
from base64 import b64encode
from collections.abc import Mapping
from datetime import timedelta
from functools import cached_property
from typing import Annotated
from urllib.parse import urlencode
from uuid import UUID, uuid4

import msgspec
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.x509.oid import NameOID
from litestar import Response
from litestar.di import NamedDependency
from litestar.params import QueryParameter
from msgspec import Meta

from tidings.kit.http.routes import Routes
from tidings.kit.ids import now
from tidings.lab.simulator.providers.events import EventPosting, EventTarget, zulu

_XMLNS = "http://sns.amazonaws.com/doc/2010-03-31/"
_NOTIFICATION = ("Message", "MessageId", "Subject", "Timestamp", "TopicArn", "Type")
_CONFIRMATION = ("Message", "MessageId", "SubscribeURL", "Timestamp", "Token", "TopicArn", "Type")

CERTIFICATE_LIFETIME = timedelta(days=3650)


class SnsTarget(EventTarget, frozen=True, kw_only=True):
    """The receiver of an SNS topic. Its events start once the subscription is confirmed."""

    topic_arn: Annotated[str, Meta(pattern=r"^arn:aws:sns:[a-z0-9-]+:\d{12}:[A-Za-z0-9_-]{1,256}$")] = (
        "arn:aws:sns:us-east-1:000000000000:tidings-simulator"
    )


class Sns:
    """The topics with a subscription, confirmed or not.

    `own_url` is the simulator's address, and `key` signs the messages.
    """

    def __init__(self, own_url: str, key: rsa.RSAPrivateKey) -> None:
        self._own_url = own_url
        self._key = key
        self._tokens: dict[str, str] = {}
        self._confirmed: set[str] = set()

    @cached_property
    def certificate(self) -> bytes:
        """A self-signed certificate for the key, in PEM."""
        name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "sns.amazonaws.com")])
        moment = now()
        built = (
            x509.CertificateBuilder()
            .subject_name(name)
            .issuer_name(name)
            .public_key(self._key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(moment - timedelta(days=1))
            .not_valid_after(moment + CERTIFICATE_LIFETIME)
            .sign(self._key, hashes.SHA256())
        )
        return built.public_bytes(serialization.Encoding.PEM)

    @property
    def certificate_url(self) -> str:
        """The URL of the certificate that verifies signatures."""
        return f"{self._own_url}/sns/certificate.pem"

    def subscribe(self, topic_arn: str) -> EventPosting:
        """Create a subscription, and the message that asks for its confirmation."""
        token = secrets.token_hex(64)
        others = {other: topic for other, topic in self._tokens.items() if topic != topic_arn}
        self._tokens = {**others, token: topic_arn}
        self._confirmed.discard(topic_arn)
        query = urlencode({"Action": "ConfirmSubscription", "TopicArn": topic_arn, "Token": token})
        fields = {
            "Type": "SubscriptionConfirmation",
            "MessageId": str(uuid4()),
            "Token": token,
            "TopicArn": topic_arn,
            "Message": f"You have chosen to subscribe to the topic {topic_arn}.\n"
            "To confirm the subscription, visit the SubscribeURL included in this message.",
            "SubscribeURL": f"{self._own_url}/sns/?{query}",
        }
        return self._build_signed_posting(fields, _CONFIRMATION)

    def confirm(self, topic_arn: str, token: str) -> bool:
        """Whether the token belongs to the topic. If so, notifications are sent from now on."""
        if self._tokens.get(token) != topic_arn:
            return False
        self._confirmed.add(topic_arn)
        return True

    def is_confirmed(self, topic_arn: str) -> bool:
        return topic_arn in self._confirmed

    def notify(
        self, topic_arn: str, message_id: UUID, content: object, *, subject: str | None = None
    ) -> EventPosting:
        """A notification whose message is `content` as JSON."""
        fields = {
            "Type": "Notification",
            "MessageId": str(message_id),
            "TopicArn": topic_arn,
            **({"Subject": subject} if subject else {}),
            "Message": msgspec.json.encode(content).decode(),
            "UnsubscribeURL": f"{self._own_url}/sns/?Action=Unsubscribe&SubscriptionArn={topic_arn}:1",
        }
        return self._build_signed_posting(fields, _NOTIFICATION)

    def _build_signed_posting(self, fields: Mapping[str, str], signed: tuple[str, ...]) -> EventPosting:
        whole = {**fields, "Timestamp": zulu(now())}
        to_sign = "".join(f"{name}\n{whole[name]}\n" for name in signed if name in whole)
        signature = self._key.sign(to_sign.encode(), padding.PKCS1v15(), hashes.SHA256())
        whole |= {
            "SignatureVersion": "2",
            "Signature": b64encode(signature).decode(),
            "SigningCertURL": self.certificate_url,
        }
        headers = {
            "x-amz-sns-message-type": whole["Type"],
            "x-amz-sns-message-id": whole["MessageId"],
            "x-amz-sns-topic-arn": whole["TopicArn"],
            # SNS uses this type although the body is JSON.
            "Content-Type": "text/plain; charset=UTF-8",
            "User-Agent": "Amazon Simple Notification Service Agent",
        }
        return EventPosting(msgspec.json.encode(whole), headers)


routes = Routes("/sns", tags=["ses"], security=[{}])
"""The certificate, and the address that confirms a subscription."""


@routes.get("/certificate.pem", summary="SNS: the certificate that checks signatures")
async def certificate(sns: NamedDependency[Sns]) -> Response[bytes]:
    """The certificate in PEM."""
    return Response(sns.certificate, media_type="application/x-pem-file")


@routes.get(summary="SNS: confirm a subscription")
async def confirm(
    sns: NamedDependency[Sns],
    action: Annotated[str, QueryParameter(name="Action")] = "",
    topic_arn: Annotated[str, QueryParameter(name="TopicArn")] = "",
    token: Annotated[str, QueryParameter(name="Token")] = "",
) -> Response[str]:
    """ConfirmSubscription, which the SubscribeURL of the confirmation calls."""
    if action != "ConfirmSubscription" or not sns.confirm(topic_arn, token):
        return _build_xml_response(
            400, "<ErrorResponse", "<Error><Code>InvalidParameter</Code></Error></ErrorResponse>"
        )
    result = f"<SubscriptionArn>{topic_arn}:{uuid4()}</SubscriptionArn>"
    end = f"<ConfirmSubscriptionResult>{result}</ConfirmSubscriptionResult></ConfirmSubscriptionResponse>"
    return _build_xml_response(200, "<ConfirmSubscriptionResponse", end)


def _build_xml_response(status: int, start: str, rest: str) -> Response[str]:
    return Response(f'{start} xmlns="{_XMLNS}">{rest}', status_code=status, media_type="text/xml")
