import re
from collections import OrderedDict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from types import MappingProxyType
from typing import Any, TypeVar, cast

import msgspec

from tidings.contracts.base import RenderedMessage, UnfitText
from tidings.contracts.codes import Channel
from tidings.contracts.contents import Form
from tidings.contracts.templates import CompiledTemplate
from tidings.rendering.engine import Engine, EngineError
from tidings.rendering.faults import Fault, RenderError
from tidings.rendering.locales import format_locale, pick_locale
from tidings.rendering.readings import views_of, with_views, without_readings, without_views
from tidings.rendering.source import PROVIDED, escaped, path_to, uses_partials
from tidings.rendering.values import (
    METHODS,
    Nulls,
    Watched,
    asks_for_members,
    nulls_in,
    watched_for_nulls,
    with_members,
    with_null_defaults,
)

_PATH_ENDS = re.compile(r"[.\[]")
_NOTHING: Mapping[str, str] = MappingProxyType({})
_NOT_PROVIDED = dict.fromkeys(PROVIDED)

M = TypeVar("M", bound=RenderedMessage)


class Renderer:
    """Renders templates, and caches the `keep` most recently used ones in compiled form.

    `pick_locale` selects the locale. Use one renderer for each event loop, and never in several threads.
    """

    def __init__(self, *, keep: int = 2_000) -> None:
        self._engine = Engine()
        self._keep = keep
        self._forms: OrderedDict[tuple[str, int, Channel, str], _Form] = OrderedDict()

    def render(
        self,
        kind: type[M],
        template: CompiledTemplate,
        variables: Mapping[str, Any],
        locales: Sequence[str | None] = (),
        extra: Mapping[str, str] = _NOTHING,
    ) -> M | None:
        """Render `template` for the channel of `kind`; None if it has no content for that channel.

        It uses the first of `locales` that exists, otherwise the default. Values are escaped in HTML. `extra`
        contains the variables that the platform provides (`PROVIDED`). Missing ones are null, even if
        `variables` contains them.

        Raises:
            RenderError: a required variable is missing, a value is invalid, or a limit is exceeded.
        """
        channel = kind.channel
        locale = pick_locale(template, channel, locales)
        if locale is None:
            return None
        form = self._form(template, channel, locale)
        # If one locale requires a variable, all do: a request must not fail because of its reader's language.
        missing = [name for name in template.variables.get(channel, ()) if name not in variables]
        if missing:
            raise RenderError([form.lacks(name, self._engine) for name in missing])
        filled = self._fill(form, variables, locales, extra)
        try:
            return cast("M", template.forms[locale].on(channel).filled(filled))
        except UnfitText as error:
            message = f"{channel}.{error.field} ({locale}) {error}"
            raise RenderError([Fault(path=path_to(locale, channel, error.field), message=message)]) from error

    def _fill(
        self,
        form: "_Form",
        variables: Mapping[str, Any],
        locales: Sequence[str | None],
        extra: Mapping[str, str],
    ) -> dict[str, str]:
        # For these names, the engine would find a method if the variable is missing. With null, it is
        # missing.
        views = views_of(variables)
        own = {**dict.fromkeys(form.like_methods), **without_readings(variables)}
        if form.asks_for_members:
            own, views = with_members(own), with_members(views)
        provided = {**_NOT_PROVIDED, **extra}
        for name in provided:
            own.pop(name, None)
        filling = _Filling(
            self._engine,
            {**own, **views, **provided},
            format_locale(form.locale, locales),
            Nulls(own) if views else nulls_in(own),  # views have nulls for cells that mean nothing
            has_views=bool(views),
        )
        filled: dict[str, str] = {}
        faults: list[Fault] = []
        for field_name in form.compiled:
            try:
                filled[field_name] = filling.fill(form, field_name)
            except EngineError as error:
                faults.append(form.fault(field_name, error, self._engine))
        if faults:
            raise RenderError(faults)
        return filled

    def _form(self, template: CompiledTemplate, channel: Channel, locale: str) -> "_Form":
        key = (template.id, template.version, channel, locale)
        form = self._forms.get(key)
        if form is None:
            form = self._forms[key] = _compile(self._engine, template, channel, locale)
            if len(self._forms) > self._keep:
                _, oldest = self._forms.popitem(last=False)
                oldest.forget(self._engine)
        else:
            self._forms.move_to_end(key)
        return form


@dataclass(frozen=True, slots=True)
class _Form:
    """A template's content for one channel and locale; `compiled` maps fields to names in the engine."""

    channel: Channel
    locale: str
    sources: Mapping[str, str]
    partials: Mapping[str, str]
    may_be_empty: frozenset[str]
    like_methods: frozenset[str] = frozenset()
    asks_for_members: bool = False
    compiled: dict[str, str] = field(default_factory=dict)
    for_nulls: dict[tuple[str, bool], tuple[str, Watched]] = field(default_factory=dict)

    def compile(self, engine: Engine, field_name: str) -> None:
        self.compiled[field_name] = self._compiled(engine, field_name, str)

    def compiled_for_nulls(self, engine: Engine, field_name: str, *, has_views: bool) -> tuple[str, Watched]:
        """The field with defaults for nulls, and the variables in which it expects none."""
        key = (field_name, has_views)
        if key not in self.for_nulls:
            watched = watched_for_nulls([*self.partials.values(), self.sources[field_name]])
            change = _with_views_and_null_defaults if has_views else with_null_defaults
            self.for_nulls[key] = (self._compiled(engine, field_name, change), watched)
        return self.for_nulls[key]

    def _compiled(self, engine: Engine, field_name: str, change: Callable[[str], str]) -> str:
        source = self.sources[field_name]
        # Published sources already contain their included partials, but not the imported ones.
        partials = self.partials if uses_partials(source) else {}
        pieces = {name: change(piece) for name, piece in partials.items()}
        return engine.compile(change(source), html=escaped(field_name), partials=pieces)

    def forget(self, engine: Engine) -> None:
        for name in (*self.compiled.values(), *(name for name, _ in self.for_nulls.values())):
            engine.forget(name)

    def lacks(self, variable: str, engine: Engine) -> Fault:
        users = [
            f"{self.channel}.{field}"
            for field, source in self.sources.items()
            if variable in engine.mentioned(source)
        ]
        where = ", ".join(users) or f"the {self.channel} in another locale"
        return Fault(
            path=f"$.variables.{variable}",
            message=f"`{variable}` has no value. It is used by {where}",
            variable=variable,
        )

    def fault(self, field_name: str, error: EngineError, engine: Engine) -> Fault:
        message = without_views(f"{self.channel}.{field_name} ({self.locale}), {error}")
        lacking = error.undefined and without_views(error.undefined)
        # The name of a loop's item is not a variable that the caller can send.
        pieces = (self.sources[field_name], *self.partials.values())
        if lacking and any(_PATH_ENDS.split(lacking)[0] in engine.mentioned(piece) for piece in pieces):
            return Fault(path=f"$.variables.{lacking}", message=message, variable=lacking)
        return Fault(path=path_to(self.locale, self.channel, field_name), message=message)


class _Filling(msgspec.Struct, frozen=True):
    """The values for the fields of one message."""

    engine: Engine
    values: Mapping[str, Any]
    locale: str
    nulls: Nulls | None
    has_views: bool

    def fill(self, form: _Form, field_name: str) -> str:
        """Render a field.

        Raises:
            EngineError: a value is missing, null or invalid, or a limit is exceeded.
        """
        if self.nulls is None:
            return self.engine.render(form.compiled[field_name], self.values, self.locale)
        name, watched = form.compiled_for_nulls(self.engine, field_name, has_views=self.has_views)
        text = self.engine.render(name, self.values, self.locale)
        empty = self.nulls.shown_in(text)
        if field_name not in form.may_be_empty and (marks := self.nulls.marked(watched)):
            with suppress(EngineError):  # some filters reject marks, and this text is only searched for them
                marked = {**self.values, **marks}
                empty = self.nulls.shown_in(self.engine.render(name, marked, self.locale)) or empty
        if empty is not None:
            raise EngineError(empty.words, kind="Null", undefined=empty.path)
        return text


def _with_views_and_null_defaults(source: str) -> str:
    return with_null_defaults(with_views(source))


def _compile(engine: Engine, template: CompiledTemplate, channel: Channel, locale: str) -> _Form:
    chosen: Form = template.forms[locale].on(channel)
    form = _Form(channel, locale, chosen.fields(), template.partials, chosen.may_be_empty)
    for field_name in form.sources:
        try:
            form.compile(engine, field_name)
        except EngineError as error:
            form.forget(engine)
            raise RenderError([form.fault(field_name, error, engine)]) from error
    mentioned = set().union(*map(engine.mentioned, form.sources.values()))
    pieces = (*form.sources.values(), *form.partials.values())
    return replace(
        form, like_methods=METHODS & mentioned, asks_for_members=any(map(asks_for_members, pieces))
    )
