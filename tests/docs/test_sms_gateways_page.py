"""The page on SMS gateways lists every placeholder. Its examples are tested in tests/sms/providers."""

from docs.markdown import ROOT, table_rows
from tidings.sms.providers.gateway.templates import PLACEHOLDERS


def test_placeholders_are_documented():
    """The table lists every placeholder once, and none is made up."""
    rows = table_rows(ROOT / "docs/reference/sms-gateways.md", under="### Placeholders")
    assert sorted(name for names in rows for name in names) == sorted(
        f"{{{{{one}}}}}" for one in PLACEHOLDERS
    )
