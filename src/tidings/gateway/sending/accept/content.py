"""Checks what a request wants to send: its channels, email options, template and sender."""

from collections.abc import Container, Mapping
from typing import NamedTuple

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.contents import INLINE_VERSION
from tidings.contracts.notifications import NewNotification
from tidings.contracts.usual_categories import missing_category_error
from tidings.gateway.sending.accept.email_options import (
    ResolvedEmailOptions,
    keep_only_sender,
    resolve_email_options,
)
from tidings.gateway.sending.accept.inline_content import check_content
from tidings.gateway.sending.accept.senders import SenderChecks
from tidings.gateway.sending.accept.templates import CheckedTemplate, TemplateChecks
from tidings.kit.errors import Unprocessable, invalid_field
from tidings.kit.security.auth import Principal


class CheckedContent(NamedTuple):
    """The validated channels, email options and template of a request to send a notification.

    `channels` maps each channel to the path of the request field that names it, for error messages.
    `by_template` is true if the channels come from the template instead of the request.
    """

    channels: dict[Channel, str]
    email: ResolvedEmailOptions
    template: CheckedTemplate
    by_template: bool


class ContentChecks:
    """Checks the channels, email options, template and sender of requests.

    `absent` are the channels whose services this installation does not run.
    """

    def __init__(self, templates: TemplateChecks, senders: SenderChecks, absent: Container[Channel]) -> None:
        self._templates = templates
        self._senders = senders
        self._absent = absent

    async def choose_channels(self, request: NewNotification) -> tuple[NewNotification, int | None]:
        """Fill in missing channels from the request's content or template.

        Also returns the version of the template, if its `channels` chose them. Channels that this
        installation lacks are left out. A template without `channels` uses its only channel, otherwise email.
        """
        request = request.with_content_channel()
        if request.channel is None and (request.also or request.fallback):
            raise invalid_field("$.channel", "`also` and `fallback` need a `channel`. Name the first channel")
        if request.channel is not None or request.template_id is None:
            return request, None
        template = await self._templates.require_newest(request.template_id)
        if not template.channels:
            channel = next(iter(template.variables)) if len(template.variables) == 1 else Channel.EMAIL
            return msgspec.structs.replace(request, channel=channel), None
        fallback = template.fallback
        if fallback is not None and fallback.channel in self._absent:
            fallback = None
        channels = [one for one in template.channels if one not in self._absent]
        if not channels:
            # If the fallback is missing too, the error names the first channel.
            channels = [fallback.channel if fallback else template.channels[0]]
            fallback = None
        chosen = msgspec.structs.replace(request, channel=channels[0], also=channels[1:], fallback=fallback)
        return chosen, template.version

    async def check(
        self,
        request: NewNotification,
        caller: Principal,
        shared_email: ResolvedEmailOptions | None,
        version: int | None = None,
        *,
        fresh: bool = False,
        by_template: bool = False,
    ) -> CheckedContent:
        """`version` is that of the template; by default, the newest."""
        channels = _fields_by_channel(request)
        _check_channels_installed(channels, self._absent)
        email = None
        if Channel.EMAIL in channels:
            email = shared_email
        elif by_template:
            email = keep_only_sender(request.email)
        email = email or (
            ResolvedEmailOptions()
            if request.email is None
            else resolve_email_options(request.email, channels)
        )
        _check_fields(request, channels)
        if request.template_id is None:
            template = CheckedTemplate(INLINE_VERSION, [], request.category)
        else:
            template = await self._templates.check(
                request.template_id,
                request.variables,
                channels,
                version=version,
                fresh=fresh,
                needs_expiry=request.expires_at is None,
            )
            if request.category is not None:
                await self._check_own_category(request.category, request.template_id, template)
        if caller.senders or (email.parts and email.parts.sender):
            await self._senders.check(email.parts, template.category, caller.senders)
        return CheckedContent(channels, email, template, by_template)

    async def _check_own_category(self, named: str, template_id: str, template: CheckedTemplate) -> None:
        """Refuse any category but that of the template. No worker checks this, so it never passes unchecked.

        Raises:
            Unprocessable: the template has another category.
            Unavailable: the template service is not responding, and the template is not cached.
        """
        own = template.category or (await self._templates.require_newest(template_id)).category
        if named != own:
            message = (
                f"The template {template_id} is in the category `{own}`, and a request cannot change that. "
                f"Remove `category`, or use a template in `{named}`"
            )
            raise invalid_field("$.category", message)


def no_channel_error() -> Unprocessable:
    """The error for a request whose channel is neither named nor clear from its template or content."""
    return invalid_field(
        "$.channel", "Give a `channel`, a `template_id`, or `content` for exactly one channel"
    )


def _fields_by_channel(request: NewNotification) -> dict[Channel, str]:
    """Each channel of a request with the field that names it, the request's own channel first.

    Raises:
        Unprocessable: `repeated_channel`.
    """
    if request.channel is None:
        raise no_channel_error()
    fields = {request.channel: "$.channel"}
    others = [(channel, f"$.also[{index}]") for index, channel in enumerate(request.also or ())]
    if request.fallback is not None:
        others.append((request.fallback.channel, "$.fallback.channel"))
    for channel, field in others:
        if channel in fields:
            message = f"The channel {channel} is named twice. Each channel gets the notification once"
            raise invalid_field(field, message, code="repeated_channel")
        fields[channel] = field
    return fields


def _check_channels_installed(channels: Mapping[Channel, str], absent: Container[Channel]) -> None:
    for channel, field in channels.items():
        if channel in absent:
            message = f"This installation has no {channel} service. Turn it on in TIDINGS_OPTIONAL_SERVICES"
            raise invalid_field(field, message, code="channel_not_set_up")


def _check_fields(request: NewNotification, channels: dict[Channel, str]) -> None:
    """Check that the fields of a request fit together: it has a template, or content that can be sent."""
    if request.dedupe_seconds is not None and request.dedupe_key is None:
        message = (
            "`dedupe_seconds` only works with a `dedupe_key`. Add a `dedupe_key`, or remove `dedupe_seconds`"
        )
        raise invalid_field("$.dedupe_seconds", message)
    if request.content is None:
        if request.template_id is None:
            raise invalid_field("$.template_id", "Give a `template_id`, or your own text as `content`")
        if request.confidential:
            message = (
                "Remove `confidential`, which is only for `content`. In a template, mark secret "
                "variables with `writeOnly` in the schema"
            )
            raise invalid_field("$.confidential", message)
    else:
        check_content(request.content, request, channels)
        if request.category is None:
            raise missing_category_error()
