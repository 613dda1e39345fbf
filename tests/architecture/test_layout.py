"""The structure of the source: imports, folders and names."""

import ast
import re
import subprocess
import sys
from collections import defaultdict
from functools import cache
from pathlib import Path

import pytest

from architecture.sources import LAB, PACKAGE, ROOT, SERVICES, shown, sources
from tidings.contracts.channels import SINGLE_KINDS, channels_with
from tidings.contracts.codes import Channel

SOURCE = sources(PACKAGE)
NAMES = {str(channel): channel for channel in Channel} | {
    kind.name: channels_with(kind)[0] for kind in SINGLE_KINDS
}
"""The names of channels and of kinds of address, each with its channel."""
SPELLINGS = {"email": "e-?mail", "sms": "(?<!mechani)sms|text.?message"}
MOST_FILES = {"email": 240, "push": 73, "inbox": 53, "sms": 33, "phone": 81}
"""How many shared files may name a channel or a kind of address. These numbers may only shrink."""
MOST_FILES_OF_NEW = 10


def test_import_contracts() -> None:
    """Upper layers import lower ones, services never import each other, and contracts contain only data."""
    lint = Path(sys.executable).with_name("lint-imports")
    run = subprocess.run([lint, "--no-cache"], cwd=ROOT, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stdout + run.stderr


@pytest.mark.parametrize("service", SERVICES)
def test_services_have_app_and_settings(service: str) -> None:
    """Every service folder contains `app.py` and `settings.py`."""
    assert {"app.py", "settings.py"} <= {path.name for path in (PACKAGE / service).iterdir()}


@pytest.mark.parametrize("service", [name for name in SERVICES if (PACKAGE / name / "migrations").exists()])
def test_services_with_migrations_have_a_store(service: str) -> None:
    """A service's SQL is in its `store.py`, or in one for each of its parts."""
    assert list((PACKAGE / service).rglob("store.py"))


@pytest.mark.parametrize("name", ["utils", "common", "helpers", "models", "misc"])
def test_no_generic_file_names(name: str) -> None:
    """A name such as `utils` attracts code of all kinds."""
    assert [shown(path) for path in SOURCE if name in {path.stem, path.parent.name}] == []


def test_class_names_are_unique_within_their_package() -> None:
    """A public class has a unique name in its service, or in `kit`, `contracts` and the like."""
    places = defaultdict(list)
    for path in SOURCE:
        package = path.relative_to(LAB if path.is_relative_to(LAB) else PACKAGE).parts[0]
        for node in ast.parse(path.read_text()).body:
            if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                places[package, node.name].append(shown(path))
    assert {name: where for name, where in places.items() if len(where) > 1} == {}


@cache
def code_of(path: Path) -> str:
    """The names and strings in a Python file, without docstrings and comments; any other file as it is."""
    if path.suffix != ".py":
        return path.read_text()
    nodes = list(ast.walk(ast.parse(path.read_text())))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    words = (value for node in nodes if node not in docstrings for _, value in ast.iter_fields(node))
    return "\n".join(word for word in words if isinstance(word, str))


@pytest.mark.parametrize(("word", "channel"), NAMES.items())
def test_few_files_name_a_channel(word: str, channel: Channel) -> None:
    """Outside a channel's folder and contract, code reads its definition instead of naming it."""
    own = (f"{channel}/", f"contracts/{channel}.py", "lab/simulator/")
    files = [
        *SOURCE,
        *(path for suffix in ("html", "js", "sql", "toml") for path in PACKAGE.rglob(f"*.{suffix}")),
    ]
    shared = [path for path in files if not str(path.relative_to(PACKAGE)).startswith(own)]
    # A new channel and its new kind of address share one limit.
    words = [word] if word in MOST_FILES else [one for one in NAMES if NAMES[one] is channel]
    mention = re.compile("|".join(SPELLINGS.get(one, one) for one in words), re.IGNORECASE)
    found = sorted(shown(path) for path in shared if mention.search(code_of(path)))
    assert len(found) <= MOST_FILES.get(word, MOST_FILES_OF_NEW), "\n".join(found)
