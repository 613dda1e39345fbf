"""Reading a text is a permission: on every channel, in every way to send, and through every entry point."""

import pytest

from rules.cell import SENT
from rules.colleague import SCOPES, colleague_with
from rules.entry_points.calls import Call
from rules.entry_points.senders import open_entry_points
from rules.readers import assert_hidden, callbacks, containing
from rules.system import HEADING, NOT_A_NUMBER
from rules.table import Case, holds_everywhere
from rules.test_rules import NO_NOTIFICATION, NO_PROVIDER
from rules.ways import SINGLE, WAYS
from support.polling import eventually
from tidings.contracts.codes import Channel
from tidings.contracts.secrets import HIDDEN

pytestmark = pytest.mark.journey

WITH_OWN_PAGES = ("single", "digest", "schedule", "replay")
"""The console shows the other ways on the same pages as these."""


async def test_texts_in_every_way(system):
    """No operation and no page shows a text to another key, even if an error or a provider quotes it."""
    marks = []

    async def stays_hidden(cell):
        assert await cell.outcome() == SENT
        assert cell.code in "".join(await cell.arrived())
        content = f"/v1/notifications/{cell.id}/content"
        assert cell.code in (await system.ask("GET", content, key=trusted.key))[1]
        if cell.way.name == "broadcast":
            assert cell.code in (await system.ask("GET", content, key=colleague.key))[1]
            return
        if cell.way is SINGLE:
            await fail_with_quotes(cell)
        marks.append(cell.code)
        assert await colleague.search(cell.code) == (0, None)
        places = await colleague.look_at_user(cell.user_id, in_console=cell.way.name in WITH_OWN_PAGES)
        assert_hidden(places, cell.code)
        assert cell.channel is Channel.SMS or HEADING in places[f"GET /v1/notifications/{cell.id}"]

    async def fail_with_quotes(cell):
        if cell.traits.refusal:
            async with cell.refused_by_provider():
                assert await cell.outcome() == "content_refused"
            await cell.find_dead_letter()
        if not cell.own_content:
            cell.variables["parts"] = NOT_A_NUMBER
            assert await cell.outcome() == "render_failed"
            letter = await system.call("GET", f"/v1{await cell.find_dead_letter()}", key=trusted.key)
            assert cell.code in letter["detail"]
            cell.id = cell.ids[0]

    no_content = {"followers": "it sends a template"}
    no_content |= {(one, "replay"): "own content cannot fail without a provider" for one in NO_PROVIDER}
    no_content |= {"digest": "it lists variables"}
    async with (
        colleague_with(system, SCOPES) as colleague,
        colleague_with(system, {"notifications:read", "dead-letters:read", "content:read"}) as trusted,
    ):
        await holds_everywhere(
            system,
            Case("variable", stays_hidden, NO_NOTIFICATION),
            Case("content", stays_hidden, NO_NOTIFICATION | no_content, own_content=True),
            category="letters",
            key="hooked",
        )
        assert_hidden(await colleague.look_around(), *marks)


async def test_subjects_in_security(system):
    """In `security`, a subject or title is hidden like the body, although no schema marks its code."""
    marks = []

    async def stays_hidden(cell):
        assert await cell.outcome() == SENT
        assert (
            cell.code in (await system.call("GET", f"/v1/notifications/{cell.id}", key=cell.key))["subject"]
        )
        assert (await trusted.search(cell.code))[0] == 1
        if cell.way is SINGLE and cell.traits.refusal:
            async with cell.refused_by_provider():
                assert await cell.outcome() == "content_refused"
            await cell.find_dead_letter()
        marks.append(cell.code)
        assert await colleague.search(cell.code) == (0, None)
        places = await colleague.look_at_user(cell.user_id, in_console=cell.way.name in WITH_OWN_PAGES)
        assert_hidden(places | (await callbacks(cell) if cell.way is SINGLE else {}), cell.code)

    never = NO_NOTIFICATION | {"digest": "a required category has none", "broadcast": "all may read it"}
    never |= {
        "SMTP": "it is confidential",
        "repeat": "no cap stops the original, and the colleague repeats it",
    }
    others = {
        way.name: "the category is in the message" for way in WAYS if way.name not in {"single", "schedule"}
    }
    async with (
        colleague_with(system, SCOPES) as colleague,
        colleague_with(system, {"notifications:read", "content:read"}) as trusted,
    ):
        await holds_everywhere(
            system,
            Case("variable", stays_hidden, never),
            Case("content", stays_hidden, others, own_content=True, options={"confidential": False}),
            category="security",
            key="hooked",
        )
        assert_hidden(await colleague.look_around(), *marks)


async def test_texts_through_every_entry_point(system, tmp_path):
    """A colleague finds each email by its subject. Only with `content:read` do they find its text."""
    async with (
        open_entry_points(system, tmp_path) as entry_points,
        colleague_with(system, SCOPES) as colleague,
        colleague_with(system, {*SCOPES, "content:read"}) as trusted,
    ):
        for name, send in entry_points.items():
            number = next(system.numbers)
            mark, subject = f"mark{number:05}", f"subject{number:05}"
            email = {"to": f"reader{number}@example.com", "subject": subject, "text": f"Open {mark}"}
            await send(Call((email | {"category": "transactional"},)))
            found = []

            async def is_found(subject=subject, found=found):
                page = await system.call("POST", "/v1/notifications/search", {"text": subject}, colleague.key)
                found += page["notifications"]
                return bool(found)

            await eventually(is_found)
            assert not containing(await colleague.look_at_user(found[0]["user_id"]), [mark]), name
        shown = containing(await trusted.look_at_user(found[0]["user_id"]), [mark])
        assert all(any(end in one for one in shown) for end in ("/content", "/export", "view=source")), shown


async def new_key(system, *scopes):
    key = {"name": f"key-{next(system.numbers)}", "scopes": ["notifications:read", *scopes]}
    return (await system.call("POST", "/v1/api-keys", key))["key"]


async def test_own_texts(system):
    """A key reads what it has sent without the scope. Sending it again does not make it another key's."""
    shop = await new_key(system, "notifications:write", "users:read", "dead-letters:read")
    support = await new_key(system, "notifications:write", "dead-letters:read", "dead-letters:write")

    async def is_readable(cell):
        assert await cell.outcome() == SENT
        paths = [f"/v1/notifications/{cell.id}/content", f"/v1/users/{cell.user_id}/export"]
        paths += [f"/v1/users/{cell.user_id}/inbox"] * (cell.channel is Channel.INBOX)
        paths += [f"/v1/notifications?user_id={cell.user_id}"] * (cell.channel is Channel.SMS)
        for path in paths:
            assert cell.code in (await system.ask("GET", path, key=shop))[1], path
        found = await system.call("POST", "/v1/notifications/search", {"text": cell.code}, shop)
        assert len(found["notifications"]) == (cell.channel is Channel.SMS)
        repeat = await system.call("POST", f"/v1/notifications/{cell.id}/repeat", {}, support)
        for key in (shop, support):
            content = await system.call("GET", f"/v1/notifications/{repeat['id']}/content", key=key)
            assert (cell.code in str(content), content["text_hidden"]) == (key == shop, key != shop)

    async def can_only_be_replayed(cell):
        cell.variables["parts"] = NOT_A_NUMBER
        assert await cell.outcome() == "render_failed"
        path = f"/v1{await cell.find_dead_letter()}"
        for place in (path, f"/v1/notifications/{cell.id}/events", f"/v1/notifications/{cell.id}/explain"):
            assert cell.code in (await system.ask("GET", place, key=shop))[1], place
        shown = (await system.call("GET", path, key=support))["message"]["variables"]
        assert shown == dict.fromkeys(cell.variables, HIDDEN)
        for edit in ({"variables": shown}, {"variables": {"parts": 1}}, {"template_version": 1}):
            status, text = await system.ask("PATCH", path, edit, support)
            assert (status, "content:read" in text) == (403, True)
        await system.call("PATCH", path, {"variables": {"parts": 1}})
        assert cell.code not in str(await system.call("PATCH", path, {"expires_at": None}, support))
        await system.call("POST", f"{path}/replay", {}, support)
        await eventually(cell.arrived)
        assert cell.text in (await cell.arrived())[0]

    others = {way.name: "the owner does not depend on the way" for way in WAYS if way is not SINGLE}
    await holds_everywhere(
        system,
        Case("sent", is_readable, others),
        Case("failed", can_only_be_replayed, others),
        category="letters",
        key=shop,
    )
