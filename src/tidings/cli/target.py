"""Connects a command to the gateway: finds its address and the API key, and explains its errors."""

import asyncio
import functools
import logging
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path

import click
import structlog

from tidings.cli.errors import CannotContinue
from tidings.cli.home import DEFAULT_HOME, Home
from tidings.cli.installation.addresses import own_url
from tidings.cli.installation.serve_defaults import is_meant_for_serve
from tidings.cli.installation.serve_listeners import read_public_port
from tidings.cli.options import gateway_options
from tidings.cli.ready_file import read_ready
from tidings.cli.remedies import word_for_command
from tidings.client.http import RemoteProblem, RemoteUnavailable, Unsendable
from tidings.kit.errors import FieldFault
from tidings.kit.secrets_folder import FOLDER_VARIABLE
from tidings.kit.settings import SettingsError, read_setting

type Connect[Client] = Callable[[str, str], AbstractAsyncContextManager[Client]]
"""Opens a client from a URL and an API key, as `Tidings` and `AuthoringClient.open` do."""


@dataclass(frozen=True, slots=True)
class Target:
    """A gateway's address, and an API key for it."""

    url: str
    api_key: str

    @asynccontextmanager
    async def open[Client](self, connect: Connect[Client]) -> AsyncIterator[Client]:
        """Open a client whose errors end the command with an explanation."""
        with explained(self.url):
            async with connect(self.url, self.api_key) as client:
                yield client

    def call[Client, T](self, connect: Connect[Client], work: Callable[[Client], Awaitable[T]]) -> T:
        """Run `work` with a client, in its own event loop.

        Commands that ask for confirmation use this, because Ctrl-C cannot end a prompt inside a loop.
        """

        async def run() -> T:
            async with self.open(connect) as client:
                return await work(client)

        return asyncio.run(run())


def target_options(command: Callable[..., None]) -> Callable[..., None]:
    """Give a command its `target`: the gateway in the options, or the one that `find_target` finds."""

    @gateway_options
    @functools.wraps(command)
    def with_target(*, home: Path, url: str | None, api_key: str | None, **options: object) -> None:
        command(target=find_target(Home(home), url, api_key), **options)

    return with_target


def with_client[Client](
    connect: Connect[Client],
) -> Callable[[Callable[..., Awaitable[None]]], Callable[..., None]]:
    """Run an `async` command with an open `client` for its target."""

    def decorate(command: Callable[..., Awaitable[None]]) -> Callable[..., None]:
        @target_options
        @functools.wraps(command)
        def run(*, target: Target, **options: object) -> None:
            target.call(connect, lambda client: command(client=client, **options))

        return run

    return decorate


def find_target(home: Home, url: str | None, api_key: str | None) -> Target:
    """The given URL and API key; missing ones come from the secrets folder, `tidings up` or `serve`."""
    if os.environ.get(FOLDER_VARIABLE) and not (url and api_key):
        return _installed_target(url, api_key)
    if url and api_key:
        return Target(url, api_key)
    try:
        ready = read_ready(home)
    except CannotContinue as error:
        if home.root == Home(Path(DEFAULT_HOME)).root and is_meant_for_serve(os.environ):
            return _installed_target(url, api_key)
        raise CannotContinue(
            f"{error} Or set the address of a gateway and an API key with --url and --api-key (TIDINGS_URL, "
            "TIDINGS_API_KEY)."
        ) from None
    return Target(url or ready.services["gateway"].url, api_key or ready.api_key)


def _installed_target(url: str | None, api_key: str | None) -> Target:
    """The gateway of the installation that the settings describe. No other address gets its first key."""
    try:
        environ = dict(os.environ)
        if is_meant_for_serve(environ):
            environ.setdefault("TIDINGS_GATEWAY_PORT", str(read_public_port(environ)))
        own = own_url("gateway", environ)
        if url and url.rstrip("/") != own.rstrip("/"):
            raise CannotContinue(
                f"The first API key is only sent to {own}. For {url}, set one with --api-key "
                "(TIDINGS_API_KEY)."
            )
        api_key = api_key or read_setting("gateway_bootstrap_api_key", os.environ)
    except SettingsError as error:
        raise CannotContinue(str(error)) from error
    if not api_key:
        raise CannotContinue(
            "There is no first key in TIDINGS_GATEWAY_BOOTSTRAP_API_KEY or a file gateway_bootstrap_api_key. "
            "Set an API key with --api-key (TIDINGS_API_KEY)."
        )
    return Target(own, api_key)


@contextmanager
def explained(url: str) -> Iterator[None]:
    """Explain errors of calls to the gateway at `url`."""
    # The client logs its retries, but here only the result matters.
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.CRITICAL))
    try:
        yield
    except RemoteProblem as error:
        problem = error.problem
        named = [f"{fault.field}: {fault.message}" for fault in problem.errors]
        detail = next((one for one in named if one.endswith(f": {problem.detail}")), problem.detail)
        faults = "".join(f"\n  {one}" for one in named if one not in detail)
        if problem.code == "unknown_api_key":  # the command may have found the first key in the settings
            faults += "\n  Set another key with --api-key (TIDINGS_API_KEY)."
        text = f"{detail} ({problem.code}){faults}"
        raise CannotContinue(_name_options(text, problem.errors)) from error
    except Unsendable as error:
        raise CannotContinue(str(error)) from error
    except RemoteUnavailable as error:
        if isinstance(error.__cause__, OSError):
            raise CannotContinue(
                f"Nothing responds at {url}. Start Tidings, or set another --url."
            ) from error
        raise CannotContinue(str(error)) from error


def _name_options(text: str, faults: Iterable[FieldFault]) -> str:
    """The text with the running command's options, such as `--category`, for fields and remedies."""
    context = click.get_current_context(silent=True)
    options = {one.name: one.opts[0] for one in (context.command.params if context else ())}
    for fault in faults:
        text = word_for_command(text, fault.remedies)
        name = fault.field.removeprefix("$.").removeprefix("notification.")
        if (option := options.get(name, "")).startswith("--"):
            prefix = "" if f"`{name}`" in fault.message else f"{option}: "
            text = text.replace(f"{fault.field}: ", prefix).replace(f"`{name}`", option)
    return text
