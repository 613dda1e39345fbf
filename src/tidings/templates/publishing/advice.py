"""Warnings about a version that is published, most of them from rendering its sample."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace

from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED, SHORT, RenderWarning
from tidings.contracts.expiry import UNITS, UnusableExpiry
from tidings.contracts.templates import CompiledTemplate, TemplateContent
from tidings.contracts.users.consent import SECURITY
from tidings.rendering import Renderer, RenderError, TemplateReader
from tidings.rendering.lint.source import field_path, iter_forms
from tidings.rendering.schemas.secrets import has_secrets
from tidings.templates.compiling.content import Compiled, declared_variables
from tidings.templates.compiling.rules import compile_checked
from tidings.templates.previews.advice import missing_links, size_warnings
from tidings.templates.previews.defaults import missing_defaults
from tidings.templates.previews.rendered import NO_LINK_EXPECTED, PLACEHOLDERS, with_provided


def compile_with_advice(template_id: str, content: TemplateContent, partials: Mapping[str, str]) -> Compiled:
    """Compile like `compile_checked`, and add warnings about variables, links and the length of messages."""
    compiled = compile_checked(content, partials)
    template = compiled.template(template_id, 0, content)
    lengths = _too_long(template, content) if content.sample else ()
    advice = missing_defaults(template, content.sample)
    links = _link_warnings(template)
    return replace(compiled, warnings=[*compiled.warnings, *advice, *links, *lengths])


def _link_warnings(template: CompiledTemplate) -> Iterator[RenderWarning]:
    """Warnings about emails without a link to unsubscribe. The gateway drops them if none is needed."""
    if template.category not in NO_LINK_EXPECTED:
        reader = TemplateReader(template.forms, template.partials)
        for locale, channel, form in iter_forms(template.forms):
            yield from missing_links(reader, form, locale, channel)


def delivery_warnings(content: TemplateContent) -> Iterator[RenderWarning]:
    """Warnings about the fields that decide whether and how a template's notifications arrive."""
    yield from _expiry_warnings(content)
    yield from _manner_warnings(content)


def _expiry_warnings(content: TemplateContent) -> Iterator[RenderWarning]:
    """Warnings about security codes that never expire, and about a fallback that comes after the expiry."""
    if not content.expires_after:
        if content.category == SECURITY.id and has_secrets(content.schema):
            message = (
                "the template has secret variables but no expiry, so a code or link can arrive when it no "
                f"longer works. Add `expires_after: {_likely_expiry(content)}`"
            )
            yield RenderWarning(code="missing_expiry", field="$.expires_after", message=message)
        return
    try:
        lifetime = content.expires_after.lifetime(content.sample)
    except UnusableExpiry:  # the sample lacks the variable
        return
    if content.fallback and content.fallback.after_seconds >= lifetime:
        message = (
            "`expires_after` ends before the fallback is due, so the fallback is only sent if the first "
            "channel fails in time. Give it fewer `after_seconds`"
        )
        yield RenderWarning(code="expires_before_fallback", field="$.fallback.after_seconds", message=message)


def _likely_expiry(content: TemplateContent) -> str:
    """An example of `expires_after`, with a variable of the template if one is named after a unit."""
    names = sorted(declared_variables(content.schema))
    fitting = (f"{{{unit}: {name}}}" for name in names for unit in UNITS if name.lower().endswith(unit))
    return next(fitting, "{minutes: 30}")


def _manner_warnings(content: TemplateContent) -> Iterator[RenderWarning]:
    """Warnings about a sound or an Android channel that contains a variable."""
    manners = {locale: local.push.manner for locale, local in content.content.items() if local.push}
    for locale, manner in manners.items():
        for name in ("sound", "android_channel"):
            value, field = getattr(manner, name), field_path(locale, Channel.PUSH, f"manner.{name}")
            if value and "{{" in value:
                message = f"`manner.{name}` ({locale}) cannot contain variables, and is sent as it is written"
                yield RenderWarning(code="not_compiled", field=field, message=message)


def changed_partials(version: int, old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[RenderWarning]:
    """Warnings about the partials that a rollback to `version` has not restored."""
    for name in sorted(old.keys() & new.keys()):
        if old[name] != new[name]:
            message = (
                f"The partial {name} has changed since version {version}, and was not restored. "
                "To undo that change too, edit the partial and publish the template again"
            )
            yield RenderWarning(code="partial_changed", field="$.version", message=message)


def _too_long(template: CompiledTemplate, content: TemplateContent) -> Iterator[RenderWarning]:
    renderer, sample = Renderer(), with_provided(template, content.sample)
    written = ((locale, channel) for locale, channel, _ in iter_forms(content.content) if channel in SHORT)
    for locale, channel in written:
        with suppress(RenderError):  # samples may be incomplete
            rendered = renderer.render(RENDERED[channel], template, sample, [locale], PLACEHOLDERS)
            yield from size_warnings(rendered, locale, channel)
