"""Warnings about what a template would show: a time with the wrong hour, or a made-up name or address."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from msgspec.structs import replace

from tidings.contracts.example_brand import EXAMPLES, REMEDY, find_examples
from tidings.contracts.notifications import NewNotification
from tidings.contracts.secrets import json_path
from tidings.contracts.senders import DEFAULT_SENDER
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.warnings import RequestWarning
from tidings.rendering.lint.source import ShownTimes
from tidings.rendering.syntax.expressions import Path

_DATE_AND_TIME: Final = r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?"
_WITHOUT_OFFSET: Final = re.compile(_DATE_AND_TIME)
_IN_UTC: Final = re.compile(rf"{_DATE_AND_TIME}(Z|\+00(:?00)?)|\d{{9,10}}(\.\d+)?")
"""Seconds since 1970 are shown in UTC too."""

_IS_SHIFTED: Final = RequestWarning(
    code="time_without_offset",
    field="$.variables",
    message="This time has no UTC offset, so it counts as UTC, and the template shows it in another time "
    "zone. Add the offset, as in 2027-01-31T19:00:00+01:00",
)
_STAYS_IN_UTC: Final = RequestWarning(
    code="time_shown_in_utc",
    field="$.variables",
    message="The template shows this time in UTC, and does not name the zone. Give its filter a time zone, "
    'as in `datetime("d MMMM, HH:mm (zzzz)", "Europe/London")`, or `recipient_time_zone` for the zone of the '
    "user. If you want UTC, say so in the text",
)


def warn_of_misleading_times(variables: Mapping[str, Any], shown: ShownTimes) -> list[RequestWarning]:
    """A warning for each variable whose hour would probably be wrong. Times in lists are not checked."""
    checks = (
        (shown.zoned, _WITHOUT_OFFSET, _IS_SHIFTED),
        (shown.unzoned, _IN_UTC, _STAYS_IN_UTC),
    )
    return [
        replace(warning, field=json_path(["variables", *path]))
        for paths, pattern, warning in checks
        for path in paths
        if isinstance(value := _value_at(variables, path), str | int | float)
        and pattern.fullmatch(str(value))
    ]


def _value_at(value: object, path: Path) -> object:
    for name in path:
        value = value.get(name) if isinstance(value, Mapping) else None
    return value


def example_brand_warnings(
    request: NewNotification, template: CompiledTemplate, sender_id: str
) -> Iterator[RequestWarning]:
    """A warning if recipients see the made-up text of a ready-made partial."""
    if "sender" in request.variables:
        sender_id = brand_in(request).get("id", DEFAULT_SENDER)
    names = find_examples(template.partials, is_default_sender=sender_id == DEFAULT_SENDER)
    forms = [form for local in template.forms.values() for one in request.channels if (form := local.on(one))]
    sources = [source for form in forms for source in form.fields().values()]
    # Partials stand in the forms already, and other channels may not include them.
    if shown := [f'"{EXAMPLES[name]}"' for name in names if any(EXAMPLES[name] in one for one in sources)]:
        message = f"Recipients see the made-up {' and '.join(shown)}. {REMEDY}"
        yield RequestWarning(code="example_brand", field="$.template_id", message=message)


def brand_in(request: NewNotification) -> Mapping[str, Any]:
    """The brand that a request brings in its variable `sender`; empty if it brings none."""
    given = request.variables.get("sender")
    return given if isinstance(given, dict) and "id" in given else {}
