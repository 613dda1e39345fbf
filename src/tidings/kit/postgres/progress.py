"""Logs that a long migration is working, so that an operator does not take it for a hang."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from time import monotonic
from typing import Final

import asyncpg
import structlog

from tidings.kit.concurrency.background import background

REPORT_SECONDS: Final = 5.0

log = structlog.get_logger(__name__)


@asynccontextmanager
async def logging_progress(
    connection: asyncpg.Connection, schema: str, migration: str
) -> AsyncIterator[None]:
    """Log `migrating` every few seconds while the block runs.

    The field `done` is the last text that the migration has sent with `raise info`.
    """
    began = monotonic()
    progress: dict[str, str] = {}

    def note_progress(_: object, notice: asyncpg.PostgresLogMessage) -> None:
        fields = notice.as_dict()
        if fields["severity_en"] == "INFO":
            progress["done"] = fields["message"]

    async def report() -> None:
        while True:
            await asyncio.sleep(REPORT_SECONDS)
            seconds = round(monotonic() - began)
            log.info("migrating", schema=schema, migration=migration, seconds=seconds, **progress)

    connection.add_log_listener(note_progress)
    try:
        async with background(report()):
            yield
    finally:
        connection.remove_log_listener(note_progress)
