"""Puts layouts and partials in place, so that the rest of the compiler sees the whole template.

`{% include "name" %}` gives way to the partial's source and `{% extends "name" %}` to the layout with
its blocks filled in; the engine would do the same at each render. `{% import %}` stays: a macro is
called with values.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from tidings.rendering.syntax.tags import TAGS, Statement, is_statement

MAX_EXPANDED = 1024 * 1024
"""Characters a field may come to with its partials in place."""

MAX_STEPS = 10_000
"""Partials and blocks put in place in one field: empty ones that double at each level have no length."""

MAX_DEPTH = 20
"""Partials inside one another."""

_NAME = r"\(?\s*(?:\"([^\"\\]*)\"|'([^'\\]*)')(?:\s*+\))?"
_NAMED = re.compile(rf"{_NAME}(\s+ignore\s+missing)?\s*")
_IMPORTED = re.compile(rf"{_NAME}\s+(?:as|import)\b.*", re.DOTALL)
_SUPER = re.compile(r"\{\{\s*super\(\)\s*\}\}")
_BINDING = frozenset({"set", "import", "from", "macro", "include"})
_SIGNS = frozenset("-+")
_PRINTS = {"call": "endcall", "filter": "endfilter"}


class ExpansionError(ValueError):
    """A partial that is not there, includes itself, or is not named by a plain string."""


@dataclass(frozen=True, slots=True)
class _Block:
    name: str
    inside: list[_Node] = field(default_factory=list)


_Node = str | _Block
_Overrides = Mapping[str, Sequence[_Block]]


class Expansion:
    """Puts partials in their places.

    `used` are those met so far, by name; `imported` the names of those that were not put in a place
    but imported, or are used by one that was.
    """

    def __init__(self, partials: Mapping[str, str]) -> None:
        self._partials = partials
        self._steps = 0
        self.used: dict[str, str] = {}
        self.imported: set[str] = set()

    def expand(self, source: str) -> str:
        """The source with its layout and its partials in place.

        Raises:
            ExpansionError: a partial cannot be put in its place, or the result is too long.
        """
        self._steps, left, expanded = 0, MAX_EXPANDED, []
        try:
            for piece in self._expand_source(source, ()):
                if (left := left - len(piece)) < 0:
                    raise ExpansionError(f"with its partials, it is longer than {MAX_EXPANDED:,} characters")
                expanded.append(piece)
        except RecursionError:
            raise ExpansionError("its blocks and partials are nested too deeply") from None
        return "".join(expanded)

    def _expand_source(self, source: str, trail: tuple[str, ...]) -> Iterator[str]:
        """The expanded source, piece by piece. `trail`: the partials that led here, outermost first."""
        nodes = _parse_nodes(source)
        layout, nodes = _split_off_layout(nodes)
        overrides: dict[str, list[_Block]] = {}
        _collect_blocks(nodes, overrides)
        while layout is not None:
            yield from self._write_nodes(_keep_silent_statements(nodes), trail, overrides)
            source, trail = self._enter_partial(layout, trail)
            layout, nodes = _split_off_layout(_parse_nodes(source))
            _collect_blocks(nodes, overrides)
        yield from self._write_nodes(nodes, trail, overrides)

    def _count_step(self) -> None:
        self._steps += 1
        if self._steps > MAX_STEPS:
            raise ExpansionError(f"it uses more than {MAX_STEPS:,} partials and blocks")

    def _write_nodes(
        self,
        nodes: Sequence[_Node],
        trail: tuple[str, ...],
        overrides: _Overrides,
        versions: Sequence[_Block] = (),
    ) -> Iterator[str]:
        """`versions`: what stands behind the block that is being written, for `super()`."""
        for node in nodes:
            if isinstance(node, _Block):
                yield from self._write_block(overrides[node.name], trail, overrides)
            elif versions and _SUPER.fullmatch(node):
                yield from self._write_block(versions, trail, overrides)
            elif is_statement(node):
                yield from self._write_statement(node, trail)
            else:
                yield node

    def _write_block(
        self, versions: Sequence[_Block], trail: tuple[str, ...], overrides: _Overrides
    ) -> Iterator[str]:
        self._count_step()
        block, *behind = versions
        inside = self._write_nodes(block.inside, trail, overrides, behind)
        if any(isinstance(node, str) and Statement(node).word in _BINDING for node in block.inside):
            # The names that a block binds are its own.
            yield "{% with %}"
            yield from inside
            yield "{% endwith %}"
        else:
            yield from inside

    def _write_statement(self, tag: str, trail: tuple[str, ...]) -> Iterator[str]:
        statement = Statement(tag)
        if statement.word == "include":
            name = _name_in(tag, _NAMED.fullmatch, "partial")
            if name in self._partials or not statement.rest.endswith("ignore missing"):
                source, deeper = self._enter_partial(name, trail)
                yield from self._expand_source(source, deeper)
            return
        if statement.word in {"import", "from"}:
            self._record_import(tag, trail)
        elif statement.word == "extends":
            raise ExpansionError(f"{tag} must come before every other tag")
        yield tag

    def _record_import(self, tag: str, trail: tuple[str, ...]) -> None:
        name = _name_in(tag, _IMPORTED.fullmatch, "partial")
        source, deeper = self._enter_partial(name, trail)
        outside, self.used = self.used, {name: source}
        for _ in self._expand_source(source, deeper):  # its own partials are used as well
            pass
        self.imported |= self.used.keys()
        self.used = {**outside, **self.used}

    def _enter_partial(self, name: str, trail: tuple[str, ...]) -> tuple[str, tuple[str, ...]]:
        if name in trail:
            raise ExpansionError(f"the partial {name} includes itself: {' > '.join((*trail, name))}")
        if name not in self._partials:
            raise ExpansionError(f"the partial {name} does not exist")
        if len(trail) == MAX_DEPTH:
            raise ExpansionError(f"its partials are nested more than {MAX_DEPTH} levels deep")
        self._count_step()
        self.used[name] = self._partials[name]
        return self._partials[name], (*trail, name)


def _name_in(tag: str, match: Callable[[str], re.Match[str] | None], kind: str) -> str:
    if not (found := match(Statement(tag).rest)):
        raise ExpansionError(f"{tag}: write the name of the {kind} in quotes")
    return found[1] or found[2] or ""


def _parse_nodes(source: str) -> list[_Node]:
    """Text and tags, with what stands in a block inside its block. The blocks of a source are closed."""
    top: list[_Node] = []
    open_blocks: list[_Block] = []
    inside = top
    for piece in _split_and_trim_source(source):
        statement = Statement(piece) if is_statement(piece) else None
        if statement and statement.word == "block":
            block = _Block(statement.rest.split()[0])
            inside.append(block)
            open_blocks.append(block)
            inside = block.inside
        elif statement and statement.word == "endblock":
            open_blocks.pop()
            inside = open_blocks[-1].inside if open_blocks else top
        elif piece:
            inside.append(piece)
    return top


def _split_and_trim_source(source: str) -> list[str]:
    """Text and tags in turn, text first. Spaces that the tags' `-` signs trim are gone, and so are the signs.

    A sign trims no further than to the next tag, and never what another source puts there.
    """
    pieces = TAGS.split(source)
    for at in range(1, len(pieces), 2):
        tag = pieces[at]
        before, after = tag[2], tag[-3]
        if before == "-":
            pieces[at - 1] = pieces[at - 1].rstrip()
        if after == "-":
            pieces[at + 1] = pieces[at + 1].lstrip()
        begin = 3 if before in _SIGNS else 2
        end = len(tag) - (3 if after in _SIGNS and len(tag) > begin + 2 else 2)
        pieces[at] = f"{tag[:2]}{tag[begin:end]}{tag[-2:]}"
    return pieces


def _split_off_layout(nodes: list[_Node]) -> tuple[str | None, list[_Node]]:
    """The name of the layout that the source extends, and the rest of the source."""
    for at, node in enumerate(nodes):
        if isinstance(node, str) and not node.startswith(("{%", "{{")):
            continue  # text and comments
        if isinstance(node, _Block) or Statement(node).word != "extends":
            break
        return _name_in(node, _NAMED.fullmatch, "layout"), nodes[at + 1 :]
    return None, nodes


def _collect_blocks(nodes: Sequence[_Node], overrides: dict[str, list[_Block]]) -> None:
    for node in nodes:
        if isinstance(node, _Block):
            overrides.setdefault(node.name, []).append(node)
            _collect_blocks(node.inside, overrides)


def _keep_silent_statements(nodes: Sequence[_Node]) -> list[_Node]:
    """Statements beside the blocks of a source that extends a layout: they set names and print nothing."""
    kept: list[_Node] = []
    until, printing = "", False
    for node in nodes:
        if isinstance(node, _Block):
            continue
        statement = Statement(node)
        if until:
            if not printing:
                kept.append(node)
            if statement.word == until:
                until = ""
        elif statement.word in _PRINTS:
            until, printing = _PRINTS[statement.word], True
        elif statement.word and statement.word not in {"include", "raw"}:
            kept.append(node)
            takes_text = statement.word == "macro" or (statement.word == "set" and "=" not in statement.rest)
            until, printing = f"end{statement.word}" if takes_text else "", False
    return kept
