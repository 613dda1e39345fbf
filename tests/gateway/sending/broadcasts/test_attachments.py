"""A broadcast takes the files of its attachments once, for all recipients."""

from datetime import timedelta

from gateway.sending.broadcasts.conftest import NEWS, people
from support.file_server import attaching, stored_files
from tidings.kit.ids import now


async def test_recipients_share_one_download(caster, audience, admin, files):
    """Each notification has the file, which neither a dry run nor a retry downloads."""
    await audience.fill(*people(2))
    file = files.add()
    request = {"request_id": audience.id, "notification": {"email": attaching(file)}}
    assert (await caster.post(audience, **request, dry_run=True)).status_code == 200
    broadcast_id = await caster.send(audience, **request)
    assert await caster.send(audience, **request) == broadcast_id
    created = await caster.created(broadcast_id, 2)
    assert [await stored_files(admin, one["id"]) for one in created] == [[file.content]] * 2
    assert file.requests == 1


async def test_missing_file_refuses_the_broadcast(caster, audience, files):
    """The error names the field."""
    response = await caster.post(audience, notification={"email": attaching(files.add(status=404))})
    assert (response.status_code, response.json()["code"]) == (422, "attachment_refused")
    assert response.json()["errors"][0]["field"] == "$.notification.email.attachments[0].url"


async def test_file_behind_a_redirect(caster, audience, admin, files):
    """Recipients get the file to which the link leads, even if that URL is long."""
    await audience.fill(*people(1))
    link = files.add_redirect(files.add(b"terms").url + "x" * 3_000)
    broadcast_id = await caster.send(audience, notification={"email": attaching(link)})
    (created,) = await caster.created(broadcast_id, 1)
    assert await stored_files(admin, created["id"]) == [b"terms"]


async def test_web_page_or_long_link_refuses_the_broadcast(caster, audience, files):
    """The error names the field and the cause."""
    long = files.add()
    long.url += "x" * 2_000
    for cause, link in {"a web page": files.add_page(), "2,000 characters": long}.items():
        response = await caster.post(audience, notification={"email": attaching(link)})
        assert response.json()["errors"][0]["field"] == "$.notification.email.attachments[0].url"
        assert cause in response.json()["detail"]


async def test_edit_downloads_only_changed_attachments(caster, audience, admin, files):
    """A correction of the text needs no link that still works."""
    first, second = files.add(b"first"), files.add(b"second")
    later = (now() + timedelta(days=1)).isoformat()
    broadcast_id = await caster.send(audience, send_at=later, notification={"email": attaching(first)})
    first.status = 403
    corrected = {"channel": "email", "content": {"email": NEWS["email"] | {"subject": "Corrected"}}}
    query = """
        select a.content from broadcasts b join attachments a on a.notification_id = b.id
        where b.id = $1 and a.id = (b.message #>> '{email,attachments,0,id}')::uuid
    """
    for file in (first, second):
        edited = await caster.edit(broadcast_id, notification=corrected | {"email": attaching(file)})
        assert edited.is_success, edited.text
        assert (await admin.fetchval(query, broadcast_id), file.requests) == (file.content, 1)


async def test_redaction_deletes_the_file(caster, audience, admin, files, open_gateway):
    """The file goes with the content of its broadcast."""
    await audience.fill(*people(1))
    broadcast_id = await caster.send(audience, notification={"email": attaching(files.add())})
    await caster.send_all(broadcast_id)
    aged = "update broadcasts set finished_at = now() - interval '2 days' where id = $1"
    await admin.execute(aged, broadcast_id)
    async with open_gateway(redact_after_days=1) as gateway:
        await gateway.run("redaction")
    assert await admin.fetch("select from attachments where notification_id = $1", broadcast_id) == []
