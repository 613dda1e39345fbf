"""The page on SMS gateways is complete. The gateways' tables are tested in tests/sms/providers."""

from docs.markdown import ROOT, blocks, links, table_rows
from tidings.sms.providers.gateway.templates import PLACEHOLDERS

PAGE = ROOT / "docs/sms-gateways.md"
FOLDER = ROOT / "deploy/sms-gateways"


def test_placeholders_are_listed():
    """The table lists every placeholder once, and none is made up."""
    listed = [name for names in table_rows(PAGE, under="### Placeholders") for name in names]
    assert sorted(listed) == sorted(f"{{{{{name}}}}}" for name in PLACEHOLDERS)


def test_page_links_to_every_gateway():
    """A reader finds each table of the folder."""
    assert set(FOLDER.glob("*.toml")) <= {(PAGE.parent / link).resolve() for link in links(PAGE)}


def test_example_is_a_tested_table():
    """The page shows Vonage's file without its comments."""
    [example] = blocks(PAGE)
    assert (FOLDER / "vonage.toml").read_text("utf-8").partition("\n\n")[2] == example.text
