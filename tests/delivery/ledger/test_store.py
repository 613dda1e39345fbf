"""The delivery ledger on a real server: one of many claims is granted, and sends stay recorded."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from uuid import uuid4

import pytest
from redis.asyncio import Redis
from redis.exceptions import RedisError

from support.ledger_claims import claim_send, release_send
from support.polling import eventually
from support.servers import PATIENCE, ValkeyNode
from support.timeouts import TIMEOUT
from tidings.contracts.ledger import KEPT_SECONDS, LEASES, LEDGER_TAG, WORKERS_HERE
from tidings.delivery.ledger.entries import AbandonedClaim, Claim, EntryChange, UnconfirmedSend, entry_key_of
from tidings.delivery.ledger.outage import FAILOVER_SECONDS
from tidings.delivery.ledger.script import LEASE_SECONDS
from tidings.delivery.ledger.store import Ledger, LedgerUnavailable, open_ledger
from tidings.delivery.outcome import ProviderAccepted
from tidings.kit.ids import now
from tidings.kit.redis.cache import open_redis
from tidings.kit.redis.hash_slots import primaries, with_hash_tag

TAKEN = ProviderAccepted(provider="smtp", provider_ref="ref-7", detail="250 2.0.0 Ok: ü \ufffd", at=now())
BEFORE_FAILOVER = FAILOVER_SECONDS * 0.75
"""A single Redis has no failover, so the ledger must not wait for one."""


@pytest.fixture(scope="module")
async def redis(any_valkey_url: str) -> AsyncIterator[Redis]:
    """A client of the shared server."""
    async with open_redis(any_valkey_url) as redis:
        yield redis


@pytest.fixture
async def ledgers(redis: Redis) -> AsyncIterator[list[Ledger]]:
    """The ledger in three processes."""
    async with AsyncExitStack() as stack:
        yield [await stack.enter_async_context(open_ledger(redis)) for _ in range(3)]


@pytest.fixture
async def on_own_valkey(own_valkey: ValkeyNode) -> AsyncIterator[Ledger]:
    """A ledger on a server that this test may stop."""
    async with open_redis(own_valkey.url) as redis, open_ledger(redis) as ledger:
        yield ledger


async def test_only_one_of_many_claims_is_granted(ledgers: list[Ledger]) -> None:
    """Of simultaneous claims in one or several processes, exactly one is granted, and the others are busy."""
    notification_id = uuid4()
    claims = await asyncio.gather(
        *(claim_send(ledger, notification_id, "email", "smtp") for ledger in ledgers for _ in range(20))
    )
    assert claims.count(Claim.GRANTED) == 1
    assert claims.count(Claim.BUSY) == 59


async def test_claims_of_devices_are_independent(ledgers: list[Ledger]) -> None:
    """Two devices of one notification can be claimed at the same time."""
    notification_id = uuid4()
    assert await claim_send(ledgers[0], notification_id, "device-1", "smtp") is Claim.GRANTED
    assert await claim_send(ledgers[1], notification_id, "device-2", "smtp") is Claim.GRANTED


async def test_recorded_send_is_returned_to_later_claims(ledgers: list[Ledger]) -> None:
    """After a send was recorded, every claim returns the whole record, and none is granted."""
    notification_id = uuid4()
    await claim_send(ledgers[0], notification_id, "email", "smtp")
    await ledgers[0].record(notification_id, "email", TAKEN)
    assert [await claim_send(ledger, notification_id, "email", "smtp") for ledger in ledgers] == [TAKEN] * 3
    assert await ledgers[1].history(notification_id) == {"email": TAKEN}


async def test_claim_alone_is_not_a_recorded_send(ledgers: list[Ledger]) -> None:
    """The history shows a claim as unconfirmed, with its provider. Other notifications have no history."""
    notification_id = uuid4()
    assert await ledgers[0].history(notification_id) == {}
    await claim_send(ledgers[0], notification_id, "email", "smtp")
    assert await ledgers[1].history(notification_id) == {"email": UnconfirmedSend("smtp")}


async def test_simultaneous_messages_get_their_own_results(ledgers: list[Ledger]) -> None:
    """If many messages are claimed, recorded and released at the same time, each gets its own results."""
    kept, freed, sent = ([uuid4() for _ in range(70)] for _ in range(3))
    for one in (*freed, *sent):
        await claim_send(ledgers[0], one, "email", "smtp")
    takens = {one: ProviderAccepted(provider="smtp", provider_ref=str(one), at=now()) for one in sent}
    granted, *_ = await asyncio.gather(
        asyncio.gather(*(claim_send(ledgers[0], one, "email", str(one)) for one in kept)),
        asyncio.gather(*(release_send(ledgers[0], one, "email") for one in freed)),
        asyncio.gather(*(ledgers[0].record(one, "email", taken) for one, taken in takens.items())),
    )
    assert set(granted) == {Claim.GRANTED}
    histories = [await ledgers[1].history(one) for one in (*kept, *freed, *sent)]
    assert histories[:70] == [{"email": UnconfirmedSend(str(one))} for one in kept]
    assert histories[70:140] == [{}] * 70
    assert histories[140:] == [{"email": taken} for taken in takens.values()]


async def test_released_claim_can_be_granted_again(ledgers: list[Ledger]) -> None:
    """After a worker released its claim, the next one is granted without a doubt."""
    notification_id = uuid4()
    for ledger in (ledgers[0], ledgers[1], ledgers[0]):
        assert await claim_send(ledger, notification_id, "email", "smtp") is Claim.GRANTED
        await release_send(ledger, notification_id, "email")


async def test_claim_of_dead_owner_is_abandoned(redis: Redis, ledgers: list[Ledger]) -> None:
    """After the owner's lease has expired, one worker gets the claim, and knows about the doubt."""
    notification_id = uuid4()
    async with open_ledger(redis) as dead:
        await claim_send(dead, notification_id, "email", "smtp")
        assert await claim_send(ledgers[0], notification_id, "email", "smtp") is Claim.BUSY
    claims = await asyncio.gather(
        *(claim_send(ledger, notification_id, "email", "smtp") for ledger in ledgers)
    )
    assert claims.count(AbandonedClaim("smtp")) == 1
    assert claims.count(Claim.BUSY) == 2


async def test_abandoned_claim_names_provider_after_failover(redis: Redis, ledgers: list[Ledger]) -> None:
    """If an owner dies after a failover, the provider with the unknown outcome is the second one."""
    notification_id = uuid4()
    dead = Ledger(redis)
    await dead.renew_lease()
    await claim_send(dead, notification_id, "email", "first")
    await dead.record_and_claim([EntryChange(entry_key_of(notification_id, "email"), "second")])
    await dead.end_lease()
    assert await claim_send(ledgers[0], notification_id, "email", "first") == AbandonedClaim("second")


async def test_unknown_outcome_does_not_prevent_next_claim(ledgers: list[Ledger]) -> None:
    """All workers see which provider did not respond. The next claim is granted, and names it, too."""
    notification_id = uuid4()
    await claim_send(ledgers[0], notification_id, "email", "smtp")
    await release_send(ledgers[0], notification_id, "email", unconfirmed=UnconfirmedSend("smtp", 2))
    assert await ledgers[1].history(notification_id) == {"email": UnconfirmedSend("smtp", 2)}
    assert await claim_send(ledgers[1], notification_id, "email", "other") == UnconfirmedSend("smtp", 2)
    assert await claim_send(ledgers[0], notification_id, "email", "smtp") is Claim.BUSY


async def test_ledger_entries_expire(redis: Redis, ledgers: list[Ledger]) -> None:
    """Claims and records expire after a day, and a lease seconds after its owner's death."""
    notification_id = uuid4()
    await claim_send(ledgers[0], notification_id, "email", "smtp")
    claimed = await redis.ttl(with_hash_tag(redis, f"delivery:{notification_id}", LEDGER_TAG))
    await ledgers[0].record(notification_id, "email", TAKEN)
    recorded = await redis.ttl(with_hash_tag(redis, f"delivery:{notification_id}", LEDGER_TAG))
    leases = [
        await node.ttl(key) for node in await primaries(redis) for key in await node.keys("delivery-owner:*")
    ]
    assert KEPT_SECONDS - TIMEOUT < claimed <= KEPT_SECONDS
    assert KEPT_SECONDS - TIMEOUT < recorded <= KEPT_SECONDS
    assert leases
    # -2 means that the key has expired since then; -1 would mean that it never expires.
    assert all(lease != -1 and lease <= 60 for lease in leases)


async def calls_of(redis: Redis, command: str) -> int:
    """How often the server has run a command."""
    return int((await redis.info("commandstats")).get(f"cmdstat_{command}", {"calls": 0})["calls"])


async def until_resting(redis: Redis) -> None:
    """Return when the only worker has counted a call without renewing its lease."""
    before = await calls_of(redis, "incrby")

    async def has_counted() -> bool:
        return await calls_of(redis, "incrby") > before

    await eventually(has_counted)


async def test_worker_without_claims_renews_no_lease(own_valkey: ValkeyNode) -> None:
    """A worker whose sends have ended only counts its calls. One that holds a claim renews its lease."""
    notification_id = uuid4()
    async with open_redis(own_valkey.url) as redis:
        ledger = Ledger(redis)

        async def count_renewals() -> int:
            before = await calls_of(redis, "expire")
            for _ in range(10):
                await ledger.renew_lease()
            return await calls_of(redis, "expire") - before

        await claim_send(ledger, notification_id, "email", "smtp")
        assert await count_renewals() == 10
        await ledger.record(notification_id, "email", TAKEN)
        assert await count_renewals() <= 2  # these keep its counter


async def test_claim_after_a_rest_is_taken_over(own_valkey: ValkeyNode) -> None:
    """If a worker dies with its first claim after a rest, its lease ends as soon as any other."""
    notification_id = uuid4()
    async with open_redis(own_valkey.url) as redis:
        dead = Ledger(redis)
        for _ in range(3):
            await dead.renew_lease()
        [lease] = await redis.keys(f"{LEASES}*")
        await claim_send(dead, notification_id, "email", "smtp")
        assert -1 != await redis.ttl(lease) <= LEASE_SECONDS
        await redis.pexpire(lease, 1)
        other = Ledger(redis)

        async def is_taken_over() -> bool:
            return await claim_send(other, notification_id, "email", "smtp") == AbandonedClaim("smtp")

        await eventually(is_taken_over)


@pytest.mark.parametrize("loss", ["flush", "restart"])
async def test_resting_worker_restores_entries(
    on_own_valkey: Ledger, own_valkey: ValkeyNode, loss: str
) -> None:
    """A worker without claims notices that Redis lost its data, and restores its sends and its presence."""
    notification_id = uuid4()
    async with open_redis(own_valkey.url) as redis:
        await on_own_valkey.record(notification_id, "email", TAKEN)
        await until_resting(redis)
        if loss == "flush":
            await redis.flushall()
        else:
            own_valkey.stop()
            own_valkey.start()
    async with open_redis(own_valkey.url) as redis:

        async def is_restored() -> bool:
            history = await Ledger(redis).history(notification_id)
            return history == {"email": TAKEN} and bool(await redis.exists(WORKERS_HERE))

        await eventually(is_restored)


async def test_restart_is_noticed_as_a_rest_begins(lasting_valkey: ValkeyNode) -> None:
    """If the call that releases a lease fails, the worker suspects a loss, although its counter is intact."""
    async with open_redis(lasting_valkey.url) as redis:
        ledger = Ledger(redis)
        await ledger.renew_lease()
        await ledger.record(uuid4(), "email", TAKEN)
        stopped_at = now()
        lasting_valkey.stop()
        await ledger.renew_lease()
        lasting_valkey.start()
        await ledger.renew_lease()
        assert ledger.losses.suspected_at > stopped_at


async def test_ledger_is_unavailable_without_redis(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """While Redis is down, the ledger reports this quickly. Afterwards, it works again."""
    own_valkey.stop()
    async with asyncio.timeout(BEFORE_FAILOVER):
        with pytest.raises(LedgerUnavailable):
            await claim_send(on_own_valkey, uuid4(), "email", "smtp")
        with pytest.raises(LedgerUnavailable):
            await on_own_valkey.history(uuid4())
        await release_send(on_own_valkey, uuid4(), "email")
    own_valkey.start()
    assert await claim_send(on_own_valkey, uuid4(), "email", "smtp") is Claim.GRANTED


async def test_claim_waits_for_restart_of_redis(own_valkey: ValkeyNode) -> None:
    """A send during a restart of Redis waits for it, and is then claimed."""
    async with open_redis(own_valkey.url) as redis, open_ledger(redis, outage_timeout=PATIENCE) as ledger:
        own_valkey.stop()
        claim = asyncio.create_task(claim_send(ledger, uuid4(), "email", "smtp"))
        await asyncio.to_thread(own_valkey.start)
        assert await claim is Claim.GRANTED


async def test_full_redis_does_not_delay_sends(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """If Redis only reads, and does not write, a claim fails quickly, even if others keep reading."""
    async with open_redis(own_valkey.url) as redis, asyncio.timeout(BEFORE_FAILOVER):
        await redis.config_set("maxmemory", "1")
        claim = asyncio.create_task(claim_send(on_own_valkey, uuid4(), "email", "smtp"))
        while not claim.done():
            await on_own_valkey.history(uuid4())
        with pytest.raises(LedgerUnavailable):
            await claim


async def test_hanging_redis_is_treated_as_down(own_valkey: ValkeyNode) -> None:
    """After one claim has timed out, Redis is not called again until it responds."""
    async with (
        open_redis(own_valkey.hasty_url) as redis,
        open_ledger(redis) as ledger,
        open_redis(own_valkey.url) as patient,
    ):
        await patient.client_pause(600_000, all=False)
        before = await connections(patient)
        for _ in range(40):
            with pytest.raises(LedgerUnavailable):
                await claim_send(ledger, uuid4(), "email", "smtp")
        # Each call with a timeout would have closed its connection, as renewals of the lease do.
        assert await connections(patient) - before < 20
        await patient.client_unpause()

        async def is_back() -> bool:
            try:
                return await claim_send(ledger, uuid4(), "email", "smtp") is Claim.GRANTED
            except LedgerUnavailable:
                return False

        await eventually(is_back)


async def test_worker_remembers_what_redis_loses(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """If Redis restarts without its last data, the process that sent a message still knows the outcome."""
    sent, unsure = uuid4(), uuid4()
    for notification_id in (sent, unsure):
        await claim_send(on_own_valkey, notification_id, "email", "smtp")
    await on_own_valkey.record(sent, "email", TAKEN)
    await release_send(on_own_valkey, unsure, "email", UnconfirmedSend("smtp", 1))
    own_valkey.stop()
    own_valkey.start()
    assert await claim_send(on_own_valkey, sent, "email", "smtp") == TAKEN
    assert await claim_send(on_own_valkey, unsure, "email", "smtp") == UnconfirmedSend("smtp", 1)


async def connections(redis: Redis) -> int:
    """The number of connections that the server has accepted."""
    return int((await redis.info("stats"))["total_connections_received"])


async def test_unrecorded_send_is_not_repeated(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """If Redis loses its data between claim and record, this process still does not send again."""
    notification_id = uuid4()
    await claim_send(on_own_valkey, notification_id, "email", "smtp")
    own_valkey.stop()
    await on_own_valkey.record(notification_id, "email", TAKEN)
    assert await claim_send(on_own_valkey, notification_id, "email", "smtp") == TAKEN
    own_valkey.start()
    assert await claim_send(on_own_valkey, notification_id, "email", "smtp") == TAKEN


async def test_unrecorded_send_is_recorded_later(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """When Redis is back, sends in the meantime are recorded, so that other processes know them."""
    notification_id = uuid4()
    own_valkey.stop()
    await on_own_valkey.record(notification_id, "email", TAKEN)
    own_valkey.start()
    async with open_redis(own_valkey.url) as redis:
        other = Ledger(redis)

        async def known() -> bool:
            return await other.history(notification_id) == {"email": TAKEN}

        await eventually(known)


async def test_entries_that_redis_lost_are_written_again(lasting_valkey: ValkeyNode) -> None:
    """If Redis is killed before its last writes are in its file, other workers soon see them again."""
    released, sending, sent, unsure = ids = [uuid4() for _ in range(4)]
    async with open_redis(lasting_valkey.url) as redis, open_ledger(redis) as ledger:
        await claim_send(ledger, released, "email", "smtp")
        written = lasting_valkey.written()
        await release_send(ledger, released, "email")
        for notification_id in ids[1:]:
            await claim_send(ledger, notification_id, "email", "smtp")
        await ledger.record(sent, "email", TAKEN)
        await release_send(ledger, unsure, "email", UnconfirmedSend("smtp", 1))
        lasting_valkey.crash(keep=written)
        async with open_redis(lasting_valkey.url) as others, open_ledger(others) as other:

            async def is_restored() -> bool:
                return bool(await other.history(sending)) and not await other.history(released)

            await eventually(is_restored)
            claims = [await claim_send(other, one, "email", "smtp") for one in ids]
    assert claims == [Claim.GRANTED, Claim.BUSY, TAKEN, UnconfirmedSend("smtp", 1)]


async def test_claim_without_response_is_taken_back(lasting_valkey: ValkeyNode) -> None:
    """If Redis grants a claim too late, the next worker does not have to wait for its owner to end."""
    notification_id = uuid4()
    async with (
        open_redis(lasting_valkey.hasty_url) as hasty,
        open_ledger(hasty) as ledger,
        open_redis(lasting_valkey.url) as redis,
        open_ledger(redis) as other,
    ):
        with lasting_valkey.hanging(), pytest.raises(LedgerUnavailable):
            await claim_send(ledger, notification_id, "email", "smtp")

        async def is_free() -> bool:
            return await claim_send(other, notification_id, "email", "smtp") is Claim.GRANTED

        await eventually(is_free)


async def test_unrecorded_sends_are_recorded_together(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """When Redis is back, all sends are recorded in a few calls, because a worker may die at any time."""
    ids = [uuid4() for _ in range(90)]
    own_valkey.stop()
    for notification_id in ids:
        await on_own_valkey.record(notification_id, "email", TAKEN)
    own_valkey.start()
    async with open_redis(own_valkey.url) as redis:
        other = Ledger(redis)

        async def all_known() -> bool:
            return all([await other.history(one) == {"email": TAKEN} for one in ids])

        await eventually(all_known)
        calls = (await redis.info("commandstats"))["cmdstat_evalsha"]["calls"]
    assert calls < 10


async def test_claim_survives_loss_of_all_redis_data(on_own_valkey: Ledger, own_valkey: ValkeyNode) -> None:
    """If Redis restarts empty during a send, the same process still does not send the message twice."""
    notification_id = uuid4()
    assert await claim_send(on_own_valkey, notification_id, "email", "smtp") is Claim.GRANTED
    own_valkey.stop()
    own_valkey.start()
    assert await claim_send(on_own_valkey, notification_id, "email", "smtp") is Claim.BUSY


async def test_health_notices_that_the_own_connection_is_refused(own_valkey: ValkeyNode) -> None:
    """The check fails if Redis has no room for the ledger's connection, although the pool has one."""
    async with open_redis(own_valkey.url) as redis:
        await redis.config_set("maxclients", 1)
        async with open_ledger(redis) as ledger:
            with pytest.raises(RedisError, match=r"refuses clients.*needs 20"):
                await ledger.ping()
            await redis.config_set("maxclients", 20)
            await ledger.ping()
