"""Finds times of day for which the author has chosen no time zone."""

from tidings.rendering.engine.times import may_show_hour
from tidings.rendering.syntax.expressions import ExpressionReader
from tidings.rendering.syntax.tags import tag_contents


def line_of_unzoned_time(source: str) -> int | None:
    """The first line whose filter `time` or `datetime` shows an hour, and has no argument for the zone."""
    for begin, code in tag_contents(source):
        if "time" in code and _has_unzoned_time(ExpressionReader(code, {})):
            return source.count("\n", 0, begin) + 1
    return None


def _has_unzoned_time(reader: ExpressionReader) -> bool:
    while token := reader.next():
        if token != "|" or reader.peek() not in {"time", "datetime"}:  # noqa: S105 - a token of the syntax
            continue
        reader.next()
        if reader.peek() != "(":
            return True
        reader.next()
        arguments = reader.read_arguments()
        given = arguments.get("format", arguments.get(0))
        if not arguments.keys() & {"zone", 1} and may_show_hour(given.literal if given else None):
            return True
    return False
