from pathlib import Path

import pytest

from tidings.contracts.codes import Priority
from tidings.delivery.providers_file import Providers, read_providers
from tidings.email.providers.registry import EMAIL_KINDS
from tidings.email.providers.resend.provider import ResendConfig
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.senders.domains import EmailDomainConfig
from tidings.kit.settings import SettingsError

TWO = """
[providers.relay]
kind = "smtp"
host = "smtp.example.com"
per_second = 20

[providers.resend]
kind = "resend"
api_key = "${RESEND_KEY}"
"""


def read(folder: Path, text: str, **environ: str) -> Providers:
    """The providers in a file with this text."""
    file = folder / "providers.toml"
    file.write_text(text, encoding="utf-8")
    return read_providers(file, EMAIL_KINDS.config_type, environ)


def test_lanes_default_to_file_order(tmp_path: Path) -> None:
    """Without lanes, every priority tries every provider in the file's order."""
    providers = read(tmp_path, TWO, RESEND_KEY="secret")
    assert providers.lanes == dict.fromkeys(Priority, ((("relay", 1.0),), (("resend", 1.0),)))
    assert isinstance(providers.configs["relay"], SmtpConfig)
    assert providers.configs["relay"].per_second == 20


def test_lanes_have_steps_and_weights(tmp_path: Path) -> None:
    """A lane contains steps, and a step its providers with weights. Other lanes are the same as `normal`."""
    lanes = '[lanes]\nnormal = ["relay:3|resend"]\ncritical = ["resend", "relay"]\n'
    providers = read(tmp_path, lanes + TWO, RESEND_KEY="secret")
    drawn = ((("relay", 3.0), ("resend", 1.0)),)
    assert providers.lanes == {
        Priority.NORMAL: drawn,
        Priority.BULK: drawn,
        Priority.CRITICAL: ((("resend", 1.0),), (("relay", 1.0),)),
    }


def test_lane_of_each_priority(tmp_path: Path) -> None:
    """`bulk` changes no other lane. Weights may be fractions, and names may have spaces around them."""
    lanes = '[lanes]\nbulk = ["resend:0.5 | relay"]\nmessage_seconds = 45\n'
    providers = read(tmp_path, lanes + TWO, RESEND_KEY="secret")
    usual = read(tmp_path, TWO, RESEND_KEY="secret")
    assert providers.lanes == {**usual.lanes, Priority.BULK: ((("resend", 0.5), ("relay", 1.0)),)}
    assert (providers.message_seconds, usual.message_seconds) == (45, 120)


@pytest.mark.parametrize(
    ("line", "accepted", "rejected"),
    [
        ("providers.relay.seconds = {}", ["0.5", "600"], ["0", "600.5"]),
        ("providers.relay.per_second = {}", ["0.5", "100000"], ["0", "100001"]),
        ("providers.relay.per_day = {}", ["1"], ["0", "1.5"]),
        ("providers.relay.password = '{}'", ["x", "x" * 10_000], ["", "x" * 10_001]),
        (
            "providers.relay.oauth_token_url = '{}'",
            ["http://a", "https://a/b"],
            ["a", "https:///b", "xhttp://a"],
        ),
        ("lanes.message_seconds = {}", ["0.5", "3600"], ["0", "3601"]),
        ("lanes.bulk = ['relay:{}']", ["0.1", "1000"], ["0", "inf", "many"]),
        ("providers.'{}'.kind = ' Console '", ["a", "a-1_b", "a" * 40], ["1a", "aB", "a.b", "a" * 41]),
        ("providers.{}.kind = 'console'", ["nonesuch"], ["none", "bounce_mailbox"]),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_limits_of_values(tmp_path: Path, line: str, accepted: list[str], rejected: list[str]) -> None:
    """The values at a limit are accepted, and those beyond it stop the start."""
    text = f"providers.relay.kind = 'smtp'\n{line}"
    for value in accepted:
        assert "relay" in read(tmp_path, text.format(value)).configs
    for value in rejected:
        with pytest.raises(SettingsError, match="is malformed"):
            read(tmp_path, text.format(value))


def test_address_has_no_login(tmp_path: Path) -> None:
    """The console shows it, so it has only the scheme, the host and the port."""
    text = TWO + 'url = "https://ada:p@ss@proxy.example:8443/resend"\n[providers.dry]\nkind = "console"'
    configs = read(tmp_path, text, RESEND_KEY="secret").configs
    assert (configs["resend"].address, configs["dry"].address) == ("https://proxy.example:8443", None)


def test_secrets_come_from_environment(tmp_path: Path) -> None:
    """`${NAME}` is replaced by a variable, and printed settings show no secret."""
    config = read(tmp_path, TWO, RESEND_KEY="re_verysecret").configs["resend"]
    assert isinstance(config, ResendConfig)
    assert config.api_key == "re_verysecret"
    assert "verysecret" not in repr(config)


@pytest.mark.parametrize(
    "content",
    [
        TWO.encode("utf-8-sig"),
        TWO.replace("\n", "\r\n").encode("utf-16"),
        TWO.replace("\n", "\r").encode(),
        TWO.replace('"smtp"', '"SMTP"').replace("20", '"${RATE}"').encode(),
        TWO.replace("RESEND_KEY", "resend_key").encode(),
    ],
)
def test_file_formats_of_editors(tmp_path: Path, content: bytes) -> None:
    """Byte-order marks, line ends, upper case and numbers in quotes make no difference."""
    environ = {"RESEND_KEY": "secret", "resend_key": "secret", "RATE": "20"}
    file = tmp_path / "providers.toml"
    file.write_bytes(content)
    saved = read_providers(file, EMAIL_KINDS.config_type, environ)
    assert saved == read(tmp_path, TWO, **environ)


@pytest.mark.parametrize(
    ("written", "words"),
    [
        ("${resend_key}", r"It has RESEND_KEY: write \$\{RESEND_KEY\}"),
        ("${ RESEND_KEY }", r"It has RESEND_KEY: write \$\{RESEND_KEY\}"),
        ("${RESEND_KEY:-none}", "the environment has no RESEND_KEY:-none"),
        ("$RESEND_KEY", r"write \$\{RESEND_KEY\}"),
    ],
)
def test_variable_name_without_braces_is_rejected(tmp_path: Path, written: str, words: str) -> None:
    """If a value looks like a variable, the error shows the right spelling."""
    with pytest.raises(SettingsError, match=words):
        read(tmp_path, TWO.replace("${RESEND_KEY}", written), RESEND_KEY="secret")


def test_unknown_encoding_is_rejected(tmp_path: Path) -> None:
    """The error names the encoding problem, instead of guessing the characters."""
    file = tmp_path / "providers.toml"
    file.write_bytes("# Zoë\n".encode("cp1252"))
    with pytest.raises(SettingsError, match="save it as UTF-8"):
        read_providers(file, EMAIL_KINDS.config_type)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("[providers", "cannot be read"),
        ("[providers.relay]\nkind = “smtp”", "line 2.* straight quotation marks"),
        ("", r"no table `\[providers\.NAME\]`"),
        ("[providers]", r"no table `\[providers\.NAME\]`"),
        ("[providers.relay]\nhost = 'x'", "`kind`"),
        ('[domains."shop.example"]', "there is no table domains"),
        ("providers = 7", r"no table `\[providers\.NAME\]`"),
        ("[providers]\nrelay = 7", r"in the table `\[providers\.relay\]`: Expected `object`"),
        ("[provider.relay]", "there is no table provider"),
        (
            '[providers.relay]\nkind = "pigeon"',
            r"providers\.relay\]`: Invalid value 'pigeon'.* one of smtp, ",
        ),
        ('[providers.relay]\nkind = "smtp"\nhots = "x"', r"providers\.relay\]`: .* `hots`"),
        ('[providers.relay]\nkind = "smtp"\nper_second = 0', "per_second"),
        ('[providers."Re lay"]\nkind = "smtp"', "`Re lay` is not a valid name for a provider"),
        ('[providers.sandbox]\nkind = "console"', "the name sandbox is taken"),
        ('[lanes]\nnromal = ["relay"]' + TWO.replace("${RESEND_KEY}", "k"), r"\[lanes\]`: .* `nromal`"),
        (TWO, "the environment has no RESEND_KEY"),
        ('[lanes]\nnormal = ["relais"]' + TWO.replace("${RESEND_KEY}", "k"), "names `relais`, which is none"),
        ('[lanes]\nnormal = ["relay:-1"]' + TWO.replace("${RESEND_KEY}", "k"), "not a positive number"),
        ('[lanes]\nnormal = ["relay:nan"]' + TWO.replace("${RESEND_KEY}", "k"), "not a positive number"),
        ("[lanes]\nnormal = []" + TWO.replace("${RESEND_KEY}", "k"), "has no step"),
    ],
)
def test_malformed_providers_file_is_rejected(tmp_path: Path, text: str, words: str) -> None:
    """An invalid value stops the start. The error names the file and the place."""
    with pytest.raises(SettingsError, match=words) as refused:
        read(tmp_path, text)
    assert str(tmp_path / "providers.toml") in str(refused.value)


DOMAINS = """
[domains."Shop.example"]
providers = ["resend"]
dkim_selector = "shop"

[domains."bücher.example"]
"""


def read_domains(folder: Path, text: str, **only: SmtpConfig) -> Providers:
    """The providers in a file that can have tables of domains."""
    file = folder / "providers.toml"
    file.write_text(text, encoding="utf-8")
    return read_providers(
        file, EMAIL_KINDS.config_type, {"RESEND_KEY": "k"}, domains=EmailDomainConfig, only=only
    )


def test_domains_are_read(tmp_path: Path) -> None:
    """The name of a domain can be in any script, in upper or lower case."""
    domains = read_domains(tmp_path, TWO + DOMAINS).domains
    shop = EmailDomainConfig(providers=["resend"], dkim_selector="shop")
    assert domains == {"shop.example": shop, "xn--bcher-kva.example": EmailDomainConfig()}


def test_file_with_only_domains_uses_the_one_server(tmp_path: Path) -> None:
    """Without a table of providers, emails go through the SMTP server from the settings."""
    server = SmtpConfig(host="smtp.example.com")
    providers = read_domains(tmp_path, '[domains."shop.example"]', smtp=server)
    assert (dict(providers.configs), list(providers.domains)) == ({"smtp": server}, ["shop.example"])
    with pytest.raises(SettingsError, match=r"only domains: add a table `\[providers\.NAME\]`"):
        read_domains(tmp_path, '[domains."shop.example"]')


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (
            "[domains.mail.shop.example]\ndkim_selector = 's'",
            r'quotation marks: `\[domains\."mail\.shop\.example"\]`',
        ),
        ('[domains."shop example"]', "is not a domain"),
        ('[domains."shop.example"]\n[domains."SHOP.example"]', "two tables for the domain shop.example"),
        ('[domains."shop.example"]\ndkim_kye_file = "x"', "`dkim_kye_file`"),
        ('[domains."shop.example"]\nproviders = []', "providers"),
        ('[domains."shop.example"]\nproviders = ["sse"]', "names `sse`, which is none of: relay, resend"),
        (
            '[lanes]\ncritical = ["relay"]\n[domains."shop.example"]\nproviders = ["resend"]',
            r'the lane `critical` has no provider for `\[domains\."shop\.example"\]`',
        ),
        ('domains."shop.example" = 7', "Expected `object`"),
        ("domains = 7", "`domains` is not a table"),
    ],
)
def test_malformed_domain_is_rejected(tmp_path: Path, text: str, words: str) -> None:
    """The error names the table, and says what to write instead."""
    with pytest.raises(SettingsError, match=words):
        read_domains(tmp_path, text + TWO)


def test_missing_providers_file_is_named(tmp_path: Path) -> None:
    """The error names the missing file."""
    with pytest.raises(SettingsError, match=r"nowhere\.toml cannot be read"):
        read_providers(tmp_path / "nowhere.toml", EMAIL_KINDS.config_type)
