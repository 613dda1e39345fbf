"""Builds the `request` of a row in the outbox (docs/outbox.md)."""

from collections.abc import Mapping
from typing import Any, Unpack, overload

import msgspec

from tidings_client.errors import invalid, missing_category
from tidings_client.options import ContentOptions, Options, Several, To, as_notification
from tidings_client.values import as_json, without_nul


@overload
def outbox_request(
    to: To | Several, template: str, variables: Mapping[str, Any] | None = None, **options: Unpack[Options]
) -> dict[str, Any]: ...
@overload
def outbox_request(
    to: To | Several, template: None = None, variables: None = None, **options: Unpack[ContentOptions]
) -> dict[str, Any]: ...
def outbox_request(
    to: To | Several,
    template: str | None = None,
    variables: Mapping[str, Any] | None = None,
    **options: Unpack[Options],
) -> dict[str, Any]:
    """The `request` of a row in the table `tidings_outbox`, from the arguments of `send`. It calls nothing.

    PostgreSQL can store the result as `jsonb`: U+0000 is removed, and half an emoji becomes U+FFFD. For the
    followers of a `topic`, `to` is `{"followers": True}`.

    Raises:
        Refused: `invalid_request`: `to` is None, JSON has no form for a value, or the row provides an option.
            `missing_category`.
    """
    request = as_notification({"to": to, "template": template, "variables": variables, **options}, {})
    if request.get("to", request.get("user_id")) is None:
        raise invalid('`to` is None. For the followers of a topic, use `{"followers": True}`')
    if "content" in request and "category" not in request:
        raise missing_category()
    if "request_id" in request:
        raise invalid("Leave `request_id` out: the relay makes it from the row's id. Use `dedupe_key`")
    if "send_at" in request and "replace_key" not in request:
        raise invalid("`send_at` needs a `replace_key` here. Otherwise, use the row's column `send_at`")
    return msgspec.json.decode(without_nul(as_json(request).decode()), type=dict[str, Any])
