"""Renders the pages, and reads their files."""

from datetime import datetime
from importlib.resources import files
from typing import Any

from litestar import MediaType, Response
from minijinja import Environment
from msgspec.structs import asdict

from tidings.lab.simulator.journal import JournalPage

PER_PAGE = 100

_HEADERS = {
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; frame-src 'self'; "
        "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-store",
}


class InboxPages:
    """The page templates, loaded once. `smtp` and `url` are the addresses that pages tell people to use."""

    def __init__(self, smtp: str, url: str) -> None:
        self._environment = Environment(loader=source, filters={"iso": datetime.isoformat})
        self._smtp = smtp
        self._url = url

    def render(self, name: str, values: dict[str, object], *, found: bool = True) -> Response[str]:
        """A page, in which all values are escaped."""
        html = self._environment.render_template(name, smtp=self._smtp, url=self._url, **values)
        return Response(html, status_code=200 if found else 404, media_type=MediaType.HTML, headers=_HEADERS)


def frame_of(page: JournalPage[Any], *, selected: int | None, cursor: int | None) -> dict[str, object]:
    """The values that every list needs."""
    return {**asdict(page), "cursor": cursor, "selected": selected}


def source(name: str) -> str:
    """A file of this folder."""
    return files(__package__).joinpath(name).read_text("utf-8")
