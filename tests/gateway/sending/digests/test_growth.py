"""The work for a digest does not grow with the events that wait for others."""

from functools import partial
from uuid import UUID

from gateway.growth.plans import watching, work_of
from tidings.gateway.notifications.dispatch.store import next_dispatch
from tidings.gateway.sending.digests import store
from tidings.gateway.sending.digests.contents import digests_of
from tidings.kit.ids import new_id

OTHERS = 5_000
FOR_OTHERS = """
insert into notifications
select copy.* from notifications n, unnest($2::uuid[]) as new_id, jsonb_populate_record(
    n, jsonb_build_object('id', new_id, 'user_id', new_id, 'digest_key', n.digest_key || uuid_send(new_id))
) as copy where n.id = $1
"""


async def test_closing_reads_only_its_own_events(comments, open_quiet):
    """No statement that finds, locks or reads the events of a digest reads those of other users."""
    site, send = comments.site, partial(comments.send_all, channel="inbox", also=["email"])
    _, event = await send()
    await site.admin.execute(FOR_OTHERS, event, [new_id() for _ in range(OTHERS)])
    _, second = await send()
    await site.admin.execute("analyze notifications")
    await comments.make_due(event)
    async with watching(open_quiet.keywords["database_url"]) as watched:
        for query in (store.NEXT_DIGEST, store.WHILE_HELD, next_dispatch("normal")):
            await watched.fetch(query, limit=60)
        async with watched.transaction(limit=60) as connection:
            keys = await store.due_keys(connection)
        async with watched.transaction(limit=60) as connection:
            await store.keys_of(connection, [comments.user_id])
            [events] = await store.lock_due(connection, keys)
            await store.already_seen(connection, events)
            await digests_of(connection, [("comments-digest", [one.id for one in events])])
        assert [one.id for one in events] == [UUID(event), UUID(second)]
        for sent in watched.forget():
            for mode in ("force_custom_plan", "force_generic_plan"):
                async with watched.transaction(limit=60) as connection:
                    await connection.execute(f"set local plan_cache_mode = {mode}; {sent.settings}")
                    assert (await work_of(connection, sent)).rows < 100, sent.text
