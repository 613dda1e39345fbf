"""The warnings in the response to a request that is accepted."""

from typing import Final

from tidings.contracts.notifications import NewNotification
from tidings.contracts.unsubscribe_tag import tag_warnings
from tidings.contracts.warnings import RequestWarning

OTHER_RECIPIENT: Final = RequestWarning(
    code="deduplicated_for_other_recipient",
    field="$.dedupe_key",
    message="This recipient gets nothing, because a notification to another user or address has the "
    "`dedupe_key`. Add the recipient or the address to the key. Different users can share a key in one batch",
)

UNKNOWN_ACTOR: Final = RequestWarning(
    code="unknown_actor",
    field="$.actor",
    message="No user has this id, so no one is left out as the actor, and templates have no `actor`",
)


def content_warnings(request: NewNotification, unknown_category: str | None) -> list[RequestWarning]:
    """The warnings about the content of a request, and about its category if that does not exist."""
    warnings = list(tag_warnings(request.content)) if request.content else []
    if unknown_category is not None:
        message = (
            f"There is no category {unknown_category}, so recipients can turn this notification off. Correct "
            f"the name, or add the category with PUT /v1/categories/{unknown_category}"
        )
        field = "$.category" if request.content else "$.template_id"
        warnings.append(RequestWarning(code="unknown_category", field=field, message=message))
    return warnings
