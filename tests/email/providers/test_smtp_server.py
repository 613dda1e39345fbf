"""The config of an SMTP provider."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from support.smtp_provider import provider_of
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.login import Login, OperatorNeeded, login_of
from tidings.email.providers.smtp.server import server_of
from tidings.email.settings import EmailSettings
from tidings.kit.settings import SettingsError, load_settings

LOGIN = {"username": "hello", "password": "secret-word"}
CLIENT = {"username": "hello", "oauth_client_id": "id", "oauth_client_secret": "secret-word"}
OFFICE = {"preset": "microsoft365", "oauth_tenant": "example.com", **CLIENT}


def config(**fields: Any) -> SmtpConfig:
    return msgspec.convert(SmtpConfig.add_defaults(fields), SmtpConfig)


@pytest.mark.parametrize(
    ("fields", "server", "tls"),
    [
        ({"preset": "gmail"}, "smtp.gmail.com:587", "starttls"),
        (OFFICE, "smtp.office365.com:587", "starttls"),
        ({"preset": "ses"}, "email-smtp.us-east-1.amazonaws.com:587", "starttls"),
        ({"preset": "ses", "region": "eu-west-1"}, "email-smtp.eu-west-1.amazonaws.com:587", "starttls"),
        ({"preset": "postmark"}, "smtp.postmarkapp.com:587", "starttls"),
        ({"preset": "mailgun"}, "smtp.mailgun.org:587", "starttls"),
        ({"preset": "mailgun", "region": "eu"}, "smtp.eu.mailgun.org:587", "starttls"),
        ({"preset": "gmail", "port": 465}, "smtp.gmail.com:465", "implicit"),
        ({"preset": "gmail", "tls": "implicit"}, "smtp.gmail.com:465", "implicit"),
        ({"preset": "gmail", "host": "relay.example.com"}, "relay.example.com:587", "starttls"),
        ({"host": "smtp.example.com", "port": 2525}, "smtp.example.com:2525", "starttls"),
        ({"host": "smtp.example.com", "port": 465}, "smtp.example.com:465", "implicit"),
        ({"host": "localhost", "port": 25}, "localhost:25", "none"),
        ({"host": "10.0.0.5", "port": 25, "tls": "none"}, "10.0.0.5:25", "none"),
        ({"host": "127.0.0.1", "port": 25, "tls": "none", **LOGIN}, "127.0.0.1:25", "none"),
    ],
)
def test_preset_and_tls_defaults(fields: dict[str, Any], server: str, tls: str) -> None:
    """A preset sets host, port and TLS, other fields override it, and TLS is the default."""
    found = server_of("relay", config(**fields))
    assert (str(found), found.tls) == (server, tls)
    assert (found.context is None) == (tls == "none")


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({}, "`host`"),
        ({"host": ".example.com"}, ".example.com is not a valid name"),
        ({"host": "x" * 64 + ".example.com"}, "is not a valid name"),
        ({"host": "smtp.example.com", "tls": "none", **LOGIN}, "unencrypted to smtp.example.com"),
        ({"host": "localhost.example.com", "tls": "none", **LOGIN}, "unencrypted"),
        ({"host": "localhost", "username": "hello"}, "both `username` and `password`"),
        ({"host": "localhost", "password": "secret-word"}, "both `username` and `password`"),
        (
            {"preset": "postmark", "auth": "xoauth2", "username": "me"},
            "has no oauth_token_url, oauth_client_id",
        ),
        ({"preset": "gmail", "auth": "xoauth2"}, "has no username, oauth_client_id, oauth_refresh_token"),
        (
            {
                "preset": "gmail",
                "oauth_client_id": "id",
                "oauth_refresh_token": "token",
                **LOGIN,
            },
            "needs no `password`",
        ),
        ({"preset": "gmail", **CLIENT}, "has no oauth_refresh_token (or oauth_scope"),
        ({**OFFICE, "oauth_tenant": None}, "has no oauth_tenant"),
        ({**OFFICE, "oauth_client_secret": None}, "has no oauth_client_secret"),
        ({**OFFICE, "username": None}, "has no username"),
        ({**OFFICE, **LOGIN}, "needs no `password`"),
        ({"preset": "gmail", "ca_file": "/nowhere/ca.pem"}, "`ca_file` /nowhere/ca.pem"),
    ],
)
async def test_invalid_smtp_config_stops_start(fields: dict[str, Any], words: str) -> None:
    """The error names the provider and contains no secrets."""
    with pytest.raises(SettingsError) as error:
        async with provider_of(config(**fields), name="marketing"):
            pass
    assert "`marketing`" in str(error.value)
    assert words in str(error.value)
    assert "secret-word" not in str(error.value)


def test_token_url_of_microsoft_365() -> None:
    """The tenant is part of the URL for access tokens, so it must be an id or a domain."""
    login = login_of("office", config(**OFFICE), session=None, tokens=None)
    assert login.token.url == "https://login.microsoftonline.com/example.com/oauth2/v2.0/token"
    with pytest.raises(msgspec.ValidationError, match="oauth_tenant"):
        config(oauth_tenant="https://example.com/")


@pytest.mark.parametrize("fields", [{"preset": "microsoft365"}, CLIENT])
def test_password_beside_oauth_fields(fields: dict[str, Any]) -> None:
    """The preset's scope, or a client without a refresh token, does not replace a password."""
    login = login_of("office", config(**fields | LOGIN), session=None, tokens=None)
    assert (login.password, login.token) == ("secret-word", None)


async def test_invalid_ca_file_stops_start(tmp_path: Path) -> None:
    """The error names a `ca_file` with other content."""
    (tmp_path / "ca.pem").write_text("no certificate")
    with pytest.raises(SettingsError, match=r"ca\.pem as certificates"):
        async with provider_of(config(preset="gmail", ca_file=str(tmp_path / "ca.pem"))):
            pass


def test_missing_login_suggests_starttls() -> None:
    """A server on this machine gets no STARTTLS by default, and may then offer no login."""
    with pytest.raises(OperatorNeeded, match="`tls` is `starttls`"):
        Login("hello", "secret-word", None).choose([])


@pytest.mark.parametrize(
    ("fields", "per_day"),
    [
        ({"preset": "gmail", "username": "Shop@GMail.com"}, 500),
        ({"preset": "gmail", "username": "shop"}, 500),
        ({"preset": "gmail", "username": "hello@shop.example"}, 2_000),
        ({"preset": "gmail", "username": "shop@gmail.com", "per_day": 900}, 900),
        ({"host": "SMTP.gmail.com", "username": "shop@gmail.com"}, 500),
        ({"preset": "gmail", "host": "smtp-relay.gmail.com", "username": "hello@shop.example"}, None),
        ({"host": "smtp.example.com", "username": "shop@gmail.com"}, None),
    ],
)
def test_daily_limit_of_gmail(fields, per_day):
    """Only Gmail's own server has it, and that server replaces the return path."""
    found = config(**fields)
    assert (found.per_day, found.accepts_return_path) == (per_day, per_day is None)


def test_gmail_in_variables():
    """It gets the same limit, and production does not ask for a bounce domain."""
    variables = {
        "TIDINGS_SERVICE_SECRET": "s" * 32,
        "TIDINGS_BROKER_URL": "amqp://mq",
        "TIDINGS_CACHE_URL": "redis://cache",
        "TIDINGS_USERS_URL": "http://users",
        "TIDINGS_TEMPLATES_URL": "http://templates",
        "TIDINGS_EMAIL_SENDER": "shop@gmail.com",
        "TIDINGS_EMAIL_SMTP_HOST": "smtp.gmail.com",
        "TIDINGS_EMAIL_SMTP_USERNAME": "shop@gmail.com",
        "TIDINGS_EMAIL_SMTP_PASSWORD": "secret-word",
    }
    settings = load_settings(EmailSettings, "email", variables)
    assert settings.providers().configs["smtp"].per_day == 500
    assert "return_path" not in settings.concerns()
