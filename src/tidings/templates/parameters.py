"""Permissions, parameters and errors that the operations on templates share."""

from typing import Annotated

from litestar.params import FromPath, QueryParameter

from tidings.kit.security.auth import requires

READ = [requires("templates:read")]
WRITE = [requires("templates:write")]

UNKNOWN = "`unknown_template`"
UNKNOWN_DRAFT = "`unknown_template` or `unknown_draft`"
UNKNOWN_VERSION = "`unknown_template` or `unknown_version`"
UNKNOWN_SOURCE = "`unknown_template`, `unknown_version` or `unknown_draft`"
UNKNOWN_PARTIAL = "`unknown_partial`"
EXISTS = "`template_exists`"
HIDDEN = "`hidden_template`"
UNCHANGEABLE = "`archived_template` or `hidden_template`"
CHANGED = "`changed_meanwhile`: `If-Match` names an old version"
INVALID = "`invalid_request`: `errors` lists each invalid field"
REFUSED = (
    "`invalid_request`, `missing_category`, `invalid_template`, `template_does_not_compile` or "
    "`template_too_costly`: `errors` lists each invalid field"
)
TOO_LARGE = "`body_too_large`: The limit is 2 MiB"

SLUG = r"^[a-z0-9][a-z0-9_.-]{0,99}$"

TemplateId = FromPath[str]
PartialName = FromPath[str]
NameCursor = Annotated[
    str | None, QueryParameter(pattern=SLUG, description="The `next_cursor` of the previous page")
]
