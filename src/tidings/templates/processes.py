"""Runs work whose cost depends on an author's source in separate processes, which may die of it."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from tidings.kit.errors import Unprocessable
from tidings.kit.subprocesses.limits import LimitExceeded, ProcessLimits
from tidings.kit.subprocesses.pool import ProcessPool, open_pool

LIMITS = ProcessLimits(seconds=5, memory=256 * 1024 * 1024)
"""A newsletter of 1,000 sections takes a fifth of this."""


class TemplateProcesses:
    """Compiles, checks and renders templates in separate processes, so that the service keeps responding."""

    def __init__(self, pool: ProcessPool) -> None:
        self._pool = pool

    async def run[**P, T](self, function: Callable[P, T], *args: P.args, **kwargs: P.kwargs) -> T:
        """Call a function of a module in a process.

        Raises:
            Unprocessable: `template_too_costly`, and the errors of the function.
        """
        try:
            return await self._pool.run(function, *args, **kwargs)
        except LimitExceeded as error:
            raise Unprocessable(
                f"The template takes too many resources: {LIMITS.explain(error.cause)}. Make it shorter, or "
                "use fewer nested blocks and loops",
                code="template_too_costly",
            ) from error


@asynccontextmanager
async def open_processes() -> AsyncIterator[TemplateProcesses]:
    """Open the pool. Its first process starts when a template needs it."""
    async with open_pool(LIMITS, preload=["tidings.templates.previews.rendered"]) as pool:
        yield TemplateProcesses(pool)
