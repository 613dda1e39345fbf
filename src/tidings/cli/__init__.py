"""The command line. `app.py` lists all commands."""


def main() -> None:
    """Entry point of the `tidings` command."""
    from tidings.cli.app import app  # noqa: PLC0415 - forked services import this module again, and need no more

    app(prog_name="tidings")
