"""`tidings secrets copy`: each service gets its own files, and no others."""

import os

import pytest

from support.commands import output_of, run_command, start_command
from support.polling import eventually
from tidings.gateway.settings import GatewaySettings
from tidings.kit.settings import load_settings

CERTIFICATE = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
FILES = {
    "service_secret": "1",
    "metrics_token": "2",
    "users_database_url": "3",
    "intake_key": "4",
    "gateway_token": "5",
    "sms-providers.toml": '# "${USERS_DATABASE_URL}"\ntoken = "${GATEWAY_TOKEN}"',
    "chat_providers.toml": 'key = "${GATEWAY_TOKEN}"',
    "ca.pem": CERTIFICATE,
    "client.pem": f"-----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY-----\n{CERTIFICATE}",
}
PUBLIC = {"metrics_token", "ca.pem"}
SHARED = {*PUBLIC, "service_secret", "client.pem"}


@pytest.fixture
def source(tmp_path):
    """A secrets folder, also with things that no service gets."""
    folder = tmp_path / "secrets"
    (folder / "..data").mkdir(parents=True)
    (folder / ".replaced-1").mkdir()
    withheld = dict.fromkeys(["service_secret.bak", ".replaced-1/service_secret", "admin_database_url"], "0")
    for name, text in {**FILES, **withheld, "cache_url": "\n"}.items():
        (folder / name).write_text(text)
    return folder


async def copy(source, target, *service):
    return await run_command("secrets", "copy", "--from", str(source), "--to", str(target), *service)


def names_in(folder):
    return {path.name for path in folder.glob("[!.]*")}


async def test_gateway_gets_the_hosts_of_attachments(source, tmp_path):
    """The gateway downloads attachments, so it reads that setting under the name of the email service."""
    (source / "service_secret").write_text("s" * 32)
    (source / "metrics_token").unlink()
    (source / "email_attachment_hosts").write_text("files.internal:8080\n")
    (tmp_path / "copy").mkdir()
    assert (await copy(source, tmp_path / "copy", "gateway"))[0] == 0
    urls = {
        "DATABASE": "postgresql://db",
        "BROKER": "amqp://mq",
        "USERS": "http://u",
        "TEMPLATES": "http://t",
    }
    environ = {f"TIDINGS_{name}_URL": url for name, url in urls.items()}
    environ["TIDINGS_SECRETS_FOLDER"] = str(tmp_path / "copy")
    assert load_settings(GatewaySettings, "gateway", environ).attachment_hosts == ("files.internal:8080",)


async def test_who_gets_which_file(source, tmp_path):
    """Each subfolder with the name of a service gets exactly its files, which only their owner can read."""
    expected = {
        "all": set(FILES),
        "users": {*SHARED, "users_database_url"},
        "sms": {*SHARED, "sms-providers.toml", "gateway_token"},
        "chat": {*SHARED, "chat_providers.toml", "gateway_token"},
        "console": PUBLIC,
        "intake": {*PUBLIC, "intake_key"},
        "other": set(),
    }
    for name in expected:
        (tmp_path / "copies" / name).mkdir(parents=True)
    (source / "deleted_later").write_text("0")
    assert (await copy(source, tmp_path / "copies"))[0] == 0
    (source / "deleted_later").unlink()
    code, shown = await copy(source, tmp_path / "copies")
    assert code == 0, shown
    assert {name: names_in(tmp_path / "copies" / name) for name in expected} == expected
    assert {path.stat().st_mode & 0o777 for path in (tmp_path / "copies/all").iterdir()} == {0o600}
    assert await copy(source, tmp_path / "copies") == (0, "")


async def test_copies_belong_to_the_owner_of_their_folder(source, tmp_path):
    """Root hands the copies over, and replaces a link instead of writing through it."""
    target = tmp_path / "console"
    target.mkdir()
    os.chown(target, os.geteuid() or 10001, -1)
    assert (await copy(source, target, "console"))[0] == 0
    (target / "metrics_token").unlink()
    (target / "metrics_token").symlink_to(source / "service_secret")
    assert (await copy(source, target, "console"))[0] == 0
    assert {path.lstat().st_uid for path in target.iterdir()} == {target.stat().st_uid}
    assert ((target / "metrics_token").read_text(), (source / "service_secret").read_text()) == ("2", "1")


@pytest.mark.parametrize(
    ("origin", "message"),
    [
        ("secrets", "contains the secrets themselves"),
        ("empty", "has no secrets"),
        ("none", "cannot be read"),
        ("copies", "did not copy"),
    ],
)
async def test_wrong_folders_delete_nothing(source, tmp_path, origin, message):
    """The secrets survive a command that names their folder as the target."""
    (tmp_path / "empty").mkdir()
    assert (await copy(source, tmp_path / "copies", "console"))[0] == 0
    before = names_in(source)
    code, shown = await copy(tmp_path / origin, source, "console")
    assert (code, message in shown, names_in(source)) == (1, True, before), shown


async def test_watch(source, tmp_path, home):
    """A renewed file is copied, also after a fault, and SIGTERM ends the command in good order."""
    key = tmp_path / "intake/intake_key"
    arguments = ["secrets", "copy", "--watch", "--from", str(source), "--to", str(key.parent), "intake"]
    process = await start_command(home, *arguments)
    try:
        await eventually(key.exists)
        source.rename(tmp_path / "away")
        await eventually(lambda: "cannot be read" in output_of(home))
        assert key.read_text() == "4"
        (tmp_path / "away/intake_key").write_text("renewed")
        (tmp_path / "away").rename(source)
        await eventually(lambda: key.read_text() == "renewed")
    finally:
        process.terminate()
    assert await process.wait() == 0
