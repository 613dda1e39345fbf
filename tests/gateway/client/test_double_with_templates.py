"""The test double checks templates by the file that `tidings templates` writes into their folder."""

import json
from uuid import uuid4

import pytest

from gateway.conftest import API_KEY
from support.commands import run_command
from support.ports import free_port
from support.serving import serving
from tidings_client import AsyncTidings, Refused, tidings
from tidings_client.testing import fake_tidings

pytestmark = pytest.mark.expensive

ADA = "ada@example.com"
EMAIL = {"subject": "Hi {{ person.name|default('you') }}", "text": "{{ name }} {{ note|default('') }}"}
PUSH = {"title": "{{ short }}"}
BOTH = {"content": {"en": {"email": EMAIL, "push": PUSH}}}
TEMPLATES = {
    "both": BOTH,
    "only-push": {"content": {"en": {"push": PUSH}}},
    "choosing": BOTH | {"channels": ["push"], "fallback": {"channel": "email", "after_seconds": 60}},
    "strict": BOTH | {"schema": {"required": ["plan"]}},
    "expiring": BOTH | {"schema": {"properties": {"hours": {}}}, "expires_after": {"hours": "hours"}},
}


@pytest.fixture(scope="module")
async def url(gateway_app):
    async with serving(gateway_app, free_port()) as url:
        yield url


@pytest.fixture
def command(url, tmp_path):
    async def run(*arguments):
        env = {"TIDINGS_URL": url, "TIDINGS_API_KEY": API_KEY}
        code, shown = await run_command("templates", *arguments, "--folder", str(tmp_path), env=env)
        assert code == 0, shown
        return shown

    return run


def write_template(folder, text):
    folder.mkdir(exist_ok=True)
    (folder / "template.yaml").write_text("category: general")
    (folder / "email.en.txt").write_text(f"---\nsubject: Hello\n---\n{text}\n")


def refusal_of(folder, template_id, variables):
    with fake_tidings(templates=folder):
        try:
            tidings.send(ADA, template_id, variables)
        except Refused as error:
            return error.code
    return None


async def test_double_rejects_what_the_gateway_rejects(gateway, url, command, tmp_path):
    """After a pull, both give the same code and name the same fields."""
    tag = uuid4().hex
    for name, body in TEMPLATES.items():
        (
            await gateway.put(f"/v1/templates/{name}-{tag}", json=body | {"category": "general"})
        ).raise_for_status()
    await command("pull", *(f"{name}-{tag}" for name in TEMPLATES))
    named, short = {"name": "Ada"}, {"short": "Hi"}
    cases = [
        ("both", named, {}, None),
        ("both", {}, {}, "missing_variable"),
        ("both", short, {"channel": "push"}, None),
        ("both", {}, {"channel": "email", "also": ["push"]}, "missing_variable"),
        (
            "both",
            named,
            {"channel": "email", "fallback": {"channel": "push", "after_seconds": 60}},
            "missing_variable",
        ),
        ("only-push", short, {}, None),
        ("only-push", short, {"channel": "email"}, "template_lacks_channel"),
        ("choosing", short, {}, "missing_variable"),
        ("choosing", named | short, {}, None),
        ("choosing", short, {"channel": "push"}, None),
        ("strict", named, {}, "invalid_variables"),
        ("expiring", named, {}, "missing_variable"),
        ("mistyped", named, {}, "unknown_template"),
    ]

    async def outcome(client, name, variables, options):
        try:
            await client.send(ADA, f"{name}-{tag}", variables, **options)
        except Refused as error:
            return error.code, [one.field for one in error.errors]
        return None, []

    async with AsyncTidings(url, API_KEY) as client:
        real = [await outcome(client, *case[:3]) for case in cases]
        with fake_tidings(templates=tmp_path):
            assert [await outcome(client, *case[:3]) for case in cases] == real
    assert [code for code, _ in real] == [case[3] for case in cases]


async def test_file_follows_the_folder(command, tmp_path):
    """A push writes the file, and `lint` updates it. A command for one template keeps the others."""
    first, second = (f"hello-{uuid4().hex}" for _ in range(2))
    file = tmp_path / "test-double.json"
    write_template(tmp_path / first, "{{ name }}")
    write_template(tmp_path / second, "{{ name }}")
    await command("lint")
    await command("push", "--dry-run")
    with pytest.raises(Refused, match="run `tidings templates pull"):
        refusal_of(tmp_path, first, {})

    await command("push")
    assert refusal_of(tmp_path, first, {}) == "missing_variable"
    assert refusal_of(tmp_path, first, {"name": "Ada"}) is None

    file.write_text(formatted := json.dumps(json.loads(file.read_text())))
    for name in ("lint", "push"):
        await command(name)
    await command("pull", first)
    assert file.read_text() == formatted

    write_template(tmp_path / first, "{{ name }} {{ link }}")
    assert "changed  test-double.json" in await command("lint", first)
    assert refusal_of(tmp_path, first, {"name": "Ada"}) == "missing_variable"
    assert refusal_of(tmp_path, second, {"name": "Ada"}) is None

    (tmp_path / second).rename(tmp_path / ".removed")
    await command("lint")
    assert refusal_of(tmp_path, second, {"name": "Ada"}) == "unknown_template"


async def test_batch_with_templates(command, tmp_path):
    """Only the notification that lacks a variable is refused, and own content needs no template."""
    await command("pull", "welcome")
    with fake_tidings(templates=tmp_path) as fake:
        items = [{"to": ADA}, {"to": ADA, "variables": {"name": "Ada"}}]
        batch = tidings.send_many(items, template="welcome")
        tidings.send(ADA, category="general", subject="Hello", text="Hello")
    assert [one.problem and one.problem.code for one in batch.items] == ["missing_variable", None]
    assert len(fake.sent) == 2


@pytest.mark.parametrize(("before", "kept"), [(None, ""), ("*.bak", "*.bak\n")])
async def test_state_of_the_working_copy_is_ignored_by_git(command, tmp_path, before, kept):
    """The first pull adds its file to `.gitignore`. If that line is deleted, it does not come back."""
    ignored = tmp_path / ".gitignore"
    if before:
        ignored.write_text(before)
    await command("pull", "welcome")
    assert ignored.read_text() == f"{kept}.synced.json\n"
    ignored.unlink()
    await command("pull", "welcome")
    assert not ignored.exists()
