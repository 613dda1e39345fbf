"""A server for the files of attachments, on this machine."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID, uuid4

import asyncpg
from aiohttp import web

from support.ports import free_port

SIGNATURE = "sesame"


@dataclass
class ServedFile:
    """A file behind a signed link, and the number of its downloads. It is served while `ready` is set."""

    url: str
    content: bytes
    status: int
    headers: dict[str, str] = field(default_factory=dict)
    requests: int = 0
    ready: asyncio.Event = field(default_factory=asyncio.Event)

    @property
    def attachment(self) -> dict[str, str]:
        """The file in a request."""
        return {"filename": "invoice.pdf", "url": self.url}


@dataclass
class FileServer:
    """The files, and the `host:port` that a gateway has to allow."""

    host: str
    files: dict[str, ServedFile] = field(default_factory=dict)

    def add(self, content: bytes = b"%PDF", *, status: int = 200, hangs: bool = False) -> ServedFile:
        """Serve a file under a new link."""
        name = uuid4().hex
        file = ServedFile(f"http://{self.host}/{name}?signature={SIGNATURE}", content, status)
        if not hangs:
            file.ready.set()
        self.files[name] = file
        return file

    def add_page(self, content: bytes = b"<!doctype html><title>Sign in</title>") -> ServedFile:
        """Serve something as HTML under a new link."""
        page = self.add(content)
        page.headers["Content-Type"] = "text/html; charset=utf-8"
        return page

    def add_redirect(self, location: str, *, status: int = 302) -> ServedFile:
        """A new link that redirects."""
        link = self.add(b"Moved", status=status)
        link.headers["Location"] = location
        return link

    async def respond(self, request: web.Request) -> web.Response:
        """Serve one download."""
        file = self.files[request.match_info["name"]]
        file.requests += 1
        await file.ready.wait()
        return web.Response(status=file.status, body=file.content, headers=file.headers)


def attaching(*files: ServedFile) -> dict[str, Any]:
    """The email options with these files."""
    return {"attachments": [one.attachment for one in files]}


async def stored_files(admin: asyncpg.Connection, notification_id: str) -> list[bytes | None]:
    """The files that a worker would get from the gateway for a notification."""
    query = """
        select (select content from attachments where id = (file ->> 'id')::uuid)
        from notifications n left join shared_parts p on p.id = n.shared_part,
            jsonb_array_elements(coalesce(n.message -> 'email', p.message -> 'email') -> 'attachments') file
        where n.id = $1
    """
    return [row[0] for row in await admin.fetch(query, UUID(notification_id))]


@asynccontextmanager
async def serving_files() -> AsyncIterator[FileServer]:
    """A server without files."""
    port = free_port()
    server = FileServer(f"127.0.0.1:{port}")
    app = web.Application()
    app.router.add_get("/{name}", server.respond)
    runner = web.AppRunner(app, access_log=None, handler_cancellation=True)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    try:
        yield server
    finally:
        await runner.cleanup()
