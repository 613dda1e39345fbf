"""Validates a template before it is stored."""

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from tidings import rendering
from tidings.contracts.codes import Channel
from tidings.contracts.expiry import UNITS, UnusableExpiry
from tidings.contracts.templates import TemplateContent
from tidings.kit.errors import FieldFault, Unprocessable
from tidings.rendering import Fault, check_schema, check_variables
from tidings.rendering.faults import name_part
from tidings.rendering.lint.source import iter_forms
from tidings.rendering.syntax.tags import normalize_source
from tidings.templates.compiling.content import Compiled, compile_content, declared_variables

MAX_COMPILED = 8 * 1024 * 1024
"""Bytes of all forms as JSON. Workers keep the templates that they send in memory."""

NUL = "contains a NUL character, which cannot be stored"


def compile_checked(content: TemplateContent, partials: Mapping[str, str]) -> Compiled:
    """The content, ready to be filled in. Authors decide what it costs: services call it in a process.

    Raises:
        Unprocessable: `invalid_template` where a part is missing or does not fit another,
            `template_does_not_compile` with the line where the source is wrong.
    """
    _refuse_invalid([*_find_content_faults(content), *_unfit_channels(content), *_wrong_data(content)])
    compiled = compile_content(content, partials)
    if not isinstance(compiled, Compiled):
        raise _does_not_compile(field_faults(compiled))
    length = len(msgspec.json.encode(compiled.forms))
    if length > MAX_COMPILED:
        message = f"with its partials, it has {length:,} bytes. The limit is {MAX_COMPILED:,}"
        raise _does_not_compile([_build_fault("$.content", message)])
    _refuse_invalid(list(_unfit_expiry(content, compiled)))
    return compiled


def check_partial(source: str) -> None:
    """Let a partial through that some template could use.

    What it includes, and the filters it names, are looked for when a template that uses it is published:
    partials may be stored in any order.

    Raises:
        Unprocessable: `template_does_not_compile`.
    """
    if faults := rendering.check_partial(normalize_source(source, markup=True)):
        raise _does_not_compile(field_faults(faults))


def field_faults(faults: Sequence[Fault]) -> list[FieldFault]:
    """Convert faults to the errors of an API response."""
    return [FieldFault(field=fault.path, message=fault.message, code=fault.code) for fault in faults]


def _refuse_invalid(faults: list[FieldFault]) -> None:
    if faults:
        raise Unprocessable(
            f"The template is not valid: {_join_fault_messages(faults)}",
            code="invalid_template",
            errors=faults,
        )


def _does_not_compile(broken: list[FieldFault]) -> Unprocessable:
    return Unprocessable(
        f"The template does not compile: {_join_fault_messages(broken)}",
        code="template_does_not_compile",
        errors=broken,
    )


def _find_content_faults(content: TemplateContent) -> Iterator[FieldFault]:
    """Parts that are missing, or do not fit another part."""
    by_locale = {
        locale: {channel for channel in Channel if local.on(channel)}
        for locale, local in content.content.items()
    }
    for locale, channels in by_locale.items():
        if not channels:
            yield _build_fault(
                f"$.content.{locale}", f"{locale} has no content. Add {', '.join(Channel)} or several of them"
            )
    for locale, channel, source in iter_forms(content.content):
        for field, message in source.faults():
            yield _build_fault(
                f"$.content.{locale}.{channel}{field}", f"{name_part(channel, locale)} {message}"
            )
    if (default := content.default_locale) not in by_locale:
        yield _build_fault("$.default_locale", f"the default locale {default} has no content")
        return
    for channel in sorted(set().union(*by_locale.values()) - by_locale[default]):
        message = f"the default locale {default} has no {channel}, but other locales have it"
        yield _build_fault(f"$.content.{default}", message)


def _unfit_channels(content: TemplateContent) -> Iterator[FieldFault]:
    named = [(f"$.channels[{at}]", channel) for at, channel in enumerate(content.channels)]
    if content.fallback:
        if not named:
            yield _build_fault("$.fallback", "a `fallback` needs `channels`. Name the channels to try first")
        named.append(("$.fallback.channel", content.fallback.channel))
    written, seen = {channel for _, channel, _ in iter_forms(content.content)}, set[Channel]()
    for field, channel in named:
        if channel in seen:
            yield _build_fault(field, f"{channel} is named twice in `channels` and `fallback`")
        elif channel not in written:
            advice = "Add some, or change `channels` and `fallback`"
            yield _build_fault(field, f"the template chooses {channel}, but has no content for it. {advice}")
        seen.add(channel)


def _unfit_expiry(content: TemplateContent, compiled: Compiled) -> Iterator[FieldFault]:
    expiry = content.expires_after
    if not expiry:
        return
    if len(expiry.amounts) != 1:
        yield _build_fault("$.expires_after", f"`expires_after` needs exactly one of {', '.join(UNITS)}")
        return
    field, name = f"$.expires_after.{next(iter(expiry.amounts))}", expiry.variable
    known = declared_variables(content.schema).union(*compiled.variables.values())
    if name is not None and name not in known.difference(compiled.provided):
        advice = "Add it to the schema, or change `expires_after`"
        yield _build_fault(
            field, f"`expires_after` names `{name}`, which the template does not require. {advice}"
        )
    elif name is None or name in content.sample:
        try:
            expiry.lifetime(content.sample)
        except UnusableExpiry as error:
            if name is None:
                yield _build_fault(field, f"`expires_after` {error}")
            else:
                yield _build_fault(f"$.sample.{name}", f"`{name}` of the sample is the expiry, and {error}")


def _wrong_data(content: TemplateContent) -> list[FieldFault]:
    """Faults in the schema, and in a sample that does not fit it."""
    unstorable = [
        _build_fault(f"$.{name}", f"the {name} {NUL}")
        for name, value in (("schema", content.schema), ("sample", content.sample))
        if _holds_nul(value)
    ]
    if unstorable or content.schema is None:
        return unstorable
    faults = check_schema(content.schema)
    if faults or not content.sample:
        return field_faults(faults)
    return [
        _build_fault(
            fault.path.replace("$.variables", "$.sample", 1),
            f"{_within_sample(fault.path)} does not match the schema: {fault.message}",
        )
        for fault in check_variables(content.schema, content.sample)
    ]


def _within_sample(path: str) -> str:
    name = path.removeprefix("$.variables").removeprefix(".")
    return f"`{name}` of the sample" if name else "the sample"


def _holds_nul(value: object) -> bool:
    if isinstance(value, str):
        return "\0" in value
    if isinstance(value, dict):
        return any(_holds_nul(part) for part in (*value.keys(), *value.values()))
    return isinstance(value, list) and any(map(_holds_nul, value))


def _build_fault(field: str, message: str) -> FieldFault:
    return FieldFault(field=field, message=message)


def _join_fault_messages(faults: Sequence[FieldFault]) -> str:
    return "; ".join(fault.message for fault in faults)
