"""Translates Handlebars sources, tag by tag and block by block."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Literal

from tidings.contracts.base import slug_of
from tidings.rendering.handlebars.expressions import (
    CONDITIONS,
    Call,
    parse_tag,
    translate_condition,
    translate_output,
)
from tidings.rendering.handlebars.go import GoTags, is_go, is_go_source
from tidings.rendering.handlebars.scopes import NameScope, ValuePath
from tidings.rendering.handlebars.splitting import split_complex_tags
from tidings.rendering.handlebars.tokens import ConvertError, Token, strip_standalone_lines, tokenize
from tidings.rendering.lint.listmonk import translate_listmonk_value
from tidings.rendering.lint.merge_tags import (
    PREFERENCES,
    UNSUBSCRIBE,
    format_link,
    translate_merge_tags,
)

Dialect = Literal["sendgrid", "postmark"]

_POSTMARK = re.compile(r"\{\{\{?\s*+pm:|\{\{\{?\s*+@content")
_ALIASES = re.compile(r"\bas\s++\|([^|]*+)\|\Z")
_WORD = re.compile(r"(?<![@\w])\w++")
_PARTIAL = re.compile(r"[\"']?([^\s\"'=()]++)[\"']?(?:\s++(?:this|\.)(?=\s|\Z))?+")
_GIVEN = re.compile(r"\b(\w++)=(\"[^\"]*+\"|'[^']*+'|[^\s\"']++)")
_ID = re.compile(r"\{#(?=[A-Za-z_-])")
_LINKS = {"unsubscribe": UNSUBSCRIBE, "unsubscribe_preferences": PREFERENCES}
_POSTMARK_LINK = re.compile(r"pm:unsubscribe(?:_url)?(?:\s+label=(?:\"([^\"]*+)\"|'([^']*+)'))?\Z")


def id_of(name: str) -> str:
    """The id in Tidings for a template or partial with this name in another service."""
    return slug_of(name) or "template"


def dialect_of(source: str) -> Dialect:
    """The dialect of a source, recognised by tags that only Postmark has."""
    return "postmark" if _POSTMARK.search(source) else "sendgrid"


def translate(
    source: str, dialect: Dialect, *, html: bool, attributes: bool = False
) -> tuple[str, list[ConvertError]]:
    """Translate a source; returns it with the tags that have no equivalent. `html`: escape values.

    With `attributes`, a variable that a request lacks is the recipient's attribute of that name.
    """
    try:
        found = list(tokenize(source, escapes=dialect == "sendgrid"))
    except ConvertError as error:
        return "", [error]
    if not html and dialect == "sendgrid":
        found = strip_standalone_lines(found)
    return _Translator(found, dialect, html=html, attributes=attributes).run()


@dataclass(slots=True)
class _Block:
    """A Handlebars block, such as `{{#each}}`, whose closing tag has not been read yet.

    `end` is the translation of that tag, `outside` the scope around the block, and `names` are the variables
    that it adds.
    """

    name: str
    line: int
    end: str
    outside: NameScope
    names: frozenset[str] = frozenset()
    has_else: bool = False


@dataclass(slots=True)
class _Translator:
    """Translates the tokens of one Handlebars source, and tracks its open blocks and scopes."""

    found: list[Token]
    dialect: Dialect
    html: bool
    attributes: bool
    scope: NameScope = field(init=False)
    blocks: list[_Block] = field(default_factory=list)
    errors: list[ConvertError] = field(default_factory=list)
    names: set[str] = field(init=False)
    keyed: frozenset[int] = field(init=False)
    go: GoTags | None = field(init=False)

    def __post_init__(self) -> None:
        self.keyed = frozenset(_find_object_loops(self.found))
        self.names = {name for token in self.found if token.is_tag for name in _WORD.findall(token.text)}
        self.scope = NameScope(
            own_names=frozenset(self.names & {"person", "sender"}),
            is_of_postmark=self.dialect == "postmark",
            reads_attributes=self.attributes,
        )
        self.go = GoTags() if self.dialect == "sendgrid" and is_go_source(self.found) else None

    def run(self) -> tuple[str, list[ConvertError]]:
        """Return the translated source, and an error for each tag that cannot be translated."""
        written = split_complex_tags("".join(self._translate_tokens()))
        for block in self.blocks:
            self.errors.append(ConvertError(f"{{{{#{block.name}…}}}} is not closed", block.line))
        return written, [*self.errors, *(self.go.unclosed() if self.go else ())]

    def _translate_tokens(self) -> Iterator[str]:
        before = ""
        for at, token in enumerate(self.found):
            if not token.is_tag:
                before = token.text if "<" in token.text or ">" in token.text else before
                text = _escape_delimiters(token.text)
                for owner in ("SendGrid", "Mailchimp", "listmonk"):
                    text = translate_merge_tags(text, html=self.html, owner=owner, attributes=self.attributes)
                yield text
                continue
            try:
                if self.go:
                    yield _add_trim_markers(*self.go.translate(token))
                else:
                    yield _add_trim_markers(self._translate_tag(at, token, before), token.trims)
            except ConvertError as error:
                self.errors.append(error)

    def _translate_tag(self, at: int, token: Token, before: str) -> str:
        if not token.sigil and (value := translate_listmonk_value(token.text)) is not None:
            return value
        if self.dialect == "sendgrid" and is_go(token):
            raise ConvertError(f"{token.as_written} is Go, not Handlebars", token.line)
        if token.sigil == "!":
            comment = token.text.removeprefix("--").removesuffix("--").strip()
            return "" if "#}" in comment else f"{{# {comment} #}}"
        if token.sigil == "/":
            return self._close_block(token)
        if token.sigil == ">":
            return self._translate_partial(token)
        if token.text.partition(" ")[0] == "else" or (token.sigil == "^" and not token.text):
            return self._translate_else(token)
        return (
            self._open_block(at, token)
            if token.sigil in {"#", "^"}
            else self._translate_output_tag(token, before)
        )

    def _translate_output_tag(self, token: Token, before: str) -> str:
        if token.text == "@content":
            return "{% block content %}{% endblock %}"
        link = _translate_link_tag(token.text, before, html=self.html)
        if link is not None:
            return link
        # Postmark prints true as True, as templates of Tidings do.
        filter_ = "text" if self.dialect == "sendgrid" else "default"
        scope = replace(self.scope, prints_html=token.raw and self.html)
        value = translate_output(parse_tag(token.text, token.line), scope, token.line, filter_)
        return f"{{{{ {value}|safe }}}}" if scope.prints_html else f"{{{{ {value} }}}}"

    def _open_block(self, at: int, token: Token) -> str:
        aliases = _ALIASES.search(token.text)
        call = parse_tag(_ALIASES.sub("", token.text), token.line)
        if token.sigil == "#" and call.name == "each":
            return self._open_each_loop(at, token, call, aliases[1].split() if aliases else [])
        if token.sigil == "#" and call.name == "with" and call.arguments:
            return self._open_section(token, call, call.arguments[0])
        if token.sigil == "#" and call.name in CONDITIONS and call.arguments:
            return self._open_if_block(token, call.name, translate_condition(call, self.scope, token.line))
        if call.arguments:
            raise self._reject_block(token, call, f"{token.as_written} is not translated")
        if self.dialect == "postmark":
            return self._open_section(token, call, call.name)
        if token.sigil == "^":
            return self._open_if_block(
                token, call.name, f"not {translate_condition(call.name, self.scope, token.line)}"
            )
        message = (
            f"{token.as_written} is a loop for a list, and a condition for anything else; write #each or #if"
        )
        raise self._reject_block(token, call, message)

    def _reject_block(self, token: Token, call: Call, message: str) -> ConvertError:
        """Return the error for an untranslatable block, but open the block, so that its end tag matches."""
        self.blocks.append(_Block(call.name, token.line, "", self.scope))
        return ConvertError(message, token.line)

    def _open_if_block(self, token: Token, name: str, test: str) -> str:
        self.blocks.append(_Block(name, token.line, "{% endif %}", self.scope))
        return f"{{% if {test} %}}"

    def _open_section(self, token: Token, call: Call, path: object) -> str:
        """Translate `{{#with user}}`, or Postmark's `{{#user}}` or negated `{{^user}}`, to an `{% if %}`.

        Inside the block, a variable such as `name` then means `user.name`.
        """
        if not isinstance(path, str) or not path:
            raise self._reject_block(token, call, f"{token.as_written} is not translated")
        outside = self.scope
        value_path = self.scope.find(path, token.line)
        self.blocks.append(_Block(call.name, token.line, "{% endif %}", outside))
        inverted = token.sigil == "^"
        self.scope = self._scope_inside(value_path, path, nothing=path if inverted else None)
        return f"{{% if {'not ' if inverted else ''}{value_path.or_default()} %}}"

    def _scope_inside(self, value_path: ValuePath, path: str, nothing: str | None = None) -> NameScope:
        """Build the scope that resolves variable names inside a block such as `{{#with user.address}}`.

        In Postmark's dialect, `../` then means `user`. In the others, it means the scope around the block.
        """
        outside = self.scope
        steps = len([step for step in path.split(".") if step not in {"", "this"}]) if ".." not in path else 1
        if self.dialect == "postmark":
            for left in range(steps - 1, 0, -1):
                outside = NameScope(
                    ValuePath(value_path.steps[:-left], len(value_path.steps) - left), outside
                )
        may_be_missing = nothing or value_path.fallback or value_path.attribute
        inside = replace(value_path, sure=0 if may_be_missing else len(value_path.steps), counts=False)
        return NameScope(inside, outside, self.scope.named, self.scope.key, self.scope.in_loop, nothing)

    def _open_each_loop(self, at: int, token: Token, call: Call, aliases: list[str]) -> str:
        if len(call.arguments) != 1 or not isinstance(call.arguments[0], str):
            raise self._reject_block(token, call, f"{token.as_written} is not translated")
        path = call.arguments[0]
        outside = self.scope
        taken = set(self.names)
        value_path = self.scope.find(path, token.line)
        parent = (
            self._scope_inside(value_path, path) if self.dialect == "postmark" and path != "." else outside
        )
        item = ValuePath(
            (
                aliases[0]
                if aliases
                else self._reserve_variable_name(*_guess_singular(value_path.steps[-1]), "item", "entry"),
            ),
            1,
        )
        named = dict(outside.named)
        key = None
        if aliases:
            named[aliases[0]] = item
        if at in self.keyed or (len(aliases) > 1 and "key" in aliases[1]):
            key = (
                aliases[1] if len(aliases) > 1 else self._reserve_variable_name("key", "name", "key_of_item")
            )
            head = f"{key}, {item.steps[0]} in {value_path.or_default('default({})')}|items"
        else:
            head = f"{item.steps[0]} in {value_path.or_default('default([])')}"
        if len(aliases) > 1:
            named[aliases[1]] = ValuePath((key or "loop.index0",), 1, counts=True)
        bound = frozenset(self.names - taken)
        self.blocks.append(_Block("each", token.line, "{% endfor %}", outside, names=bound))
        self.scope = NameScope(item, parent, named, key, in_loop=True)
        return f"{{% for {head} %}}"

    def _reserve_variable_name(self, *wanted: str) -> str:
        """Reserve an unused variable name: the first free one of `wanted`, or the last with a number."""
        free = (name for name in wanted if name.isidentifier() and name not in self.names)
        numbered = (f"{wanted[-1]}_{number}" for number in count(2))
        name = next(free, None) or next(name for name in numbered if name not in self.names)
        self.names.add(name)
        return name

    def _translate_else(self, token: Token) -> str:
        rest = token.text.removeprefix("else").strip()
        call = parse_tag(rest, token.line) if rest else None
        if not self.blocks:
            raise ConvertError(f"{token.as_written} stands in no block", token.line)
        block = self.blocks[-1]
        if block.has_else:
            raise ConvertError(f"{token.as_written} follows the last {{{{else}}}} of its block", token.line)
        self.scope = block.outside
        block.has_else = call is None
        if call is None:
            return "{% else %}"
        if block.name == "each" or call.name not in CONDITIONS:
            raise ConvertError(f"{token.as_written} is not translated", token.line)
        return f"{{% elif {translate_condition(call, self.scope, token.line)} %}}"

    def _close_block(self, token: Token) -> str:
        if not self.blocks or self.blocks[-1].name != token.text:
            open_ = f"; {{{{#{self.blocks[-1].name}}}}} is open" if self.blocks else ""
            raise ConvertError(f"{token.as_written} closes no block{open_}", token.line)
        block = self.blocks.pop()
        self.scope = block.outside
        self.names -= block.names  # the next loop may use them
        return block.end

    def _translate_partial(self, token: Token) -> str:
        named = _PARTIAL.match(token.text)
        rest = token.text[named.end() :] if named else token.text
        if "(" in rest:
            message = (
                f"{token.as_written} is given what a helper makes; have the caller send the finished value"
            )
            raise ConvertError(message, token.line)
        if named is None or _GIVEN.sub("", rest).strip() or self.scope.context is not None:
            message = (
                f'{token.as_written} is not translated; put it into partials, and write {{% include "…" %}}'
            )
            raise ConvertError(message, token.line)
        include = f'{{% include "{id_of(named[1])}" %}}'
        given = [
            f"{name} = {self._translate_partial_argument(value, token.line)}"
            for name, value in _GIVEN.findall(rest)
        ]
        return f"{{% with {', '.join(given)} %}}{include}{{% endwith %}}" if given else include

    def _translate_partial_argument(self, value: str, line: int) -> str:
        return value if value[0] in "\"'" else self.scope.find(value, line).or_default()


def _find_object_loops(found: list[Token]) -> Iterator[int]:
    """The positions of loops that use `@key`, which go through an object."""
    loops = list[int]()
    for at, token in enumerate(found):
        if token.is_tag and token.text.partition(" ")[0] == "each":
            if token.sigil == "#":
                loops.append(at)
            elif loops:
                loops.pop()
        elif token.is_tag and loops and "@key" in token.text:
            yield loops[-1]


def _guess_singular(plural: str) -> tuple[str, ...]:
    if plural.endswith("ies"):
        return (f"{plural.removesuffix('ies')}y",)
    return (plural.removesuffix("s"),) if plural.endswith("s") else ()


def _escape_delimiters(text: str) -> str:
    """Escape `{{`, `{%` and `{#` in literal text, so that they are not read as template syntax.

    In CSS such as `{#header`, a space is inserted after the brace instead.
    """
    escaped = _ID.sub("{ #", text)
    for begin in ("{{", "{%", "{#"):
        escaped = escaped.replace(begin, f'{{{{ "{begin}" }}}}')
    return f'{escaped[:-1]}{{{{ "{{" }}}}' if escaped.endswith("{") else escaped


def _add_trim_markers(tag: str, trims: tuple[bool, bool]) -> str:
    """Add `-` on each side of a translated tag on which Handlebars' `~` trimmed white space."""
    if not tag.startswith("{") or not any(trims):
        return tag
    return f"{tag[:2]}{'-' if trims[0] else ''}{tag[2:-2]}{'-' if trims[1] else ''}{tag[-2:]}"


def _translate_link_tag(text: str, before: str, *, html: bool) -> str | None:
    """Translate a provider's tag for an unsubscribe or preferences link; None for any other tag."""
    if text in _LINKS:
        return _LINKS[text]
    found = _POSTMARK_LINK.match(text)
    return format_link(UNSUBSCRIBE, before, len(before), found[1] or found[2], html=html) if found else None
