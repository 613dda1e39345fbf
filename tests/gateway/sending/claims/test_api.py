"""The gateway's decisions about claims, also if requests arrive late or their workers die."""

from uuid import uuid4

import pytest

from gateway.sending.spared import unchanged


@pytest.fixture
async def exchange(gateway, new_body, service_token):
    """Sends a worker's steps for one new notification; returns the response to its claim."""
    send = {"notification_id": (await gateway.post("/v1/notifications", json=new_body())).json()["id"]}
    send["target"] = "email"

    async def exchange(owner, call, **end):
        steps = {"ended": [{**send, **end}]} if end else {"claims": [{**send, "provider": "smtp"}]}
        response = await gateway.post(
            "/internal/claims",
            json={"owner": owner, "call": call, **steps},
            headers={"Authorization": f"Bearer {service_token('gateway')}"},
        )
        return next(iter(response.raise_for_status().json()["claims"]), None)

    return exchange


@pytest.fixture
def claimed(admin):
    """Stores the claim of a worker that is sending a notification; returns the notification's id."""

    async def store(notification_id):
        await admin.execute(
            """
            insert into send_claims (notification_id, target, owner, call, provider, changed_at, expires_at)
            values ($1, 'email', 'one', 1, 'smtp', now(), now() + interval '1 day')
            """,
            notification_id,
        )
        return notification_id

    return store


async def test_api_key_cannot_claim(gateway):
    """Only services have access."""
    body = {"owner": "one", "call": 1, "histories": [str(uuid4())]}
    assert (await gateway.post("/internal/claims", json=body)).status_code == 403


async def test_late_release_keeps_a_newer_claim(exchange):
    """A release that the network has delayed does not free the next claim of its worker."""
    assert await exchange("one", 3) == ""
    await exchange("one", 2, entry=None)
    assert await exchange("other", 1) == "busy"


async def test_late_claim_does_not_undo_its_release(exchange):
    """A claim that arrives after its worker has given up blocks no other worker."""
    await exchange("one", 2, entry=None)
    await exchange("one", 1)
    assert await exchange("other", 1) == ""


async def test_claim_of_a_silent_worker_stays_in_doubt_until_it_reports(exchange, admin):
    """Later claims and releases keep the doubt, and the late record of the send ends it."""
    await exchange("one", 1)
    await admin.execute("update send_claims set changed_at = now() - interval '1 minute'")
    assert await exchange("other", 1) == "abandoned smtp+batch"
    await exchange("other", 2, entry=None)
    assert await exchange("third", 1) == "unsure 0 smtp+batch"
    await exchange("one", 2, entry="sent {}")
    await exchange("third", 2, entry=None)
    assert await exchange("other", 3) == "sent {}"


async def test_old_claims_are_deleted(*, exchange, admin, gateway, workers, claimed):
    """The table does not grow with each outage. Claims that have not expired stay."""
    await exchange("one", 1)
    await admin.execute("update send_claims set expires_at = now()")
    kept = await claimed(await workers.accept())
    await gateway.drain()
    assert await admin.fetchval("select array_agg(notification_id) from send_claims") == [kept]


async def test_erasure_spares_the_claims_of_other_users(*, gateway, workers, world, admin, person, claimed):
    """Only the claims of the erased user's notifications are deleted."""
    erased = await claimed(await workers.accept(user_id=person))
    await admin.execute("update notifications set status = 'sent' where id = $1", erased)
    async with unchanged(admin, [await claimed(await workers.accept())], "send_claims.notification_id"):
        (await world.users.http.delete(f"/users/{person}")).raise_for_status()
        await gateway.run("receive_erasures", "apply_erasures")
    assert await admin.fetchval("select count(*) from send_claims where notification_id = $1", erased) == 0
