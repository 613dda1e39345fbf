"""The command line. `app.py` lists all commands."""

import atexit
import gc

COLLECT_AT_START_EVERY = 50_000
"""New objects between two garbage collections while modules are imported, which leaves little garbage."""


def main() -> None:
    """Entry point of the `tidings` command."""
    gc.set_threshold(COLLECT_AT_START_EVERY)
    atexit.register(gc.freeze)  # the last collections would take a quarter of a short command
    from tidings.cli.app import app  # noqa: PLC0415 - forked services import this module again, and need no more
    from tidings.kit.formats.zone_rules import use_newest_zone_rules  # noqa: PLC0415 - the same

    use_newest_zone_rules()
    app(prog_name="tidings")
