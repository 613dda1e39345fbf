"""The number of the release, and the files that must repeat it for Helm and npm."""

import json
import re
from pathlib import Path
from runpy import run_path

ROOT = Path(__file__).parents[2]
_SCRIPT = run_path(str(ROOT / "scripts/version.py"))
RELEASE = _SCRIPT["RELEASE"]
IS_RELEASE = _SCRIPT["IS_RELEASE"]

_OF_PACKAGE = r'("name": "tidings-\w+",\s+"version": ")[^"]+'
_CLIENT = "clients/typescript"
_CLIENT_FIELDS = ("name", "version", "license", "engines", "main", "types", "typesVersions", "exports")
_PLACES = {
    "deploy/chart/Chart.yaml": r"(?m)^((?:version|appVersion): ).+",
    "clients/typescript/package.json": _OF_PACKAGE,
    "clients/typescript/package-lock.json": _OF_PACKAGE,
    "src/tidings/inbox/component/package.json": _OF_PACKAGE,
}


def versioned_files():
    """The text of each file, with the release as its version."""
    texts = {}
    for name, place in _PLACES.items():
        texts[ROOT / name], count = re.subn(place, rf"\g<1>{RELEASE}", (ROOT / name).read_text("utf-8"))
        assert count, f"{name} has no version"
    texts[ROOT / "package.json"] = _root_package(texts[ROOT / _CLIENT / "package.json"])
    return texts


def _root_package(client_text):
    """The client's package.json for the root, where npm looks for it in a Git repository."""
    client = json.loads(client_text.replace('"./dist/', f'"./{_CLIENT}/dist/'))
    package = {
        "//": f"Lets npm install {_CLIENT} from a Git URL. `make reference` writes this file.",
        **{name: client[name] for name in _CLIENT_FIELDS},
        "private": True,
        # `type` would apply to every script in the repository, so it stays in the client's own package.json.
        "files": [f"{_CLIENT}/dist", f"{_CLIENT}/package.json"],
        "scripts": {"prepare": f"cd {_CLIENT} && node prepare.js"},
    }
    return json.dumps(package, indent=2) + "\n"
