"""The order in which callers get the connections of a service's pool."""

import asyncio

import pytest

from support.servers import PATIENCE
from support.traffic_classes import in_traffic_class
from tidings.kit.concurrency.fair_queuing import AGING_INTERVAL, URGENT, TrafficClass
from tidings.kit.concurrency.pool_slots import PoolSlots
from tidings.kit.postgres.database import BACKGROUND_TIMEOUT, open_database
from tidings.kit.postgres.urls import connected

BOOKSHOP = {"schema": "bookshop", "package": "kit.bookshop", "min_timeout": PATIENCE}


@pytest.fixture(scope="module")
async def url(service_database):
    return await service_database("bookshop")


async def test_urgent_traffic_class_goes_first_and_sources_are_served_round_robin(url):
    """Both pass a backlog that came before them."""
    traffic_classes, served = (
        [*[TrafficClass(0, "shop")] * 3, TrafficClass(0, "forum"), TrafficClass(URGENT, "login")],
        [],
    )

    async def use(source):
        async with database.connection():
            served.append(source)

    async with open_database(url, **BOOKSHOP, pool_size=1) as database:
        async with database.connection():
            tasks = [
                in_traffic_class(traffic_class, use(traffic_class.source))
                for traffic_class in traffic_classes
            ]
            await asyncio.sleep(0)
        await asyncio.gather(*tasks)
    assert served == ["login", "shop", "forum", "shop", "shop"]


async def test_locked_statements_leave_connections_for_others(url):
    """While a caller and background jobs wait for a lock, all other statements still run."""
    async with open_database(url, **BOOKSHOP) as database, connected(url) as holder:
        await holder.execute("begin; lock table bookshop.books")
        locked = [in_traffic_class(TrafficClass(0, "shop"), database.fetch("table books")) for _ in range(20)]
        locked += [
            in_traffic_class(TrafficClass(), database.fetch("table books", timeout=BACKGROUND_TIMEOUT))
            for _ in range(5)
        ]
        await asyncio.gather(
            *(
                in_traffic_class(traffic_class, database.ping())
                for traffic_class in [TrafficClass(0, "forum"), TrafficClass()] * 5
            )
        )
        assert not any(task.done() for task in locked)
        await holder.execute("commit")
        await asyncio.gather(*locked)


def one_slot():
    return PoolSlots(1, lambda: 1, lambda: False)


@pytest.mark.parametrize("has_slot", [False, True])
async def test_cancelled_wait_loses_no_slot(has_slot):
    """It makes no difference whether the task has just been given its slot."""
    slots, holder = one_slot(), (TrafficClass(), False)

    async def use():
        await slots.take(holder, PATIENCE)
        slots.free(holder)

    await slots.take(holder, PATIENCE)
    first, second = asyncio.create_task(use()), asyncio.create_task(use())
    await asyncio.sleep(0)
    if not has_slot:
        first.cancel()
    slots.free(holder)
    first.cancel()
    await second
    assert first.cancelled()


async def test_urgent_traffic_class_starves_no_other():
    """Background work gets a slot although urgent work is always waiting."""
    slots, served = one_slot(), []

    async def use(traffic_class):
        await slots.take((traffic_class, False), PATIENCE)
        served.append(traffic_class)
        await asyncio.sleep(0)
        slots.free((traffic_class, False))

    await asyncio.gather(*map(use, [*[TrafficClass(URGENT, "login")] * 3 * AGING_INTERVAL, TrafficClass()]))
    assert served.index(TrafficClass()) <= AGING_INTERVAL
