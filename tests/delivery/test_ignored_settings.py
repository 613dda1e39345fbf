"""Settings of a single provider, alone and beside a providers file."""

import pytest

from tidings.email.settings import EmailSettings

SHARED = {
    "service_secret": "a secret that is long enough for a service",
    "broker_url": "amqp://mq",
    "cache_url": "redis://cache",
    "users_url": "http://users",
    "templates_url": "http://templates",
}
EMAIL = {**SHARED, "sender": "hello@example.com", "smtp_host": "smtp.example.com"}


@pytest.mark.parametrize(
    ("port", "given", "used"),
    [(465, None, "implicit"), (587, None, "starttls"), (465, "starttls", "starttls")],
)
def test_port_465_means_implicit_tls(port, given, used):
    """The port chooses the encryption, unless a setting names it."""
    assert EmailSettings(**EMAIL, smtp_port=port, smtp_tls=given).providers().configs["smtp"].tls == used


@pytest.mark.parametrize(
    ("text", "is_ignored"),
    [
        ('[providers.other]\nkind = "smtp"\nhost = "mail.example.org"', True),
        ('[providers.same]\nkind = "smtp"\nhost = "smtp.example.com"', False),
        ('[domains."example.com"]', False),
    ],
)
def test_replaced_mail_server_is_named(tmp_path, text, is_ignored):
    """A mail server in the settings is a concern if the providers file does not use it."""
    (tmp_path / "providers.toml").write_text(text)
    concerns = EmailSettings(**EMAIL, providers_file=str(tmp_path / "providers.toml")).concerns()
    assert ("TIDINGS_EMAIL_SMTP_HOST" in concerns.get("ignored_settings", "")) is is_ignored


@pytest.mark.parametrize(
    ("fields", "is_missing"),
    [
        ("", True),
        ("expect_reports = false", False),
        ('preset = "brevo"\nreports = {secret = "a secret that is long enough"}', False),
    ],
)
def test_bounce_domain_is_only_asked_for_where_it_helps(tmp_path, fields, is_missing):
    """A relay with a webhook needs no bounce domain, and neither does one whose reports are not expected."""
    file = tmp_path / "providers.toml"
    file.write_text(f'[providers.relay]\nkind = "smtp"\nhost = "smtp.example.com"\n{fields}')
    assert ("return_path" in EmailSettings(**EMAIL, providers_file=str(file)).concerns()) is is_missing
