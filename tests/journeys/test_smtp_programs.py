"""Programs send emails over SMTP, also while the intake is killed."""

import asyncio
import json
import os
import smtplib
import sys
from email.message import EmailMessage
from hashlib import sha256
from pathlib import Path

import asyncpg
import httpx
import pytest

from support.locks import end_waiting, until_waiting
from support.polling import eventually
from support.ports import free_port
from support.programs import require_program
from support.stack import Stack
from support.timeouts import TIMEOUT

pytestmark = pytest.mark.journey

PROGRAMS = Path(__file__).parent / "mail_programs"
RECIPIENTS = ("taro@example.com", "grace@example.com")
COMMIT = "insert into idempotency_keys"


def port_of(stack: Stack) -> int:
    return int(stack.ready["intake"]["smtp"].rpartition(":")[2])


async def output_of(home: Path, *command: object) -> str:
    """Run a command in `home`, without the settings of the user."""
    process = await asyncio.create_subprocess_exec(
        *map(str, command),
        cwd=home,
        env={"PATH": os.environ["PATH"], "HOME": str(home), "LANG": "C.UTF-8", "GIT_CONFIG_NOSYSTEM": "1"},
        stdout=asyncio.subprocess.PIPE,
    )
    output, _ = await process.communicate()
    assert process.returncode == 0, output
    return output.decode()


async def arrived(stack: Stack, count: int = len(RECIPIENTS)) -> list[dict[str, object]]:
    """All emails, once every notification has been sent."""
    await eventually(lambda: _has(stack, count))
    return await stack.inbox()


async def _has(stack: Stack, count: int) -> bool:
    return len(await stack.inbox()) >= count


@pytest.mark.parametrize(
    ("command", "script"),
    [
        pytest.param(sys.executable, "django_smtp.py", id="Django"),
        pytest.param("node", "nodemailer.js", id="Nodemailer", marks=pytest.mark.long),
        pytest.param("php", "phpmailer.php", id="PHPMailer", marks=pytest.mark.long),
        pytest.param("msmtp", "sendmail.sh", id="sendmail", marks=pytest.mark.long),
    ],
)
async def test_programs(stack: Stack, command: str, script: str) -> None:
    """Each recipient gets the email of an unchanged program, with names and files in Japanese."""
    require_program(command)
    process = await asyncio.create_subprocess_exec(
        "sh" if command == "msmtp" else command,
        str(PROGRAMS / script),
        str(port_of(stack)),
        stack.ready["api_key"],
        env={**os.environ, "NODE_PATH": "/usr/share/nodejs"},  # where Debian has its packages
    )
    assert await process.wait() == 0
    emails = await arrived(stack)
    assert sorted(email["to"] for email in emails) == [["grace@example.com"], ["taro@example.com"]]
    for email in emails:
        assert (email["subject"], str(email["text"]).strip()) == ("ご注文の確認", "ありがとうございます")
        assert [(file["filename"], file["sha256"]) for file in email["attachments"]] == [
            ("請求書.pdf", sha256(b"%PDF-1.7").hexdigest())
        ]


@pytest.mark.long
async def test_mutt_without_a_text(stack: Stack, tmp_path: Path) -> None:
    """An email with only a file arrives."""
    require_program("mutt")
    await output_of(tmp_path, "sh", PROGRAMS / "mutt.sh", port_of(stack), stack.ready["api_key"])
    [email] = await arrived(stack, 1)
    assert (email["subject"], str(email["text"]).strip()) == ("Report", "")
    [file] = email["attachments"]
    sent = (tmp_path / "report.csv").read_bytes()
    assert file["filename"] == "report.csv"
    assert file["sha256"] in {sha256(one).hexdigest() for one in (sent, sent.replace(b"\n", b"\r\n"))}


@pytest.mark.long
async def test_git_send_email(stack: Stack, tmp_path: Path) -> None:
    """A patch from a sender's address applies with its author, its subject and its exact lines."""
    require_program("git-send-email")
    sender = f"{stack.gateway}/v1/senders/patches"
    created = await stack.http.put(sender, json={"address": "joerg@tidings.example", "name": "Patches"})
    assert created.is_success, created.text
    try:
        await output_of(
            tmp_path, "sh", PROGRAMS / "git_send_email.sh", port_of(stack), stack.ready["api_key"]
        )
        [email] = await arrived(stack, 1)
    finally:
        await stack.http.delete(sender)
    raw = await stack.http.get(f"{stack.simulator}/api/inbox/{email['id']}/raw")
    (tmp_path / "patch.eml").write_bytes(raw.content)
    await output_of(tmp_path, "git", "am", "patch.eml")
    commit = await output_of(tmp_path, "git", "log", "-1", "--format=%an <%ae> %s")
    assert commit == "Jörg Müller <joerg@tidings.example> Add the notes\n"
    assert (tmp_path / "notes.txt").read_bytes() == ".hidden\n.\nFrom here on \n\tGrüße\n".encode()


@pytest.mark.long
async def test_alertmanager(stack: Stack, tmp_path: Path) -> None:
    """Alertmanager logs in, and its email about an alert arrives."""
    require_program("prometheus-alertmanager")
    receiver = {
        "to": "grace@example.com",
        "from": "alerts@example.com",
        "smarthost": f"127.0.0.1:{port_of(stack)}",
        "auth_username": "any",
        "auth_password": stack.ready["api_key"],
        "require_tls": False,
    }
    config = {
        "route": {"receiver": "email", "group_by": ["alertname"], "group_wait": "0s"},
        "receivers": [{"name": "email", "email_configs": [receiver]}],
    }
    (tmp_path / "config.yml").write_text(json.dumps(config))
    address = f"127.0.0.1:{free_port()}"
    options = ["--config.file=config.yml", "--storage.path=.", "--cluster.listen-address="]
    process = await asyncio.create_subprocess_exec(
        "prometheus-alertmanager", *options, f"--web.listen-address={address}", cwd=tmp_path
    )

    async def takes_the_alert() -> bool:
        alerts = [{"labels": {"alertname": "DiskFull"}}]
        try:
            return (await client.post(f"http://{address}/api/v2/alerts", json=alerts)).is_success
        except httpx.TransportError:
            return False

    try:
        async with httpx.AsyncClient(timeout=TIMEOUT) as client:
            await eventually(takes_the_alert)
        [email] = await arrived(stack, 1)
    finally:
        process.kill()
        await process.wait()
    assert email["to"] == ["grace@example.com"]
    assert "[FIRING:1] DiskFull" in str(email["subject"])
    assert "DiskFull" in str(email["html"])


@pytest.mark.parametrize("committed", [True, False])
@pytest.mark.up
async def test_killed_before_the_reply(stack: Stack, *, committed: bool) -> None:
    """The program repeats an email without a reply. Each recipient gets it once, committed before or not."""
    email = EmailMessage()
    email["Message-ID"] = f"<{committed}@shop.example.com>"
    email["Subject"] = "Once"
    email.set_content("Only once")

    def send() -> dict[str, tuple[int, bytes]]:
        with smtplib.SMTP("127.0.0.1", port_of(stack), timeout=TIMEOUT) as smtp:
            smtp.login("any name", stack.ready["api_key"])
            return smtp.send_message(email, "shop@example.com", RECIPIENTS)

    before = stack.service_pid("intake")
    admin = await asyncpg.connect(stack.ready["database"])
    async with admin.transaction():
        await admin.execute("lock table gateway.idempotency_keys in exclusive mode")
        sending = asyncio.create_task(asyncio.to_thread(send))
        await until_waiting(admin, COMMIT)
        stack.kill("intake")
        with pytest.raises(smtplib.SMTPServerDisconnected):
            await sending
        if not committed:
            assert await end_waiting(admin, COMMIT)
    await admin.close()
    await eventually(lambda: stack.service_pid("intake") != before)
    await eventually(lambda: stack.is_up("intake"))
    assert await asyncio.to_thread(send) == {}
    assert sorted(email["to"] for email in await arrived(stack)) == [[one] for one in sorted(RECIPIENTS)]
