"""Keeps the imports at the start of a process short, because they are most of its time."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

_TRACING: Final = "opentelemetry"
"""The Redis client imports this package if it is installed, for metrics that we never turn on."""


@contextmanager
def importing_at_start() -> Iterator[None]:
    """Run a block that imports modules without garbage collection, and without OpenTelemetry.

    Imports leave little garbage, so later collections also skip the objects that exist at the end of the
    block. In a fork, they would otherwise copy every page that they visit.
    """
    hides_tracing = _TRACING not in sys.modules
    if hides_tracing:
        sys.modules[_TRACING] = None  # type: ignore[assignment] # an import then fails
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
        if hides_tracing:
            del sys.modules[_TRACING]
