"""The four packages of `make dist`, installed outside the checkout."""

import asyncio
import json
import sys
import tarfile
import zipfile

import pytest
from packaging.version import Version

from deploy.test_version import ENVIRON, ROOT, UV, run
from support.commands import folder_for_homes, up_arguments
from support.connections import http_client
from support.npm import NODE
from support.polling import eventually
from support.ports import free_port_base
from support.programs import require_program
from support.stack import PATIENT, Stack

pytestmark = pytest.mark.long

PYTHON = """
from tidings_client import tidings
print(tidings.wait(tidings.send("python@example.com", subject="Hello", text="Hello").id).status)
"""
JAVASCRIPT = """
import { tidings } from "tidings-client";
import { Inbox } from "tidings-inbox";

const content = { inbox: { title: "Hello" } };
const { id } = await tidings.send({ external_id: "ada" }, { channel: "inbox", content });
await tidings.wait(id);
const inbox = new Inbox({ url: process.env.TIDINGS_URL, getToken: () => tidings.inboxToken("ada") });
inbox.subscribe(({ items, error }) => {
  if (!items && !error) return;
  console.log(error ?? items[0].title);
  process.exit();
});
await inbox.open();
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


def install(dist, folder):
    """Each wheel gets an environment of its own, so that it has only the dependencies that it names."""
    for name in ("tidings", "tidings_client"):
        run(UV, "venv", "--python", sys.executable, folder / name)
        locked = ["--requirement", dist / "requirements.txt"] if name == "tidings" else []
        for what in filter(None, (locked, list(dist.glob(f"{name}-*.whl")))):
            run(UV, "pip", "install", "--python", folder / name, *what, UV_SYSTEM_CERTS="true")
    run("npm", "install", "--offline", "--no-audit", "--prefix", folder, *dist.glob("*.tgz"))
    (folder / "main.mjs").write_text(JAVASCRIPT)


async def test_packages_work_together(dist):
    """The server starts, both clients send through it, and the inbox shows the notification."""
    with folder_for_homes() as folder:
        await asyncio.to_thread(install, dist, folder)
        home, base = folder / "home", free_port_base()
        home.mkdir()
        clean = {
            name: value for name, value in ENVIRON.items() if not name.startswith(("TIDINGS_", "PYTHON"))
        }
        with (home / "shown.txt").open("wb") as shown:
            command = [folder / "tidings/bin/tidings", *up_arguments(home, base)]
            process = await asyncio.create_subprocess_exec(
                *command, cwd=folder, env=clean | PATIENT, stdout=shown, stderr=shown
            )
        stack = Stack(process, home, base, http_client())
        try:
            await eventually(stack._is_ready)
            stack.ready = stack.read_ready()
            env = {"TIDINGS_URL": stack.gateway, "TIDINGS_API_KEY": stack.ready["api_key"]}
            env["TIDINGS_PATIENCE"] = "60"
            python = folder / "tidings_client/bin/python"
            assert await asyncio.to_thread(run, python, "-I", "-c", PYTHON, **env) in {"sent", "delivered"}
            assert await asyncio.to_thread(run, NODE, folder / "main.mjs", **env) == "Hello"
        finally:
            await stack.stop()
