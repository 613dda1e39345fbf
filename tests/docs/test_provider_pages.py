"""The page of the providers' fields is current, and the examples of providers files are valid."""

import re
from pathlib import Path

import pytest

from docs.markdown import ROOT, blocks, table_rows
from docs.providers_page import PAGE, providers_page
from tidings.contracts.codes import Channel
from tidings.delivery.providers_file import ProviderConfig, read_providers
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.email.providers.smtp.presets import PRESETS
from tidings.email.senders.domains import EmailDomainConfig
from tidings.push.providers.registry import PUSH_KINDS
from tidings.sms.providers.registry import SMS_KINDS

KINDS = {"email": EMAIL_KINDS, "push": PUSH_KINDS, "sms": SMS_KINDS}


def read_example(channel: str, page: str, folder: Path):
    """Read the TOML blocks of a page as one providers file."""
    example = "\n".join(block.text for block in blocks(ROOT / "docs" / page) if block.info == "toml")
    file = folder / "providers.toml"
    file.write_text(example.replace("AC…", "AC" + "0" * 32), encoding="utf-8")
    variables = dict.fromkeys(re.findall(r"\$\{(\w+)\}", example), "a-value-of-enough-characters")
    domains = EmailDomainConfig if channel == Channel.EMAIL else None
    settings = ["countries"] if channel == Channel.SMS else []
    return read_providers(file, KINDS[channel].config_type, variables, domains=domains, settings=settings)


def kind_of(config: type[ProviderConfig]) -> str:
    return str(config.__struct_config__.tag)


def test_page_of_fields_is_current() -> None:
    """The page is the one that `make reference` writes, which fails for a field without a docstring."""
    assert PAGE.read_text("utf-8") == providers_page(), "make reference"


@pytest.mark.parametrize("channel", KINDS)
def test_file_of_the_guide_is_accepted(channel: str, tmp_path: Path) -> None:
    """The examples in a channel's guide make a valid providers file."""
    assert read_example(channel, f"{channel}.md", tmp_path).configs


def test_each_email_provider_has_a_valid_example(tmp_path: Path) -> None:
    """The pages on email show a table for each kind of provider, except the console."""
    pages = ("email.md", "email-providers.md", "mail-servers.md")
    shown = {type(one) for page in pages for one in read_example("email", page, tmp_path).configs.values()}
    assert {kind_of(config) for config in EMAIL_KINDS.by_config.keys() - shown} == {"console"}


def test_presets_with_reports_are_documented() -> None:
    """The table of hosted relays lists every preset that describes reports."""
    rows = table_rows(ROOT / "docs/email-providers.md", under="## Hosted SMTP relays")
    assert {name for (name,) in rows} == {name for name, one in PRESETS.items() if "reports" in one.defaults}


@pytest.mark.parametrize("channel", KINDS)
def test_each_kind_says_how_it_was_tested(channel: str) -> None:
    """The table of what was tested has a row for each kind of provider, except the console."""
    (page,) = (ROOT / "docs").rglob("tested.md")
    lines = page.read_text(encoding="utf-8").lower().splitlines()
    names = [line.split("|")[1] for line in lines if line.startswith(f"| {channel}:")]
    kinds = {kind_of(config) for config in KINDS[channel].by_config} - {"console"}
    assert set(re.findall(r"`(\w+)`", "".join(names))) == kinds
