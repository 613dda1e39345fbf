"""Renders a compiled template as a preview.

It has no side effects, so that it can run in a separate process.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from tidings.client.internal.links import TEST_USER, mute_path, preferences_path, unsubscribe_path
from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED, Rendered
from tidings.contracts.digests import DigestVariables
from tidings.contracts.email import RenderedEmail
from tidings.contracts.secrets import VARIABLES, hidden_paths, json_path
from tidings.contracts.senders import DEFAULT_SENDER, EXAMPLE_POSTAL_ADDRESS, color_fields
from tidings.contracts.templates import MUTE_URL, CompiledTemplate
from tidings.kit.errors import Unprocessable
from tidings.rendering import Fault, Renderer, RenderError, TemplateReader, check_variables, pick_locale
from tidings.rendering.faults import advice_for_missing
from tidings.templates.compiling.rules import field_faults
from tidings.templates.previews.advice import render_warnings

_BY_SMS: dict[str, Any] = {"channel": Channel.SMS, "address": "+447700900123"}
PLACEHOLDERS = {
    "unsubscribe_url": f"https://example.com{unsubscribe_path('example', TEST_USER, 'marketing', **_BY_SMS)}",
    "preferences_url": f"https://example.com{preferences_path('example', TEST_USER, **_BY_SMS)}",
    "recipient_time_zone": "Europe/Lisbon",
}
"""Examples of the values that depend on the recipient.

Links are as long as real ones, because text messages are paid by their length.
"""

SOMEONE = {"name": "Ada", "locale": "en", "external_id": "customer-1"}
_ACTOR = {"name": "Bo", "locale": "en", "external_id": "customer-2"}
_PROVIDED_SAMPLES: dict[str, Any] = {
    "person": SOMEONE,
    "actor": _ACTOR,
    "actors": [_ACTOR],
    "sender": {
        "id": DEFAULT_SENDER,
        "name": "Example",
        "address": "hello@example.com",
        "logo_url": "https://example.com/logo.png",
        **color_fields("#1d4ed8"),
        "postal_address": EXAMPLE_POSTAL_ADDRESS,
    },
    MUTE_URL: f"https://example.com{mute_path('example', TEST_USER, 'workspace:4/issue:17', **_BY_SMS)}",
}

NO_LINK_EXPECTED = frozenset({"general", "transactional", "security"})
"""Built-in categories for emails that users have caused themselves. They need no unsubscribe link."""


def with_provided(template: CompiledTemplate, variables: Mapping[str, Any]) -> Mapping[str, Any]:
    """The variables, with examples of those that workers provide, and of the attributes of people."""
    examples = {name: _PROVIDED_SAMPLES[name] for name in template.provided if name not in variables}
    if "sender" in examples and "email-layout" in template.partials:
        # The ready-made layout would show the logo as a broken picture, and sign test emails with "Example".
        examples["sender"] = examples["sender"] | {"name": "Your company", "logo_url": ""}
    if examples.keys() - {"sender", MUTE_URL}:
        made = TemplateReader(template.forms, template.partials).sample(examples)
        examples = {name: made[name] for name in examples}
    return {**examples, **variables}


def is_for_digests(template: CompiledTemplate) -> bool:
    """Whether a template needs the events of a digest or their number, and nothing that digests lack."""
    needed = {name for names in template.variables.values() for name in names}.difference(template.provided)
    return bool(needed & {"count", "events"}) and needed <= set(DigestVariables.__struct_fields__)


def digest_sample(template: CompiledTemplate, sample: Mapping[str, Any]) -> dict[str, Any]:
    """The sample, with examples of the variables of a digest that it lacks."""
    made = TemplateReader(template.forms, template.partials).sample({})
    if isinstance(made.get("events"), list):
        made["events"] *= 2
    known = {"count": 2, "actor_count": 1, "category": template.category}
    names = made.keys() & DigestVariables.__struct_fields__
    return {**{name: known.get(name, made[name]) for name in names}, **sample}


def preview(
    template: CompiledTemplate,
    variables: Mapping[str, Any],
    locale: str | None,
    provided: Mapping[str, Any] | None = None,
) -> Rendered:
    """Render every channel as it would be sent in `locale`, with sizes in bytes and warnings.

    `provided` are real values for variables that workers provide. The others get examples.

    Raises:
        Unprocessable: `invalid_variables` if values do not match the schema, `missing_variable` if values are
            only missing, otherwise `render_failed`.
    """
    _require_valid_variables(template, variables)
    renderer, faults = Renderer(), list[Fault]()
    values = with_provided(template, {**(provided or {}), **variables})
    contents: dict[Channel, Any] = {}
    for channel, kind in RENDERED.items():
        try:
            content = renderer.render(kind, template, values, [locale], PLACEHOLDERS, strict=True)
        except RenderError as error:
            faults += error.faults
        else:
            if content is not None:
                contents[channel] = content
    if faults:
        raise _build_render_error(template, faults)
    rendered = Rendered(
        template_id=template.id,
        version=template.version,
        locales={channel: pick_locale(template, channel, [locale]) or "" for channel in contents},
        bytes={channel: content.size for channel, content in contents.items()},
        **contents,
    )
    required = template.category in NO_LINK_EXPECTED
    warnings = render_warnings(template, rendered, variables, required_category=required)
    return msgspec.structs.replace(rendered, warnings=warnings)


def preview_email(
    template: CompiledTemplate, variables: Mapping[str, Any], locale: str | None, provided: Mapping[str, Any]
) -> RenderedEmail:
    """Render only the email.

    Raises:
        Unprocessable: as `preview`; also `template_lacks_channel`.
    """
    _require_valid_variables(template, variables)
    values = with_provided(template, {**provided, **variables})
    try:
        email = Renderer().render(RenderedEmail, template, values, [locale], PLACEHOLDERS, strict=True)
    except RenderError as error:
        raise _build_render_error(template, error.faults) from error
    if email is None:
        raise Unprocessable(
            f"{_describe_template(template)} has no content for emails. Add some",
            code="template_lacks_channel",
        )
    return email


def _require_valid_variables(template: CompiledTemplate, variables: Mapping[str, Any]) -> None:
    faults = check_variables(template.schema, variables) if template.schema else []
    if faults:  # the dots that replace a secret need not match the schema
        dots = {json_path([VARIABLES, *path]) for path in hidden_paths(variables)}
        faults = [fault for fault in faults if fault.path not in dots]
    if faults:
        message = "; ".join(f"{fault.path}: {fault.message}" for fault in faults)
        raise Unprocessable(
            f"The variables do not match the schema of {template.id}: {message}",
            code="invalid_variables",
            errors=field_faults(faults),
        )


def _describe_template(template: CompiledTemplate) -> str:
    return f"Version {template.version} of {template.id}" if template.version else template.id


def _build_render_error(template: CompiledTemplate, faults: Sequence[Fault]) -> Unprocessable:
    message = "; ".join(fault.message for fault in faults)
    missing = [fault.variable for fault in faults if fault.variable]
    return Unprocessable(
        f"{_describe_template(template)} cannot be rendered: {message}{advice_for_missing(missing)}",
        code="missing_variable" if len(missing) == len(faults) else "render_failed",
        errors=field_faults(faults),
    )
