"""The page on SMS gateways is complete. The gateways' tables are tested in tests/sms/providers."""

from docs.markdown import ROOT, blocks, links, table_rows
from tidings.sms.providers.gateway.config import Rejections
from tidings.sms.providers.gateway.templates import PLACEHOLDERS

PAGE = ROOT / "docs/sms-gateways.md"
FOLDER = ROOT / "deploy/sms-gateways"


def list_names(heading):
    """The names in the first column of the table below a heading."""
    return [name for names in table_rows(PAGE, under=heading) for name in names]


def test_placeholders_are_listed():
    """The table lists every placeholder once, and none is made up."""
    assert sorted(list_names("### Placeholders")) == sorted(f"{{{{{name}}}}}" for name in PLACEHOLDERS)


def test_rejections_are_listed():
    """The table lists every field of `rejected`, in their order."""
    assert tuple(list_names("### Responses")) == Rejections.__struct_fields__


def test_page_links_to_every_gateway():
    """A reader finds each table of the folder."""
    assert set(FOLDER.glob("*.toml")) <= {(PAGE.parent / link).resolve() for link in links(PAGE)}


def test_example_is_a_tested_table():
    """The page shows Vonage's file without its comments."""
    [example] = blocks(PAGE)
    assert (FOLDER / "vonage.toml").read_text("utf-8").partition("\n\n")[2] == example.text
