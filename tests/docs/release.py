"""The number of the release, and the files that must repeat it for Helm and npm."""

import re
from pathlib import Path
from runpy import run_path

ROOT = Path(__file__).parents[2]
_SCRIPT = run_path(str(ROOT / "scripts/version.py"))
RELEASE = _SCRIPT["RELEASE"]
IS_RELEASE = _SCRIPT["IS_RELEASE"]

_OF_PACKAGE = r'("name": "tidings-\w+",\s+"version": ")[^"]+'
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
    return texts
