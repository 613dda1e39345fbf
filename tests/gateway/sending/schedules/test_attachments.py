"""A schedule takes the files of its attachments at each occurrence."""

import asyncio

from gateway.sending.schedules.conftest import made_by
from support.answering import answering, http
from support.file_server import SIGNATURE, attaching, stored_files
from support.polling import eventually

WITH_FILES = "schedules_with_files"


async def test_each_occurrence_has_the_file_of_its_time(gateway, admin, add, overdue, files):
    """The file need not exist when the schedule is created."""
    file = files.add()
    schedule = await add(notification={"email": attaching(file)})
    assert file.requests == 0
    for content in (b"first", b"second"):
        file.content = content
        await overdue(schedule["id"], hours=1)
        await gateway.run(WITH_FILES)
    made = await made_by(gateway, schedule["id"])
    assert [await stored_files(admin, one["id"]) for one in made] == [[b"second"], [b"first"]]


async def test_refused_file_skips_the_occurrence(gateway, add, overdue, read, files):
    """The schedule records the reason, without the link's secret."""
    schedule = await add(notification={"email": attaching(files.add(status=403))})
    await overdue(schedule["id"], hours=1)
    await gateway.run(WITH_FILES)
    found = await read(schedule["id"])
    assert (found["made"], found["skipped"], found["last_problem"]["code"]) == (0, 1, "attachment_refused")
    assert SIGNATURE not in found["last_problem"]["detail"]


async def test_occurrence_waits_for_the_server(gateway, add, overdue, read, files):
    """After a temporary failure, the schedule records the reason, and sends the occurrence later."""
    file = files.add(status=503)
    schedule = await add(notification={"email": attaching(file)})
    await overdue(schedule["id"], hours=1)
    await gateway.run(WITH_FILES)
    found = await read(schedule["id"])
    assert (found["made"], found["skipped"], found["last_problem"]["code"]) == (
        0,
        0,
        "attachment_unavailable",
    )

    file.status = 200
    await overdue(schedule["id"], hours=0)  # its lease ends
    await gateway.run(WITH_FILES)
    assert len(await made_by(gateway, schedule["id"])) == 1


async def test_slow_download_delays_no_other_schedule(gateway, add, overdue, files):
    """A schedule without attachments is sent while another waits for its file."""
    file = files.add(hangs=True)
    slow, other = await add(notification={"email": attaching(file)}), await add()
    await overdue(slow["id"], hours=1)
    downloading = asyncio.create_task(gateway.run(WITH_FILES))
    await eventually(lambda: file.requests == 1)
    await overdue(other["id"], hours=1)
    assert [len(await made_by(gateway, one["id"])) for one in (slow, other)] == [0, 1]
    file.ready.set()
    await downloading
    assert len(await made_by(gateway, slow["id"])) == 1


async def test_private_address_is_refused_at_once(gateway, new_schedule):
    """A schedule whose link could never be downloaded is not created."""
    async with answering(http(200)) as inside:
        email = {"attachments": [{"filename": "a.pdf", "url": inside.url}]}
        response = await gateway.post("/v1/schedules", json=new_schedule(notification={"email": email}))
    assert response.json()["errors"][0]["field"] == "$.notification.email.attachments[0].url"


async def test_occurrence_follows_redirects_but_not_to_a_page(*, gateway, admin, add, overdue, read, files):
    """Once the link leads to a sign-in page, the occurrence is skipped with that reason."""
    link = files.add_redirect(files.add(b"report").url)
    schedule = await add(notification={"email": attaching(link)})
    for _ in range(2):
        await overdue(schedule["id"], hours=1)
        await gateway.run(WITH_FILES)
        link.headers["Location"] = files.add_page().url
    made = await made_by(gateway, schedule["id"])
    assert [await stored_files(admin, one["id"]) for one in made] == [[b"report"]]
    assert "a web page" in (await read(schedule["id"]))["last_problem"]["detail"]


async def test_stored_link_has_no_spaces_and_a_lower_limit(gateway, admin, add, new_schedule, files):
    """Spaces are stored encoded, and count so towards the 2,000 characters."""
    url = files.add().url
    schedule = await add(notification={"email": {"attachments": [{"filename": "a", "url": f"{url}&a b"}]}})
    query = "select notification #>> '{email,attachments,0,url}' from schedules where id = $1"
    assert await admin.fetchval(query, schedule["id"]) == f"{url}&a%20b"

    email = {"attachments": [{"filename": "a", "url": url + " x" * 500}]}
    response = await gateway.post("/v1/schedules", json=new_schedule(notification={"email": email}))
    assert response.json()["errors"][0]["field"] == "$.notification.email.attachments[0].url"
    assert "2,000 characters" in response.json()["detail"]
