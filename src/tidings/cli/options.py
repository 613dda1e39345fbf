"""Options and decorators that several commands share."""

import asyncio
import functools
import os
from collections.abc import Callable, Coroutine, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Any

import click

from tidings.cli.home import DEFAULT_HOME
from tidings.cli.installation.serve_defaults import default_settings, is_meant_for_serve
from tidings.kit.secrets_folder import UnreadableFile, read_value
from tidings.kit.settings import read_setting

Option = Callable[[Any], Any]
"""A decorator from `click.option`."""

home_option = click.option(
    "--home",
    type=click.Path(path_type=Path, file_okay=False),
    envvar="TIDINGS_HOME",
    default=DEFAULT_HOME,
    show_default=True,
    help="Folder with the data, secrets and logs of `tidings up`.",
)


def user_option(text: str) -> Option:
    """The option `--user`, with this help. If it is repeated, click would silently keep only the last one."""

    def only(_context: click.Context, _option: click.Parameter, users: tuple[str, ...]) -> str | None:
        if len(users) > 1:
            raise click.BadParameter("Name only one user.")
        return next(iter(users), None)

    return click.option("--user", "user_id", multiple=True, callback=only, metavar="ID", help=text)


class EnumChoice(click.Choice[StrEnum]):
    """A member of an enum, chosen by its value. Click itself would ask for its name."""

    def normalize_choice(self, choice: object, ctx: click.Context | None) -> str:  # noqa: ARG002 - click's signature
        return str(choice)


class SecretOption(click.Option):
    """An option that can also be read from the file in `<its variable>_FILE`, which no process list shows."""

    def resolve_envvar_value(self, ctx: click.Context) -> str | None:
        """The value of the variable, or else the content of the file."""
        value = super().resolve_envvar_value(ctx)
        path = os.environ.get(f"{self.envvar}_FILE")
        if value or not path:
            return value
        try:
            return read_value(path)
        except UnreadableFile as error:
            raise click.BadParameter(f"{self.envvar}_FILE is not usable: {error}", ctx, self) from error

    def process_value(self, ctx: click.Context, value: object) -> object:
        """The checked value. The error for a missing one also names the variables."""
        try:
            return super().process_value(ctx, value)
        except click.MissingParameter as error:
            other_ways = f"You can also set {self.envvar} or {self.envvar}_FILE."
            raise click.MissingParameter(other_ways, ctx, self) from error


class DatabaseOption(SecretOption):
    """An administrator's URL. The only role of `tidings serve` owns all schemas, so it is the default."""

    def resolve_envvar_value(self, ctx: click.Context) -> str | None:
        """The value of the variable, or else the URL that bypasses any pooler."""
        value = super().resolve_envvar_value(ctx)
        if value or not is_meant_for_serve(os.environ):
            return value
        environ = {**os.environ, **default_settings(os.environ)}
        return read_setting("database_direct_url", environ) or read_setting("database_url", environ)


json_option = click.option("--json", "as_json", is_flag=True, help="Print the API's response as JSON.")


def gateway_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options `home`, `url` and `api_key`, which `find_target` needs."""
    key = click.option(
        "--api-key",
        cls=SecretOption,
        envvar="TIDINGS_API_KEY",
        metavar="KEY",
        help="API key. Set TIDINGS_API_KEY or TIDINGS_API_KEY_FILE instead to keep it out of process lists. "
        "[default: as for --url]",
    )
    url = click.option(
        "--url",
        envvar="TIDINGS_URL",
        metavar="URL",
        help="Address of the gateway. [default: the running `tidings up`, or that of this installation]",
    )
    return home_option(url(key(command)))


def run_async(command: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Let click run an `async` command."""

    @functools.wraps(command)
    def run(**options: object) -> None:
        asyncio.run(command(**options))

    return run


def with_options(options: Sequence[Option]) -> Option:
    """One decorator for several options."""
    return lambda command: functools.reduce(lambda inner, option: option(inner), reversed(options), command)


def wanted_options(options: Sequence[Option], make: Callable[..., object]) -> Option:
    """A decorator that gives a command `wanted`, which `make` creates from the values of `options`."""

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        names = [str(one.name) for one in click.command()(with_options(options)(lambda: None)).params]

        @functools.wraps(command)
        def with_wanted(**given: object) -> None:
            asked = {name: given.pop(name) for name in names}
            command(wanted=make(**asked), **given)

        decorated: Callable[..., None] = with_options(options)(with_wanted)
        return decorated

    return decorate
