"""The subjects of emails that no worker has rendered, as far as the request and the template show them.

The gateway runs no templates, because a slow one would delay callers. It only inserts plain variables.
"""

import asyncio
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import msgspec

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.links import with_inert_links
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.contents import RENDERED
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.notifications import MAX_OF_SUBJECT, Notification
from tidings.contracts.secrets import HIDDEN, hidden, hidden_variables, value_at
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.texts import is_subject_text
from tidings.gateway.history.texts import find_readable
from tidings.gateway.notifications.storage.id_spans import span_of
from tidings.gateway.notifications.storage.short_rows import SIZE_OF_MESSAGE, WHOLE_MESSAGE, WHOLE_TRACE
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import Principal
from tidings.rendering.locales import pick_locale
from tidings.rendering.schemas.secrets import secret_paths

UNKNOWN: Final = "…"
"""Stands for a part of a subject that only the worker can fill in."""
TEMPLATE_SECONDS: Final = 1.0
"""How long a list waits for templates."""
_WITH_SUBJECT: Final = {channel for channel, kind in RENDERED.items() if hasattr(kind, "subject")}
_EXPRESSION: Final = re.compile(r"\{\{([^{}]*)\}\}")
_SYNTAX: Final = re.compile(r"\{[{%#]")

Version = tuple[str, int | None]


class ExpectedSubjects:
    """Predicts the subjects of notifications that no worker has rendered yet, for lists."""

    def __init__(self, database: Database, templates: TemplatesClient) -> None:
        self._database = database
        self._templates = templates

    async def added_to(self, notifications: Sequence[Notification], reader: Principal) -> list[Notification]:
        """Return the notifications with `expected_subject` filled in, as `reader` may see it.

        Without the template service, only those with their own content get a subject.
        """
        lacking = [
            one.id
            for one in notifications
            if one.channel in _WITH_SUBJECT and not one.subject and not one.redacted_at
        ]
        rows = await self._database.fetch(_UNRENDERED, *span_of(lacking)) if lacking else []
        messages = {row["id"]: hidden(msgspec.convert(row["message"], DeliveryMessage)) for row in rows}
        versions = list({_template_version(one) for one in messages.values() if one.content is None})
        templates = dict(
            zip(versions, await asyncio.gather(*map(self._fetch_template, versions)), strict=True)
        )
        readable = await find_readable(self._database, reader, messages)
        subjects = {
            key: _expected_subject(one, templates.get(_template_version(one)), is_readable=key in readable)
            for key, one in messages.items()
        }
        return [msgspec.structs.replace(one, expected_subject=subjects.get(one.id)) for one in notifications]

    async def _fetch_template(self, version: Version) -> CompiledTemplate | None:
        name, number = version
        with suppress(RemoteProblem, RemoteUnavailable, TimeoutError):
            async with asyncio.timeout(TEMPLATE_SECONDS):
                return await (
                    self._templates.version(name, number) if number else self._templates.newest(name)
                )
        return None


def _template_version(message: DeliveryMessage) -> Version:
    return message.template_id, message.template_version


def _expected_subject(
    message: DeliveryMessage, template: CompiledTemplate | None, *, is_readable: bool
) -> str | None:
    if message.content is not None:
        category = message.content.category
        text = getattr(message.content.on(message.channel), "subject", "")
    elif template is not None:
        category = template.category
        text = _fill_subject(template, message)
    else:
        return None
    text = " ".join(with_inert_links(text).split())[:MAX_OF_SUBJECT]
    if not text.strip(f"{UNKNOWN} "):
        return None
    return HIDDEN if is_subject_text(category) and not is_readable else text


def _fill_subject(template: CompiledTemplate, message: DeliveryMessage) -> str:
    """Predict a message's subject by substituting its variables, without rendering the template.

    The result is empty if the subject has conditions or loops.
    """
    locale = pick_locale(template, message.channel, [message.locale])
    source: str = template.forms[locale].on(message.channel).subject if locale else ""
    if _SYNTAX.search(_EXPRESSION.sub("", source)):
        return ""
    # A request that was accepted unchecked may not list its secrets.
    variables = hidden_variables(message.variables, secret_paths(template.schema, message.variables))

    def substitute_variable(found: re.Match[str]) -> str:
        known = value_at(variables, found[1].strip().split("."))
        return str(known) if type(known) in (str, int) else UNKNOWN

    return _EXPRESSION.sub(substitute_variable, source)


# Bodies and variables can have megabytes. If a worker has reported a subject, it was deleted on purpose.
_UNRENDERED = f"""
select id, (
    {WHOLE_MESSAGE.format(row="n")} #- array['content', channel, 'html'] #- array['content', channel, 'text']
    || case when {SIZE_OF_MESSAGE} < 8192 then '{{}}' else '{{"variables": {{}}}}' end::jsonb
) as message
from notifications n
where id = any($1::uuid[]) and id between $2 and $3 and redacted_at is null and (
    select true from events e
    where e.notification_id = n.id and {WHOLE_TRACE.format(event="e", row="n")} @> '[["subject"]]' limit 1
) is null
"""  # noqa: S608 - constants of ours
