"""Drafts of broadcasts, and the hidden templates that hold their texts."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta
from uuid import UUID, uuid4

import httpx
import pytest

from gateway.sending.broadcasts.conftest import people
from gateway.sending.broadcasts.test_changes import add_sender
from gateway.sending.broadcasts.test_repeats import fail, read, resend
from support.polling import eventually
from support.world import fresh_address
from tidings.contracts.codes import Reason, Status
from tidings.kit.ids import now

pytestmark = pytest.mark.expensive

PATH = "/v1/broadcasts/drafts"
PREVIEW = "/v1/broadcasts/preview"
WRITE = "notifications:write"
READ = "notifications:read"
USERS = "users:read"


def source(text="Hello {{ person.name or 'there' }}", **email):
    return {"content": {"en": {"email": {"subject": "News", "text": text, **email}}}}


def tomorrow():
    return (now() + timedelta(days=1)).isoformat()


def refusal(response):
    return response.status_code, response.json()["code"]


@dataclass(frozen=True)
class Writer:
    """A caller with an API key of its own."""

    http: httpx.AsyncClient
    id: str
    key: str

    async def ask(self, method, path, body=None, **params):
        headers = {"Authorization": f"Bearer {self.key}"}
        return await self.http.request(method, path, json=body, params=params, headers=headers)

    async def do(self, method, path, body=None, **params):
        response = await self.ask(method, path, body, **params)
        assert response.is_success, response.text
        return response.json() if response.content else None

    async def create(self, **values):
        return await self.do("POST", PATH, {"name": "News", "values": values})

    async def publish(self, draft, text=None):
        return await self.do("POST", f"{PATH}/{draft['id']}/publish", {"source": text or source()})

    async def published(self):
        draft = await self.create()
        await self.publish(draft)
        return draft

    async def send(self, draft, audience, **changed):
        body = {"request_id": str(uuid4()), "audience": audience.id, "notification": notification(draft)}
        return await self.ask("POST", "/v1/broadcasts", body | changed)

    async def listed(self):
        return [one["id"] for one in (await self.do("GET", PATH, limit=200))["drafts"]]


def notification(draft):
    return {"channel": "email", "template_id": draft["template_id"]}


@pytest.fixture(scope="module")
def new_writer(caster):
    async def make(*scopes, **fields):
        made = await caster.http.post("/v1/api-keys", json={"name": "writer", "scopes": scopes, **fields})
        assert made.is_success, made.text
        return Writer(caster.http, made.json()["id"], made.json()["key"])

    return make


@pytest.fixture
async def ada(new_writer):
    return await new_writer(WRITE, USERS)


@pytest.fixture(scope="module")
async def boss(new_writer):
    return await new_writer("*")


async def test_an_incomplete_draft_is_kept(ada):
    """Values come back as they were saved, whatever their syntax, and lists leave them out."""
    draft = await ada.create(text="Hi {{")
    values = {"text": "Hi {{ person", "html": "ü" * 500_000, "tags": ["a", "b"]}
    saved = await ada.do("PUT", f"{PATH}/{draft['id']}", {"name": "May", "values": values, "revision": 1})

    assert (saved["name"], saved["revision"], saved["read_only"]) == ("May", 2, False)
    assert await ada.do("GET", f"{PATH}/{draft['id']}") == saved | {"values": values}
    assert (await ada.do("GET", PATH))["drafts"] == [saved]


async def test_two_tabs_do_not_overwrite_each_other(ada):
    """Of several changes to one revision, one wins. Only repeating that one is not an error."""
    path = f"{PATH}/{(await ada.create())['id']}"
    changes = [{"values": {"tab": number}, "revision": 1} for number in range(4)]
    responses = await asyncio.gather(*(ada.ask("PUT", path, change) for change in changes))
    (winner,) = [change for change, one in zip(changes, responses, strict=True) if one.is_success]

    assert {refusal(one) for one in responses if one.is_error} == {(409, "draft_changed")}
    assert (await ada.do("PUT", path, winner))["revision"] == 2
    assert (await ada.do("GET", path))["values"] == winner["values"]
    outdated = await ada.ask("POST", f"{path}/publish", {"source": source(), "revision": 1})
    assert refusal(outdated) == (409, "draft_changed")


async def test_drafts_are_listed_in_pages(ada):
    """The newest comes first, and a deleted one is gone."""
    first, second, third, fourth = [(await ada.create())["id"] for _ in range(4)]
    await ada.do("DELETE", f"{PATH}/{third}")
    page = await ada.do("GET", PATH, limit=2)
    rest = await ada.do("GET", PATH, limit=2, cursor=page["next_cursor"])

    assert [one["id"] for one in page["drafts"] + rest["drafts"]] == [fourth, second, first]
    assert refusal(await ada.ask("GET", f"{PATH}/{third}")) == (404, "unknown_broadcast_draft")


async def test_bad_requests_change_nothing(ada):
    """Each error names its field."""
    draft = await ada.create()
    path = f"{PATH}/{draft['id']}"
    for method, url, body, field in [
        ("PUT", path, {"values": {"text": "\x00"}, "revision": 1}, "$.values"),
        ("POST", f"{path}/publish", {"source": source("Hi {{")}, "$.content.en.email.text"),
        ("POST", PREVIEW, {}, "$.source"),
        ("POST", PREVIEW, {"source": source(), "version": 1}, "$.version"),
    ]:
        response = await ada.ask(method, url, body)
        assert (response.status_code, response.json()["errors"][0]["field"]) == (422, field), response.text

    assert (await ada.do("GET", path))["revision"] == 1
    assert refusal(await ada.ask("GET", f"{path}/template")) == (404, "unknown_template")


async def test_html_in_markdown_is_refused(ada):
    """The text of a broadcast is compiled like that of a template."""
    draft = await ada.published()
    body = {"source": source(None, markdown="<td>Tea</td>")}
    refused = await ada.ask("POST", f"{PATH}/{draft['id']}/publish", body)
    assert refusal(refused) == (422, "template_does_not_compile")
    assert "</td>" in refused.json()["detail"]


async def test_preview_needs_no_scope_of_templates(ada, new_writer):
    """A writer renders unsaved text and earlier versions. A reader cannot render text of their own."""
    draft = await ada.published()
    await ada.publish(draft, source("Changed"))
    values = {"variables": {"person": {"name": "Bo"}}}
    unsaved = await ada.do("POST", PREVIEW, {"source": source("Dear {{ person.name }}"), **values})
    earlier = await ada.do("POST", PREVIEW, {"draft_id": draft["id"], "version": 1, **values})

    assert (unsaved["email"]["text"], earlier["email"]["text"]) == ("Dear Bo", "Hello Bo")
    reader = await new_writer(READ)
    assert refusal(await reader.ask("POST", PREVIEW, {"source": source()})) == (403, "missing_scope")


async def test_a_key_that_only_sends_cannot_publish(new_writer):
    """A text could send it the details of any user, so publishing needs the scope to read those."""
    sender = await new_writer(WRITE)
    path = f"{PATH}/{(await sender.create())['id']}"
    refused = await sender.ask("POST", f"{path}/publish", {"source": source("{{ actor.email }}")})

    assert refusal(refused) == (403, "missing_scope")
    assert refusal(await sender.ask("GET", f"{path}/template")) == (404, "unknown_template")


async def test_a_long_personal_text_is_sent(ada, caster, audience):
    """A key without scopes of templates tests, counts and sends long HTML, which stays one version."""
    await audience.fill(*people(2, name="Bo"))
    text = source(html="<p>Hello {{ person.name }}</p>" + "<p>More news.</p>" * 20_000)
    draft = await ada.create()
    assert [(await ada.publish(draft, text))["version"] for _ in range(2)] == [1, 1]
    tester = f"Cy <{fresh_address()}>"
    await ada.do("POST", "/v1/broadcasts/test", {"notification": notification(draft), "to": tester})
    assert (await ada.send(draft, audience, dry_run=True)).json()["recipients"] == 2
    assert await ada.listed() == [draft["id"]]

    broadcast = (await ada.send(draft, audience)).json()
    first, _ = await caster.created(broadcast["id"], 2)

    assert (first["template_id"], first["template_version"]) == (draft["template_id"], 1)
    assert await ada.listed() == []
    assert (await ada.do("GET", f"{PATH}/{draft['id']}"))["broadcast_id"] == broadcast["id"]


async def test_a_draft_is_sent_once(ada, audience):
    """Of two broadcasts from one draft, one is rejected. A tab that is still open notices that."""
    draft = await ada.published()
    path = f"{PATH}/{draft['id']}"
    both = await asyncio.gather(*(ada.send(draft, audience, send_at=tomorrow()) for _ in range(2)))

    assert [refusal(one) for one in both if one.is_error] == [(409, "draft_sent")]
    assert refusal(await ada.ask("PUT", path, {"values": {"a": 1}, "revision": 1})) == (409, "draft_changed")
    assert refusal(await ada.ask("DELETE", path)) == (409, "draft_sent")


async def test_a_scheduled_broadcast_is_corrected(ada, caster, audience):
    """A new version only applies once the broadcast is changed to it."""
    draft = await ada.published()
    broadcast_id = (await ada.send(draft, audience, send_at=tomorrow())).json()["id"]
    await ada.publish(draft, source("Corrected"))
    assert (await caster.read(broadcast_id))["template_version"] == 1

    changed = await ada.do("PATCH", f"/v1/broadcasts/{broadcast_id}", {"template_version": 2})
    first = await ada.do("GET", f"{PATH}/{draft['id']}/template", version=1)

    assert changed["template_version"] == 2
    assert first["content"]["en"]["email"]["text"].startswith("Hello")


async def test_an_unsaved_correction_is_not_sent(ada, caster, audience):
    """The version that a test has published is neither offered nor sent as the newest."""
    draft = await ada.published()
    broadcast_id = (await ada.send(draft, audience, send_at=tomorrow())).json()["id"]
    await caster.change(broadcast_id, "pause")
    await ada.publish(draft, source("Only a try"))
    resumed = await caster.change(broadcast_id, "resume?newest_template=true")

    assert resumed["template_version"] == 1
    assert "outdated_template" not in [one["code"] for one in resumed["warnings"]]


async def test_a_correction_takes_over_a_draft(ada, boss, audience):
    """A draft that a correction uses is sent, and belongs to the owner of the broadcast."""
    broadcast_id = (await ada.send(await ada.published(), audience, send_at=tomorrow())).json()["id"]
    other = await boss.published()
    await boss.do("PATCH", f"/v1/broadcasts/{broadcast_id}", {"notification": notification(other)})

    assert (await ada.do("GET", f"{PATH}/{other['id']}"))["broadcast_id"] == broadcast_id


@pytest.mark.parametrize(
    ("scopes", "fields", "sees"),
    [
        ((READ, WRITE), {}, False),
        ((WRITE, "broadcasts:read"), {}, False),
        (("*",), {"mode": "test"}, False),
        ((READ, WRITE, "broadcasts:read", "templates:write"), {}, True),
    ],
)
async def test_only_owners_and_admins_change_a_draft(ada, new_writer, audience, *, scopes, fields, sees):
    """Others cannot change or send it, and only read it if they read all broadcasts."""
    draft = await ada.published()
    path = f"{PATH}/{draft['id']}"
    other = await new_writer(*scopes, USERS, **fields)
    changes = [
        await other.ask("PUT", path, {"values": {"a": 1}, "revision": 1}),
        await other.ask("POST", f"{path}/publish", {"source": source("Mine")}),
        await other.ask("DELETE", path),
    ]
    reads = [
        await other.ask("GET", path),
        await other.ask("GET", f"{path}/template"),
        await other.ask("POST", PREVIEW, {"draft_id": draft["id"]}),
    ]

    assert {refusal(one) for one in changes} == {(404, "unknown_broadcast_draft")}
    assert refusal(await other.send(draft, audience)) == (422, "unknown_template")
    assert {one.status_code for one in reads} == {200 if sees else 404}
    assert (draft["id"] in await other.listed()) is sees
    assert reads[0].json().get("read_only", False) is sees


async def test_the_author_cannot_change_an_admins_broadcast(ada, boss, audience):
    """Once an admin has sent a draft, its author cannot publish versions for it."""
    draft = await ada.published()
    assert (await boss.send(draft, audience, send_at=tomorrow())).is_success

    assert (await ada.ask("POST", f"{PATH}/{draft['id']}/publish", {"source": source()})).status_code == 404


async def test_senders_limit_corrections(ada, world, new_writer, audience):
    """A key for one sender cannot change the text of a broadcast from another one."""
    await add_sender(world, "drafts-shop")
    limited = await new_writer("*", senders=["drafts-shop"])
    draft = await ada.published()
    path = f"{PATH}/{draft['id']}"
    assert (await ada.send(draft, audience, send_at=tomorrow())).is_success
    changes = [
        await limited.ask("POST", f"{path}/publish", {"source": source("Mine")}),
        await limited.ask("PUT", path, {"values": {"a": 1}, "revision": 2}),
    ]

    assert {refusal(one) for one in changes} == {(403, "sender_not_allowed")}


async def test_templates_of_drafts_are_hidden(ada, boss):
    """Lists and searches leave them out, and they do not keep a partial from being deleted."""
    partial = f"part-{uuid4()}"
    await boss.do("PUT", f"/v1/partials/{partial}", {"source": "Bye"})
    draft = await ada.create()
    await ada.publish(draft, source(f'{{% include "{partial}" %}}'))

    for query in ({"search": draft["id"]}, {"partial": partial}):
        assert (await boss.do("GET", "/v1/templates", **query))["templates"] == []
    await boss.do("DELETE", f"/v1/partials/{partial}")
    assert (await ada.do("POST", PREVIEW, {"draft_id": draft["id"]}))["email"]["text"] == "Bye"


async def test_routes_of_templates_cannot_change_them(ada, boss):
    """Even an admin can neither change a hidden template there, nor create one with such an id."""
    draft = await ada.published()
    path = f"/v1/templates/{draft['template_id']}"
    free = (await ada.create())["template_id"]
    for method, url, body in [
        ("PUT", path, source("Mine")),
        ("PUT", f"/v1/templates/{free}", source()),
        ("PUT", f"{path}/draft", source()),
        ("POST", f"{path}/publish", {}),
        ("POST", f"{path}/rollback", {"version": 1}),
        ("POST", f"{path}/restore", None),
        ("DELETE", f"{path}/draft", None),
        ("DELETE", path, None),
    ]:
        assert refusal(await boss.ask(method, url, body)) == (409, "hidden_template"), url
    for url, body in [("/v1/templates", {"id": free, **source()}), (f"{path}/duplicate", {"id": free})]:
        assert (await boss.ask("POST", url, body)).json()["errors"][0]["field"] == "$.id"
    scoped = await boss.ask("POST", "/v1/api-keys", {"name": "a", "scopes": ["templates:hidden"]})
    assert scoped.status_code == 422


async def test_changes_are_audited(ada, boss):
    """The log names each writer once, not each save, and the writer of each version."""
    draft = await ada.published()
    path = f"{PATH}/{draft['id']}"
    for revision, writer in enumerate([ada, boss, boss], 1):
        await writer.do("PUT", path, {"values": {"a": revision}, "revision": revision})
    await ada.do("DELETE", path)
    entries = (await boss.do("GET", "/v1/audit-log", subject=draft["id"]))["entries"]
    versions = await boss.do("GET", "/v1/audit-log", service="templates", subject=draft["template_id"])

    assert [(one["action"], one["actor"]) for one in [*reversed(entries), *versions["entries"]]] == [
        ("broadcast_draft.created", ada.id),
        ("broadcast_draft.edited", boss.id),
        ("broadcast_draft.deleted", ada.id),
        ("template.created", ada.id),
    ]


async def clean_up(admin, draft):
    """Make a draft due, and wait until the job has finished with it, and has taken the next one."""
    later = uuid4()
    async with admin.transaction():
        await admin.execute("update broadcast_drafts set check_at = now() where id = $1", UUID(draft["id"]))
        await admin.execute(
            """insert into broadcast_drafts (id, owner, updated_by, created_at, updated_at, check_at)
            values ($1, '', '', now(), now(), now() + interval '1 microsecond')""",
            later,
        )
    await eventually(lambda: is_removed(admin, {"id": str(later)}))


async def is_removed(admin, draft):
    return not await admin.fetchval("select true from broadcast_drafts where id = $1", UUID(draft["id"]))


async def has_template(boss, draft):
    return (await boss.ask("GET", f"/v1/templates/{draft['template_id']}")).is_success


async def test_an_abandoned_draft_is_removed(ada, boss, admin, audience):
    """The draft goes first, so that it cannot be sent. Its template follows at the next check."""
    draft = await ada.published()
    await clean_up(admin, draft)
    assert await ada.listed() == []
    assert refusal(await ada.send(draft, audience)) == (422, "unknown_template")
    assert await has_template(boss, draft)

    await clean_up(admin, draft)
    assert await is_removed(admin, draft)
    assert not await has_template(boss, draft)


async def test_a_test_keeps_the_template(ada, boss, admin):
    """The template of a deleted draft stays for as long as a notification has it."""
    draft = await ada.published()
    await ada.do("POST", "/v1/broadcasts/test", {"notification": notification(draft), "to": fresh_address()})
    await ada.do("DELETE", f"{PATH}/{draft['id']}")
    await clean_up(admin, draft)
    assert await has_template(boss, draft)

    await admin.execute("delete from notifications where template_id = $1", draft["template_id"])
    await clean_up(admin, draft)
    assert not await has_template(boss, draft)


async def test_a_draft_lasts_as_long_as_its_broadcast(ada, boss, admin, audience):
    """Its values go when the broadcast is redacted, and its template when the broadcast is deleted."""
    draft = await ada.published()
    broadcast_id = UUID((await ada.send(draft, audience, send_at=tomorrow())).json()["id"])
    await clean_up(admin, draft)
    await ada.do("GET", f"{PATH}/{draft['id']}")

    await admin.execute("update broadcasts set message = '{}' where id = $1", broadcast_id)
    for _ in range(2):
        await clean_up(admin, draft)
    assert (await ada.ask("GET", f"{PATH}/{draft['id']}")).status_code == 404
    assert await has_template(boss, draft)

    await admin.execute("delete from broadcasts where id = $1", broadcast_id)
    await clean_up(admin, draft)
    assert not await has_template(boss, draft)


async def test_failed_recipients_are_retried(ada, caster, audience):
    """A retry sends the hidden template again, like any other."""
    await audience.fill(*people(1))
    draft = await ada.published()
    broadcast_id = (await ada.send(draft, audience)).json()["id"]
    await caster.report(await caster.created(broadcast_id, 1), Status.FAILED, Reason.CONTENT_REFUSED)
    await caster.wait_for(broadcast_id, "finished", failed=1)

    await ada.do("POST", f"/v1/broadcasts/{broadcast_id}/retry")
    await caster.send_all(broadcast_id)
    await caster.wait_for(broadcast_id, "finished", sent=1, failed=0)


async def test_a_dead_letter_is_replayed(ada, caster, audience, admin):
    """A replay sends the broadcast's version of the hidden template, and not that of a later test."""
    await audience.fill(*people(1))
    draft = await ada.published()
    broadcast_id = (await ada.send(draft, audience)).json()["id"]
    (first,) = await caster.created(broadcast_id, 1)
    await fail(caster, admin, first["id"])
    await caster.wait_for(broadcast_id, "finished", failed=1)
    await ada.publish(draft, source("Only a try"))

    again = await read(caster, await resend(caster, "replay", first["id"]))
    await admin.execute("delete from dead_letters where id = $1", UUID(first["id"]))

    assert (again["template_id"], again["template_version"]) == (draft["template_id"], 1)


async def test_the_diagnosis_leaves_hidden_templates_out(ada, boss, world):
    """Nobody could follow its advice for them. It names a copy with the same content."""
    await boss.do("PUT", "/v1/partials/postal-address", {"source": "1 Example Street"})
    unmarked = source('{{ reset_url }} {% include "postal-address" %}')
    secret = {"type": "object", "properties": {"code": {"type": "string", "writeOnly": True}}}
    drafts = [await ada.create(), await ada.create()]
    await ada.publish(drafts[0], unmarked)
    await ada.publish(drafts[1], source("{{ code }}") | {"schema": secret, "category": "security"})
    await boss.do("PUT", "/v1/partials/postal-address", {"source": "5 Mill Lane"})

    async def mentions(text):
        return sum(text in one["detail"] for one in (await world.templates.http.get("/diagnosis")).json())

    assert await mentions("tidings-broadcast.") == 0
    for number, draft in enumerate(drafts):
        await boss.do("POST", f"/v1/templates/{draft['template_id']}/duplicate", {"id": f"0-copy-{number}"})
    assert await mentions("0-copy-") == 1
    for number in range(2):
        await boss.do("DELETE", f"/v1/templates/0-copy-{number}")


async def test_source_without_a_category(ada):
    """The first version is in `marketing`, and a later one keeps the category of the last."""
    draft = await ada.create()
    texts = (source("One"), source("Two") | {"category": "transactional"}, source("Three"))
    categories = [(await ada.publish(draft, text))["category"] for text in texts]
    assert categories == ["marketing", "transactional", "transactional"]
