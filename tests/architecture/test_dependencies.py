"""The version ranges of libraries, which decide what an installation from a Git URL gets."""

import re
import tomllib
from itertools import chain
from pathlib import Path

PYPROJECT = Path(__file__).parents[2] / "pyproject.toml"
WITHOUT_LIMIT = {
    "cryptography": "only its newest major version gets security fixes",
    "regex": "its version is a date",
    "stamina": "its major version is a year",
    "structlog": "its major version is a year",
    "tzdata": "its major version is a year",
}


def test_libraries_have_an_upper_limit():
    """An incompatible release of a library is not installed. An exception needs a reason."""
    project = tomllib.loads(PYPROJECT.read_text("utf-8"))["project"]
    requirements = chain(project["dependencies"], *project["optional-dependencies"].values())
    unlimited = {re.split(r"[^\w.-]", one)[0] for one in requirements if "<" not in one.partition(";")[0]}
    assert unlimited == WITHOUT_LIMIT.keys()


def test_overrides_repeat_our_own_requirements():
    """An override replaces our own range too, so the tests would otherwise run another version than users."""
    settings = tomllib.loads(PYPROJECT.read_text("utf-8"))
    assert set(settings["tool"]["uv"]["override-dependencies"]) <= set(settings["project"]["dependencies"])
