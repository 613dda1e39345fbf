"""The gateway takes the file of an attachment's `url` when it accepts the notification."""

import asyncio
import json
from base64 import b64encode
from datetime import timedelta
from uuid import UUID, uuid4

import pytest

from gateway.conftest import Gateway
from support.answering import answering, http
from support.file_server import SIGNATURE, attaching, stored_files
from support.polling import eventually
from support.world import fresh_address
from tidings.gateway.notifications.storage.attachments import UNUSED
from tidings.gateway.sending.accept.downloads import (
    MAX_DOWNLOADS,
    MAX_DOWNLOADS_OF_REQUEST,
    MAX_LARGE_MEBIBYTES,
)
from tidings.kit.diagnosis.check_runner import CheckRunner
from tidings.kit.ids import first_id_at, now
from tidings.kit.telemetry.failures import FAILURES_NEEDED, OUTAGE_SECONDS, current_failures

PATH = "/v1/notifications"
BATCH = f"{PATH}/batch"
MIB = 1024 * 1024


async def send(gateway: Gateway, body: dict, path: str = PATH) -> dict:
    response = await gateway.post(path, json=body)
    assert response.status_code == 202, response.text
    return response.json()


@pytest.mark.parametrize("key", ["live", "test"])
async def test_file_outlives_its_link(*, gateway, trying, admin, files, new_body, key):
    """The notification has the files of the moment of acceptance in their order, and not their links."""
    small, large = files.add(b"small"), files.add(b"x" * 2 * MIB)
    inline = {"filename": "a.txt", "content": b64encode(b"inline").decode()}
    email = {"attachments": [large.attachment, inline, small.attachment, small.attachment]}
    later = (now() + timedelta(days=1)).isoformat()
    accepted = await send(gateway if key == "live" else trying, new_body(email=email, send_at=later))

    assert await stored_files(admin, accepted["id"]) == [large.content, b"inline", b"small", b"small"]
    assert (small.requests, large.requests) == (1, 1)
    stored = await admin.fetchval("select message::text from notifications where id = $1", accepted["id"])
    assert SIGNATURE not in stored


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        *((one, (422, "attachment_refused")) for one in (202, 204, 206, 302, 304, 403, 404)),
        *((one, (503, "attachment_unavailable")) for one in (429, 500, 503)),
    ],
)
async def test_missing_file(*, gateway, world, files, new_body, status, expected):
    """The error names the field but not the secret. No user is stored, and the key stays free."""
    broken = files.add(status=status)
    address = fresh_address()
    body = new_body(user_id=None, to=address, email=attaching(files.add(), broken))
    response = await gateway.post(PATH, json=body)

    assert (response.status_code, response.json()["code"]) == expected
    assert [one["field"] for one in response.json()["errors"]] == ["$.email.attachments[1].url"]
    assert ("Retry-After" in response.headers) == (response.status_code == 503)
    assert f"responded with {status}" in response.text
    assert SIGNATURE not in response.text
    assert (await world.users.http.get("/users", params={"email": address})).json()["users"] == []
    broken.status = 200
    await send(gateway, body)


async def test_empty_file(gateway, files, new_body):
    """A response without content is not the file that the caller meant."""
    response = await gateway.post(PATH, json=new_body(email=attaching(files.add(b""))))
    assert (response.status_code, response.json()["code"]) == (422, "attachment_refused")
    assert "empty file" in response.text


@pytest.mark.parametrize("form", ["single", "batch"])
async def test_file_behind_a_redirect(gateway, admin, files, new_body, form):
    """The notification has the file to which its link leads."""
    body = new_body(email=attaching(files.add_redirect(files.add(b"%PDF invoice").url)))
    response = await (
        send(gateway, body) if form == "single" else send(gateway, {"notifications": [body]}, BATCH)
    )
    assert await stored_files(admin, response.get("items", [response])[0]["id"]) == [b"%PDF invoice"]


async def test_redirect_to_a_private_server(gateway, files, new_body):
    """A listed server cannot pass the request on to one that is not listed."""
    async with answering(http(200, "private")) as inside:
        link = files.add_redirect(f"{inside.url}/{SIGNATURE}")
        response = await gateway.post(PATH, json=new_body(email=attaching(link)))
    assert (response.status_code, response.json()["code"], inside.requests) == (422, "attachment_refused", [])
    assert "after a redirect" in response.text
    assert SIGNATURE not in response.text


@pytest.mark.parametrize(
    ("names", "is_accepted"),
    [
        ({"filename": "invoice.pdf"}, False),
        ({"filename": "invoice.xlsx"}, False),
        ({"filename": "logo.svg"}, False),
        ({"filename": "invoice"}, False),
        ({"filename": "report.html", "content_type": "application/pdf"}, False),
        ({"filename": "report.html"}, True),
        ({"filename": "report.txt"}, True),
        ({"filename": "report.json"}, False),
        ({"filename": "report.csv"}, False),
        ({"filename": "report", "content_type": "Text/HTML; charset=utf-8"}, True),
    ],
)
async def test_web_page_is_only_attached_as_text(gateway, files, new_body, names, is_accepted):
    """Each attachment is judged by its own type, even if another one shares its download."""
    link = files.add_redirect(files.add_page().url)
    attachments = [{"filename": "page.html", "url": link.url}, names | {"url": link.url}]
    response = await gateway.post(PATH, json=new_body(email={"attachments": attachments}))
    assert response.status_code == (202 if is_accepted else 422), response.text
    if not is_accepted:
        assert [one["field"] for one in response.json()["errors"]] == ["$.email.attachments[1].url"]
        assert "a web page" in response.json()["detail"]


async def test_table_that_is_labelled_as_html(gateway, files, new_body):
    """A text without markup can be a table, but not a PDF."""
    url = files.add_page(b"name,email\nAda,<ada@example.com>").url
    for filename, status in {"report.csv": 202, "report.pdf": 422}.items():
        body = new_body(email={"attachments": [{"filename": filename, "url": url}]})
        assert (await gateway.post(PATH, json=body)).status_code == status


@pytest.mark.parametrize("content", [b"%PDF-1.7", b"\n%PDF-1.4", b"PK\3\4\x14\0", b"\x89PNG\r\n\x1a\n\0"])
async def test_file_that_is_labelled_as_html(gateway, admin, files, new_body, content):
    """A real file is attached although its server calls everything HTML."""
    accepted = await send(gateway, new_body(email=attaching(files.add_page(content))))
    assert await stored_files(admin, accepted["id"]) == [content]


@pytest.mark.parametrize(
    ("written", "requested"),
    [
        ("/My invoice.pdf?as=a b%2F+c ", "/My%20invoice.pdf?as=a%20b%2F+c"),
        ("/9.41\u202fAM.png", "/9.41%E2%80%AFAM.png"),
        ("/a?token=" + "x" * 7_900, "/a?token=" + "x" * 7_900),
    ],
    ids=["spaces", "narrow space", "long"],
)
async def test_url_with_spaces_or_a_long_signature(open_gateway, new_body, written, requested):
    """The server gets the URL as a browser would send it."""
    async with (
        answering(http(200, "%PDF")) as shop,
        open_gateway(attachment_hosts=[shop.url.removeprefix("http://")]) as gateway,
    ):
        await send(
            gateway, new_body(email={"attachments": [{"filename": "a.pdf", "url": shop.url + written}]})
        )
    assert [one.split()[1].decode() for one in shop.requests] == [requested]


@pytest.mark.parametrize("end", [" x/a", "/a\n", "/a\r\nHost: x", "/" + "x" * 8_000], ids=range(4))
async def test_malformed_url(gateway, files, new_body, end):
    """A URL with a line break, a space in its host or too many characters is refused, and not repeated."""
    attachment = {"filename": "a.pdf", "url": f"http://user:{SIGNATURE}@{files.host}{end}"}
    response = await gateway.post(PATH, json=new_body(email={"attachments": [attachment]}))
    assert (response.status_code, response.json()["code"]) == (422, "invalid_request")
    assert SIGNATURE not in response.text


async def test_permanent_error_comes_first(gateway, files, new_body):
    """A caller is not told to retry a request that can never succeed."""
    body = new_body(email=attaching(files.add(status=503), files.add(status=404)))
    assert (await gateway.post(PATH, json=body)).json()["code"] == "attachment_refused"


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost", f"user:{SIGNATURE}@127.0.0.1"])
async def test_private_server_is_not_asked(gateway, new_body, host):
    """A server that is not listed gets no request, and the error names the setting."""
    async with answering(http(200, "private")) as inside:
        url = f"{inside.url.replace('127.0.0.1', host)}/{SIGNATURE}"
        body = new_body(email={"attachments": [{"filename": "a.txt", "url": url}]})
        response = await gateway.post(PATH, json=body)
    assert (response.status_code, response.json()["code"], inside.requests) == (422, "attachment_refused", [])
    assert "TIDINGS_EMAIL_ATTACHMENT_HOSTS" in response.text
    assert SIGNATURE not in response.text


@pytest.mark.parametrize(("inline", "linked"), [(0, [11]), (0, [6, 5]), (1, [10])])
async def test_size_limit_covers_all_files(gateway, files, new_body, inline, linked):
    """The files in the request and behind its links have 10 MiB together."""
    email = attaching(*(files.add(bytes(size * MIB)) for size in linked))
    email["attachments"].append({"filename": "a", "content": b64encode(bytes(inline * MIB)).decode()})
    response = await gateway.post(PATH, json=new_body(email=email))
    assert (response.status_code, response.json()["code"]) == (413, "attachments_too_large")


async def test_invalid_request_downloads_nothing(gateway, files, new_body):
    """A link that works only once is not used up by a request with a mistake."""
    file = files.add()
    response = await gateway.post(PATH, json=new_body(template_id="missing", email=attaching(file)))
    assert (response.status_code, file.requests) == (422, 0)


@pytest.mark.parametrize("form", ["single", "batch", "all_or_nothing"])
async def test_retry_downloads_nothing(gateway, files, new_body, form):
    """A repeated request gets its notification, although the link has expired."""
    file = files.add()
    body, path = new_body(email=attaching(file)), PATH
    if form != "single":
        body, path = {"notifications": [body], "all_or_nothing": form == "all_or_nothing"}, BATCH
    first = await send(gateway, body, path)
    file.status = 403
    second = await send(gateway, body, path)
    assert second.get("items", [second])[0]["id"] == first.get("items", [first])[0]["id"]
    assert file.requests == 1


@pytest.mark.parametrize("form", ["address", "list"])
async def test_duplicate_downloads_nothing(gateway, files, new_body, form):
    """A request with a used `dedupe_key` is a duplicate, although its link has expired."""
    file = files.add()
    to = fresh_address() if form == "address" else [fresh_address(), fresh_address()]
    fields = {"user_id": None, "to": to, "dedupe_key": "invoice-17", "email": attaching(file)}
    first = await send(gateway, new_body(**fields))
    file.status = 403
    second = await send(gateway, new_body(**fields))
    assert (second["id"], second["deduplicated"], file.requests) == (first["id"], True, 1)


async def test_duplicate_with_a_new_recipient(gateway, admin, files, new_body):
    """A recipient who has not had the `dedupe_key` gets the file of the new request."""
    to = [fresh_address()]
    fields = {"user_id": None, "dedupe_key": "invoice-17"}
    await send(gateway, new_body(to=to, email=attaching(files.add(b"old")), **fields))
    email = attaching(files.add(b"new"))
    accepted = await send(gateway, new_body(to=[*to, fresh_address()], email=email, **fields))
    assert await stored_files(admin, accepted["id"]) == [b"new"]


async def test_retry_joins_the_download(gateway, files, new_body):
    """Attempts that arrive during the download cause no further one, and get the same notification."""
    file = files.add(hangs=True)
    body = new_body(email=attaching(file))
    attempts = asyncio.gather(*(send(gateway, body) for _ in range(3)))
    await eventually(lambda: file.requests == 1)
    await send(gateway, new_body())
    file.ready.set()
    assert len({one["id"] for one in await attempts}) == 1
    assert file.requests == 1


@pytest.mark.parametrize("form", ["unordered", "ordered", "all_or_nothing", "list"])
async def test_shared_link_is_taken_once(*, gateway, admin, world, files, new_body, form):
    """The notifications of a batch or a list share one download, and one stored file."""
    file = files.add(uuid4().bytes)
    if form == "list":
        users = [await world.add_user(email=fresh_address()) for _ in range(3)]
        await send(gateway, new_body(user_id=None, to=users, email=attaching(file)))
    else:
        items = [new_body(dedupe_key=str(uuid4())) for _ in range(3)]
        batch = {"defaults": {"email": attaching(file)}, "all_or_nothing": form == "all_or_nothing"}
        repeats = items[:1] if form == "ordered" else []
        assert (await send(gateway, batch | {"notifications": items + repeats}, BATCH))["refused"] == 0
    uses = await admin.fetch(
        "select count(*) from attachments join attachment_uses on attachment_id = id where content = $1 "
        "group by id",
        file.content,
    )
    assert (file.requests, [row[0] for row in uses]) == (1, [3])


async def test_large_files_take_turns(gateway, files, new_body):
    """A batch is accepted although its files need more memory than the gateway has for them."""
    content = bytes(7 * MIB)
    items = [new_body(email=attaching(files.add(content))) for _ in range(MAX_LARGE_MEBIBYTES // 7 + 2)]
    assert (await send(gateway, {"notifications": items, "all_or_nothing": True}, BATCH))["refused"] == 0


async def test_failed_downloads_are_no_outage_of_a_batch(gateway, files, new_body):
    """Each item has its own error, even if all fail, so that an outbox continues with its other rows."""
    items = [new_body(email=attaching(files.add(status=status))) for status in (503, 404)]
    response = await send(gateway, {"notifications": items}, BATCH)
    problems = [(one["problem"]["status"], one["problem"]["code"]) for one in response["items"]]
    assert problems == [(503, "attachment_unavailable"), (422, "attachment_refused")]


async def test_all_or_nothing_with_a_missing_file(gateway, files, new_body):
    """The error names the notification, and none is accepted."""
    items = [new_body(email=attaching(files.add(status=status))) for status in (200, 404)]
    response = await gateway.post(BATCH, json={"notifications": items, "all_or_nothing": True})
    assert response.json()["errors"][0]["field"] == "$.notifications[1].email.attachments[0].url"
    assert "idempotent-replayed" not in (await gateway.post(PATH, json=items[0])).headers


async def test_slow_downloads_delay_no_login_code(gateway, files, new_body):
    """While every slot waits for a server, other requests pass, and so do the files of a higher priority."""
    slow = [files.add(hangs=True) for _ in range(MAX_DOWNLOADS + 10)]
    waiting = asyncio.gather(
        *(
            send(gateway, {"notifications": [new_body(email=attaching(one)) for one in part]}, BATCH)
            for part in (slow[:55], slow[55:])
        )
    )
    await eventually(lambda: sum(one.requests for one in slow) == MAX_DOWNLOADS)
    slow.append(files.add(hangs=True))
    critical = asyncio.create_task(send(gateway, new_body(priority="critical", email=attaching(slow[-1]))))
    await eventually(lambda: slow[-1].requests == 1)

    await send(gateway, new_body())
    await send(gateway, new_body(priority="critical"))
    await send(gateway, new_body(priority="critical", email=attaching(files.add())))
    assert sum(one.requests for one in slow[:55]) == MAX_DOWNLOADS_OF_REQUEST
    assert (waiting.done(), critical.done()) == (False, False)
    for one in slow:
        one.ready.set()
    assert [one["accepted"] for one in await waiting] == [55, 55]
    await critical


async def test_slow_download_delays_no_other_item(gateway, files, new_body):
    """The other notifications of a batch are committed while one waits for its file."""
    slow = files.add(hangs=True)
    items = [new_body(email=attaching(slow)), new_body(), new_body(email=attaching(files.add()))]
    waiting = asyncio.create_task(send(gateway, {"notifications": items}, BATCH))

    async def are_others_stored() -> bool:
        found = [await gateway.get(PATH, params={"request_id": one["request_id"]}) for one in items]
        return [len(one.json()["notifications"]) for one in found] == [0, 1, 1]

    await eventually(are_others_stored)
    slow.ready.set()
    assert (await waiting)["accepted"] == 3


async def test_doctor_reports_failing_downloads(gateway_app, files, new_body):
    """Downloads that fail for minutes cause a warning without the link's secret, until one succeeds."""
    current_failures.set(failures := {})
    doctor = CheckRunner("gateway", [])
    gateway = Gateway(gateway_app)  # without a server, whose tasks would not count in `failures`
    for _ in range(FAILURES_NEEDED):
        for times, _ in failures.values():
            times[-1] -= OUTAGE_SECONDS
        await gateway.post(PATH, json=new_body(email=attaching(files.add(status=503))))
    (warning,) = [one for one in await doctor.findings() if one.severity == "warning"]
    assert warning.subject == "downloads of attachments"
    assert "responded with 503" in warning.detail
    assert SIGNATURE not in warning.detail

    await send(gateway, new_body(email=attaching(files.add())))
    assert [one for one in await doctor.findings() if one.severity == "warning"] == []


async def test_link_from_an_earlier_release_stays(gateway, admin, files, new_body):
    """A notification that was stored with a `url` can be sent again, and the worker gets the link."""
    link = files.add().attachment | {"content_type": "application/pdf"}
    stored = UUID((await send(gateway, new_body()))["id"])
    await admin.execute(
        "update notifications set status = 'sent', message = message || $2::text::jsonb where id = $1",
        stored,
        json.dumps({"email": {"attachments": [link]}}),
    )
    repeat = await send(gateway, {}, f"{PATH}/{stored}/repeat")
    query = "select message #>> '{email,attachments,0,url}' from notifications where id = $1"
    assert await admin.fetchval(query, repeat["id"]) == link["url"]


async def test_unused_files_are_deleted(gateway, admin, files, new_body):
    """The download of a rejected request is deleted after a while, and a used file of the same age stays."""
    used, unused, young = (files.add(uuid4().bytes) for _ in range(3))
    for file in (unused, young):
        await gateway.post(PATH, json=new_body(email=attaching(file, files.add(status=404))))
    accepted = await send(gateway, new_body(email=attaching(used)))
    await admin.execute("delete from attachment_uses where notification_id = $1", accepted["id"])
    for hours, file in enumerate((used, unused), start=1):
        old_id = first_id_at(now() - timedelta(hours=hours))
        await admin.execute("update attachments set id = $1 where content = $2", old_id, file.content)

    await gateway.run("unused_files")
    query = "select content, notification_id = $2 from attachments where content = any($1)"
    left = await admin.fetch(query, [used.content, unused.content, young.content], UNUSED)
    assert dict(map(tuple, left)) == {used.content: False, young.content: True}
