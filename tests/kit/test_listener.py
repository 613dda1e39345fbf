"""Notifications from PostgreSQL."""

from pathlib import Path
from urllib.parse import unquote, urlsplit

from support.polling import eventually
from support.relay import relay_to
from support.servers import PATIENCE
from tidings.kit.database_urls import connect
from tidings.kit.jobs import Jobs
from tidings.kit.listener import listening


async def test_silently_dropped_connection(postgres_admin_url: str) -> None:
    """A listener connects again if a firewall drops its connection, although neither side has closed it."""
    heard: list[str | None] = []
    folder = unquote(urlsplit(postgres_admin_url).query.partition("host=")[2])
    async with relay_to(Path(folder, ".s.PGSQL.5432")) as (address, relay):
        url = f"postgresql://postgres@127.0.0.1:{urlsplit(address).port}/postgres?sslmode=disable"
        job = listening(url, "news", heard.append, name="listener", check_seconds=0.5)
        async with Jobs("test", [job]).running():
            await eventually(lambda: len(heard) > 0)
            relay.silence()
            connection = await connect(postgres_admin_url, timeout=PATIENCE)

            async def is_heard() -> bool:
                await connection.execute("notify news, 'again'")
                return heard[1:2] == [None] and "again" in heard

            await eventually(is_heard)
            await connection.close()
