"""Warnings about broadcasts that can be sent, but probably should not be sent like this."""

import re
from collections.abc import Collection, Iterator, Mapping
from itertools import takewhile
from typing import Final

import msgspec

from tidings.contracts.audiences import MAX_DETAILS, AudienceSummary
from tidings.contracts.broadcast_changes import OUTDATED_TEMPLATE
from tidings.contracts.broadcasts import PERSON, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.contents import SHORT
from tidings.contracts.notifications import NewNotification
from tidings.contracts.readings import FIRST_NAME
from tidings.contracts.senders import DEFAULT_SENDER, is_brand
from tidings.contracts.templates import CompiledTemplate
from tidings.contracts.unsubscribe_tag import TAG, link_length_warnings
from tidings.contracts.users import Category
from tidings.contracts.warnings import RequestWarning
from tidings.gateway.sending.accept.warnings import nested_field_path
from tidings.rendering.brand import shows_brand
from tidings.rendering.lint.empty_links import describe_empty_links
from tidings.rendering.lint.source import (
    BODIES,
    PREFERENCE_LINKS,
    PROVIDED,
    TemplateReader,
    collect_sources,
    uses_partials,
)
from tidings.rendering.lint.usage import find_variable_uses
from tidings.rendering.needs import NULLABLE
from tidings.rendering.syntax.expressions import ITEM, VALUE, Path, VariableUse
from tidings.rendering.syntax.tags import EXPANDED_FIRST_NAME, normalize_source, tag_contents

READ_ONLY: Final = RequestWarning(
    code="read_only", field="$", message="Only its creator and admins can change this broadcast"
)
LINK_TAG: Final = re.compile(rf"\{{\{{\s*+(?:{'|'.join(sorted(PREFERENCE_LINKS))})\s*+\}}\}}")
_COMMENT: Final = re.compile(r"<!--.*?(?:-->|\Z)", re.DOTALL)
_FIRST_NAME_ADVICE: Final = 'Write `person|first_name or "there"`, which also uses the first word of the name'
MAX_NAMED_VARIABLES: Final = 20
_NOTHING: Final = r"""(?:""|''|\[\]|\{\}|\)|[nN]one\b)"""
_WRITTEN_DEFAULT: Final = re.compile(
    rf"""(?:\|\s*+(?:default|d)\s*+\(|\b(?:or|else)\s++(?=["']))\s*+(?!{_NOTHING})"""
)
_ZERO_DEFAULT: Final = re.compile(r"\|\s*+(?:default|d)\s*+\(\s*+0\s*+\)")


def broadcast_warnings(
    request: NewNotification, template: CompiledTemplate | None, category: Category
) -> list[RequestWarning]:
    """The warnings about the notification of a broadcast. Reading a long template takes a while."""
    found = [*link_length_warnings(request.content)] if request.content else []
    if template is not None:
        found += _unset_variable_warnings(request, template)
    found += _empty_link_warnings(request, template)
    if not category.required:
        found += _unsubscribe_link_warnings(request, template)
    return [msgspec.structs.replace(one, field=nested_field_path(one.field)) for one in found]


def shows_sender_address(request: NewNotification, template: CompiledTemplate) -> bool:
    """Whether a broadcast shows the postal address of its sender. Reading a long template takes a while."""
    brand = request.variables.get("sender")
    has_other_address = is_brand(brand) and ("postal_address" in brand or not shows_brand(template))
    if request.channels[0] is not Channel.EMAIL or has_other_address:
        return False
    sources = (source for source in collect_sources(template, Channel.EMAIL) if "postal_address" in source)
    uses = (use for source in sources for use in _uses_beside(request.variables, source))
    return any(use.path == ("sender", "postal_address") for use in uses)


def _uses_beside(given: Collection[str], source: str) -> list[VariableUse]:
    """The uses of variables in a source, without those that are only the default of a `given` variable."""
    uses = find_variable_uses(source)
    unread = {use.default_from for use in uses if len(use.path) == 1 and use.path[0] in given}
    return [use for use in uses if not (use.path in unread and use.has_fallback)]


def missing_postal_address_warning(sender_id: str) -> RequestWarning:
    """The warning that the sender of a broadcast has no postal address."""
    is_default = sender_id == DEFAULT_SENDER
    message = (
        "The email shows no postal address, which many countries require in marketing emails. In the "
        f"console, add it under Senders > {'Default sender' if is_default else sender_id}"
    )
    return RequestWarning(code="missing_postal_address", field="$.notification.template_id", message=message)


def audience_warnings(
    new: NewBroadcast, category: Category, audience: AudienceSummary
) -> Iterator[RequestWarning]:
    """Warn about recipients who have not subscribed to the category of a broadcast."""
    if audience.category not in {None, category.id}:
        message = (
            f"The audience {new.audience} has the category {audience.category}, but the broadcast is in "
            f"{category.id}. Users who have turned off {audience.category} get it anyway. Send it in "
            f"{audience.category}"
        )
        field = "$.template_id" if new.notification.template_id else "$.category"
        yield RequestWarning(code="other_category", field=nested_field_path(field), message=message)
    channel = new.notification.channel
    on_for_both = channel != Channel.EMAIL and category.email and getattr(category, channel)
    if on_for_both and audience.category == category.id and not category.required:
        message = (
            f"The category {category.id} is on by default for email and {channel}, so users who subscribed "
            f"only by email also get this broadcast. To reach only those who subscribed on {channel}, turn "
            f"the category's default for {channel} off"
        )
        yield RequestWarning(code="channel_on_by_default", field="$.notification.channel", message=message)


def outdated_template_warning(template_id: str, *, kept: int, newest: int) -> RequestWarning:
    """The warning that a broadcast does not send the newest version of its template."""
    message = (
        f"The broadcast sends version {kept} of {template_id}, but the newest is version {newest}. You "
        "can choose the newest when you resume or retry the broadcast, or edit it while it is not sending"
    )
    return RequestWarning(code=OUTDATED_TEMPLATE, field="$.notification.template_id", message=message)


def _empty_link_warnings(
    request: NewNotification, template: CompiledTemplate | None
) -> Iterator[RequestWarning]:
    """Warnings about the links and pictures of an email that cannot work."""
    if request.channels[0] is not Channel.EMAIL:
        return
    versions = [*template.forms.values()] if template else [request.content]
    problems: list[str] = []
    for email in (one.email for one in versions if one and one.email):
        from_markdown = getattr(email, "from_markdown", False)
        html = email.html or ""
        if template is None:  # its braces begin no tags
            html = html.replace("{", "&#123;")
        problems += describe_empty_links(html, from_markdown=from_markdown)
    field = "$.template_id" if template else "$.content.email.html"
    for problem in dict.fromkeys(problems):
        yield RequestWarning(code="empty_link", field=field, message=f"The email {problem}")


def _unsubscribe_link_warnings(
    request: NewNotification, template: CompiledTemplate | None
) -> Iterator[RequestWarning]:
    """Warnings about links to unsubscribe that are missing or hidden."""
    if template is not None:
        reader = TemplateReader(template.forms, template.partials)
        locales = []
        for locale, local in template.forms.items():
            if form := local.on(request.channels[0]):
                html = form.fields().get("html", "")
                is_hidden = not PREFERENCE_LINKS & reader.used_variables(without_hidden_links(html))
                if reader.without_unsubscribe_link(form) or (html and is_hidden):
                    locales.append(locale)
        if locales:
            yield _missing_link_warning("$.template_id", f"The template {template.id} ({', '.join(locales)})")
    elif request.content is not None and request.channels[0] not in SHORT:
        for name in BODIES:
            field = f"$.content.{request.channels[0]}.{name}"
            body = getattr(request.content.on(request.channels[0]), name)
            if body is not None:
                visible = without_hidden_links(body) if name == "html" else body
                if not (request.content.fill_unsubscribe_url and TAG in visible):
                    yield _missing_link_warning(field, f"The {name}")


def without_hidden_links(html: str) -> str:
    """Remove the placeholders for unsubscribe and preference links from HTML comments, where they are hidden.

    Other tags stay, so that a template compiles.
    """
    return _COMMENT.sub(lambda comment: LINK_TAG.sub("", comment[0]), html)


def _missing_link_warning(field: str, subject: str) -> RequestWarning:
    message = (
        f"{subject} has no visible link to unsubscribe, which Gmail and Yahoo require in bulk email. "
        f"Add a link to `{TAG}`"
    )
    return RequestWarning(code="missing_unsubscribe_link", field=field, message=message)


def list_person_paths(
    template: CompiledTemplate, channel: Channel, given: Collection[str]
) -> tuple[set[Path], bool]:
    """The paths that a template reads in `person`, with their parents; and whether it uses all of `person`.

    A field is left out if it is only the default of a variable that is `given`. `person|first_name` counts as
    the name, because it does not need the attribute.
    """
    paths = set[Path]()
    is_whole = False
    for source in collect_sources(template, channel):
        simplified = normalize_source(source, markup=False).replace(EXPANDED_FIRST_NAME, "person.name|text")
        uses = [use for use in _uses_beside(given, simplified) if use.path[0] == PERSON]
        for use in uses:
            named = tuple(takewhile(lambda step: step not in {ITEM, VALUE}, use.path))
            paths.update(named[:length] for length in range(2, len(named) + 1))
            is_only_tested = use.path == (PERSON,) and (use.is_tested or use.has_fallback)
            is_whole |= named == (PERSON,) and not is_only_tested
    return paths, is_whole


def choose_counted_fields(
    paths: Collection[Path], needed: Collection[Path], *, is_whole: bool
) -> tuple[dict[str, bool], list[RequestWarning]]:
    """Choose the recipient fields (`person.…`) for which a dry run counts the recipients who lack them.

    Returns whether each field is `needed`, and a warning if the count may be incomplete.
    """
    needs = {path[1]: path[:2] in needed for path in sorted(paths)}
    nested = sorted(".".join(path) for path in needed if path[2:])
    counted = dict(list(needs.items())[:MAX_DETAILS])
    if is_whole:
        cause = "uses `person` as a whole, as in `set p = person`. Write `person.plan` for each detail"
    elif nested:
        cause = f'reads a field inside an attribute. Give it a default: `{nested[0]} | default("…")`'
    elif len(needs) > MAX_DETAILS:
        cause = f"reads more than {MAX_DETAILS} details. Give each one a `default`"
    else:
        return counted, []
    message = f"Some recipients may lack a value. They cannot all be counted, because the template {cause}"
    field = "$.notification.template_id"
    return counted, [RequestWarning(code="missing_value", field=field, message=message)]


def missing_value_warnings(
    needs: Mapping[str, bool], lacking: Mapping[str, int], recipients: int
) -> Iterator[RequestWarning]:
    """Warn about fields such as `person.plan` that a template reads, but a broadcast's recipients lack.

    A field with a default only gets a warning if all recipients lack it, which suggests a spelling mistake.
    """
    for name, count in lacking.items():
        if needs[name]:
            problem = (
                f"{count:,} of {recipients:,} recipients {'has' if count == 1 else 'have'} no value for "
                f"`person.{name}`, so their notifications fail or show a placeholder such as NULL"
            )
            advice = f'Give it a default: `person.{name} | default("…")`'
        elif count == recipients and name not in {*NULLABLE, "last_name"}:  # these are spelt correctly
            problem = f"No recipient has a value for `person.{name}`, so all get the default"
            advice = "Check its spelling"
        else:
            continue
        message = f"{problem}. {_FIRST_NAME_ADVICE if name == FIRST_NAME else advice}"
        yield RequestWarning(code="missing_value", field="$.notification.template_id", message=message)


def _unset_variable_warnings(
    request: NewNotification, template: CompiledTemplate
) -> Iterator[RequestWarning]:
    """A warning that names the variables without a value, unless the template says what to show instead."""
    forms = [form for local in template.forms.values() if (form := local.on(request.channels[0]))]
    sources = [source for form in forms for source in form.fields().values()]
    reader = TemplateReader(template.forms, template.partials)
    unset = {name for source in sources for name in reader.used_variables(source)}
    unset -= {*request.variables, *template.provided, *PROVIDED}
    if not unset:
        return
    if any(map(uses_partials, sources)):
        sources += template.partials.values()
    if names := sorted(unset - _with_written_default(sources)):
        listed = ", ".join(f"`{name}`" for name in names[:MAX_NAMED_VARIABLES])
        more = f" and {len(names) - MAX_NAMED_VARIABLES} more" if len(names) > MAX_NAMED_VARIABLES else ""
        message = (
            f"There is no value for {listed}{more}, so recipients see nothing there. Give a value for all "
            "recipients, or change the template: a recipient's own details are in `person`, such as "
            '`person|first_name or "there"`'
        )
        yield RequestWarning(code="unset_variable", field="$.variables", message=message)


def _with_written_default(sources: list[str]) -> set[str]:
    """The variables that have a default that is not empty, and are never printed without one."""
    with_default = set[str]()
    printed_without = set[str]()
    for source in sources:
        for begin, code in tag_contents(source):
            names = {use.path[0] for use in find_variable_uses(source[begin : begin + len(code) + 4])}
            is_printed = source.startswith("{{", begin)
            # In a condition, 0 only keeps a comparison from failing, and chooses one branch for everyone.
            is_condition = not is_printed and code.strip("-+ \n").startswith(("if", "elif"))
            if _WRITTEN_DEFAULT.search(_ZERO_DEFAULT.sub("", code) if is_condition else code):
                with_default |= names
            elif is_printed:
                printed_without |= names
    return with_default - printed_without
