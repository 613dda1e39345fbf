"""The ids of the installation that a broker on PostgreSQL belongs to."""

from tidings.kit.broker.postgres.schema import Connection


class PostgresMarks:
    """Keeps each id in a row of `broker.installation`. See `Marks`."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    async def exists(self, owner: str) -> bool:
        return await self._read_installation_id(owner) is not None

    async def claim(self, owner: str, installation_id: str) -> bool:
        while (held := await self._read_installation_id(owner)) is None:
            await self._connection.execute(
                "INSERT INTO broker.installation VALUES ($1, $2) ON CONFLICT DO NOTHING",
                owner,
                installation_id,
            )
        return held == installation_id

    async def remove(self) -> None:
        await self._connection.execute("DELETE FROM broker.installation")

    async def _read_installation_id(self, owner: str) -> str | None:
        held: str | None = await self._connection.fetchval(
            "SELECT id FROM broker.installation WHERE owner = $1", owner
        )
        return held
