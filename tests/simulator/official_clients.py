"""Sends an email or a text message with each provider's official client."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import boto3
import postmark
import resend
from mailgun.client import Client as MailgunClient
from python_http_client import HTTPError
from sendgrid import SendGridAPIClient
from sendgrid.helpers.mail import Attachment, Mail
from twilio.http.http_client import TwilioHttpClient
from twilio.rest import Client as TwilioClient

from simulator.email_clients import KEY, KEY_ID, SECRET
from tidings.lab.simulator.providers.twilio.messages import ACCOUNT_SID

SENDER, SUBJECT = "hello@example.com", "Grüße"


@dataclass(frozen=True)
class Order:
    """An email or a text message to send, and the `url` of the API."""

    url: str
    key: str = KEY
    to: str = "ada@example.com"
    file_type: str = "text/csv"


def through_sendgrid(order: Order) -> str:
    mail = Mail(SENDER, order.to, SUBJECT, "Hello", "<p>Hello</p>")
    mail.add_attachment(Attachment("YSxi", "people.csv", order.file_type, "attachment"))
    try:
        answer = SendGridAPIClient(order.key, host=f"{order.url}/sendgrid").send(mail)
    except HTTPError as error:
        error.__context__.close()  # the client leaves urllib's response open
        raise
    return str(answer.headers["X-Message-Id"])


def through_ses(order: Order) -> str:
    secret = SECRET if order.key == KEY else order.key
    keys = {"aws_access_key_id": KEY_ID, "aws_secret_access_key": secret}
    client = boto3.client("sesv2", region_name="eu-west-1", endpoint_url=f"{order.url}/ses", **keys)
    content = {"Simple": {"Subject": {"Data": SUBJECT}, "Body": {"Text": {"Data": "Hello"}}}}
    try:
        answer = client.send_email(
            FromEmailAddress=SENDER, Destination={"ToAddresses": [order.to]}, Content=content
        )
    finally:
        client.close()
    return str(answer["MessageId"])


def through_postmark(order: Order) -> str:
    message = {"sender": SENDER, "to": order.to, "subject": SUBJECT, "text_body": "Hello"}
    with postmark.sync.ServerClient(order.key, base_url=f"{order.url}/postmark") as client:
        return str(client.outbound.send(message).message_id)


def through_mailgun(order: Order) -> str:
    email = {"from": SENDER, "to": order.to, "subject": SUBJECT, "text": "Hello"}
    with MailgunClient(auth=("api", order.key), api_url=f"{order.url}/mailgun") as client:
        answer = client.messages.create(data=email, domain="mail.example.com")
    answer.raise_for_status()
    return str(answer.json()["id"]).strip("<>")


def through_resend(order: Order) -> str:
    resend.api_url, resend.api_key = f"{order.url}/resend", order.key
    return resend.Emails.send({"from": SENDER, "to": order.to, "subject": SUBJECT, "text": "Hello"})["id"]


def through_aws_sms(order: Order) -> str:
    secret = SECRET if order.key == KEY else order.key
    keys = {"aws_access_key_id": KEY_ID, "aws_secret_access_key": secret}
    url = f"{order.url}/aws-sms"
    client = boto3.client("pinpoint-sms-voice-v2", region_name="eu-west-1", endpoint_url=url, **keys)
    try:
        listed = client.describe_phone_numbers()["PhoneNumbers"][0]["PhoneNumber"]
        sent = client.send_text_message(
            DestinationPhoneNumber=order.to, OriginationIdentity=listed, MessageBody=SUBJECT
        )
    finally:
        client.close()
    return str(sent["MessageId"])


@contextmanager
def twilio_client(order: Order) -> Iterator[TwilioClient]:
    """Twilio's client with the address of the simulator."""
    http = TwilioHttpClient()
    client = TwilioClient(ACCOUNT_SID, order.key, http_client=http)
    client.api.base_url = f"{order.url}/twilio"
    try:
        yield client
    finally:
        http.session.close()


def through_twilio(order: Order) -> str:
    with twilio_client(order) as client:
        return str(client.messages.create(to=order.to, from_="+15005550006", body=SUBJECT).sid)


def batch_through_postmark(url: str, recipients: list[str]) -> list[str | None]:
    """The id of each email, or None if it was rejected."""
    messages = [{"sender": SENDER, "to": to, "subject": SUBJECT, "text_body": "Hello"} for to in recipients]
    with postmark.sync.ServerClient(KEY, base_url=f"{url}/postmark") as client:
        return [str(one.message_id) if one.success else None for one in client.outbound.send_batch(messages)]


def batch_through_resend(url: str, recipients: list[str]) -> list[str | None]:
    """The id of each email, or None if it was rejected."""
    resend.api_url, resend.api_key = f"{url}/resend", KEY
    emails = [{"from": SENDER, "to": to, "subject": SUBJECT, "text": "Hello"} for to in recipients]
    answer = resend.Batch.send(emails, {"batch_validation": "permissive"})
    rejected, ids = {error["index"] for error in answer["errors"]}, iter(answer["data"])
    return [None if index in rejected else next(ids)["id"] for index in range(len(emails))]
