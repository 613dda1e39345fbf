"""Erased users leave no trace in events and digests."""

from support.polling import eventually

TRACES = """
select (select count(*) from notifications n where n::text like $1)
    + (select count(*) from dead_letters where convert_from(body, 'UTF8') like $1)
    + (select count(*) from callback_deliveries where convert_from(body, 'UTF8') like $1)
"""
SUBSCRIBE = """
insert into callback_endpoints (id, owner, url, events, channels, status, secret, created_at, updated_at)
select gen_random_uuid(), id, 'http://127.0.0.1:9', '{*}', '{}', 'disabled', '', now(), now() from api_keys
"""


async def erase(discussion, user_id):
    await discussion.call("DELETE", f"users/{user_id}")

    async def is_gone():
        await discussion.admin.execute("update erasures set look_again_at = now()")
        await discussion.gateway.run("receive_erasures", "apply_erasures")
        return not await discussion.admin.fetchval(TRACES, f"%{user_id}%")

    await eventually(is_gone)


async def test_erased_recipient(discussion):
    """Waiting events are cancelled. They and the digests lose their content, topic and actor."""
    ada, actor = await discussion.person("1"), await discussion.person()
    digest = await discussion.close(
        *[await discussion.comment("1", "Private", actor=actor) for _ in range(2)]
    )
    await discussion.wait_for(digest, "sent")
    held = await discussion.comment("1", "Private", actor=actor)
    await erase(discussion, ada)
    assert (await discussion.read(held))["reason"] == "user_erased"
    for text in ("Private", actor, discussion.prefix):
        assert not await discussion.admin.fetchval(TRACES, f"%{text}%")


async def test_erased_actor(discussion, admin):
    """Other people's events, digests, repeats, dead letters and callbacks lose the id, and nothing else."""
    await admin.execute(SUBSCRIBE)
    await discussion.gateway.run("subscriptions")
    await discussion.person("1")
    actor, other = await discussion.person(), await discussion.person()
    events = [await discussion.comment("1", "Grüße \\", actor=one) for one in (actor, other)]
    digest = await discussion.close(*events)
    repeated = await discussion.call("POST", f"notifications/{digest}/repeat", {})
    held = await discussion.comment("1", actor=actor)
    unreachable = await discussion.world.add_user()
    failed = await discussion.comment(
        "1", "Grüße \\", template_id="mention", user_id=unreachable, actor=actor
    )
    letter = "select id from dead_letters where notification_id = $1"
    await eventually(lambda: admin.fetchval(letter, failed))
    [body] = await admin.fetch("select body from callback_deliveries where notification_id = $1", events[0])
    assert all(text.encode() in body["body"] for text in (actor, digest, discussion.prefix))

    await erase(discussion, actor)
    assert await discussion.states(held) == ["scheduled"]
    assert await admin.fetchval(
        "select message::text like $2 from notifications where id = $1", digest, f"%{other}%"
    )
    assert "Grüße \\" in (await discussion.read(repeated["id"], "/content"))["email"]["text"]
    await discussion.call("PATCH", f"users/{unreachable}", {"email": f"{unreachable}@example.com"})
    await discussion.call("POST", f"dead-letters/{await admin.fetchval(letter, failed)}/replay", {})
    [replay] = await discussion.find(replay_of=failed)
    assert (await discussion.wait_for(replay, "sent"))["topic"] == f"{discussion.prefix}1"


async def test_erased_actor_leaves_no_name_in_subjects(discussion):
    """Subjects can contain the actor's name, so only those of other actors stay."""
    content = {"en": {"email": {"subject": "{{ actor.name }} wrote", "text": "{{ text }}"}}}
    await discussion.world.templates.add(
        "/templates", {"id": "signed", "category": "general", "content": content}
    )
    await discussion.person("1")
    actors = [await discussion.world.add_user(name=name) for name in ("Bo", "Cy")]
    events = [await discussion.comment("1", template_id="signed", actor=one) for one in actors]
    subjects = [(await discussion.wait_for(one, "sent"))["subject"] for one in events]
    assert subjects == ["Bo wrote", "Cy wrote"]

    await erase(discussion, actors[0])

    assert [(await discussion.read(one))["subject"] for one in events] == [None, "Cy wrote"]
    assert "Bo wrote" not in str(await discussion.read(events[0], "/explain"))
