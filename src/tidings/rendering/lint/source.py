"""Reads the sources of templates: their errors, their variables, and mistakes that still compile."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from threading import Lock
from typing import Any, NamedTuple, overload

from cachetools import LRUCache, cached

from tidings.contracts.codes import Channel
from tidings.contracts.contents import Form, LocalContent, LocalForms, RenderWarning, Source
from tidings.contracts.senders import TEMPLATE_FIELDS
from tidings.contracts.templates import MUTE_URL, CompiledTemplate
from tidings.rendering.engine.operators import lines_without_coercion
from tidings.rendering.engine.sandbox import Engine, EngineError
from tidings.rendering.faults import Fault, name_part
from tidings.rendering.lint.date_patterns import find_refused_pattern, mistaken_patterns
from tidings.rendering.lint.empty_links import describe_empty_links
from tidings.rendering.lint.merge_tags import find_merge_tags
from tidings.rendering.lint.mistakes import (
    Mistake,
    explain_error,
    find_unnoticed_mistake,
    line_of_third_plural_form,
    line_of_unsafe_line_breaks,
)
from tidings.rendering.lint.samples import build_sample
from tidings.rendering.lint.sums import line_of_ambiguous_sum
from tidings.rendering.lint.unencoded_emails import has_unencoded_email
from tidings.rendering.lint.unzoned_times import line_of_unzoned_time
from tidings.rendering.lint.usage import find_variable_uses
from tidings.rendering.syntax.expressions import ITEM, VALUE, Path, VariableUse
from tidings.rendering.syntax.tags import normalize_source

Local = LocalContent | LocalForms

PREFERENCE_LINKS = frozenset({"unsubscribe_url", "preferences_url"})
PROVIDED = PREFERENCE_LINKS | {"recipient_time_zone"}
"""Variables that Tidings adds to every template. Callers cannot set them.

The time zone is null if it is not known.
"""

BODIES = ("html", "text")
"""The fields of an email that must show a link to unsubscribe."""

PROVIDED_OBJECTS = ("person", "actor", "sender")
_NEVER_RIGHT = frozenset(
    {"SyntaxError", "UnknownFilter", "UnknownTest", "UnknownFunction", "TemplateNotFound"}
)
_USES_PARTIAL = re.compile(r"\{%[-+]?\s*(?:import|from|include|extends)\b")
_TIME_FILTER = re.compile(r"\|\s*+(?:date\s*+\(|(?:date)?time\b)")
_NO_ZONE = (
    'a time of day needs a time zone after its format, as in `time("short", "Europe/London")`. Write '
    "`recipient_time_zone` for the zone of the user, or `none` to keep the UTC offset that the value has"
)
_NUL = Mistake("it contains a NUL character, which cannot be stored")


class _Field(NamedTuple):
    """A template field, such as an email's subject in one locale, with its source.

    `is_generated`: it is a plain-text body that was derived from the HTML. `may_be_empty`: it is optional, so
    a null variable leaves the field out of the message.
    """

    locale: str
    channel: Channel
    name: str
    source: str
    is_generated: bool
    may_be_empty: bool

    @property
    def path(self) -> str:
        return field_path(self.locale, self.channel, self.name)


class TemplateReader:
    """Reads the sources of a template and its partials, without rendering them.

    Publishing, previews, the command line and the console only read sources through this class. A source that
    does not compile has `faults` and no variables.
    """

    def __init__(self, content: Mapping[str, Local], partials: Mapping[str, str] | None = None) -> None:
        self._partials = partials or {}
        self._known: dict[str, Sequence[VariableUse]] = {}
        self._fields = [
            _Field(
                locale=locale,
                channel=channel,
                name=written_field(form, name),
                source=source,
                is_generated=name == "text" and getattr(form, "text_made", False),
                may_be_empty=name in form.may_be_empty,
            )
            for locale, channel, form in iter_forms(content)
            for name, source in form.fields().items()
        ]

    def faults(self) -> list[Fault]:
        """Find template fields that do not compile, or use an unknown filter, test, function or include.

        The check renders each field without variables, so it misses unknown names in branches that do not run
        then. Those only fail in a later rendering.
        """
        engine = Engine(undefined="chainable")
        return [
            mistake.as_fault(field.path, f"{field.channel}.{field.name} ({field.locale})")
            for field in self._fields
            if (mistake := _NUL if "\0" in field.name else self._find_fault(field, engine))
        ]

    def paths_without_default(self) -> dict[Channel, set[Path]]:
        """For each channel, the paths that some translation reads in variables that are not optional.

        A variable is optional in a template field that tests it with `is defined`, or gives it a `default`.
        If the field includes a shared template (a partial), the paths of all partials count. Variables that
        Tidings always adds, such as `unsubscribe_url`, are left out.
        """
        shared = set[Path]().union(*map(self._paths_without_default_in, self._partials.values()))
        paths: dict[Channel, set[Path]] = {}
        for field in self._fields:
            own = self._paths_without_default_in(field.source)
            paths.setdefault(field.channel, set()).update(own, shared if uses_partials(field.source) else ())
        return paths

    def provided_variables(self) -> list[str]:
        """The sorted names of the template's variables that workers fill in, so that callers need not.

        These can be `person`, `actor`, `actors`, `sender` and `mute_url`. A name is left out if its use does
        not fit the worker's value: `{{ sender }}` expects a text from the caller, not our object.
        """
        uses: dict[str, list[VariableUse]] = {}
        for use in self._all_variable_uses():
            uses.setdefault(use.path[0], []).append(use)
        found = [name for name in PROVIDED_OBJECTS if _is_used_as_provided_object(name, uses.get(name, []))]
        found += ["actors"] if {"actors", "events"} <= uses.keys() else []
        return sorted([*found, *uses.keys() & {MUTE_URL}])

    def formats_times(self) -> bool:
        """Whether there may be `zoned_times`. This is quick, because it parses nothing."""
        sources = (*(field.source for field in self._fields), *self._partials.values())
        return any(map(_TIME_FILTER.search, sources))

    def zoned_times(self) -> list[Path]:
        """The sorted paths of the variables that a filter converts to a time zone."""
        return sorted({use.path for use in self._all_variable_uses() if use.is_zoned})

    def unzoned_times(self) -> list[Fault]:
        """Find fields and partials that show a time of day without the argument for its time zone.

        The sources must compile.
        """
        return [
            Fault(path=path, message=f"{place}, line {line}: {_NO_ZONE}")
            for path, place, source in self._list_places()
            if (line := line_of_unzoned_time(source))
        ]

    def wrong_date_patterns(self) -> list[Fault]:
        """Find fields and partials that print the day of the year or the week's year by mistake.

        The sources must compile.
        """
        return [
            Fault(path=path, message=f"{place}, line {found[0]}: it has {found[1].describe()}")
            for path, place, source in self._list_places()
            if (found := find_refused_pattern(source))
        ]

    def used_variables(self, source: str | None = None) -> set[str]:
        """The names that the template uses, or only one `source` of it, including its partials."""
        asked = [field.source for field in self._fields] if source is None else [source]
        partials = self._partials.values() if source is None or uses_partials(source) else ()
        return {use.path[0] for each in (*asked, *partials) for use in self._variable_uses(each)}

    def value_paths(self) -> set[Path]:
        """The paths of the values that the template reads, even if they are optional.

        Values that are only conditions are left out, and so are the objects and lists around other values.
        """
        uses = [*self._all_variable_uses()]
        containers = {use.path[:length] for use in uses for length in range(len(use.path))}
        return {use.path for use in uses if use.example is not True} - containers

    def unconditional_paths(self) -> set[Path]:
        """The paths of the values that the template's own fields always print, without another text."""
        uses = (use for field in self._fields for use in self._variable_uses(field.source))
        return {use.path for use in uses if use.is_unconditional}

    def fields_of(self, name: str) -> list[str]:
        """The sorted fields that the template reads in a variable, such as `person`."""
        paths = (use.path for use in self._all_variable_uses() if use.path[0] == name)
        return sorted({path[1] for path in paths if path[1:]} - {ITEM, VALUE})

    def fallbacks(self) -> dict[str, Path]:
        """The variables whose default is a field of `person` or `sender`, with the path of that field."""
        found = dict[str, Path]()
        others = set[str]()
        for use in self._all_variable_uses():
            if len(use.path) == 1 and use.default_from and use.default_from[0] in {"person", "sender"}:
                found[use.path[0]] = use.default_from
            else:
                others.add(use.path[0])
        return {name: path for name, path in found.items() if name not in others}

    def without_unsubscribe_link(self, form: Form) -> list[str]:
        """The body fields that need a link to unsubscribe or to the preferences, but have none."""
        fields = form.fields().items() if form.unsubscribes_by_link else ()
        return [
            name
            for name, source in fields
            if name in BODIES and not PREFERENCE_LINKS & self.used_variables(source)
        ]

    def sample(self, given: Mapping[str, Any], lacking: Collection[str] = ()) -> dict[str, Any]:
        """Build sample variables for a preview: the `given` values, and examples for the template's others.

        Variables that Tidings fills in are left out. `lacking` names variables that need an example anyway.
        """
        left_out = PROVIDED | {*self.provided_variables(), *self.fallbacks()}.difference(lacking, given)
        return build_sample(
            (use for use in self._all_variable_uses() if use.path[0] not in left_out), lacking, given
        )

    def warnings(self, locales: Mapping[Channel, str] | None = None) -> Iterator[RenderWarning]:
        """Warn about template text that may not render as its author expects.

        This covers the syntax of other services or libraries, expressions that are too complex for automatic
        type conversion, a `+` that could add or concatenate, and links that cannot work. `locales` limits
        the check to one locale for each channel.
        """
        for field in self._fields:
            if field.is_generated or (locales is not None and locales.get(field.channel) != field.locale):
                continue
            part = name_part(field.name, field.locale)
            for message in _foreign_syntax_warnings(field.source):
                yield RenderWarning(
                    code="merge_tag",
                    field=field.path,
                    message=f"{part} has {message}",
                )
            html = field.source if is_html_field(field.name) else ""
            for problem in describe_empty_links(html, from_markdown=field.name == "markdown"):
                message = f"{part} {problem}"
                yield RenderWarning(code="empty_link", field=field.path, message=message)
            if self._variable_uses(field.source):
                yield from _value_warnings(field, part)
            if line := line_of_ambiguous_sum(field.source):
                message = (
                    f"line {line} of {part} uses a `+` that can make 205 or 25 "
                    'of "20" and "5", depending on its use. To add, write `(a + b)|number`, without '
                    "quotation marks. To join, write `a ~ b`"
                )
                yield RenderWarning(code="not_compiled", field=field.path, message=message)

    def _list_places(self) -> list[tuple[str, str, str]]:
        """The path, the name in messages and the source of each field and partial.

        A partial has the path of the first field that can load it.
        """
        places = [(one.path, f"{one.channel}.{one.name} ({one.locale})", one.source) for one in self._fields]
        if self._partials:
            path, place, _ = next((one for one in places if uses_partials(one[2])), places[0])
            places += [(path, f"{place}, partial {name}", text) for name, text in self._partials.items()]
        return places

    def _all_variable_uses(self) -> Iterator[VariableUse]:
        for source in (*(field.source for field in self._fields), *self._partials.values()):
            yield from self._variable_uses(source)

    def _variable_uses(self, source: str) -> Sequence[VariableUse]:
        """Every use of a variable in a source; none if the source does not compile."""
        if source not in self._known:
            self._known[source] = _find_uses(source)
        return self._known[source]

    def _paths_without_default_in(self, source: str) -> set[Path]:
        uses = self._variable_uses(source)
        optional = PROVIDED | {use.path[0] for use in uses if use.optional}
        return {use.path for use in uses if use.path[0] not in optional}

    def _find_fault(self, field: _Field, engine: Engine) -> Mistake | None:
        """The error that makes a template field fail whatever its variables are; None if there is none.

        The field is rendered without variables, so `engine` must tolerate undefined ones.
        """
        if "\0" in field.source:
            return _NUL
        name = None
        try:
            name = engine.compile(field.source, html=is_html_field(field.name), partials=self._partials)
            found = find_unnoticed_mistake(field.source)
            if found is None:  # otherwise it could use all memory
                engine.render(name, {})
        except EngineError as error:
            return explain_error(str(error), field.source, error.line) if error.kind in _NEVER_RIGHT else None
        else:
            return found
        finally:
            if name:
                engine.forget(name)


def check_partial(source: str) -> list[Fault]:
    """Find errors in a partial: a shared template that others include.

    The partials that it includes itself need not exist, because they may be stored later.
    """
    mistake = _NUL if "\0" in source else None
    try:
        Engine(undefined="chainable").compile(source, html=True)
    except EngineError as error:
        mistake = mistake or explain_error(str(error), source, error.line)
    mistake = mistake or find_unnoticed_mistake(source)
    return [mistake.as_fault("$.source", "the partial")] if mistake else []


@overload
def iter_forms(content: Mapping[str, LocalContent]) -> Iterator[tuple[str, Channel, Source]]: ...
@overload
def iter_forms(content: Mapping[str, LocalForms]) -> Iterator[tuple[str, Channel, Form]]: ...
@overload
def iter_forms(content: Mapping[str, Local]) -> Iterator[tuple[str, Channel, Source | Form]]: ...
def iter_forms(content: Mapping[str, Local]) -> Iterator[tuple[str, Channel, Source | Form]]:
    """The content of a template by locale and channel."""
    for locale, local in content.items():
        for channel in Channel:
            if form := local.on(channel):
                yield locale, channel, form


def collect_sources(template: CompiledTemplate, channel: Channel) -> list[str]:
    """The fields of a template for one channel in all languages, and the partials if they load any."""
    forms = [form for local in template.forms.values() if (form := local.on(channel))]
    sources = [source for form in forms for source in form.fields().values()]
    return [*sources, *template.partials.values()] if any(map(uses_partials, sources)) else sources


def is_html_field(field: str) -> bool:
    """Whether values are escaped in a field, because it becomes a part of a page."""
    return field in {"html", "markdown", "mjml", "preheader"}


def written_field(form: Source | Form, field: str) -> str:
    """The name of a compiled field in messages. HTML that was made from Markdown has its line numbers."""
    return "markdown" if field == "html" and getattr(form, "from_markdown", False) is True else field


def field_path(locale: str, channel: Channel, field: str) -> str:
    """The JSONPath of a field in a template's body."""
    return f"$.content.{locale}.{channel}.{field}"


def uses_partials(source: str) -> bool:
    """Whether a template source loads other templates (partials) while it is rendered."""
    return _USES_PARTIAL.search(source) is not None


# Up to 32 sources, but fewer if they have many uses: those of a single source can take 10 MB.
@cached(LRUCache(16_000, getsizeof=lambda uses: max(len(uses), 500)), lock=Lock())
def _find_uses(source: str) -> Sequence[VariableUse]:
    """Parse a source once for the many readers of a publication or a preview. They share the result."""
    plain = normalize_source(source, markup=False)
    try:  # tags can only be found in linear time if all are closed
        Engine().compile(plain, html=False)
    except EngineError:
        return ()
    return find_variable_uses(plain)


def _is_used_as_provided_object(name: str, uses: Collection[VariableUse]) -> bool:
    """Whether a template uses a name such as `sender` as an object: it reads its fields, or only tests it."""
    fields = {use.path[1] for use in uses if len(use.path) > 1}
    if not uses or any(use.always_printed for use in uses):
        return False
    if name == "sender" and not fields.issubset(TEMPLATE_FIELDS):
        return False
    return bool(fields) or all(use.example is True for use in uses)


def _value_warnings(field: _Field, part: str) -> Iterator[RenderWarning]:
    """Warnings about tags that misread or misprint their values. The field's source must compile."""
    if lines := lines_without_coercion(field.source):
        message = (
            f"a tag in line {lines[0]} of {part} is too complex to read "
            "nulls, imported cells and numbers in texts correctly. Split it with `set`"
        )
        yield RenderWarning(code="not_compiled", field=field.path, message=message)
    if line := line_of_third_plural_form(field.source):
        message = (
            f"line {line} of {part} fails, because `pluralize` takes only two forms. "
            "Choose between more forms with {% if … %}…{% elif … %}…{% endif %}"
        )
        yield RenderWarning(code="not_compiled", field=field.path, message=message)
    if line := line_of_unsafe_line_breaks(field.source):
        message = (
            f"line {line} of {part} marks a whole text as `safe`, which can send any HTML in it. "
            r'To keep only its lines, write replace("\n", "<br>"|safe)'
        )
        yield RenderWarning(code="not_compiled", field=field.path, message=message)
    if has_unencoded_email(field.source):
        message = (
            f"{part} has `person.email` in the query of a link, so the website reads "
            "`ada+shop@example.com` with a space. Write `person.email|urlencode`"
        )
        yield RenderWarning(code="unencoded_email", field=field.path, message=message)


def _foreign_syntax_warnings(source: str) -> Iterator[str]:
    """Warnings about placeholders and date patterns that were written for another service or library."""
    for tag, owner, instead in find_merge_tags(source):
        effect = "Tidings does not fill in" if tag.startswith("{{") else "is sent unchanged"
        yield f"{tag} ({owner}), which {effect}. Write {instead}"
    for mistaken in mistaken_patterns(source):
        yield mistaken.describe()
