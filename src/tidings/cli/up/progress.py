"""The output of `tidings up`: its progress, and the addresses at the end."""

from collections.abc import Iterator
from contextlib import contextmanager
from time import monotonic
from typing import Self

from rich.console import Console

from tidings.cli.home import Home
from tidings.cli.ready_file import Ready, first_request


class Progress:
    """Prints a line for each step: with a spinner on a terminal, otherwise when the step is finished."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._status = console.status("") if console.is_terminal else None
        self._open: list[str] = []

    def __enter__(self) -> Self:
        """Start to show running steps."""
        if self._status:
            self._status.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Stop showing running steps."""
        if self._status:
            self._status.stop()

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Show a step while the block runs. It succeeded if the block raises no error."""
        started = monotonic()
        self._open.append(name)
        self._show_open_steps()
        try:
            yield
            self._console.print(
                f"  [green]ready[/]  {name}  [dim]{monotonic() - started:.1f} s[/]", highlight=False
            )
        finally:
            self._open.remove(name)
            self._show_open_steps()

    def _show_open_steps(self) -> None:
        if self._status:
            self._status.update(", ".join(self._open))


def show_ready(console: Console, home: Home, ready: Ready, seconds: float) -> None:
    """Print all addresses, the API key, and a first request to paste."""
    console.print(f"\n[bold]Tidings is ready[/] [dim]after {seconds:.1f} s[/]\n", highlight=False)
    rows = [
        ("console", f"{ready.console.url}   (sign in with the API key)"),
        ("API key", ready.api_key),
        *_describe_destinations(ready),
        ("bell", f"{ready.simulator.url}/bell/   (a bell for your application: press the button)"),
        ("API", f"{ready.services['gateway'].url}/schema"),
    ]
    if ready.intake:
        rows.append(("SMTP", f"{ready.intake.smtp}   (to send: any user name, the API key as the password)"))
    rows += [(name, entry.url) for name, entry in ready.services.items()]
    rows += [
        ("test key", f"{ready.test_api_key}   (sends nothing to real providers)"),
        ("data, logs", str(home.root)),
    ]
    # Without colours or line breaks, whatever the terminal's width, so that all of it can be copied.
    for name, value in rows:
        console.out(f"  {name:<12}{value}", highlight=False)
    console.out("\nTo send an email, run this in a second terminal, in any folder:\n", highlight=False)
    console.out(first_request(ready), highlight=False)
    where = (
        "Replace you@example.com with your own address, and look for the email in your own mailbox."
        if ready.email_server
        else f"Then read the email at {ready.simulator.url}."
    )
    console.out(f"\n{where} Press Ctrl-C here to stop everything. Your data is kept.\n", highlight=False)


def _describe_destinations(ready: Ready) -> list[tuple[str, str]]:
    """Where emails and push notifications can be read."""
    inbox = ready.simulator.url
    if ready.email_server is None:
        return [("emails", f"{inbox}   (and push notifications; mail server {ready.simulator.smtp})")]
    return [
        ("emails", f"sent to real users through {ready.email_server}, from {ready.email_sender}"),
        ("simulator", f"{inbox}   (push notifications only)"),
    ]
