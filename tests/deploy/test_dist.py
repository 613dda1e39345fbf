"""The four packages of `make dist` and the Git URLs, installed outside the checkout as the manual says."""

import asyncio
import json
import sys
import tarfile
import zipfile
from contextlib import asynccontextmanager

import pytest
from packaging.version import Version

from deploy.test_version import ENVIRON, ROOT, git, run, uv
from docs.markdown import blocks
from docs.release import RELEASE
from support.commands import folder_for_homes, up_arguments
from support.connections import http_client
from support.npm import NODE
from support.polling import eventually
from support.ports import free_port_base
from support.programs import require_program
from support.servers import PATIENCE
from support.stack import PATIENT, Stack
from support.timeouts import TIMEOUT
from typescript.package import PACKAGE, TSC, build

pytestmark = pytest.mark.long

# The client gets an environment of its own, so that it has only the dependencies that it names.
ENTER_APPLICATION = "python3.15 -m venv application && . application/bin/activate"
PYTHON = """
from tidings_client import tidings
sent = tidings.send("python@example.com", category="general", subject="Hello", text="Hello")
print(tidings.wait(sent.id).status)
"""
JAVASCRIPT = """
import { tidings } from "tidings-client";
import { Inbox } from "tidings-inbox";

const content = { inbox: { title: "Hello" } };
const { id } = await tidings.send({ external_id: "ada" }, { channel: "inbox", category: "general", content });
await tidings.wait(id);
const inbox = new Inbox({ url: process.env.TIDINGS_URL, getToken: () => tidings.inboxToken("ada") });
inbox.subscribe(({ items, error }) => {
  if (!items && !error) return;
  console.log(error ?? items[0].title);
  process.exit();
});
await inbox.open();
"""
# It compiles and runs both as an ES module and as CommonJS.
TYPESCRIPT = """
import { Tidings } from "tidings-client";
import * as testing from "tidings-client/testing";

// @ts-expect-error: without the package's types, this line would compile
const wrong = () => new Tidings({ url: 1 });
console.log(typeof Tidings, Object.keys(testing).length > 0);
"""


@pytest.fixture(scope="module")
def dist(tmp_path_factory):
    require_program("npm")
    folder = tmp_path_factory.mktemp("dist")
    run(ROOT / "scripts/dist.sh", folder)
    return folder


def test_packages_are_complete(dist):
    """All have the same version, the licence and a README."""
    versions = []
    for path in dist.glob("*.whl"):
        with zipfile.ZipFile(path) as wheel:
            folder = "-".join(path.name.split("-")[:2]) + ".dist-info"
            assert wheel.read(f"{folder}/licenses/LICENSE") == (ROOT / "LICENSE").read_bytes()
            assert b"\n\n# tidings" in wheel.read(f"{folder}/METADATA").lower()
        versions.append(Version(path.name.split("-")[1]))
    for path in dist.glob("*.tgz"):
        with tarfile.open(path) as package:
            assert {"package/LICENSE", "package/README.md"} <= set(package.getnames())
            versions.append(Version(json.load(package.extractfile("package/package.json"))["version"]))
    assert versions == [versions[0]] * 4


@pytest.fixture(scope="module")
def constraints(tmp_path_factory):
    """The locked versions for pip, so that a new release of a library changes no result."""
    file = tmp_path_factory.mktemp("constraints") / "constraints.txt"
    options = ("--frozen", "--no-dev", "--group", "up", "--no-emit-local", "--no-hashes")
    file.write_text(uv("export", "--project", ROOT, *options))
    return str(file)


@pytest.fixture
def folder():
    """The reader's home folder."""
    with folder_for_homes() as folder:
        yield folder


def read_commands(page, marker):
    """The only block of a page that contains the marker."""
    (commands,) = [block.text for block in blocks(ROOT / "docs" / page) if marker in block.text]
    return commands


def run_commands(folder, *commands, **environ):
    """Run commands in one shell with the tests' Python. HOME stays, because pip has its settings there."""
    script = "\n".join([f'python3.15() {{ "{sys.executable}" "$@"; }}', "cd ~/", *commands])
    # Compiling every module would only cost time.
    return run("bash", "-ec", script.replace("~/", f"{folder}/"), PIP_COMPILE="false", **environ)


@pytest.fixture
def installed_from_dist(dist, constraints, folder):
    (folder / "dist").symlink_to(dist)
    run_commands(folder, read_commands("install.md", "dist/tidings-*.whl"))
    client = read_commands("python.md", ".whl").replace("/path/to/tidings/", "~/")
    run_commands(folder, ENTER_APPLICATION, client, PIP_CONSTRAINT=constraints)
    run("npm", "install", "--offline", "--no-audit", "--prefix", folder, *dist.glob("*.tgz"))
    (folder / "main.mjs").write_text(JAVASCRIPT)


def install_from_git(folder, *more, **environ):
    """Install the last commit from a clone without tags and history. Returns the version that it prints.

    The commands in `more` run before the clone is deleted.
    """
    git(folder, "clone", "--depth", "1", "--no-tags", ROOT.as_uri(), "clone")
    pin = read_commands("install.md", "COMMIT=")
    command = read_commands("install.md", "git+")
    # Git 2.39 starts processes without end when pip reads a shallow clone, so stop before that.
    require_history = "test ! -f .git/shallow || { echo 'The clone is still shallow'; exit 1; }"
    steps = ("cd clone", pin, require_history, "cd ..", command, *more, "rm -rf clone")
    return run_commands(folder, *steps, **environ).splitlines()[0]


@pytest.fixture
def version_from_git(constraints, folder):
    """Install the command and the Python client from Git URLs, with the locked libraries."""
    client = read_commands("python.md", "git+")
    return install_from_git(folder, ENTER_APPLICATION, client, PIP_CONSTRAINT=constraints)


@asynccontextmanager
async def start_installed(folder):
    home = folder / "home"
    home.mkdir()
    base = free_port_base()
    clean = {name: value for name, value in ENVIRON.items() if not name.startswith(("TIDINGS_", "PYTHON"))}
    with (home / "shown.txt").open("wb") as shown:
        command = [folder / "tidings/bin/tidings", *up_arguments(home, base)]
        process = await asyncio.create_subprocess_exec(
            *command, cwd=folder, env=clean | PATIENT, stdout=shown, stderr=shown
        )
    stack = Stack(process, home, base, http_client())
    try:
        await eventually(stack._is_ready)
        stack.ready = stack.read_ready()
        stack.http.headers["Authorization"] = f"Bearer {stack.ready['api_key']}"
        yield stack
    finally:
        await stack.stop()


async def run_client(stack, *command):
    access = {"TIDINGS_URL": stack.gateway, "TIDINGS_API_KEY": stack.ready["api_key"]}
    return await asyncio.to_thread(run, *command, **access, TIDINGS_PATIENCE=str(PATIENCE))


async def assert_email_arrives(stack, folder):
    status = await run_client(stack, folder / "application/bin/python", "-I", "-c", PYTHON)
    assert status in {"sent", "delivered"}
    assert [email["subject"] for email in await stack.inbox("python@example.com")] == ["Hello"]


async def assert_style_is_inlined(stack):
    """The ready-made templates have no style sheet to inline, so this sends a new template."""
    content = {"subject": "Hello", "html": "<style>p { color: teal }</style><p>Hello</p>"}
    template = {"id": "styled", "category": "transactional", "content": {"en": {"email": content}}}
    (await stack.http.post(f"{stack.gateway}/v1/templates", json=template)).raise_for_status()
    request = {"request_id": "styled", "to": "styled@example.com", "template_id": "styled"}
    accepted = await stack.http.post(f"{stack.gateway}/v1/notifications", json=request)
    await stack.wait_settled(accepted.raise_for_status().json()["id"])
    (email,) = await stack.inbox("styled@example.com")
    assert '<p style="color:teal">' in email["html"].replace(": ", ":")


@pytest.mark.usefixtures("installed_from_dist")
async def test_packages_work_together(folder):
    """The server starts, both clients send through it, and the email and the inbox's notification arrive."""
    async with start_installed(folder) as stack:
        await assert_email_arrives(stack, folder)
        assert await run_client(stack, NODE, folder / "main.mjs") == "Hello"


async def test_git_urls_deliver_an_email(version_from_git, folder):
    """The command and the Python client have the version of their commit, and work without the clone."""
    installed = {path.stem for path in folder.glob("*/lib/python*/site-packages/tidings*.dist-info")}
    assert installed == {f"tidings-{version_from_git}", f"tidings_client-{version_from_git}"}
    async with start_installed(folder) as stack:
        await assert_email_arrives(stack, folder)


async def test_git_url_works_with_the_newest_libraries(folder):
    """Without the lock file, Tidings starts, sends a ready-made template, and inlines a style sheet."""
    await asyncio.to_thread(install_from_git, folder)
    # A new release of a library can break this test, so a failure shows the versions.
    print(await asyncio.to_thread(run, folder / "tidings/bin/pip", "freeze"))  # noqa: T201 - for failures
    async with start_installed(folder) as stack:
        send = ("send", "--to", "newest@example.com", "--template", "welcome", "--wait")
        variables = ("--var", "name=Ada", "--var", "link=https://example.com/start")
        await run_client(stack, folder / "tidings/bin/tidings", *send, *variables, "--timeout", TIMEOUT)
        (email,) = await stack.inbox("newest@example.com")
        assert email["subject"] == "Welcome, Ada"
        await assert_style_is_inlined(stack)


def test_git_url_installs_the_typescript_client(folder):
    """The package has only the client and the licence, with types and both module forms, after `npm ci`."""
    require_program("npm")
    # npm clones the repository three times, so leave out its history.
    git(folder, "clone", "--depth", "1", "--no-tags", ROOT.as_uri(), "clone")
    pin = {"REPOSITORY": (folder / "clone").as_uri(), "COMMIT": run("git", "-C", ROOT, "rev-parse", "HEAD")}
    (folder / "package.json").write_text("{}")
    client = read_commands("typescript.md", "git+")
    # With a cache of its own, `npm ci` builds the package again, as on another machine.
    run_commands(folder, client, "npm ci --cache ~/cache", "rm -rf clone", **pin)

    build()
    installed = folder / "node_modules/tidings-client"
    assert list(installed.parent.glob("[!.]*")) == [installed]
    files = {path.relative_to(installed) for path in installed.rglob("*") if path.is_file()}
    built = {path.relative_to(ROOT) for path in (PACKAGE / "dist").rglob("*") if path.is_file()}
    others = {"LICENSE", "README.md", "package.json", "clients/typescript/package.json"}
    assert set(map(str, files ^ built)) == others
    assert (installed / "README.md").read_bytes() == (PACKAGE / "README.md").read_bytes()
    assert json.loads((installed / "package.json").read_text())["version"] == RELEASE

    sources = [folder / "main.mts", folder / "main.cts"]
    for source in sources:
        source.write_text(TYPESCRIPT)
    run(*TSC, "--strict", "--skipLibCheck", "--module", "node16", "--lib", "es2022,webworker", *sources)
    for program in ("main.mjs", "main.cjs"):
        assert run(NODE, folder / program, NO_COLOR="1") == "function true"
