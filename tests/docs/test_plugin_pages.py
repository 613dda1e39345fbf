"""The guide to plug-ins shows the files of its example, and their reference describes every public name."""

import runpy
from typing import get_args

import pytest

from docs.markdown import ROOT, blocks
from docs.plugins_page import PAGE, RESERVED_NAMES, SECTIONS, plugins_page
from support.example_provider import EXAMPLE, installed_example
from tidings import providers
from tidings.delivery.providers.plugins.config import build_config
from tidings.delivery.providers_file import ProviderConfig
from tidings.providers import testing
from tidings.providers.results import Cause
from tidings.sms.providers.config import SmsProviderFields

GUIDE = ROOT / "docs/own-provider.md"
FILES = ["tidings_acme/__init__.py", "pyproject.toml", "test_acme.py", "mock_acme.py", "providers.toml"]


def test_guide_shows_the_example():
    """The guide's code is that of examples/provider, whose provider has fewer than 100 lines."""
    shown = [block.text for block in blocks(GUIDE) if block.info in {"python", "toml"}]
    assert shown == [(EXAMPLE / name).read_text() for name in FILES]
    assert len(shown[0].splitlines()) < 100


def test_example_passes_its_own_test():
    """`find_faults` finds no mistake in the example."""
    with installed_example():
        runpy.run_path(str(EXAMPLE / "test_acme.py"))["test_acme"]()


def test_reference_is_current():
    """The page is the same as the one that `make reference` writes."""
    assert PAGE.read_text("utf-8") == plugins_page(), "make reference"


def test_reference_has_every_public_name():
    """The reference has a section for each name that a plug-in can import."""
    described = {name for names in SECTIONS.values() for name in names}
    assert {*providers.__all__, *testing.__all__} - described == set()


@pytest.mark.parametrize("value", [*get_args(Cause), *get_args(providers.ReceiptKind)])
def test_causes_and_kinds_are_explained(value):
    """The docstring of each type lists each of its values once."""
    assert PAGE.read_text("utf-8").count(f"\n- `{value}`: ") == 1


def test_reserved_names_are_listed():
    """A new attribute of a config would reject plug-ins that have a setting with its name."""

    class Plain(providers.Provider[providers.Sms]):
        request = outcome = print

    reserved = {name for name in dir(build_config("acme.plain", Plain, SmsProviderFields)) if name[0] != "_"}
    others = reserved - {*ProviderConfig.__struct_fields__, *dir(providers.Provider)}
    assert {name for name in others if f"`{name}`" not in RESERVED_NAMES} == set()
