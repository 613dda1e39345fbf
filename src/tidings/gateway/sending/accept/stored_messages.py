"""Checks a stored message before it is sent again."""

from collections.abc import Sequence
from functools import partial

import msgspec

from tidings.contracts.contents import INLINE_VERSION
from tidings.contracts.expiry import with_pending_expiry
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import VARIABLES, deleted_paths, json_path
from tidings.contracts.templates import CompiledTemplate
from tidings.gateway.sending.accept.inline_content import UNUSED_VARIABLES
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.gateway.sending.accept.timing import check_expiry
from tidings.kit.errors import FieldFault, Unprocessable, invalid_fields


async def revalidate_message(
    resolver: RequestResolver,
    message: DeliveryMessage,
    *,
    version: int | None,
    key_senders: Sequence[str],
    fresh: bool = False,
) -> DeliveryMessage:
    """Validate a stored message like a new request, and return it ready to be sent again.

    The result uses the template's `version`, by default the newest. `key_senders` are the senders that the
    caller's API key is restricted to. With `fresh`, the newest version is not taken from the cache.

    Raises:
        Forbidden: the caller cannot use the sender.
        Unprocessable: the message could not be delivered, has expired, or lacks a deleted secret value.
        Unavailable: `fresh` is set, and the template service is not responding.
    """
    _reject_deleted_secrets(message)
    check_expiry(message.expires_at)
    await resolver.recipients.check_user_exists(message.user_id)
    channels = {message.channel: "$.channel"}
    if message.content is not None:
        if message.variables:
            raise invalid_fields([UNUSED_VARIABLES])
        message = await resolver.senders.check_resend(message, message.content.category, key_senders)
        return msgspec.structs.replace(message, template_version=INLINE_VERSION)
    # The worker adds the `actors` of a digest, whose category is that of its events.
    variables = {"actors": [], **message.variables} if message.is_digest else message.variables
    goes_singly = message.is_digest and bool(message.of_events)  # if the template lacks its channel
    template = await resolver.templates.check(
        message.template_id,
        variables,
        channels,
        version=version,
        fresh=fresh,
        may_lack=goes_singly,
        needs_expiry=message.expires_from is not msgspec.UNSET,
    )
    if template.compiled is not None:
        message = with_pending_expiry(message, template.compiled.expires_after)
        check_expiry(message.expires_at)
    category = variables.get("category", template.category) if message.is_digest else template.category
    secrets = message.secrets
    if template.secrets is not None:
        secrets = [[VARIABLES, *path] for path in template.secrets]
    message = await resolver.senders.check_resend(message, category, key_senders)
    # A digest that fails is shortened or sent singly, and only its worker knows the actors of its events.
    if template.compiled is not None and not message.is_digest:
        await _try_rendering(resolver, message, template.compiled)
    return msgspec.structs.replace(message, template_version=template.version, secrets=secrets)


async def _try_rendering(
    resolver: RequestResolver, message: DeliveryMessage, template: CompiledTemplate
) -> None:
    key_senders = message.email.key_senders if message.email else ()
    find_sender = partial(resolver.senders.find_variable, message.email, template.category, key_senders)
    await resolver.trials.check(
        template,
        message.variables,
        [message.channel],
        locale=message.locale,
        find_sender=find_sender,
        strict=message.renders_strictly is True,
    )


def _reject_deleted_secrets(message: DeliveryMessage) -> None:
    gone = list(dict.fromkeys(map(json_path, deleted_paths(message))))
    if gone:
        raise Unprocessable(
            "Secret values are deleted when a notification is finished. Send it again from your application "
            f"with a new `request_id`, or give them again: {', '.join(gone)}",
            code="deleted_secret",
            errors=[FieldFault(field=one, message="This secret value was deleted") for one in gone],
        )
