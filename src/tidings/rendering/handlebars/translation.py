"""Translates Handlebars sources, tag by tag and block by block."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count
from typing import Literal

from tidings.contracts.base import slug_of
from tidings.rendering.handlebars.expressions import CONDITIONS, Call, condition, parsed, shown
from tidings.rendering.handlebars.scopes import NameScope, ValuePath
from tidings.rendering.handlebars.tokens import ConvertError, Token, pieces, without_own_lines
from tidings.rendering.lint.merge_tags import PREFERENCES, UNSUBSCRIBE, link_to, translated

Dialect = Literal["sendgrid", "postmark"]

_POSTMARK = re.compile(r"\{\{\{?\s*+pm:|\{\{\{?\s*+@content")
_ALIASES = re.compile(r"\bas\s++\|([^|]*+)\|\Z")
_WORD = re.compile(r"(?<![@\w])\w++")
_PARTIAL = re.compile(r"[\"']?([^\s\"'=()]++)[\"']?(?:\s++(?:this|\.)(?=\s|\Z))?+")
_GIVEN = re.compile(r"\b(\w++)=(\"[^\"]*+\"|'[^']*+'|[^\s\"']++)")
_GO = re.compile(r"\.\w")
_ID = re.compile(r"\{#(?=[A-Za-z_-])")
_LINKS = {"unsubscribe": UNSUBSCRIBE, "unsubscribe_preferences": PREFERENCES}
_POSTMARK_LINK = re.compile(r"pm:unsubscribe(?:_url)?(?:\s+label=(?:\"([^\"]*+)\"|'([^']*+)'))?\Z")


def id_of(name: str) -> str:
    """The id in Tidings for a template or partial with this name in another service."""
    return slug_of(name) or "template"


def dialect_of(source: str) -> Dialect:
    """The dialect of a source, recognised by tags that only Postmark has."""
    return "postmark" if _POSTMARK.search(source) else "sendgrid"


def translate(source: str, dialect: Dialect, *, html: bool) -> tuple[str, list[ConvertError]]:
    """Translate a source; returns it with the tags that have no equivalent. `html`: escape values."""
    try:
        found = list(pieces(source, escapes=dialect == "sendgrid"))
    except ConvertError as error:
        return "", [error]
    if not html and dialect == "sendgrid":
        found = without_own_lines(found)
    return _Translation(found, dialect, html=html).run()


@dataclass(slots=True)
class _Block:
    """An open block: how it ends in both languages, the scope outside, and the names that it adds."""

    name: str
    line: int
    end: str
    outside: NameScope
    names: frozenset[str] = frozenset()
    has_else: bool = False


@dataclass(slots=True)
class _Translation:
    found: list[Token]
    dialect: Dialect
    html: bool
    scope: NameScope = field(default_factory=NameScope)
    blocks: list[_Block] = field(default_factory=list)
    errors: list[ConvertError] = field(default_factory=list)
    names: set[str] = field(init=False)
    keyed: frozenset[int] = field(init=False)

    def __post_init__(self) -> None:
        self.keyed = frozenset(_keyed(self.found))
        self.names = {name for piece in self.found if piece.is_tag for name in _WORD.findall(piece.text)}

    def run(self) -> tuple[str, list[ConvertError]]:
        written = "".join(self._written())
        for block in self.blocks:
            self.errors.append(ConvertError(f"{{{{#{block.name}…}}}} is not closed", block.line))
        return written, self.errors

    def _written(self) -> Iterator[str]:
        before = ""
        for at, piece in enumerate(self.found):
            if not piece.is_tag:
                before = piece.text if "<" in piece.text or ">" in piece.text else before
                yield translated(_plain(piece.text), html=self.html, owner="SendGrid")
                continue
            try:
                yield _trimmed(self._tag(at, piece, before), piece.trims)
            except ConvertError as error:
                self.errors.append(error)

    def _tag(self, at: int, piece: Token, before: str) -> str:
        if self.dialect == "sendgrid" and _GO.match(piece.text):
            raise ConvertError(f"{piece.words} is Go, not Handlebars", piece.line)
        if piece.sigil == "!":
            comment = piece.text.removeprefix("--").removesuffix("--").strip()
            return "" if "#}" in comment else f"{{# {comment} #}}"
        if piece.sigil == "/":
            return self._close(piece)
        if piece.sigil == ">":
            return self._partial(piece)
        if piece.text.partition(" ")[0] == "else" or (piece.sigil == "^" and not piece.text):
            return self._else(piece)
        return self._open(at, piece) if piece.sigil in {"#", "^"} else self._print(piece, before)

    def _print(self, piece: Token, before: str) -> str:
        if piece.text == "@content":
            return "{% block content %}{% endblock %}"
        link = _link_of(piece.text, before, html=self.html)
        if link is not None:
            return link
        # Postmark prints true as True, as templates of Tidings do.
        filter_ = "text" if self.dialect == "sendgrid" else "default"
        value = shown(parsed(piece.text, piece.line), self.scope, piece.line, filter_)
        return f"{{{{ {value}|safe }}}}" if piece.raw and self.html else f"{{{{ {value} }}}}"

    def _open(self, at: int, piece: Token) -> str:
        aliases = _ALIASES.search(piece.text)
        call = parsed(_ALIASES.sub("", piece.text), piece.line)
        if piece.sigil == "#" and call.name == "each":
            return self._each(at, piece, call, aliases[1].split() if aliases else [])
        if piece.sigil == "#" and call.name == "with" and call.given:
            return self._section(piece, call, call.given[0])
        if piece.sigil == "#" and call.name in CONDITIONS and call.given:
            return self._condition(piece, call.name, condition(call, self.scope, piece.line))
        if call.given:
            raise self._skipped(piece, call, f"{piece.words} is not translated")
        if self.dialect == "postmark":
            return self._section(piece, call, call.name)
        if piece.sigil == "^":
            return self._condition(piece, call.name, f"not {condition(call.name, self.scope, piece.line)}")
        message = f"{piece.words} is a loop for a list, and a condition for anything else; write #each or #if"
        raise self._skipped(piece, call, message)

    def _skipped(self, piece: Token, call: Call, message: str) -> ConvertError:
        self.blocks.append(_Block(call.name, piece.line, "", self.scope))
        return ConvertError(message, piece.line)

    def _condition(self, piece: Token, name: str, test: str) -> str:
        self.blocks.append(_Block(name, piece.line, "{% endif %}", self.scope))
        return f"{{% if {test} %}}"

    def _section(self, piece: Token, call: Call, path: object) -> str:
        """Translate `{{#with user}}`, and Postmark's `{{#user}}` and `{{^user}}`.

        Inside, names belong to the value.
        """
        if not isinstance(path, str) or not path:
            raise self._skipped(piece, call, f"{piece.words} is not translated")
        outside, place = self.scope, self.scope.find(path, piece.line)
        self.blocks.append(_Block(call.name, piece.line, "{% endif %}", outside))
        inverted = piece.sigil == "^"
        self.scope = self._entered(place, path, nothing=path if inverted else None)
        return f"{{% if {'not ' if inverted else ''}{place.or_default()} %}}"

    def _entered(self, place: ValuePath, path: str, nothing: str | None = None) -> NameScope:
        """The scope inside a value.

        For Postmark, `../` leaves one step of the path, otherwise the whole block.
        """
        outside = self.scope
        steps = len([step for step in path.split(".") if step not in {"", "this"}]) if ".." not in path else 1
        if self.dialect == "postmark":
            for left in range(steps - 1, 0, -1):
                outside = NameScope(ValuePath(place.steps[:-left], len(place.steps) - left), outside)
        inside = ValuePath(place.steps, 0 if nothing else len(place.steps))
        return NameScope(inside, outside, self.scope.named, self.scope.key, self.scope.in_loop, nothing)

    def _each(self, at: int, piece: Token, call: Call, aliases: list[str]) -> str:
        if len(call.given) != 1 or not isinstance(call.given[0], str):
            raise self._skipped(piece, call, f"{piece.words} is not translated")
        path, outside, taken = call.given[0], self.scope, set(self.names)
        place = self.scope.find(path, piece.line)
        parent = self._entered(place, path) if self.dialect == "postmark" and path != "." else outside
        item = ValuePath(
            (aliases[0] if aliases else self._new_name(*_singular(place.steps[-1]), "item", "entry"),), 1
        )
        named, key = dict(outside.named), None
        if aliases:
            named[aliases[0]] = item
        if at in self.keyed or (len(aliases) > 1 and "key" in aliases[1]):
            key = aliases[1] if len(aliases) > 1 else self._new_name("key", "name", "key_of_item")
            head = f"{key}, {item.steps[0]} in {place.or_default('default({})')}|items"
        else:
            head = f"{item.steps[0]} in {place.or_default('default([])')}"
        if len(aliases) > 1:
            named[aliases[1]] = ValuePath((key or "loop.index0",), 1, counts=True)
        bound = frozenset(self.names - taken)
        self.blocks.append(_Block("each", piece.line, "{% endfor %}", outside, names=bound))
        self.scope = NameScope(item, parent, named, key, in_loop=True)
        return f"{{% for {head} %}}"

    def _new_name(self, *wanted: str) -> str:
        """One of the names, or a numbered one, that the source does not use."""
        free = (name for name in wanted if name.isidentifier() and name not in self.names)
        numbered = (f"{wanted[-1]}_{number}" for number in count(2))
        name = next(free, None) or next(name for name in numbered if name not in self.names)
        self.names.add(name)
        return name

    def _else(self, piece: Token) -> str:
        rest = piece.text.removeprefix("else").strip()
        call = parsed(rest, piece.line) if rest else None
        if not self.blocks:
            raise ConvertError(f"{piece.words} stands in no block", piece.line)
        block = self.blocks[-1]
        if block.has_else:
            raise ConvertError(f"{piece.words} follows the last {{{{else}}}} of its block", piece.line)
        self.scope, block.has_else = block.outside, call is None
        if call is None:
            return "{% else %}"
        if block.name == "each" or call.name not in CONDITIONS:
            raise ConvertError(f"{piece.words} is not translated", piece.line)
        return f"{{% elif {condition(call, self.scope, piece.line)} %}}"

    def _close(self, piece: Token) -> str:
        if not self.blocks or self.blocks[-1].name != piece.text:
            open_ = f"; {{{{#{self.blocks[-1].name}}}}} is open" if self.blocks else ""
            raise ConvertError(f"{piece.words} closes no block{open_}", piece.line)
        block = self.blocks.pop()
        self.scope = block.outside
        self.names -= block.names  # the next loop may use them
        return block.end

    def _partial(self, piece: Token) -> str:
        named = _PARTIAL.match(piece.text)
        rest = piece.text[named.end() :] if named else piece.text
        if "(" in rest:
            message = f"{piece.words} is given what a helper makes; have the caller send the finished value"
            raise ConvertError(message, piece.line)
        if named is None or _GIVEN.sub("", rest).strip() or self.scope.place is not None:
            message = f'{piece.words} is not translated; put it into partials, and write {{% include "…" %}}'
            raise ConvertError(message, piece.line)
        include = f'{{% include "{id_of(named[1])}" %}}'
        given = [f"{name} = {self._given(value, piece.line)}" for name, value in _GIVEN.findall(rest)]
        return f"{{% with {', '.join(given)} %}}{include}{{% endwith %}}" if given else include

    def _given(self, value: str, line: int) -> str:
        return value if value[0] in "\"'" else self.scope.find(value, line).or_default()


def _keyed(found: list[Token]) -> Iterator[int]:
    """The positions of loops that use `@key`, which go through an object."""
    loops = list[int]()
    for at, piece in enumerate(found):
        if piece.is_tag and piece.text.partition(" ")[0] == "each":
            if piece.sigil == "#":
                loops.append(at)
            elif loops:
                loops.pop()
        elif piece.is_tag and loops and "@key" in piece.text:
            yield loops[-1]


def _singular(plural: str) -> tuple[str, ...]:
    if plural.endswith("ies"):
        return (f"{plural.removesuffix('ies')}y",)
    return (plural.removesuffix("s"),) if plural.endswith("s") else ()


def _plain(text: str) -> str:
    """Text in which nothing looks like a tag. Ids in a style sheet get a space for that."""
    apart = _ID.sub("{ #", text)
    for begin in ("{{", "{%", "{#"):
        apart = apart.replace(begin, f'{{{{ "{begin}" }}}}')
    return f'{apart[:-1]}{{{{ "{{" }}}}' if apart.endswith("{") else apart


def _trimmed(tag: str, trims: tuple[bool, bool]) -> str:
    if not tag.startswith("{") or not any(trims):
        return tag
    return f"{tag[:2]}{'-' if trims[0] else ''}{tag[2:-2]}{'-' if trims[1] else ''}{tag[-2:]}"


def _link_of(text: str, before: str, *, html: bool) -> str | None:
    """The link that a provider inserts for the tag; None for any other tag."""
    if text in _LINKS:
        return _LINKS[text]
    found = _POSTMARK_LINK.match(text)
    return link_to(UNSUBSCRIBE, before, len(before), found[1] or found[2], html=html) if found else None
