"""Named parameters for long SQL statements."""

import re
from collections.abc import Sequence
from typing import Any

# Quoted text and comments match too, so that a `$` in them stays as it is, such as that of a JSON path.
_TOKEN = re.compile(r"""'[^']*'|"[^"]*"|--.*|\$([\w$]+)""")


class NamedStatement:
    """A statement with `$name` parameters, which are numbered once. Dollar quoting is not supported.

    The names in `first` get the first numbers. The others follow in the order in which they appear.
    """

    def __init__(self, text: str, *, first: Sequence[str] = ()) -> None:
        used = [name for name in _TOKEN.findall(text) if name]
        self.names = tuple(dict.fromkeys([*first, *used]))
        for name in self.names:
            if not name.isidentifier() or name not in used:
                raise ValueError(f"`${name}` is not a named parameter. Correct it for the statement: {text}")
        numbers = {f"${name}": f"${number}" for number, name in enumerate(self.names, start=1)}
        self.sql = _TOKEN.sub(lambda token: numbers.get(token[0], token[0]), text)
        self._expected = frozenset(self.names)

    def bind(self, /, **values: object) -> tuple[str, *tuple[Any, ...]]:
        """The SQL and its arguments in order, as in `connection.execute(*statement.bind(id=…))`."""
        if values.keys() != self._expected:
            wrong = ", ".join(sorted(values.keys() ^ self._expected))
            raise TypeError(f"Pass one value for each parameter. Missing or unknown: {wrong}")
        return (self.sql, *[values[name] for name in self.names])
