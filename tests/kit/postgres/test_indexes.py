"""Indexes that are built while their tables are in use."""

import asyncio

import asyncpg
import pytest

from support.servers import PATIENCE
from tidings.kit.postgres.database import open_database
from tidings.kit.postgres.indexes import Index, build_indexes_concurrently, missing_indexes

AGED = Index("visits_by_age", "visits", "(age) where age is not null")
NAMED = Index("guests_by_name", "guests", "(name)")
TABLES = """
create table visits (id integer primary key, age integer) partition by range (id);
create table visits_1 partition of visits for values from (0) to (10);
create table visits_default partition of visits default;
insert into visits select n, n from generate_series(1, 20) n;
create table guests (name text);
"""


@pytest.fixture
async def url(service_database):
    return await service_database("guesthouse")


@pytest.fixture
async def connection(url):
    connection = await asyncpg.connect(url, server_settings={"search_path": "guesthouse"})
    await connection.execute(TABLES)
    yield connection
    await connection.execute("drop table visits, guests")
    await connection.close()


async def built(connection, *, valid=True):
    """The names of all indexes, except those of keys."""
    rows = await connection.fetch(
        "select indexrelid::regclass::text as name from pg_index where indisvalid = $1 and not indisprimary"
        " and indexrelid::regclass::text !~ '^pg_'",
        valid,
    )
    return {row["name"] for row in rows}


async def test_each_partition_has_the_index(connection, url):
    """This includes partitions that a process without the index adds later."""
    await build_indexes_concurrently(url, schema="guesthouse", indexes=[AGED, NAMED])
    await connection.execute("create table visits_3 (like visits)")
    await connection.execute("alter table visits attach partition visits_3 for values from (30) to (40)")
    names = {
        "visits_by_age",
        "visits_1_by_age",
        "visits_default_by_age",
        "visits_3_age_idx",
        "guests_by_name",
    }
    assert await built(connection) == names


async def test_index_build_does_not_block_writers(connection, url):
    """While the index waits for an older transaction, others can write."""
    other = await asyncpg.connect(url, server_settings={"search_path": "guesthouse"})
    transaction = other.transaction()
    await transaction.start()
    await other.execute("insert into visits_default values (8000, 1)")
    building = asyncio.create_task(build_indexes_concurrently(url, schema="guesthouse", indexes=[AGED]))
    async with asyncio.timeout(PATIENCE):
        while not await built(connection, valid=False):
            await connection.execute("insert into visits select max(id) + 1, 1 from visits")
    await connection.execute("insert into visits values (9000, 1)")
    await transaction.commit()
    await building
    await other.close()
    assert await built(connection, valid=False) == set()


async def test_interrupted_index_is_built_again(connection, url):
    """An index that another process has not finished is unusable."""
    await connection.execute("insert into guests values ('a'), ('a')")
    with pytest.raises(asyncpg.UniqueViolationError):
        await connection.execute("create unique index concurrently guests_by_name on guests (name)")
    assert await built(connection, valid=False) == {"guests_by_name"}
    await asyncio.gather(
        *(build_indexes_concurrently(url, schema="guesthouse", indexes=[NAMED]) for _ in range(2))
    )
    assert await built(connection) == {"guests_by_name"}


async def test_small_tables_get_indexes_immediately(service_database):
    """A service with small tables does not wait for a background build."""
    url = await service_database("bookshop")
    async with (
        open_database(url, schema="bookshop", package="kit.bookshop", min_timeout=PATIENCE) as database,
        database.connection() as connection,
    ):
        assert "books_by_title" in await built(connection)


@pytest.fixture
def package_with(tmp_path, monkeypatch):
    """Writes a package whose `indexes.sql` has a text, and returns its name."""

    def write(text):
        folder = tmp_path / tmp_path.name / "migrations"
        folder.mkdir(parents=True)
        (folder.parent / "__init__.py").touch()
        (folder / "indexes.sql").write_text(text)
        monkeypatch.syspath_prepend(tmp_path)
        return tmp_path.name

    return write


async def test_entry_with_line_breaks(connection, package_with):
    """An entry can have comments, and a line break between any two words."""
    package = package_with(
        "-- Names; for lists.\ncreate index guests_by_name\n    on guests -- all\n(name);\n"
    )
    assert await missing_indexes(connection, package) == [NAMED]


@pytest.mark.parametrize(
    "text",
    [
        "create unique index guests_by_name on guests (name);",
        "create index if not exists guests_by_name on guests (name);",
        "create index guests_by_name on guests (name)\ncreate index visits_by_age on visits (age);",
    ],
)
async def test_unreadable_entry(connection, package_with, text):
    """An entry in another form is an error that names the file and the entry."""
    with pytest.raises(ValueError, match=r"indexes\.sql: .*guests_by_name"):
        await missing_indexes(connection, package_with(text))
