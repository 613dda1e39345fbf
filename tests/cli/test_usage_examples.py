"""The commands in README.md and docs/ work as the pages say.

They change the first user's preferences, so this file's name puts it last among those that share the system.
"""

import re
import shlex
import subprocess
import sys
import textwrap
from datetime import timedelta
from pathlib import Path
from uuid import uuid4

import pytest
from click.testing import CliRunner

from docs.markdown import ROOT, blocks
from docs.shell import examples, languages, run, shows
from support.polling import eventually
from support.programs import require_program
from support.stack import Stack
from support.timeouts import TIMEOUT
from tidings.cli.app import app
from tidings.client import sdk
from tidings.kit.ids import now
from typescript.package import install

DOCS = ROOT / "docs"
TOURS = [ROOT / "README.md", DOCS / "tutorial.md"]
"""Pages whose commands run in order. Their output is compared with the output on the page."""

GUIDES = [page for page in sorted(DOCS.rglob("*.md")) if page not in TOURS]
EXPORT = "export TIDINGS_URL="
HEADERS = "AUTH="

READER = "01990c3e-2b1f-7c41-9a55-6f0d3c8e7b21"
"""The user in the examples of the guides."""
SIMULATOR = "http://127.0.0.1:8025"
SCHEDULE_KEY = "Idempotency-Key: timesheet-ada"
"""The page ends its schedule, so each language needs a key of its own."""

# The exported variables of the guide, and a user. Endless streams are only read for a while. Every other
# response must be a success.
BEFORE = """
{printed}
export PATH="$PWD/.venv/bin:$PATH" USER_ID={user_id} TIDINGS_PATIENCE=60
curl() {{
  case "$*" in
    *-sN*) command curl --fail-with-body --max-time 2 "$@" || [ $? = 28 ] ;;
    *) command curl --fail-with-body "$@" ;;
  esac
}}
"""

PUSHED = """
from tidings_client import tidings
print(tidings.wait(tidings.find(request_id="ride-52-arrived").notifications[0].id).status)
"""

TYPED = [
    pytest.param(line.removeprefix("$ "), id=f"{page.name}: {line}")
    for page in sorted(DOCS.rglob("*.md"))
    for block in blocks(page)
    if block.info == "console"
    for line in block.text.splitlines()
    if line.startswith("$ ")
]

pytestmark = pytest.mark.journey


@pytest.fixture(scope="module")
async def started(stack: Stack) -> Stack:
    """The Tidings that the reader of a page has started: nothing waits, and the simulator is empty."""
    require_program("curl")
    await stack.clear()
    await eventually(lambda: HEADERS in stack.output)  # it is printed just after everything is ready
    return stack


def in_each_language(pages: list[Path]) -> pytest.MarkDecorator:
    """Run a test for each page with examples, once for each of its languages."""
    runs = [
        pytest.param(page, language, id=f"{page.relative_to(ROOT)}-{language}")
        for page in pages
        for language in languages(page)
    ]
    return pytest.mark.parametrize(("page", "language"), runs)


@in_each_language(TOURS)
async def test_tours(started: Stack, page: Path, language: str) -> None:
    """Every example of README.md and the tutorial succeeds, and prints the output that the page shows."""
    await started.close_smtp_connections()
    before, known = f"{printed_by(started)}\n", {SIMULATOR: started.simulator}
    outputs = run(page, folder_for(language, started), language, before=before, known=known)
    for (block, expected), output in zip(examples(page, language), outputs, strict=True):
        assert expected is None or shows(expected.text, output), f"{page.name}, line {block.line}:\n{output}"


@in_each_language(GUIDES)
async def test_guides(started: Stack, page: Path, language: str) -> None:
    """Every example of a page succeeds after the two lines of `make up`."""
    user_id = started.ready["user_id"]
    before = BEFORE.format(printed=printed_by(started), user_id=user_id)
    if any(re.search(r"\$(SCHEDULE_)?ID\b", block.text) for block in blocks(page)):
        before += await waiting_work(started)
    known = {READER: user_id, SIMULATOR: started.simulator, SCHEDULE_KEY: f"{SCHEDULE_KEY}-{language}"}
    run(page, folder_for(language, started), language, before=before, known=known)
    if page == DOCS / "push.md":  # A provider rejects a token only after the 202.
        assert _python(PUSHED, started.home.parent).strip() == "sent"


@pytest.mark.parametrize("command", TYPED)
def test_documented_commands_exist(command: str) -> None:
    """Each command with an output on a page exists, with the options shown."""
    program, *arguments = shlex.split(command)
    done = CliRunner().invoke(app, [*arguments, "--help"])
    assert (program, done.exit_code) == ("tidings", 0), done.output


def test_python_guide(started: Stack) -> None:
    """The blocks of docs/python.md are one program, which prints the output that the page shows."""
    page = blocks(DOCS / "python.md")
    printed = _python("\n".join(one.text for one in page if one.info == "python"), started.home.parent)
    assert [one.text for one in page if one.info == "text" and not shows(one.text, printed)] == [], printed


def test_sdk_example(started: Stack) -> None:
    """The program in the docstring of `tidings.client.sdk` sends an email, and prints its steps."""
    program = "\n".join(line for line in str(sdk.__doc__).splitlines() if line.startswith(" "))
    printed = _python(textwrap.dedent(program), started.home.parent)
    assert shows("sent 250 2.0.0 Ok: queued as …", printed), printed
    assert shows("accepted None\nqueued None\nsent …", printed), printed


async def waiting_work(stack: Stack) -> str:
    """Make a waiting notification and a schedule. Returns the shell variables that guides use for them."""
    later = f"{now() + timedelta(days=2):%Y-%m-%d}T09:00:00"
    notification = stack.request()
    del notification["request_id"]
    schedule = {
        "rrule": "FREQ=DAILY",
        "start_at_local": later,
        "time_zone": "UTC",
        "notification": notification,
    }
    made = await stack.http.post(f"{stack.gateway}/v1/schedules", json=schedule | {"name": uuid4().hex})
    assert made.is_success, made.text
    return (
        f"export LATER={later} ID={await stack.accept(send_at=f'{later}Z')} SCHEDULE_ID={made.json()['id']}\n"
    )


def folder_for(language: str, stack: Stack) -> Path:
    """The folder in which `make up` runs, with the client of this language."""
    if language == "ts":
        install(stack.home.parent)
    return stack.home.parent


def printed_by(stack: Stack) -> str:
    """The two lines that `make up` prints, which readers paste."""
    printed = [line for line in stack.output.splitlines() if line.startswith((EXPORT, HEADERS))]
    return "\n".join(printed[:2])


def _python(program: str, folder: Path) -> str:
    """Run a program and return its output."""
    script = folder / "program.py"
    script.write_text(program, "utf-8")
    done = subprocess.run(
        [sys.executable, script],
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout
