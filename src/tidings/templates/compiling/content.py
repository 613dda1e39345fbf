"""Compiles the content of a version once, when it is published, so that sending only fills it in."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from html import escape
from typing import Any

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.contents import Form, LocalContent, LocalForms, RenderWarning, Source
from tidings.contracts.email import PAGE_FIELDS
from tidings.contracts.expiry import StoredExpiresAfter
from tidings.contracts.secrets import value_at
from tidings.contracts.templates import (
    ALWAYS_REQUIRED,
    GENERAL_CATEGORY,
    CompiledTemplate,
    StoredFallback,
    TemplateContent,
)
from tidings.rendering import Fault, TemplateReader
from tidings.rendering.faults import name_part, split_line_number
from tidings.rendering.lint.source import field_path
from tidings.rendering.needs import find_required
from tidings.rendering.plaintext.conversion import text_from_html
from tidings.rendering.syntax.markup import scan_markup
from tidings.rendering.syntax.tags import TAGS, normalize_source
from tidings.templates.compiling.css import NestedTooDeep, inline_css
from tidings.templates.compiling.defaults import with_optional_attributes
from tidings.templates.compiling.expansion import Expansion, ExpansionError
from tidings.templates.compiling.markdown.page import LAYOUT, MarkdownPages
from tidings.templates.compiling.markdown.translation import MarkdownError
from tidings.templates.compiling.mjml import MjmlError, translate_mjml
from tidings.templates.compiling.varying_css import branches

LocaleAndChannel = tuple[str, Channel]
_MARKUP = ("html", "mjml")

# How the preheader is hidden: the line that mail clients show beside the subject.
# A tiny font, which is usual here, would count as a sign of spam.
_PREHEADER_STYLE = "display:none;max-height:0;max-width:0;opacity:0;overflow:hidden;mso-hide:all"
# Clients fill the line up with the text that follows; these print nothing and keep it from following.
_PREHEADER_PADDING = "&#847;&zwnj;&nbsp;" * 90
_MARK = re.compile("\0([^\0:]*):(\\d+)\0")


@dataclass(frozen=True, slots=True)
class Compiled:
    """A template's forms by locale, ready to be filled in.

    `variables` are the names that a caller must give, per channel, unless they are `provided`. `partials` are
    all that some field uses, as they are now; those that are included stand in the forms already.
    """

    forms: dict[str, LocalForms]
    variables: dict[Channel, list[str]]
    partials: dict[str, str]
    warnings: list[RenderWarning]
    provided: list[str]

    def required(self, content: TemplateContent) -> dict[Channel, list[str]]:
        """The `variables` of each channel, together with the one that the expiry of `content` names."""
        name = content.expires_after.variable if content.expires_after else None
        if name is None:
            return self.variables
        return {channel: sorted({*names, name}) for channel, names in self.variables.items()}

    def template(self, template_id: str, version: int, content: TemplateContent) -> CompiledTemplate:
        """The version as those who send it need it. `content` is what this was made from."""
        expiry = content.expires_after
        return CompiledTemplate(
            id=template_id,
            version=version,
            default_locale=content.default_locale,
            category=content.category or GENERAL_CATEGORY,  # only a preview can lack one
            when_ambiguous=content.when_ambiguous,
            schema=content.schema,
            variables=self.required(content),
            forms=self.forms,
            partials=self.partials,
            channels=content.channels,
            fallback=msgspec.convert(content.fallback, StoredFallback | None, from_attributes=True),
            expires_after=StoredExpiresAfter(**expiry.amounts) if expiry else msgspec.UNSET,
            provided=self.provided,
        )


def compile_content(content: TemplateContent, partials: Mapping[str, str]) -> Compiled | list[Fault]:
    """The content with partials in place, MJML translated, CSS inlined and text forms made; or its faults.

    `partials` are all that there are, by name. Faults name the line in the source or in a partial. It reads
    nothing else. The sources decide how long it takes.
    """
    parts = {name: prepared_source(source, markup=True) for name, source in partials.items()}
    sources = {locale: _prepare_sources(local) for locale, local in content.content.items()}
    if faults := TemplateReader(sources, parts).faults():
        return faults
    compiler = _Compiler(parts, content.category)
    forms = {locale: compiler.local(locale, local) for locale, local in sources.items()}
    imported = {name: compiler.expansion.used[name] for name in compiler.expansion.imported}
    reader = TemplateReader(forms, imported)
    used = {name: parts[name] for name in sorted(compiler.expansion.used)}
    if faults := compiler.faults or reader.faults():
        return faults
    written = TemplateReader(sources, used)
    if faults := [*written.unzoned_times(), *written.wrong_date_patterns()]:
        return faults
    return Compiled(
        forms=forms,
        variables=find_required(forms, imported),
        # As they were written, so that a changed one is noticed; what is imported is still to be read.
        partials={name: imported.get(name, partials[name]) for name in sorted(compiler.expansion.used)},
        warnings=[*reader.warnings(), *not_compiled(forms)],
        provided=[
            name for name in reader.provided_variables() if name not in declared_variables(content.schema)
        ],
    )


def not_compiled(forms: Mapping[str, LocalForms]) -> Iterator[RenderWarning]:
    """Warnings about the parts of the emails that could not be compiled."""
    for locale, local in forms.items():
        for words in local.email.ignored if local.email else ():
            message = f"{name_part('email', locale)} {words}"
            yield RenderWarning(code="not_compiled", field=f"$.content.{locale}.email", message=message)


def declared_variables(schema: Mapping[str, Any] | None) -> set[str]:
    """The variables that a schema names, also behind `$ref` and in `allOf` and the like."""
    names, seen, parts = set[str](), set[int](), list[Any]([schema])
    while parts:
        part = parts.pop()
        if not isinstance(part, dict) or id(part) in seen:
            continue
        seen.add(id(part))
        names.update(part.get("properties", ()), part.get("required", ()))
        parts += [one for word in ("allOf", "anyOf", "oneOf") for one in part.get(word, ())]
        parts += [part.get(word) for word in ("if", "then", "else")]
        if (reference := part.get("$ref", "")).startswith("#/"):
            parts.append(value_at(schema or {}, reference.split("/")[1:]))
    return names


def _prepare_sources(local: LocalContent) -> LocalContent:
    changed: dict[str, Any] = {}
    for channel in Channel:
        if source := local.on(channel):
            fields = source.fields().items()
            changed[channel] = source.with_fields(
                {field: prepared_source(text, markup=field in _MARKUP) for field, text in fields}
            )
    return msgspec.structs.replace(local, **changed)


def prepared_source(source: str, *, markup: bool) -> str:
    """A field or a partial in the form that the engine needs. Lines keep their numbers."""
    return with_optional_attributes(normalize_source(source, markup=markup))


class _Compiler:
    """Compiles field by field, and goes on after a fault so that all are named."""

    def __init__(self, partials: Mapping[str, str], category: str | None) -> None:
        self._partials = partials
        self.expansion = Expansion(partials)
        self._pages = MarkdownPages(partials, self.expansion, required=category in ALWAYS_REQUIRED)
        self.faults: list[Fault] = []

    def local(self, locale: str, local: LocalContent) -> LocalForms:
        made: dict[str, Any] = {
            channel: self._compile_form((locale, channel), source)
            for channel in Channel
            if (source := local.on(channel))
        }
        return LocalForms(**made)

    def _compile_form(self, target: LocaleAndChannel, source: Source) -> Form:
        written = source.fields()
        sources = {
            field: text if field == "markdown" else self._expand_field(target, field, text)
            for field, text in written.items()
        }
        if sources.keys().isdisjoint(PAGE_FIELDS):
            sources.pop("preheader", None)
            return source.compiled(sources)
        return self._compile_email(target, source, sources, written)

    def _compile_email(
        self, target: LocaleAndChannel, source: Source, sources: dict[str, str], written: Mapping[str, str]
    ) -> Form:
        """The form with MJML or Markdown translated, CSS inlined, the preheader in the page, and a text.

        `written` are the sources before their expansion.
        """
        preheader, mjml, sheet = sources.pop("preheader", None), sources.pop("mjml", None), None
        lost, exact = list[str](), True
        if mjml is not None:
            try:
                sources["html"], sheet, lost = translate_mjml(mjml)
            except MjmlError as error:
                message = _with_origin(str(error), written["mjml"], self._partials)
                sources["html"] = self._record_fault(target, "mjml", message)
        if "markdown" in sources:
            html, remarks = self._from_markdown(target, sources)
        else:
            html, remarks = self._inline_styles(target, sources["html"], sheet), []
        if "text" not in sources:
            sources["text"], exact = text_from_html(html)
        sources["html"] = _with_preheader(html, preheader) if preheader else html
        ignored = [*remarks, *self._describe_ignored_mjml(html, mjml or "", lost)]
        return msgspec.structs.replace(source.compiled(sources), text_late=not exact, ignored=ignored)

    def _from_markdown(self, target: LocaleAndChannel, sources: dict[str, str]) -> tuple[str, list[str]]:
        """The HTML, and remarks about it. A text among the `sources` gets the same foot."""
        locale, _ = target
        try:
            page = self._pages.page(sources.pop("markdown"), sources["subject"], locale)
            if "text" in sources:
                sources["text"] = self._pages.text_with_foot(sources["text"], locale)
        except MjmlError as error:
            problem = _with_origin(str(error), f'{{% extends "{LAYOUT}" %}}', self._partials)
            return self._record_fault(target, "markdown", problem), []
        except (MarkdownError, ExpansionError, NestedTooDeep) as error:
            return self._record_fault(target, "markdown", str(error)), []
        return page.html, page.remarks

    def _describe_ignored_mjml(self, html: str, mjml: str, lost: list[str]) -> Iterator[str]:
        found = list(scan_markup(mjml))
        paths = zip(found, branches(found, mjml), strict=True)
        if any(piece.name == "mj-style" and path != "/" for piece, path in paths):
            yield "has a condition around <mj-style>, which MJML ignores. Put the condition inside it"
        if lost:
            yield (
                f"has {lost[0]} where MJML ignores it. MJML calculates with widths and paddings before "
                "the values are known. Write a number, or choose between whole elements with {% if %}"
            )
        macros = Expansion(self._partials)
        with suppress(ExpansionError):  # it is a fault already, or MJML made the source too long
            macros.expand(html)
        elements = (
            piece.name for one in (html, *macros.used.values()) if "<mj-" in one for piece in scan_markup(one)
        )
        if name := next((name for name in elements if name.startswith("mj-")), None):
            yield (
                f"sends <{name}> as it is, because MJML is not compiled in HTML or in an imported macro. "
                "Write it among the other MJML elements, or insert it with {% include %}"
            )

    def _inline_styles(self, target: LocaleAndChannel, html: str, sheet: str | None) -> str:
        try:
            return inline_css(html, sheet)
        except NestedTooDeep as error:
            return self._record_fault(target, "html" if sheet is None else "mjml", str(error))

    def _expand_field(self, target: LocaleAndChannel, field: str, source: str) -> str:
        try:
            return self.expansion.expand(source)
        except ExpansionError as error:
            return self._record_fault(target, field, str(error))

    def _record_fault(self, target: LocaleAndChannel, field: str, problem: str) -> str:
        locale, channel = target
        message = f"{channel}.{field} ({locale}), {problem}"
        self.faults.append(Fault(path=field_path(locale, channel, field), message=message))
        return ""


def _with_preheader(html: str, preheader: str) -> str:
    """The html with `preheader`, a template of plain text, as the first thing in its body."""
    escaped = "".join(
        part if at % 2 else escape(part, quote=False) for at, part in enumerate(TAGS.split(preheader))
    )
    at = _top_of_body(html)
    return f'{html[:at]}<div style="{_PREHEADER_STYLE}">{escaped}{_PREHEADER_PADDING}</div>{html[at:]}'


def _top_of_body(html: str) -> int:
    at = 0
    for piece in scan_markup(html):
        if piece.kind == "start" and piece.name == "body":
            return piece.end
        if (piece.kind, piece.name) in {("end", "head"), ("start", "html")}:
            at = piece.end
    return at


def _with_origin(message: str, source: str, partials: Mapping[str, str]) -> str:
    """Replace the line number in an error about the expanded `source` with that in the source or partial."""
    line, text = split_line_number(message)
    if line is None:
        return message
    marked = {name: "".join(_mark_line_origins(partial, name)) for name, partial in partials.items()}
    try:
        lines = Expansion(marked).expand("".join(_mark_line_origins(source, ""))).split("\n")
    except ExpansionError:  # with its marks the source is too long
        return message
    # A line with nothing but tags has no mark, and follows the line before.
    for distance, mark in enumerate(map(_MARK.search, reversed(lines[:line]))):
        if mark:
            located = f"line {int(mark[2]) + distance}: {text}"
            return f"partial {mark[1]}, {located}" if mark[1] else located
    return message


def _mark_line_origins(source: str, name: str) -> Iterator[str]:
    """The source, with a mark of its name and line number before the first letter of each line of text.

    Spaces stay at the ends of a text, because tags may trim them.
    """
    line = 1
    for at, piece in enumerate(TAGS.split(source)):
        if at % 2:
            yield piece
            line += piece.count("\n")
            continue
        for number, written in enumerate(piece.split("\n")):
            text = written.lstrip()
            yield "\n" if number else ""
            indent = written[: len(written) - len(text)]
            yield f"{indent}\0{name}:{line + number}\0{text}" if text else written
        line += piece.count("\n")
