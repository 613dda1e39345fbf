"""Finds out how a source uses its variables: in which loops, with or without a default, and as which type."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import pairwise

from tidings.rendering.syntax.expressions import ITEM, VALUE, ExpressionReader, Path, VariableUse
from tidings.rendering.syntax.tags import tag_contents

Names = Mapping[str, Path | None]
"""Names that a source defines, with the path of the value; None if the source calculates the value."""

_DEFAULT = re.compile(r"""\|\s*+(?:default|d)\((?!\{\}|""|'')""")
"""A default that is not empty."""


def find_variable_uses(source: str) -> list[VariableUse]:
    """All uses of variables, in the order of the source."""
    names = _NameBindings()
    found = list[VariableUse]()
    for begin, code in tag_contents(source):
        statement = code.strip("-+").strip()
        tag = ExpressionReader(statement, names.known)
        printed = None
        if source.startswith("{%", begin):
            names.read_statement(tag)
        else:
            printed = tag.read_expression().use
            if printed and len(tag.uses) == 1:
                printed.is_unconditional = not (names.may_skip or printed.is_tested or _DEFAULT.search(code))
        for use in tag.uses:
            use.always_printed &= use is printed and not names.in_block
        found += tag.uses
    return found


@dataclass(slots=True)
class _Block:
    """An open template block, such as `for` or `if`, for tracking the scope of the names defined in it.

    `before` has the outer bindings to restore when it ends. `after` has the names that every branch of an
    `if` has defined so far. They stay defined after the block only if it has an `else`.
    """

    is_condition: bool = False
    always_runs: bool = False
    before: dict[str, Path | None] = field(default_factory=dict)
    after: Names | None = None
    has_else: bool = False


class _NameBindings:
    """Tracks the names that a template defines with `for`, `set` and the like, and their variables."""

    def __init__(self) -> None:
        self.known: dict[str, Path | None] = {"self": None}  # the blocks of the source
        self._blocks = [_Block()]

    @property
    def in_block(self) -> bool:
        return len(self._blocks) > 1

    @property
    def may_skip(self) -> bool:
        return not all(block.always_runs for block in self._blocks[1:])

    def read_statement(self, tag: ExpressionReader) -> None:
        word = tag.next()
        match word:
            case "for":
                self._read_for(tag)
            case "set":
                self._read_set(tag)
            case "with":
                self._open_scope({str(name): value.path for name, value in tag.read_arguments().items()})
            case "macro" | "call":
                self._bind_names({tag.next(): None} if word == "macro" else {})
                self._open_scope(
                    dict.fromkeys([*(tag.read_names_until(")") if tag.peek() == "(" else ()), "caller"])
                )
            case "import" | "from":
                names = tag.read_names_until("")
                # In `import a as b`, only `b` is a name here.
                self._bind_names({name: None for name, after in pairwise([*names, ""]) if after != "as"})
            case "if" | "block" | "filter" | "autoescape":
                self._blocks.append(_Block(is_condition=word == "if", always_runs=word != "if"))
            case _ if self.in_block and (word in {"elif", "else"} or word.startswith("end")):
                self._end_branch(word)
        if word in {"if", "elif", "call", "do"}:
            tag.read_expression(tested=True)

    def _read_for(self, tag: ExpressionReader) -> None:
        names = tag.read_names_until("in")
        items = tag.read_expression(ends={"if", "recursive"}).use
        known = dict[str, Path | None].fromkeys((*names, "loop", "recursive"))
        if items and names and items.path[-1] == VALUE:  # `for key, value in …`
            known[names[-1]] = items.path
        elif items:
            item = tag.record_use((*items.path, ITEM))
            known |= {names[0]: item.path} if len(names) == 1 else {}
        self._open_scope(known)
        tag.read_expression(tested=True)

    def _read_set(self, tag: ExpressionReader) -> None:
        is_attribute = tag.peek(1) == "."
        names = tag.read_names_until("=")
        values = [value.path for value in tag.read_arguments().values()]
        known = dict(zip(names, values, strict=True)) if len(values) == len(names) else dict.fromkeys(names)
        if not values:  # `set name`, with a text that ends at `endset`
            self._blocks.append(_Block(after=known, has_else=True))
        elif not is_attribute:
            self._bind_names(known)

    def _open_scope(self, names: Names) -> None:
        self._blocks.append(_Block())
        self._bind_names(names)

    def _bind_names(self, names: Names) -> None:
        for name in names:
            self._blocks[-1].before.setdefault(name, self.known.get(name, (name,)))
        self.known |= names

    def _end_branch(self, word: str) -> None:
        """Restore the outer bindings of names at an `elif`, an `else` or the end of a block."""
        block = self._blocks[-1]
        if block.is_condition:
            names = block.before if block.after is None else block.before.keys() & block.after.keys()
            block.after = {name: self.known[name] for name in names}
        self.known |= block.before
        block.before = {}
        if word.startswith("end"):
            self._blocks.pop()
            self._bind_names(block.after or {} if block.has_else else {})
        else:
            block.has_else = word == "else"
