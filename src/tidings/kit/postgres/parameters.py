"""Named parameters for long SQL statements."""

import re
from typing import Any

# Quoted text and comments match too, so that a `$` in them stays as it is, such as that of a JSON path.
_TOKEN = re.compile(r"""'[^']*'|"[^"]*"|--.*|\$([\w$]+)""")


class NamedStatement:
    """A statement with `$name` parameters, which are numbered once. Dollar quoting is not supported."""

    def __init__(self, text: str) -> None:
        self._names = tuple(dict.fromkeys(name for name in _TOKEN.findall(text) if name))
        for name in self._names:
            if not name.isidentifier():
                raise ValueError(f"`${name}` is not a named parameter. Correct it for the statement: {text}")
        numbers = {f"${name}": f"${number}" for number, name in enumerate(self._names, start=1)}
        self.sql = _TOKEN.sub(lambda token: numbers.get(token[0], token[0]), text)
        self._expected = frozenset(self._names)

    def bind(self, /, **values: object) -> tuple[str, *tuple[Any, ...]]:
        """The SQL and its arguments in order, as in `connection.execute(*statement.bind(id=…))`."""
        if values.keys() != self._expected:
            wrong = ", ".join(sorted(values.keys() ^ self._expected))
            raise TypeError(f"Pass one value for each parameter. Missing or unknown: {wrong}")
        return (self.sql, *[values[name] for name in self._names])
