"""Isolates a proof on shared backing services: a new database, and queues and keys without any other user."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from urllib.parse import urlsplit, urlunsplit

import aio_pika
import asyncpg
from aio_pika.exceptions import CONNECTION_EXCEPTIONS, ChannelNotFoundEntity

from tidings.cli.errors import CannotContinue
from tidings.cli.output import counted
from tidings.cli.setup.database import connected, create_database
from tidings.cli.setup.roles import OWNERS, role_name, without_login
from tidings.contracts.queues import topology
from tidings.kit.broker.rabbitmq.marks import RabbitMarks
from tidings.kit.broker.rabbitmq.topology import Layout
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import primaries
from tidings.kit.redis.servers import UNREACHABLE
from tidings.kit.settings import SettingsError

CONNECT_TIMEOUT = 5.0
KEYS_AT_ONCE = 1_000
_OUR_KEYS = (
    "budget:",
    "check:",
    "delivery",
    "email:",
    "gateway:",
    "installation:",
    "pace:",
    "processes",
    "providers:",
    "quoted-secrets:",
    "templates:",
    "users:",
    "frequency",
    "receipt-",
    "receipt:",
    "webhook-activity:",
    "sms-limits:",
)


@asynccontextmanager
async def own_database(url: str, installation: str) -> AsyncIterator[str]:
    """Create a new database on the server of `url`. It is deleted after the block, with its roles.

    Raises:
        CannotContinue: the server is not responding, or the user must not create databases.
    """
    name = f"tidings_prove_{installation}"
    try:
        async with connected(url) as connection:
            await create_database(connection, name)
    except asyncpg.InsufficientPrivilegeError as error:
        raise CannotContinue(
            f"The user of --database {without_login(url)} cannot create a database, and this command does "
            "not use existing ones. Grant the permission: ALTER ROLE … CREATEDB CREATEROLE;"
        ) from error
    try:
        yield urlunsplit(urlsplit(url)._replace(path=f"/{name}"))
    finally:
        async with connected(url) as connection:
            await connection.execute(f'drop database "{name}" with (force)')
            for owner in OWNERS:
                await connection.execute(f'drop role if exists "{role_name(owner, installation)}"')


@asynccontextmanager
async def own_queues(url: str, delays: tuple[float, ...]) -> AsyncIterator[None]:
    """Use the queues of Tidings in a virtual host that has none of them; delete them after the block.

    Raises:
        CannotContinue: the broker is not responding, or has such queues, which may be in use.
    """
    layout = Layout(topology(delays))
    try:
        connection = await aio_pika.connect(url, timeout=CONNECT_TIMEOUT)
    except (OSError, TimeoutError, *CONNECTION_EXCEPTIONS) as error:
        raise CannotContinue(f"The broker at {without_login(url)} cannot be used: {error!r}") from error
    async with connection:
        for name in sorted(layout.names):
            channel = await connection.channel()
            try:
                await channel.declare_queue(name, passive=True)
            except ChannelNotFoundEntity:  # which also closes the channel
                continue
            raise CannotContinue(
                f"The broker at {without_login(url)} already has a queue {name}, which may contain "
                "notifications. Use an empty virtual host: rabbitmqctl add_vhost prove, "
                "rabbitmqctl set_permissions -p prove <user> '.*' '.*' '.*', and a URL that ends in /prove"
            )
    try:
        yield
    finally:
        async with await aio_pika.connect(url, timeout=CONNECT_TIMEOUT) as connection:
            channel = await connection.channel()
            for name in layout.names:
                await channel.queue_delete(name)
            for name in (layout.direct, layout.retry, layout.dead):
                await channel.exchange_delete(name)
            await RabbitMarks(connection).remove()


@asynccontextmanager
async def own_keys(url: str) -> AsyncIterator[None]:
    """Use an empty Redis database; delete what Tidings wrote there after the block.

    Raises:
        CannotContinue: Redis is not responding, or the database contains keys, which may be in use.
    """
    async with AsyncExitStack() as stack:
        try:
            redis = await stack.enter_async_context(open_redis(url, seconds=CONNECT_TIMEOUT))
            keys = sum([await node.dbsize() for node in await primaries(redis)])
        except (SettingsError, *UNREACHABLE) as error:
            raise CannotContinue(f"Redis at {without_login(url)} cannot be used: {error}") from error
        if keys:
            raise CannotContinue(
                f"The database {without_login(url)} is not empty: it contains {counted(keys, 'key')}. Use an "
                "empty database on that server, such as redis://…:6379/9"
            )
        try:
            yield
        finally:
            for node in await primaries(redis):
                found = [key.decode(errors="replace") async for key in node.scan_iter(count=KEYS_AT_ONCE)]
                async with redis.pipeline(transaction=False) as pipe:
                    for key in found:
                        if key.replace("{", "").replace("}", "").startswith(_OUR_KEYS):
                            pipe.unlink(key)
                    await pipe.execute()
