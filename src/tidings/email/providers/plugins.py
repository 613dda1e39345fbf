"""Connects the email channel with the providers that are written with `tidings.providers`."""

from dataclasses import replace
from functools import partial
from typing import Any

from tidings import providers
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.providers.http import RejectedMessage
from tidings.delivery.providers.plugins.sending import PluginProvider
from tidings.delivery.providers.plugins.webhook import PluginWebhook, open_plugin_webhook
from tidings.delivery.providers_file import ProviderConfig
from tidings.delivery.receipts.webhook import ReadEvent
from tidings.email.composed_email import AttachedFile, ComposedEmail, OutboundEmail
from tidings.email.mime.builder import write_addressed_email, write_email
from tidings.email.providers.http import HttpEmailProvider
from tidings.email.providers.recipients import EmailFields, recipients, reference_of
from tidings.email.providers.resources import EmailResources
from tidings.email.receipts.events import DROP_REMEDY, EmailEvent, EventClass, interpret_event
from tidings.email.return_path import ReturnPath
from tidings.kit.ids import now
from tidings.kit.mail.addresses import ascii_address


class EmailPluginProvider(PluginProvider[ComposedEmail, str], HttpEmailProvider):
    """Runs a `Provider[Email]`."""

    def __init__(self, name: str, config: Any, resources: EmailResources) -> None:  # noqa: ANN401 - from `build_config`
        super().__init__(name, config, resources.session)
        self._paths = resources.return_path

    def _convert_message(self, outbound: OutboundEmail) -> providers.Email:
        email = EmailFields(outbound)
        return providers.Email(
            id=reference_of(outbound, email.whom, self._paths),
            sender=ascii_address(email.sender.address),
            sender_name=email.sender.name,
            to=email.whom.to.address,
            to_name=email.whom.to.name,
            cc=email.whom.cc,
            bcc=email.whom.bcc,
            reply_to=[one.address for one in email.replies],
            reply_to_names={one.address: one.name for one in email.replies if one.name},
            subject=email.subject,
            text=email.text,
            html=email.html,
            headers=email.headers,
            attachments=[_convert_file(file) for file in outbound.content.files],
            has_secrets=bool(outbound.message.secrets),
            mime=partial(_write_mime, outbound),
        )

    def _correct_rejection(self, rejected: RejectedMessage, outbound: OutboundEmail, /) -> RejectedMessage:
        """If the email has copies, a rejected address may be that of a copy, so the user's is not blamed."""
        if rejected.owner is ErrorOwner.RECIPIENT and not recipients(outbound).only_one:
            return replace(rejected, owner=ErrorOwner.CONTENT, dead=False)
        return rejected


def open_email_plugin_webhook(
    name: str, config: ProviderConfig, resources: EmailResources
) -> PluginWebhook | None:
    """The webhook of a `Provider[Email]`, if it has one."""
    interpret = partial(_interpret_receipt, name, resources.return_path)
    return open_plugin_webhook(name, config, resources.webhook_url(name), interpret)


def _write_mime(outbound: OutboundEmail, *, recipients_in_headers: bool = False) -> bytes:
    if not recipients_in_headers:
        return write_email(outbound)
    whom = recipients(outbound)
    return write_addressed_email(outbound, whom.to, whom.cc, whom.bcc)


def _convert_file(file: AttachedFile) -> providers.Attachment:
    return providers.Attachment(
        filename=file.filename,
        content_type=file.base64_type,
        content=file.content,
        content_id=file.content_id,
    )


def _interpret_receipt(name: str, paths: ReturnPath, receipt: providers.Receipt) -> list[ReadEvent]:
    event = EmailEvent(
        event_id=str(receipt.event_id),
        event_class=EventClass[receipt.kind.upper()],
        at=receipt.at or now(),
        reference=receipt.id,
        message_id=receipt.message_id,
        provider_ref=str(receipt.provider_id or ""),
        recipient=receipt.to,
        reply=receipt.reply,
        status=receipt.status,
        description=receipt.detail,
        drop_remedy=receipt.remedy or DROP_REMEDY,
    )
    return interpret_event(event, name, paths)
