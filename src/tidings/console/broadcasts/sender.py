"""The sender of a broadcast's email: its From line, and its missing details."""

from dataclasses import dataclass
from typing import Final

from tidings.console.broadcasts.content import BroadcastContent
from tidings.console.broadcasts.written import USUAL_LANGUAGE, WrittenText
from tidings.console.layout.choices import categories_of
from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.contracts.broadcast_drafts import BroadcastPreview
from tidings.contracts.broadcasts import USUAL_CATEGORY
from tidings.contracts.codes import Channel
from tidings.contracts.senders import DEFAULT_SENDER, EXAMPLE_POSTAL_ADDRESS

_PRODUCT: Final = "Tidings"
_LABELS: Final = {"name": "company name", "postal_address": "postal address"}
_IS_EXAMPLE: Final = f'sender.postal_address == "{EXAMPLE_POSTAL_ADDRESS}"'
_ID_AND_ADDRESS: Final = '{{ sender.id }} {{ "" if ' + _IS_EXAMPLE + " else sender.address }}"


@dataclass(frozen=True, slots=True)
class MissingDetails:
    """The details that an email would show, but its sender lacks."""

    sender_id: str
    labels: list[str]


async def missing_details(context: RequestContext, content: BroadcastContent) -> MissingDetails | None:
    """The details that a written email lacks. None if there are none, or the sender cannot be read now."""
    written = content.written
    if written is None or written.channel is not Channel.EMAIL:
        return None
    sender_id = await _sender_id(context, content)
    has = dict[str, bool]()
    if sender_id != DEFAULT_SENDER:
        if sender := await optional(context.tidings.senders.read(sender_id), None):
            has = {"postal_address": bool(sender.postal_address)}
    elif brand := await optional(context.tidings.senders.default_brand(), None):
        name = brand.name or brand.configured_name or _PRODUCT
        has = {"name": bool(brand.name) or name != _PRODUCT, "postal_address": bool(brand.postal_address)}
    shown = [name for name in has if not written.is_html or f"sender.{name}" in written.texts["html"]]
    labels = [_LABELS[name] for name in shown if not has[name]]
    return MissingDetails(sender_id, labels) if labels else None


async def from_line(context: RequestContext, content: BroadcastContent) -> str:
    """The sender as recipients see it. Empty for other channels than email."""
    if content.draft.channel is not Channel.EMAIL:
        return ""
    sender_id = await _sender_id(context, content)
    if sender_id != DEFAULT_SENDER:
        return content.draft.senders.get(sender_id, sender_id)
    usual_id, address = await _usual_sender(context)
    return address if address and usual_id == DEFAULT_SENDER else "The default sender"


async def _sender_id(context: RequestContext, content: BroadcastContent) -> str:
    if not content.draft.senders:
        return content.draft.sender or DEFAULT_SENDER
    categories = content.categories or await categories_of(context)
    of_category = next((one.sender for one in categories if one.id == content.category), None)
    return content.draft.sender or of_category or (await _usual_sender(context))[0]


async def _usual_sender(context: RequestContext) -> tuple[str, str]:
    """The id and the address of the sender if none is chosen. The address is empty if it is not known.

    They depend on the API key and on a setting of the email service, which the API only shows in previews.
    """
    texts = {"subject": _ID_AND_ADDRESS, "html": "<p>-</p>"}
    source = WrittenText(Channel.EMAIL, texts, USUAL_CATEGORY, USUAL_LANGUAGE).source()
    rendered = await optional(context.tidings.broadcast_drafts.preview(BroadcastPreview(source=source)), None)
    sender_id, _, address = (rendered.email.subject if rendered and rendered.email else "").partition(" ")
    return sender_id or DEFAULT_SENDER, address
