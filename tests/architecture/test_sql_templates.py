"""The gateway's SQL is formatted once, so a reader need not count braces."""

import ast
import re

from architecture.sources import PACKAGE, sources


def f_string_constants(text):
    """The names of a module's constants that are f-strings."""
    return [
        ast.unparse(node.targets[0] if isinstance(node, ast.Assign) else node.target)
        for node in ast.parse(text).body
        if isinstance(node, ast.Assign | ast.AnnAssign) and isinstance(node.value, ast.JoinedStr)
    ]


def test_no_statement_is_formatted_twice():
    """An f-string is never a template for `format`: a function with one f-string takes the varying parts."""
    texts = {path: path.read_text() for path in sources(PACKAGE / "gateway")}
    everything = "\n".join(texts.values())
    twice = [
        f"{path.relative_to(PACKAGE)}: {name}"
        for path, text in texts.items()
        for name in f_string_constants(text)
        if re.search(rf"\b{name}\.format\(", text if name.startswith("_") else everything)
    ]
    assert twice == []
