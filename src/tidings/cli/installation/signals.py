"""Waits for the signal to stop, in commands that have no event loop."""

import signal

_STOPS = frozenset({signal.SIGTERM, signal.SIGINT})


def hold_stop_signals() -> None:
    """Keep SIGTERM and Ctrl-C from interrupting this process, until it asks for them."""
    signal.pthread_sigmask(signal.SIG_BLOCK, _STOPS)


def is_asked_to_stop() -> bool:
    """Whether such a signal has arrived."""
    return bool(_STOPS & signal.sigpending())


def wait_for_stop() -> None:
    """Wait for such a signal."""
    signal.sigwait(_STOPS)
