"""A release with a new channel, beside workers that do not know it."""

import asyncio
import re
import shutil
import subprocess
import sys
from datetime import timedelta
from functools import partial
from uuid import uuid4

import httpx
import msgspec
import pytest

from support.ports import free_port
from support.reports import collecting
from support.servers import PATIENCE, SERVICE_SECRET, FreshToken, create_database, provision
from support.serving import service_process
from support.timeouts import TIMEOUT
from tidings.contracts.codes import Channel, Priority, Status
from tidings.contracts.email import RenderedEmail
from tidings.contracts.messages import DeliveryMessage, MessageContent
from tidings.contracts.queues import topology, work_queue
from tidings.email.settings import EmailSettings
from tidings.kit.broker import open_broker
from tidings.kit.broker.port import Message
from tidings.kit.ids import now
from tidings.users.settings import UsersSettings
from upgrades.conftest import DESTINATION, PACKAGE, process_of

pytestmark = pytest.mark.expensive

LINES = (
    ("contracts/codes.py", '    PUSH = "push"\n', '    FAX = "fax"\n'),
    ("contracts/channels.py", "import Incoming\n", "from tidings.contracts import fax\n"),
    ("contracts/channels.py", "    Channel.PUSH: push.DEFINITION,\n", "    Channel.FAX: fax.DEFINITION,\n"),
)
"""Lines of the checklist "Add a channel": the file, the line before, and what is added."""
PREVIEW = """
import msgspec
from tidings.contracts.contents import RENDERED
from tidings.contracts.templates import TemplateContent
from tidings.templates.compiling.rules import compile_checked
from tidings.templates.previews.rendered import preview

fields = {"content": {"en": {"fax": {"title": "Dear {{ name }}"}}}, "sample": {"name": "Ada"}}
content = msgspec.convert(fields, TemplateContent)
template = compile_checked(content, {}).template("letter", 1, content)
print(preview(template, content.sample, None).fax.title)
"""
QUIET = {"start": f"{now() + timedelta(hours=11):%H:%M}", "end": f"{now() + timedelta(hours=13):%H:%M}"}
"""Quiet hours that do not delay anything during the test."""
PEOPLE = 20


@pytest.fixture
def next_release(tmp_path):
    """Starts a service of a release with one more channel."""
    shutil.copytree(PACKAGE, tmp_path / "next" / "tidings")
    for name, line, added in LINES:
        file = tmp_path / "next" / "tidings" / name
        before, found, after = file.read_text().partition(line)
        assert found, f"{name} has no line {line!r}"
        file.write_text(f"{before}{found}{added}{after}")
    # A fax has the same content and the same addresses as a push notification.
    contracts = tmp_path / "next" / "tidings" / "contracts"
    fax = _as_fax((contracts / "push.py").read_text()).replace("NO_FAX_TOKEN", "NO_PUSH_TOKEN")
    (contracts / "fax.py").write_text(fax)
    fields = re.compile(r"^(?:    push: |    sms_url: |from tidings.contracts.push ).*\n", re.MULTILINE)
    for file in (contracts / "contents.py", contracts / "channels.py", contracts / "users/categories.py"):
        file.write_text(fields.sub(lambda line: line[0] + _as_fax(line[0]), file.read_text()))
    return process_of(tmp_path / "next")


def _as_fax(source):
    return (
        source.replace("sms_url", "fax_url")
        .replace("push", "fax")
        .replace("Push", "Fax")
        .replace("PUSH", "FAX")
    )


@pytest.fixture
async def settings(postgres_admin_url, valkey_url, simulator):
    """The settings of a user service, and of the email workers beside it."""
    database = await create_database(postgres_admin_url)
    shared = {"environment": "development", "service_secret": SERVICE_SECRET, "cache_url": valkey_url}
    users = UsersSettings(
        **shared,
        port=free_port(),
        database_url=await provision(database, "users"),
        database_seconds=PATIENCE,
    )
    url = f"http://127.0.0.1:{users.port}"
    email = EmailSettings(
        **shared,
        port=free_port(),
        broker_url=await provision(database, "broker"),
        users_url=url,
        templates_url=url,  # not used, because the emails have no template
        sender="Tidings <hello@mail.example.com>",
        smtp_host="127.0.0.1",
        smtp_port=simulator.smtp_port,
        smtp_tls="none",
    )
    return users, email


@pytest.fixture
async def http(settings, service_token):
    """A client of the running user service."""
    users, _ = settings
    async with httpx.AsyncClient(
        base_url=f"http://127.0.0.1:{users.port}",
        auth=FreshToken(partial(service_token, "users")),
        timeout=TIMEOUT,
    ) as client:
        yield client


def an_email(user_id):
    """An email to this user, as workers get it from the gateway."""
    return DeliveryMessage(
        notification_id=uuid4(),
        request_id="request",
        channel=Channel.EMAIL,
        user_id=user_id,
        template_id="inline-content",
        accepted_at=now(),
        content=MessageContent(category="news", email=RenderedEmail(subject="News", text="News")),
    )


async def outcomes(broker, reports, user_ids):
    """The states of an email to each of these users."""
    emails = [an_email(user_id) for user_id in user_ids]
    messages = [Message(str(one.notification_id), msgspec.json.encode(one)) for one in emails]
    await broker.publish(work_queue(Channel.EMAIL, Priority.NORMAL), messages)
    await asyncio.gather(*(reports.settled(one.notification_id) for one in emails))
    return {step for one in emails for step in reports.steps(one.notification_id)}


async def test_a_new_channel_delays_no_email(settings, next_release, process_of_then, http):
    """Earlier workers read the next release's contacts, and ours also quiet hours for its new channel."""
    users, email = settings
    async with (
        service_process("users", users, next_release),
        open_broker(email.broker_url, topology(), publish_timeout=PATIENCE) as broker,
        collecting(broker) as reports,
    ):
        added = [
            await http.post("/users", json={"email": f"{uuid4().hex}@example.com", "time_zone": "UTC"})
            for _ in range(PEOPLE)
        ]
        user_ids = [one.json()["id"] for one in added]
        preferences = f"/users/{user_ids[0]}/preferences"
        category = await http.put("/categories/news", json={"name": "News", "fax": False})
        chosen = await http.put(preferences, json={"quiet_hours": [QUIET], "fax": False, "chat": False})
        assert (await http.post(f"/users/{user_ids[0]}/destinations", json=DESTINATION)).is_success
        assert (category.json()["fax"], chosen.json()["fax"]) == (False, False)
        async with service_process("email", email, process_of_then):
            assert await outcomes(broker, reports, user_ids) == {(Status.SENT, 1)}
        only_fax = {
            "quiet_hours": [{**QUIET, "channels": ["fax"]}],
            "frequency_caps": [{"most": 0, "per": "day", "channel": "fax"}],
        }
        refused = await http.patch(preferences, params={"by": "recipient"}, json={**only_fax, "fax": False})
        assert refused.status_code == httpx.codes.OK, refused.text
        async with service_process("email", email):
            assert await outcomes(broker, reports, user_ids) == {(Status.SENT, 1)}
    async with service_process("users", users):
        stored = (await http.get(preferences)).json()
        assert stored["quiet_hours"] == stored["frequency_caps"] == []


@pytest.mark.usefixtures("next_release")
def test_a_template_on_a_new_channel(tmp_path):
    """Templates are checked, compiled and previewed on a channel that nothing but the recipe knows."""
    run = subprocess.run(
        [sys.executable, "-c", PREVIEW],
        env={"PYTHONPATH": str(tmp_path / "next")},
        capture_output=True,
        text=True,
        check=False,
    )
    assert (run.stdout, run.stderr) == ("Dear Ada\n", "")
