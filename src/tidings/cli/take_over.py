"""`tidings take-over`: frees the Redis and the broker of an installation that is gone."""

import os
from pathlib import Path

import click

from tidings.cli.errors import CannotContinue
from tidings.cli.init.folder import folder_option
from tidings.cli.installation.serve_defaults import with_serve_defaults
from tidings.cli.options import run_async
from tidings.cli.processes.entry_point import exit_on_wrong_settings
from tidings.contracts.queues import topology
from tidings.kit.broker import open_broker, open_broker_marks
from tidings.kit.broker.port import BrokerUnavailable
from tidings.kit.diagnosis.reports import process_reports
from tidings.kit.installation.guard import SharedService
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.marks import RedisMarks
from tidings.kit.redis.servers import UNREACHABLE, redis_reason
from tidings.kit.settings import BrokerUrl, CacheUrl, Settings, load_settings

REDIS_TIMEOUT = 5.0


class _Servers(Settings, frozen=True, kw_only=True):
    broker_url: BrokerUrl | None = None
    cache_url: CacheUrl | None = None


@click.command()
@folder_option
@exit_on_wrong_settings()
@run_async
async def take_over(root: Path) -> None:
    """Reuse the Redis and the broker of a lost installation.

    Redis and the broker serve only the installation that used them first, and a restored database is another
    installation. Stop the services of both, run this command, and start those of the new one. Messages that
    are still in the queues are then sent. Reads the variables of `tidings serve`, or TIDINGS_CACHE_URL and
    TIDINGS_BROKER_URL, or their files in the secrets folder.
    """
    servers = _read_servers(root)
    broker_url = servers.broker_url
    cache_url = servers.cache_url
    if not broker_url and not cache_url:
        raise CannotContinue(
            f"{root} has no cache_url and no broker_url. Name your secrets with --folder, or set "
            "TIDINGS_CACHE_URL and TIDINGS_BROKER_URL, or all variables of `tidings serve`."
        )
    try:
        if cache_url:
            _require_unused(await _reporting_processes(cache_url))
        if broker_url:
            _require_unused(await _describe_consumers(broker_url))
            async with open_broker_marks(broker_url) as marks:
                await marks.remove()
            click.echo("The broker no longer belongs to the old installation.")
        if cache_url:
            async with open_redis(cache_url, seconds=REDIS_TIMEOUT) as redis:
                await RedisMarks(redis).remove()
            click.echo("Redis no longer belongs to the old installation.")
    except BrokerUnavailable as error:
        raise CannotContinue(f"The broker cannot be used: {error}") from error
    except UNREACHABLE as error:
        raise CannotContinue(f"Redis cannot be used: {redis_reason(error)}") from error
    if not broker_url or not cache_url:
        missing = SharedService.CACHE if broker_url else SharedService.BROKER
        click.echo(f"{missing} is not set. If you keep that server too, set it and run this again.")
    click.echo("Now start the services of the new installation, or restart them.")


def _read_servers(root: Path) -> _Servers:
    folder = {"TIDINGS_SECRETS_FOLDER": str(root)} if root.is_dir() else {}
    return load_settings(_Servers, "gateway", with_serve_defaults({**os.environ, **folder}))


def _require_unused(users: list[str]) -> None:
    if users:
        raise CannotContinue(
            f"These servers are in use, so nothing was changed: {', '.join(users)}. If that installation "
            "should continue, give this one its own Redis and broker. Otherwise stop all services of both, "
            "and try again. A killed process counts for 30 seconds."
        )


async def _reporting_processes(cache_url: str) -> list[str]:
    async with open_redis(cache_url, seconds=REDIS_TIMEOUT) as redis:
        return [one.name for one in await process_reports(redis).read() if one.failed_start is None]


async def _describe_consumers(broker_url: str) -> list[str]:
    """Describe the consumers of the queues that every installation has."""
    queues = topology()
    required = [one.name for one in queues.queues if not one.optional]
    async with open_broker(broker_url, queues) as broker:
        return [f"a consumer of {name}" for name in required if (await broker.counts(name)).consumers]
