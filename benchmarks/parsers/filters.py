"""Filters of audiences, from their JSON to SQL or to their errors."""

from collections.abc import Callable
from contextlib import suppress
from itertools import count

from tidings.kit.errors import Unprocessable
from tidings.users.audiences.filters.reading import read_filter
from tidings.users.audiences.filters.references import check_references
from tidings.users.audiences.filters.sql import selection_of

_NUMBERS = count()


def _reading(written: object) -> Callable[[], None]:
    def read() -> None:
        with suppress(Unprocessable):
            selection_of(read_filter(written), {})

    return read


def _lists(field: str, values: list[object], conditions: int) -> Callable[[], None]:
    return _reading({"any": [{"field": field, "in": values}] * conditions})


def _long_locales(scale: int) -> Callable[[], None]:
    """Each call reads new tags, because known ones are cached."""
    variants = "".join(f"-v{number:05}" for number in range(35 * scale))

    def read() -> None:
        _lists("locale", [f"en-n{next(_NUMBERS):07}{variants}" for _ in range(100)], 1)()

    return read


def _named_audiences(scale: int) -> Callable[[], None]:
    """A filter that names the last of a chain of audiences again and again."""
    known = {"a0": None} | {
        f"a{number}": read_filter({"field": "audience", "is": f"a{number - 1}"}) for number in range(1, 50)
    }
    node = read_filter({"field": "audience", "in": ["a49"] * 250 * scale})

    def check() -> None:
        with suppress(Unprocessable):
            check_references("new", node, known)

    return check


SHAPES = {
    "numbers": lambda scale: _lists("attributes.n", [f"{n}e999" for n in range(250 * scale)], 20),
    "domains": lambda scale: _lists("domain", [f"bücher{n}.example" for n in range(250 * scale)], 1),
    "long locales": _long_locales,
    "too many parts": lambda scale: _reading({"all": [{}] * 20_000 * scale}),
    "dots in a name": lambda scale: _reading(
        {"all": [{"field": "attributes." + "a." * 300 * scale, "in": [1, True, "2027-01-31"]}] * 99}
    ),
    "named audiences": _named_audiences,
}
