"""A pasted variable works like the clean one, or an error or a line in the log names it."""

import os

import pytest

from support.commands import _logging_restored, run_command
from tidings.cli.installation.start_log import warn_of_settings
from tidings.cli.serve.settings import ServeSettings
from tidings.email.app import SERVICE as EMAIL
from tidings.kit.redis.cache import open_redis
from tidings.kit.settings import SettingsError, load_settings, name_variable
from tidings.users.app import SERVICE as USERS

DATABASE = "postgres://shop:hunter2@127.0.0.1:1/shop"
REDIS = "redis://:hunter2@127.0.0.1:1"
PROVIDERS = 'providers.resend = {kind = "resend", api_key = "${KEY}"}'
VARIABLES = {
    "DATABASE_URL": DATABASE,
    "REDIS_URL": REDIS,
    "TIDINGS_SERVICE_SECRET": "hunter2" * 5,
    "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY": "tdg_live_" + "hunter2" * 5,
    "TIDINGS_PUBLIC_URL": "https://notify.example.com",
    "TIDINGS_EMAIL_SENDER": "Shop #1 <hello@example.com>",
    "TIDINGS_EMAIL_PROVIDERS": PROVIDERS,
    "KEY": "hunter2",
}
COPIES = {
    "TIDINGS_DATABASE_URL": DATABASE,
    "TIDINGS_BROKER_URL": DATABASE,
    "TIDINGS_CACHE_URL": REDIS,
    "TIDINGS_PORT": "1",
    "TIDINGS_USERS_URL": "http://127.0.0.1:1",
    "TIDINGS_TEMPLATES_URL": "http://127.0.0.1:1",
}


@pytest.fixture
def paste(monkeypatch):
    """Sets the variables of a running `serve`, with changes."""

    def set_variables(**changes):
        for name in [name for name in os.environ if name.startswith("TIDINGS_")]:
            monkeypatch.delenv(name)
        for name, value in (VARIABLES | COPIES | changes).items():
            monkeypatch.setenv(name, value)
        return os.environ

    return set_variables


@pytest.mark.parametrize(
    ("name", "value", "cause"),
    [
        ("DATABASE_URL", f"psql '{DATABASE}'", "is a command"),
        ("DATABASE_URL", f"DATABASE_URL={DATABASE}", "name of a variable"),
        ("DATABASE_URL", f"{DATABASE} # main", "comment"),
        ("DATABASE_URL", "${{Postgres.DATABASE_URL}}", "not replaced"),
        ("DATABASE_URL", "postgres://shop:hunter2", "cut off"),
        ("DATABASE_URL", "postgres://shop:[YOUR-PASSWORD]@127.0.0.1:1/shop", "placeholder"),
        ("REDIS_URL", f"“{REDIS}”", "curly quotes"),
        ("TIDINGS_SERVICE_SECRET", "$(openssl rand -hex 32)", "not replaced"),
        ("TIDINGS_PUBLIC_URL", "https://https://notify.example.com", "two schemes"),
        ("TIDINGS_PUBLIC_URL", "https://a.example.com,b.example.com", "right form"),
        ("TIDINGS_PUBLIC_URL", "https://notify.\u200bexample.com", "invisible"),
    ],
)
async def test_error_names_the_mistake(name, value, cause):
    """The error names the variable and the cause, and shows no secret."""
    code, shown = await run_command("serve", env=VARIABLES | {"PORT": "", name: value})
    assert code == 2
    assert f"  {name} is " in shown
    assert cause in shown
    assert "hunter2" not in shown


@pytest.mark.parametrize("url", ["http://my_app:8000/v1/", "http://[::1]:8000", "https://bücher.example"])
def test_public_url_that_can_be_an_address(paste, url):
    """It is accepted, also with quotes and invisible characters around it."""
    environ = paste(TIDINGS_PUBLIC_URL=f"\ufeff'{url}'\u200b\r")
    assert load_settings(ServeSettings, "gateway", environ).public_url == url


@pytest.mark.parametrize(
    ("url", "cause"),
    [
        ("redis://:hunter2/x@127.0.0.1:1", "%2F"),
        ("redis://:hunter2?x=y@127.0.0.1:1", "%3F"),
        ("redis://default:hunter2", "cut off"),
        (f"{REDIS}?family=0", "parameter family"),
        ("redis://127.0.0.1:1?password=x&hunter2=y", "%26"),
        ("rediss://127.0.0.1:1?ssl_cert_reqs=CERT_NONE", "none or required"),
        (f"{REDIS},127.0.0.1:2", "comma"),
    ],
)
async def test_unusable_redis_url(paste, url, cause):
    """The error names the platform's variable and the cause, and shows no part of the password."""
    paste(REDIS_URL=url, TIDINGS_CACHE_URL=url)
    with pytest.raises(SettingsError, match=f"^REDIS_URL is malformed.*{cause}") as caught:
        async with open_redis(url):
            pass
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize("url", ["postgresql://u:p@a:5432, b:5432/db", "postgresql://h/db?password=a@b'"])
def test_unusual_database_url_is_kept(paste, url):
    """A URL with which a service can connect is not refused."""
    assert (
        load_settings(
            ServeSettings, "gateway", paste(DATABASE_URL=url, TIDINGS_DATABASE_URL=url)
        ).database_url
        == url
    )


def test_line_end_of_secrets(paste):
    """Keys and passwords lose it. The service secret keeps it, because stored keys depend on it."""
    secret = "hunter2" * 5 + "\n"
    changes = {"KEY": "key\n", "TIDINGS_EMAIL_SMTP_PASSWORD": "'word' \r\n", "TIDINGS_SERVICE_SECRET": secret}
    settings = EMAIL.load_settings(paste(**changes))
    assert settings.providers().configs["resend"].api_key == "key"
    assert (settings.smtp_password, settings.service_secret) == ("'word' ", secret)


def test_providers_that_are_not_toml(paste):
    """The error names the variable, and shows the form for one line."""
    settings = EMAIL.load_settings(paste(TIDINGS_EMAIL_PROVIDERS='[providers.resend] kind = "resend"'))
    with pytest.raises(SettingsError, match=r"^TIDINGS_EMAIL_PROVIDERS cannot be read.*TOML.* = \{kind = "):
        settings.providers()


@pytest.mark.parametrize(
    ("changes", "named"),
    [
        ({}, "DATABASE_URL"),
        ({"DATABASE_URL": "postgres:///other"}, "TIDINGS_DATABASE_URL"),
        ({"TIDINGS_DATABASE_DIRECT_URL": DATABASE}, "TIDINGS_DATABASE_DIRECT_URL"),
        ({"TIDINGS_BROKER_URL": "amqp://127.0.0.1:1"}, "TIDINGS_BROKER_URL"),
    ],
)
def test_name_of_a_copied_variable(paste, changes, named):
    """Messages about the broker name the variable that its URL comes from."""
    assert name_variable("TIDINGS_BROKER_URL", paste(**changes)) == named


@pytest.mark.parametrize(
    ("name", "value", "event"),
    [
        ("TIDINGS_DEFAULT_TIMEZONE", "hunter2", "variable_not_used"),
        ("TIDINGS_OLD_SERVICE_SECRET", "hunter2", "variable_not_used"),
        ("TIDINGS_SERVICE_SECRET", f"'{'hunter2' * 5}'", "variable_used_as_pasted"),
        ("TIDINGS_EMAIL_SMTP_USERNAME", "hunter2 # login", "variable_used_as_pasted"),
        ("KEY", '"hunter2"', "variable_used_as_pasted"),
        ("TIDINGS_PUBLIC_URL", "https://notify.shop.example/hunter2", "variable_used_as_pasted"),
        ("TIDINGS_EMAIL_SENDER", r"\"hunter2\" <hello@shop.example>", "variable_used_as_pasted"),
        ("TIDINGS_EMAIL_PROVIDERS", 'providers.hunter2 = {api_key = "$${KEY}"}', "variable_used_as_pasted"),
    ],
)
def test_line_in_the_log(paste, capsys, name, value, event):
    """The line names only this variable, without its value. Variables for other programs get none."""
    others = {"TIDINGS_API_KEY": "x", "TIDINGS_URL": "x", "TIDINGS_ADMIN_DATABASE_URL": "x"}
    others["TIDINGS_SMS_PROVIDERS"] = (
        """headers = {Authorization = "Bearer ${TOKEN}"}\nbody = '{"to": "x"}'"""
    )
    paste(**others, **{name: value})
    with _logging_restored():
        warn_of_settings("all", [USERS, EMAIL])
    (line,) = "".join(capsys.readouterr()).splitlines()
    assert event in line
    assert f'"{name}"' in line
    assert "hunter2" not in line


@pytest.mark.parametrize("host", ["smtp://127.0.0.1", "127.0.0.1:587", "127.0.0.1 # relay"])
def test_smtp_host_that_is_not_a_host(paste, host):
    """The service does not start, instead of letting every email wait."""
    settings = EMAIL.load_settings(paste(TIDINGS_EMAIL_PROVIDERS="", TIDINGS_EMAIL_SMTP_HOST=host))
    with pytest.raises(SettingsError, match="TIDINGS_EMAIL_SMTP_HOST is malformed"):
        settings.providers()
