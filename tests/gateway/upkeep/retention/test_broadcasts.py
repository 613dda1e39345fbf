"""The content of old broadcasts is redacted. Later, the broadcasts are deleted with their recipients."""

from gateway.conftest import OpenGateway
from gateway.upkeep.retention.stored import SECRET, Stored, days_ago
from support.polling import eventually
from support.world import World


async def test_old_broadcasts(opened: OpenGateway, stored: Stored, world: World) -> None:
    """Redaction keeps the numbers. Retention deletes everything, and nothing that is younger."""
    group = {"attributes": {"group": "old-broadcasts"}}
    await world.add_user(**group)
    condition = {"field": "attributes.group", "is": "old-broadcasts"}
    audience = {"name": "Old", "filter": condition}
    assert (await world.users.http.put("/audiences/old-broadcasts", json=audience)).is_success
    content = {"email": {"subject": SECRET, "text": SECRET}}
    body = {"audience": "old-broadcasts", "notification": {"channel": "email", "content": content}}
    async with opened(background=True) as gateway:
        for name in ("old", "new"):
            answer = await gateway.post("/v1/broadcasts", json={**body, "request_id": name})
            assert answer.status_code == 202, answer.text
        await eventually(lambda: _finished(stored, 2))
    await stored.connection.execute("update broadcasts set finished_at = $1 where key = 'old'", days_ago(40))
    await stored.connection.execute(
        """
        insert into broadcast_revisions
        select id, 1, 1, request -> 'notification', null, now() from broadcasts
        """
    )
    async with opened(redact_after_days=30) as gateway:
        await gateway.run("retention", "redaction")
        new, old = (await gateway.get("/v1/broadcasts")).json()["broadcasts"]
    assert (new["notification"]["content"], old["notification"]["content"]) == (content, None)
    assert old["progress"]["skipped"] == 1
    revisions = "select count(*) from broadcast_revisions where notification ? 'content'"
    assert await stored.connection.fetchval(revisions) == 1
    async with opened(retention_days=30) as gateway:
        await gateway.run("retention", "redaction")
    left = "select array(select key from broadcasts), (select count(*) from broadcast_recipients)"
    assert tuple(await stored.connection.fetchrow(left)) == (["new"], 1)


async def test_broadcast_forgets_an_erased_user(opened: OpenGateway, stored: Stored, world: World) -> None:
    """A broadcast that has ended does not keep the id of an erased user as its place in the audience."""
    user_id = await world.add_user(attributes={"group": "erased-last"})
    audience = {"name": "Last", "filter": {"field": "attributes.group", "is": "erased-last"}}
    assert (await world.users.http.put("/audiences/erased-last", json=audience)).is_success
    notification = {"channel": "email", "content": {"email": {"subject": "News", "text": "News"}}}
    body = {"request_id": "last", "audience": "erased-last", "notification": notification}
    naming = "select count(*) from broadcasts b where strpos(b::text, $1) > 0"
    async with opened(background=True) as gateway:
        assert (await gateway.post("/v1/broadcasts", json=body)).status_code == 202
        await eventually(lambda: _finished(stored, 1))
        await world.users.http.delete(f"/users/{user_id}")
        await gateway.run("receive_erasures", "apply_erasures")
    assert not await stored.connection.fetchval(naming, str(user_id))


async def _finished(stored: Stored, number: int) -> bool:
    """Whether this number of broadcasts is finished."""
    finished = "select count(*) from broadcasts where finished_at is not null"
    return bool(await stored.connection.fetchval(finished) == number)
