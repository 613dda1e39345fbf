"""Cancels and `give_up` hold if Redis is unreachable, full or emptied: a gateway with real email workers."""

import asyncio
from contextlib import asynccontextmanager, nullcontext
from dataclasses import dataclass, replace
from uuid import uuid4

import msgspec
import pytest

from delivery.handler import delivery_of, open_handler
from delivery.outside import emails_to, fault_fired, misbehave, smtp
from gateway.conftest import Gateway
from simulator.running import Simulator, running, settings_in
from support.patience import patient
from support.polling import eventually
from support.ports import free_port
from support.servers import PATIENCE, ValkeyNode
from support.serving import serving
from support.world import WELCOME, World, fresh_address
from tidings.contracts.codes import Channel, Priority
from tidings.contracts.messages import REPUBLISHED, DeliveryMessage
from tidings.contracts.queues import topology, work_queue
from tidings.contracts.stored_details import SENT_AGAIN
from tidings.email.settings import EmailSettings
from tidings.gateway.app import open_app
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import UNTOUCHED, Acknowledge, Delay, Reject, Requeue
from tidings.kit.redis.cache import open_redis


@dataclass
class Installation:
    """A gateway and one user. The test starts the workers, and hands them the queued messages."""

    gateway: Gateway
    world: World
    settings: EmailSettings
    valkey: ValkeyNode
    simulator: Simulator
    queued: dict
    address: str = ""

    def worker(self, **changed):
        return open_handler(msgspec.structs.replace(self.settings, **changed))

    @asynccontextmanager
    async def worker_without_redis(self, **changed):
        """A worker whose writes Redis rejects, while it works for all other processes."""
        full = ValkeyNode(maxmemory="1")
        try:
            async with self.worker(cache_url=full.url, **changed) as worker:
                yield worker
        finally:
            full.stop()

    async def tell_redis(self, *command):
        async with open_redis(self.valkey.url) as redis:
            await redis.execute_command(*command)

    async def send(self, template_id="welcome", priority="normal"):
        body = {
            "request_id": str(uuid4()),
            "channel": "email",
            "to": {"email": self.address},
            "template_id": template_id,
            "variables": {"name": "Ada"},
            "priority": priority,
        }
        sent = (await self.gateway.post("/v1/notifications", json=body)).raise_for_status().json()["id"]
        await eventually(lambda: sent in self.queued)
        return self.queued[sent]

    async def cancel(self, message):
        return await self.gateway.post(f"/v1/notifications/{message.notification_id}/cancel")

    async def wait_for(self, message, status):
        found = {}

        async def is_there():
            found.update((await self.gateway.get(f"/v1/notifications/{message.notification_id}")).json())
            return found["status"] == status

        await eventually(is_there)
        return found

    async def arrivals(self):
        return len(await emails_to(self.simulator, self.address))

    @asynccontextmanager
    async def unanswered_send(self, worker, message):
        """The mail server has the email during the block. Then the send is interrupted, without a report."""
        await misbehave(self.simulator, {"latency_s": 600, "times": 1, "match": self.address})
        sending = asyncio.create_task(deliver(worker, message))
        try:
            await eventually(lambda: fault_fired(self.simulator))
            yield
        finally:
            sending.cancel()
            await asyncio.wait([sending])


async def deliver(worker, message, *, republished=False, **marks):
    delivery = delivery_of(message, **marks)
    if republished:
        delivery = replace(delivery, message=replace(delivery.message, headers={REPUBLISHED: "1"}))
    (settlement,) = await worker.deliver_list([delivery])
    return settlement


@asynccontextmanager
async def rejecting_server(before_reply):
    """The port of a mail server that reads an email, awaits `before_reply`, and then replies with 451."""

    async def talk(reader, writer):
        writer.write(b"220 Hello\r\n")
        while command := await reader.readline():
            if command == b"DATA\r\n":
                writer.write(b"354 Go on\r\n")
                await reader.readuntil(b"\r\n.\r\n")
                await before_reply()
                writer.write(b"451 4.3.0 Try again later\r\n")
            else:
                writer.write(b"250 Ok\r\n")
        writer.close()

    async with await asyncio.start_server(talk, "127.0.0.1", 0) as server:
        yield server.sockets[0].getsockname()[1]


def is_parked(settlement):
    return isinstance(settlement, Delay) and not settlement.counted


@pytest.fixture(scope="module")
async def shared(world, settings, tmp_path_factory):
    body = {"id": "only-once", "category": "general", "content": {"en": WELCOME}, "when_ambiguous": "give_up"}
    await world.templates.add("/templates", body)
    queued = {}

    async def keep(delivery):
        queued[delivery.message.id] = msgspec.json.decode(delivery.message.body, type=DeliveryMessage)
        return Acknowledge()

    valkey = ValkeyNode(appendonly="yes", appendfsync="always")
    async with (
        running(settings_in(tmp_path_factory.mktemp("simulator"))) as simulator,
        open_app(msgspec.structs.replace(settings, cache_url=valkey.url)) as app,
        serving(app, free_port()) as url,
        Gateway(app) as gateway,
        open_broker(world.broker_url, topology(), publish_timeout=PATIENCE) as broker,
    ):
        email = patient(
            EmailSettings,
            environment="development",
            **{**world.connections, "cache_url": valkey.url},
            gateway_url=url,
            look_up_seconds=60,
            sender="hello@mail.example.com",
            smtp_host="127.0.0.1",
            smtp_port=simulator.smtp_port,
            smtp_tls="none",
        )
        queues = [work_queue(Channel.EMAIL, priority) for priority in Priority]
        consumers = [await broker.consume(queue, keep, concurrency=1) for queue in queues]
        yield Installation(gateway, world, email, valkey, simulator, queued)
        for consumer in consumers:
            await consumer.stop(timeout=PATIENCE)
    valkey.stop()


@pytest.fixture
async def system(shared):
    await shared.tell_redis("CONFIG", "SET", "maxmemory", 0)
    await shared.tell_redis("CONFIG", "SET", "maxmemory-policy", "noeviction")
    await shared.tell_redis("FLUSHALL")
    await misbehave(shared.simulator)
    return replace(shared, address=fresh_address())


@pytest.mark.parametrize("command", ["FLUSHALL", "CONFIG SET maxmemory 1"])
@pytest.mark.parametrize("restarted", [False, True])
async def test_cancel_holds_if_redis_is_emptied_or_full(system, command, restarted):
    """This also holds for a worker that starts later, and other emails are still sent."""
    async with system.worker() as earlier:
        cancelled, other = await system.send(), await system.send()
        assert (await system.cancel(cancelled)).status_code == 200
        await system.tell_redis(*command.split())
        async with system.worker() if restarted else nullcontext(earlier) as worker:
            assert await deliver(worker, cancelled) == Acknowledge()
            assert await system.arrivals() == 0
            assert await deliver(worker, other) == Acknowledge()
    assert await system.arrivals() == 1


async def test_cancel_holds_if_one_worker_cannot_reach_redis(system):
    """The worker learns of the cancel from the gateway."""
    async with system.worker(), system.worker(cache_url=f"redis://127.0.0.1:{free_port()}") as cut_off:
        message = await system.send()
        assert (await system.cancel(message)).status_code == 200
        assert await deliver(cut_off, message) == Acknowledge()
    assert await system.arrivals() == 0


async def test_cancel_holds_if_redis_restarts_without_its_last_writes(system):
    """A new worker notices the restart, although Redis has its older data."""
    async with system.worker():
        message = await system.send()
        before_cancel = system.valkey.written()
        assert (await system.cancel(message)).status_code == 200
    system.valkey.crash(keep=before_cancel)
    async with system.worker() as worker:
        assert await deliver(worker, message) == Acknowledge()
    assert await system.arrivals() == 0


async def test_cancel_holds_if_redis_evicts_it(system):
    """Many managed servers evict keys by default when they are full."""
    async with system.worker():
        message = await system.send()
        assert (await system.cancel(message)).status_code == 200
    await system.tell_redis("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
    await system.tell_redis("CONFIG", "SET", "maxmemory", 1)
    await system.tell_redis("CONFIG", "SET", "maxmemory", 0)
    async with system.worker() as worker:
        assert await deliver(worker, message) == Acknowledge()
    assert await system.arrivals() == 0


async def test_stop_holds_if_only_the_gateway_lacks_redis(system):
    """The gateway cannot write the stop to the worker's Redis."""
    audience = {"name": "One", "filter": {"field": "attributes.group", "is": "stopped"}}
    (await system.world.users.http.put("/audiences/stopped", json=audience)).raise_for_status()
    await system.world.users.add("/users", {"email": system.address, "attributes": {"group": "stopped"}})
    notification = {"channel": "email", "content": {"email": {"subject": "News", "text": "News"}}}
    body = {"request_id": "news", "audience": "stopped", "notification": notification}
    system.queued.clear()
    async with system.worker(cache_url=system.world.connections["cache_url"]) as worker:
        broadcast = (await system.gateway.post("/v1/broadcasts", json=body)).raise_for_status().json()
        await eventually(lambda: bool(system.queued))
        (message,) = system.queued.values()
        (await system.gateway.delete(f"/v1/broadcasts/{broadcast['id']}")).raise_for_status()

        await deliver(worker, await replace(system, address=fresh_address()).send(priority="bulk"))
        await eventually(lambda: "news" in worker.runtime.handler.pipeline.arbiter.halted.request_ids)
        assert await deliver(worker, message) == Acknowledge()
    await system.wait_for(message, "cancelled")
    assert await system.arrivals() == 0


async def test_send_without_redis_cannot_be_cancelled(system):
    """The cancel still prevents another attempt, and the notification never counts as cancelled."""
    async with system.worker() as other:
        message = await system.send()
        async with system.worker_without_redis() as worker, system.unanswered_send(worker, message):
            assert (await system.cancel(message)).json()["code"] == "already_sending"
        assert isinstance(await deliver(other, message, redelivered=True), Reject)
    assert (await system.wait_for(message, "failed"))["reason"] == "outcome_unknown"


async def test_send_that_redis_has_just_lost_cannot_be_cancelled(system):
    """It may have arrived. Newer notifications can be cancelled immediately."""
    async with system.worker() as worker:
        message = await system.send()
        async with system.unanswered_send(worker, message):
            pass
    await system.tell_redis("FLUSHALL")
    async with system.worker():
        assert (await system.cancel(message)).status_code == 503
        assert (await system.cancel(await system.send())).status_code == 200


async def test_rejected_send_without_redis_can_be_cancelled(system):
    """A failed attempt releases its claim in PostgreSQL."""
    async with system.worker(), system.worker_without_redis() as worker:
        message = await system.send()
        await misbehave(
            system.simulator, {"smtp_code": 451, "stage": "data", "times": 1, "match": system.address}
        )
        assert isinstance(await deliver(worker, message), Delay)
        assert (await system.cancel(message)).status_code == 200


async def test_late_cancel_takes_effect_if_the_send_without_redis_fails(system):
    """The caller gets a 409 during the attempt, but no further attempt follows."""
    codes = []

    async def cancel():
        codes.append((await system.cancel(message)).json()["code"])

    async with system.worker() as other:
        message = await system.send()
        async with rejecting_server(cancel) as port, system.worker_without_redis(smtp_port=port) as worker:
            assert isinstance(await deliver(worker, message), Delay)
        assert codes == ["already_sending"]
        assert await deliver(other, message, attempt=2) == Acknowledge()
    await system.wait_for(message, "cancelled")
    assert await system.arrivals() == 0


async def test_withdrawal_holds_if_redis_is_emptied(system):
    """A cancel after an unknown outcome still prevents the next attempt."""
    async with system.worker() as worker:
        message = await system.send()
        await misbehave(system.simulator, {"drop_response": True, "times": 1, "match": system.address})
        assert isinstance(await deliver(worker, message), Delay)
        assert "no further attempt" in (await system.cancel(message)).json()["detail"]
        await system.tell_redis("FLUSHALL")
        assert isinstance(await deliver(worker, message, attempt=2), Reject)
    assert await system.arrivals() == 1


async def test_interrupted_give_up_without_redis_is_not_repeated(system):
    """A worker with Redis waits for the send, and then reports an unknown outcome."""
    async with system.worker() as other:
        message = await system.send("only-once")
        async with system.worker_without_redis() as worker, system.unanswered_send(worker, message):
            assert is_parked(await deliver(other, message, republished=True))
        assert isinstance(await deliver(other, message, redelivered=True), Reject)
    assert (await system.wait_for(message, "failed"))["reason"] == "outcome_unknown"


async def test_interrupted_send_without_redis_is_repeated_with_a_remark(system):
    """The timeline explains the possible duplicate."""
    async with system.worker() as other:
        message = await system.send()
        async with system.worker_without_redis() as worker, system.unanswered_send(worker, message):
            assert is_parked(await deliver(other, message, redelivered=True))
        assert await deliver(other, message, redelivered=True) == Acknowledge()
    assert SENT_AGAIN in str(await system.wait_for(message, "sent"))


@pytest.mark.parametrize("is_emptied", [False, True])
async def test_give_up_is_not_repeated_after_redis_has_lost_its_claim(system, is_emptied):
    """A message that no worker had before is still sent."""
    async with system.worker() as worker:
        message, waiting = await system.send("only-once"), await system.send("only-once")
        before_claim = system.valkey.written()
        async with system.unanswered_send(worker, message):
            pass
    if is_emptied:
        await system.tell_redis("FLUSHALL")
    else:
        system.valkey.crash(keep=before_claim)
    async with system.worker() as worker:

        async def has_ended():
            return not is_parked(await deliver(worker, message, redelivered=True))

        await eventually(has_ended)
        assert await deliver(worker, waiting) == Acknowledge()
    assert (await system.wait_for(message, "failed"))["reason"] == "outcome_unknown"
    await system.wait_for(waiting, "sent")


@pytest.mark.parametrize("concurrency", [1, 10])
async def test_clean_stop_leaves_no_doubt_about_unsent_give_up(system, concurrency, tmp_path):
    """After a reboot that empties Redis, only the interrupted send has an unknown outcome."""
    await misbehave(system.simulator, {"latency_s": 600, "times": 1, "match": system.address})
    settled = {}
    providers = tmp_path / "providers.toml"
    providers.write_text(smtp("main", system.simulator, connections=1))
    async with system.worker(concurrency=concurrency, providers_file=str(providers)) as worker:
        deliveries = [delivery_of(await system.send("only-once")) for _ in range(2)]
        sending = asyncio.create_task(
            worker.runtime.handler(deliveries, lambda one, how: settled.setdefault(one.message.id, how))
        )
        await eventually(lambda: fault_fired(system.simulator))
        await worker.runtime.backpressure.stop()
        sending.cancel()
        await asyncio.wait([sending])
    by_settlement = {how: system.queued[message_id] for message_id, how in settled.items()}
    await system.tell_redis("FLUSHALL")
    async with system.worker() as worker:
        assert await deliver(worker, by_settlement[UNTOUCHED]) == Acknowledge()
        assert isinstance(await deliver(worker, by_settlement[Requeue()], redelivered=True), Reject)
    await system.wait_for(by_settlement[UNTOUCHED], "sent")


async def test_rejected_give_up_is_retried_after_redis_was_emptied(system):
    """The outcome of its first attempt is known."""
    async with system.worker() as worker:
        message = await system.send("only-once")
        await misbehave(
            system.simulator, {"smtp_code": 451, "stage": "data", "times": 1, "match": system.address}
        )
        assert not (await deliver(worker, message)).redelivered
    await system.tell_redis("FLUSHALL")
    async with system.worker() as worker:
        assert await deliver(worker, message, attempt=2) == Acknowledge()
    assert await system.arrivals() == 1


async def test_retry_of_a_give_up_that_was_published_twice_stays_in_doubt(system):
    """Redis has lost the claim of the other copy."""
    async with system.worker() as worker:
        message = await system.send("only-once")
        async with system.unanswered_send(worker, message):
            pass
    await system.tell_redis("FLUSHALL")
    async with system.worker() as worker:
        assert isinstance(await deliver(worker, message, republished=True, attempt=2), Reject)


async def test_redelivery_that_fails_before_its_claim_stays_in_doubt(system):
    """The worker that had it before may have sent it."""
    async with system.worker() as worker:
        message = await system.send("only-once")
        await misbehave(
            system.simulator, {"smtp_code": 451, "stage": "rcpt", "times": 1, "match": system.address}
        )
        settlement = await deliver(worker, message, redelivered=True)
    assert (settlement.counted, settlement.redelivered) == (True, True)


@pytest.mark.parametrize("is_upgrade", [False, True])
async def test_redelivered_give_up_is_sent_if_redis_has_its_data(system, is_upgrade):
    """Neither a clean restart nor a ledger of release 1.0 counts as a loss."""
    async with system.worker():
        message = await system.send("only-once")
    if is_upgrade:
        await system.tell_redis("DEL", "delivery-ledger:losses")
    else:
        system.valkey.stop()
        system.valkey.start()
    async with system.worker() as worker:
        assert await deliver(worker, message, redelivered=True) == Acknowledge()
    assert await system.arrivals() == 1


@pytest.mark.parametrize("template_id", ["welcome", "only-once"])
async def test_reported_send_is_not_repeated_after_redis_was_emptied(system, template_id):
    """The timeline replaces the lost entry."""
    async with system.worker() as worker:
        message = await system.send(template_id)
        await deliver(worker, message)
    await system.wait_for(message, "sent")
    await system.tell_redis("FLUSHALL")
    async with system.worker() as worker:
        assert await deliver(worker, message, redelivered=True) == Acknowledge()
    assert await system.arrivals() == 1


async def test_give_up_that_was_published_twice_arrives_once(system):
    """This holds even if only one of the two workers has Redis."""
    async with system.worker() as worker, system.worker_without_redis() as cut_off:
        message = await system.send("only-once")
        assert is_parked(await deliver(cut_off, message, republished=True))
        assert await deliver(worker, message, republished=True) == Acknowledge()
        assert await deliver(cut_off, message) == Acknowledge()
    assert await system.arrivals() == 1


async def test_sends_wait_if_neither_redis_nor_the_gateway_decides(system):
    """The message stays a first delivery, so it can leave as soon as one of them is back."""
    async with system.worker_without_redis(gateway_url=f"http://127.0.0.1:{free_port()}") as worker:
        settlement = await deliver(worker, await system.send())
    assert is_parked(settlement)
    assert not settlement.redelivered
    assert await system.arrivals() == 0


async def test_healthy_redis_needs_no_gateway(system):
    """First deliveries and ordinary retries continue while the gateway is down."""
    async with system.worker(gateway_url=f"http://127.0.0.1:{free_port()}") as worker:
        assert await deliver(worker, await system.send("only-once")) == Acknowledge()
        assert await deliver(worker, await system.send(), attempt=2) == Acknowledge()
    assert await system.arrivals() == 2


@pytest.mark.parametrize("is_set", [False, True])
async def test_only_give_up_waits_without_a_gateway_that_knows_claims(system, is_set):
    """The gateway's address is missing, or leads to the template service, which lacks the route."""
    async with system.worker_without_redis(
        gateway_url=system.world.templates.url if is_set else None
    ) as worker:
        assert is_parked(await deliver(worker, await system.send("only-once")))
        assert await deliver(worker, await system.send()) == Acknowledge()
    assert await system.arrivals() == 1
