"""The structure of the source: imports, folders and names."""

import ast
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

import pytest

from architecture.sources import PACKAGE, ROOT, SERVICES, shown, sources
from tidings.contracts.codes import Channel

SOURCE = sources(PACKAGE)
ABOUT_ONE_CHANNEL = {
    "console/overview/api.py": "an example of a first request",
    "gateway/diagnosis/api.py": "an example",
    "gateway/providers/api.py": "an example",
    "users/preferences/api.py": "an example",
    "console/notifications/one.py": "the headers of an email",
    "console/sending/draft.py": "the sender of an email",
    "console/providers/rules.py": "a device belongs to one provider",
    "console/templates/previews.py": "the text form of an email",
    "console/people/inbox.py": "the inbox of a person",
    "console/people/person.html": "the same",
    "client/api/installation.py": "services with an audit log",
    "gateway/audit/api.py": "the same",
    "gateway/proxy/services.py": "paths of the inbox service",
    "gateway/proxy/webhooks.py": "paths of the first release, which name no channel",
    "contracts/queues.py": "tickets of pushes",
    "gateway/accept/email_options.py": "attachments, copies and headers",
    "gateway/credentials/recipient_tokens.py": "tokens that open an inbox",
    "gateway/outbox/store.py": "attachments",
    "intake/requests.py": "emails that arrive over SMTP",
    "users/categories/store.py": "columns of the first release",
    "users/imports/consent.py": "lists of other email services",
    "users/opt_outs/store.py": "opt-outs of devices",
    "client/internal/links.py": "links of earlier releases, which are about email",
    "templates/previews/rendered.py": "the length of links in text messages",
    "users/unsubscribe/api.py": "the texts about emails",
    "users/unsubscribe/words/__init__.py": "the same",
}
"""Files about features that only one channel has."""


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
        package = path.relative_to(PACKAGE).parts[0]
        for node in ast.parse(path.read_text()).body:
            if isinstance(node, ast.ClassDef) and not node.name.startswith("_"):
                places[package, node.name].append(shown(path))
    assert {name: where for name, where in places.items() if len(where) > 1} == {}


def test_other_files_loop_over_channels() -> None:
    """Only files in the recipe "Add a channel" name one, and those about features of a single channel."""
    recipe = (ROOT / "CONTRIBUTING.md").read_text().partition("### Add a channel")[2].partition("###")[0]
    allowed = {*re.findall(r"`([a-z_/]+\.(?:py|toml))`", recipe), *ABOUT_ONE_CHANNEL}
    folders = (f"{name}/" for name in (*Channel, "simulator", "cli/demo", "cli/prove"))
    own = (*folders, *(f"contracts/{channel}.py" for channel in Channel))
    # "email" alone can also mean an address.
    named = re.compile(rf"\bChannel\.[A-Z]+\b|['\"]({'|'.join(set(Channel) - {Channel.EMAIL})})['\"]")
    found = {
        name
        for path in [*SOURCE, *PACKAGE.rglob("*.html")]
        if not (name := str(path.relative_to(PACKAGE))).startswith(own) and path.name != "examples.py"
        if named.search(path.read_text())
    }
    assert sorted(found - allowed) == []
    assert sorted(set(ABOUT_ONE_CHANNEL) - found) == []
