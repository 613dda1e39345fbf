"""Changes that are confirmed while a send waits, after the worker has read its user."""

import asyncio
from contextlib import asynccontextmanager, closing, suppress

import msgspec
from structlog.testing import capture_logs

from delivery.handler import delivery_of, open_handler
from delivery.ledger.test_ambiguity import message_with
from delivery.outside import emails_to, misbehave, smtp
from delivery.situations import preferences, suppressed
from support.polling import eventually
from support.ports import free_port
from support.valkeys import running_valkeys
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status, WhenAmbiguous
from tidings.delivery.ledger.claims import FRESH_SECONDS
from tidings.kit.broker.port import Acknowledge, Delay

OPT_OUT = preferences(email=False)
ONE_A_DAY = preferences(frequency_caps=[{"most": 1, "per": "day"}])


@asynccontextmanager
async def waiting(handler, messages):
    """Deliver a list without Redis. The block starts after each message's last check, its frequency cap."""
    with capture_logs() as lines:
        task = asyncio.create_task(handler.deliver_list([delivery_of(one) for one in messages]))
        await eventually(lambda: sum(one["event"] == "frequency_unchecked" for one in lines) >= len(messages))
    try:
        yield task
    finally:
        await task


async def test_changes_during_a_failover(world, settings, simulator, reports, new_message):
    """Opt-outs, suppressions, erasures, new addresses and caps count for sends that wait for a failover."""
    addresses = {
        kind: fresh_address() for kind in ("same", "moved", "out", "barred", "named", "erased", "cap")
    }
    users = {kind: await world.add_user(email=address) for kind, address in addresses.items()}
    addresses["named"], addresses["new"] = fresh_address(), fresh_address()
    messages = {kind: new_message(user_id=user) for kind, user in users.items() if kind != "cap"}
    messages["named"] = new_message(user_id=users["named"], address=addresses["named"])
    capped = [new_message(user_id=users["cap"]) for _ in range(2)]
    for user in users.values():
        await ONE_A_DAY(world, user)
    async with (
        running_valkeys("sentinel") as servers,
        open_handler(msgspec.structs.replace(settings, cache_url=servers.url)) as handler,
    ):
        replica = await servers.replica_of(primary := await servers.primary_of("any"))
        await servers.kill(primary)
        async with waiting(handler, [*messages.values(), *capped]) as delivering:
            await OPT_OUT(world, users["out"])
            await suppressed(world, users["barred"])
            await world.users.add("/suppressions", {"email": addresses["named"], "reason": "manual"})
            await world.users.http.patch(f"/users/{users['moved']}", json={"email": addresses["new"]})
            await world.users.http.delete(f"/users/{users['erased']}")
            await servers.promote(replica)
        settlements = dict(zip(messages, delivering.result(), strict=False))
        assert settlements.pop("same") == Acknowledge()
        for kind, settlement in settlements.items():
            assert settlement == Delay(getattr(settlement, "seconds", 0), counted=False), kind
        # Another worker would have to wait for a claim that was left behind.
        async with open_handler(msgspec.structs.replace(settings, cache_url=servers.url)) as other:
            await other.deliver_list([delivery_of(messages[kind]) for kind in settlements])
    arrived = {kind: len(await emails_to(simulator, address)) for kind, address in addresses.items()}
    assert arrived == dict.fromkeys(addresses, 0) | {"same": 1, "new": 1, "cap": 1}
    ends = {kind: (await reports.settled(one.notification_id)).reason for kind, one in messages.items()}
    assert ends == {
        "same": None,
        "moved": None,
        "out": Reason.CHANNEL_SWITCHED_OFF,
        "barred": Reason.ADDRESS_SUPPRESSED,
        "named": Reason.ADDRESS_SUPPRESSED,
        "erased": Reason.UNKNOWN_USER,
    }
    states = {(await reports.settled(one.notification_id)).status for one in capped}
    assert states == {Status.SENT, Status.SUPPRESSED}


async def test_unchanged_user_while_redis_stays_down(
    handler_on_own_valkey, own_valkey, simulator, new_message, address
):
    """After its wait, a send is checked again and continues without Redis, in the same delivery."""
    own_valkey.stop()
    assert await handler_on_own_valkey.deliver(new_message()) == Acknowledge()
    assert len(await emails_to(simulator, address)) == 1


async def test_opt_out_between_two_providers(
    *, ways, world, simulator, second, reports, new_message, address
):
    """An opt-out after a slow provider stops the next one. The first may have sent, so that is reported."""
    message = await message_with(world, new_message, WhenAmbiguous.FAIL_OVER)
    await misbehave(simulator, {"drop_response": True, "latency_s": FRESH_SECONDS})

    async def pipe(reader, writer):
        with closing(writer), suppress(ConnectionError):
            while data := await reader.read(65536):
                writer.write(data)

    async def opt_out_and_relay(reader, writer):
        await OPT_OUT(world, message.user_id)
        behind = await asyncio.open_connection("127.0.0.1", second.smtp_port)
        await asyncio.gather(pipe(reader, behind[1]), pipe(behind[0], writer))
        is_closed.set()

    is_closed = asyncio.Event()
    async with await asyncio.start_server(opt_out_and_relay, "127.0.0.1", port := free_port()):
        async with open_handler(ways(smtp("one", simulator), smtp("two", port))) as handler:
            assert (await handler.deliver(message)).counted
            await handler.deliver(message, attempt=2)
        await is_closed.wait()
    assert await emails_to(second, address) == []
    assert (await reports.settled(message.notification_id)).reason is Reason.OUTCOME_UNKNOWN
