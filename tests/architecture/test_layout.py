"""The structure of the source: folders and names."""

import ast
import re
from collections import defaultdict
from pathlib import Path

import pytest

from architecture.sources import LAB, PACKAGE, SERVICES, shown, sources
from tidings.contracts.channels import SINGLE_KINDS, channels_with
from tidings.contracts.codes import Channel

SOURCE = sources(PACKAGE)
NAMES = {str(channel): channel for channel in Channel} | {
    kind.name: channels_with(kind)[0] for kind in SINGLE_KINDS
}
"""The names of channels and of kinds of address, each with its channel."""
WIDELY_NAMED = {Channel.EMAIL, Channel.PUSH, Channel.INBOX, Channel.SMS}
MAX_FILES = 10
"""How many shared files may name any other channel or its kind of address."""
OWN_PATHS = {
    Channel.CHAT: (
        "providers/",
        "users/destinations/",
        "contracts/users/destinations.py",
        "console/people/destinations.html",
    )
}
"""Further places that belong to a channel: its messages for plug-ins, and the addresses that only it has."""
OTHER_MEANINGS = re.compile(r"google.chat|chatham", re.IGNORECASE)
"""A provider and a time zone, whose names contain that of a channel."""
SQL_WITH_EACH_KIND = [
    PACKAGE / "users" / name
    for name in (
        "audiences/category_changes.py",
        "opt_outs/lookup.py",
        "opt_outs/store.py",
        "opt_outs/separate_guests.py",
        "opt_outs/from_suppressions.py",
        "people/identities.py",
        "pending_erasures.py",
    )
]
"""The files whose SQL names each kind of address, so that a reviewer can read it whole."""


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
        for name in re.findall(r"(?m)^class ([A-Z]\w*)", path.read_text()):
            places[package, name].append(shown(path))
    assert {name: where for name, where in places.items() if len(where) > 1} == {}


def code_of(path: Path) -> str:
    """The names and strings in a Python file, without docstrings and comments; any other file as it is."""
    if path.suffix != ".py":
        return path.read_text()
    nodes = list(ast.walk(ast.parse(path.read_text())))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    words = (value for node in nodes if node not in docstrings for _, value in ast.iter_fields(node))
    return "\n".join(word for word in words if isinstance(word, str))


@pytest.mark.parametrize("channel", sorted(set(Channel) - WIDELY_NAMED))
def test_few_files_name_a_channel(channel: Channel) -> None:
    """Outside a channel's folder and contract, code reads its definition instead of naming it."""
    own = (f"{channel}/", f"contracts/{channel}.py", "lab/simulator/", "contracts/descriptions/")
    own += OWN_PATHS.get(channel, ())
    files = [
        *SOURCE,
        *(path for suffix in ("html", "js", "sql", "toml") for path in PACKAGE.rglob(f"*.{suffix}")),
    ]
    shared = [path for path in files if not str(path.relative_to(PACKAGE)).startswith(own)]
    shared = [path for path in shared if path not in SQL_WITH_EACH_KIND]
    mention = re.compile("|".join(name for name in NAMES if NAMES[name] is channel), re.IGNORECASE)
    shared = [path for path in shared if mention.search(path.read_text())]  # parsing all would take seconds
    found = sorted(shown(path) for path in shared if mention.search(OTHER_MEANINGS.sub("", code_of(path))))
    assert len(found) <= MAX_FILES, "\n".join(found)


@pytest.mark.parametrize("path", SQL_WITH_EACH_KIND, ids=shown)
def test_sql_of_consent_names_each_kind_of_address(path: Path) -> None:
    """A new kind of address must be added to these statements, or its opt-outs would not hold."""
    assert [kind.name for kind in SINGLE_KINDS if not re.search(rf"\b{kind.name}\b", code_of(path))] == []


def test_planner_settings_are_in_one_file() -> None:
    """Other files use the names in `planner.py`, which states the rule for all of them."""
    setting = re.compile(r"\benable_\w*(scan|join|sort|loop|agg)\b|plan_cache_mode")
    found = [path for path in SOURCE if setting.search(path.read_text("utf-8"))]
    assert found == [PACKAGE / "kit/postgres/planner.py"]
