"""The values that the services make of their variables."""

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from docs.settings_page import SERVICES
from tidings.contracts.codes import Priority
from tidings.email.providers.smtp.server import server_of
from tidings.kit.settings import SettingsError, load_settings

REQUIRED = {
    "SERVICE_SECRET": "s" * 32,
    "DATABASE_URL": "postgres://db/tidings",
    "BROKER_URL": "postgres://db/tidings",
    "CACHE_URL": "redis://cache",
    "GATEWAY_URL": "http://gateway",
    "USERS_URL": "http://users",
    "TEMPLATES_URL": "http://templates",
    "EMAIL_SENDER": "Shop <hello@mail.shop.example>",
    "EMAIL_SMTP_HOST": "mail",
    "OUTBOX_DATABASE_URL": "postgres://db/shop",
    "OUTBOX_API_KEY": "tdg_live_1",
}
EXPO = 'providers.expo = {kind = "expo"}'


def load(service, **changes):
    """A service's settings. The names of the variables lack `TIDINGS_`."""
    environ = {f"TIDINGS_{name}": value for name, value in (REQUIRED | changes).items()}
    return load_settings(SERVICES[service], service, environ)


@pytest.mark.parametrize(
    ("service", "field"),
    [
        ("gateway", "service_secret"),
        ("gateway", "metrics_token"),
        ("email", "smtp_password"),
        ("chat", "telegram_token"),
        ("console", "openid_client_secret"),
    ],
)
def test_secrets_keep_their_quotes(service, field):
    """Quotes may be a part of a password."""
    secret = f"'{'s' * 32}'"
    assert getattr(load(service, **{f"{service}_{field}".upper(): secret}), field) == secret


@pytest.mark.parametrize(
    ("service", "name", "value"),
    [
        ("console", "INBOX_URL", "http://inbox:8007"),
        ("chat", "PROVIDERS_FILE", "/run/providers.toml"),
        ("outbox", "RETENTION_DAYS", "7"),
        ("outbox", "LEASE_SECONDS", "7"),
        ("outbox", "TABLE", "other"),
    ],
)
def test_names_that_mean_something_else(service, name, value):
    """These settings are only read with the name of their service."""
    field = name.lower()
    assert getattr(load(service, **{name: value}), field) == getattr(load(service), field)
    assert getattr(load(service, **{f"{service.upper()}_{name}": value}), field) != getattr(
        load(service), field
    )


KEEPERS = ("gateway", "inbox", "users")


@pytest.mark.parametrize("service", KEEPERS)
def test_retention_applies_to_one_service(service):
    """The other services keep their data for as long as before."""
    days = {one: load(one, **{f"{service.upper()}_RETENTION_DAYS": "7"}).retention_days for one in KEEPERS}
    assert days == dict.fromkeys(KEEPERS, 90) | {service: 7}


@pytest.mark.parametrize("name", ["DATABASE_URL", "API_KEY"])
def test_outbox_needs_the_applications_own_settings(name):
    """It does not take the database of Tidings, or the API key of the command line."""
    with pytest.raises(SettingsError, match=f"TIDINGS_OUTBOX_{name} is not set"):
        load("outbox", API_KEY="tdg_live_2", **{f"OUTBOX_{name}": ""})


URLS = {
    "DATABASE_URL": (
        "postgres://a@db/b postgresql:///b?host=/run",
        "mysql://db jdbc:postgresql://db postgres:db",
    ),
    "DATABASE_DIRECT_URL": (
        "postgres://db postgresql://db?sslmode=verify-full",
        "jdbc:postgres://db db:5432",
    ),
    "BROKER_URL": (
        "amqp://mq amqps://mq?cafile=/ca.pem postgres://db postgresql://db",
        "redis://mq xamqp://mq",
    ),
    "CACHE_URL": (
        "redis://c rediss://c?ssl_cert_reqs=none redis+sentinel://c/m rediss+cluster://c unix:///run/c",
        "http://c redis+other://c xredis://c",
    ),
}
"""The accepted and the rejected values of each setting."""


@pytest.mark.parametrize("name", URLS)
@pytest.mark.parametrize("service", ["gateway", "inbox"])
def test_urls_of_backing_services(service, name):
    """Each scheme in the manual is accepted unchanged, and others are named."""
    accepted, rejected = URLS[name]
    for url in accepted.split():
        assert getattr(load(service, **{name: url}), name.lower()) == url
    for url in rejected.split():
        with pytest.raises(SettingsError, match=f"TIDINGS_{name} is malformed"):
            load(service, **{name: url})


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, ("mail", 587, "starttls")),
        ({"EMAIL_SMTP_PORT": "465"}, ("mail", 465, "implicit")),
        ({"EMAIL_SMTP_PORT": "2465", "EMAIL_SMTP_TLS": "implicit"}, ("mail", 2465, "implicit")),
        ({"EMAIL_SMTP_PORT": "25", "EMAIL_SMTP_TLS": "none"}, ("mail", 25, "none")),
        ({"EMAIL_PROVIDERS": 'providers.smtp = {kind = "smtp", host = "other"}'}, ("other", 587, "starttls")),
        ({"EMAIL_PROVIDERS": '[domains."shop.example"]', "EMAIL_SMTP_PORT": "26"}, ("mail", 26, "starttls")),
    ],
)
def test_one_mail_server(changes, expected):
    """Its variables count unless the providers file has a provider."""
    server = server_of("smtp", load("email", **changes).providers().configs["smtp"])
    assert (server.host, server.port, server.tls) == expected


def test_login_of_the_mail_server():
    """Gmail's daily limit applies as it does in a providers file."""
    login = {"EMAIL_SMTP_USERNAME": "ada@gmail.com", "EMAIL_SMTP_PASSWORD": "hunter2"}
    config = load("email", EMAIL_SMTP_HOST="smtp.gmail.com", **login).providers().configs["smtp"]
    assert (config.username, config.password) == tuple(login.values())
    assert config.per_day is not None


def test_email_needs_a_provider():
    """The error names both ways to give one."""
    with pytest.raises(SettingsError, match=r"TIDINGS_EMAIL_SMTP_HOST .*TIDINGS_EMAIL_PROVIDERS"):
        load("email", EMAIL_SMTP_HOST="").providers()


@pytest.mark.parametrize("table", ["", 'domains."mail.shop.example" = {providers = ["smtp"]}'])
def test_dkim_variables(table):
    """They apply to the sender's domain, also if that has a table without a key."""
    key = Ed25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    settings = load(
        "email",
        EMAIL_DKIM_KEY=key.decode(),
        EMAIL_DKIM_SELECTOR="second",
        EMAIL_DKIM_DOMAIN="shop.example",
        EMAIL_PROVIDERS=table,
    )
    domain = settings.senders().default.domain
    assert domain.signer.record_name == "second._domainkey.shop.example"
    assert domain.providers == ({"smtp"} if table else None)


@pytest.mark.parametrize("service", ["email", "push", "inbox"])
def test_sender_in_templates(service):
    """Each channel reads the sender of emails."""
    sender = load(service).default_sender()
    assert (sender.name, sender.address) == ("Shop", "hello@mail.shop.example")


@pytest.mark.parametrize(
    ("sender", "shown"),
    [
        ("Shop <a@shop.example>", "Shop"),
        ("a@shop.example", "a@shop.example"),
        ("Shop Ltd", "Shop Ltd"),
        ("", None),
    ],
)
def test_sender_on_the_pages_for_recipients(sender, shown):
    """It is the name, or without one the address."""
    assert load("users", USERS_SENDER=sender).sender_name == shown


def test_firebase_beside_web_push():
    """Each variable reaches its provider."""
    settings = load(
        "push",
        PUSH_FCM_CREDENTIALS_FILE="/run/fcm.json",
        PUSH_FCM_URL="https://fcm.internal",
        PUSH_FCM_SECONDS="12",
        PUSH_VAPID_PRIVATE_KEY="key",
        PUSH_VAPID_SUBJECT="mailto:ops@shop.example",
    )
    fcm, web = settings.providers().configs.values()
    assert (fcm.credentials_file, fcm.url, fcm.seconds) == ("/run/fcm.json", "https://fcm.internal", 12)
    assert (web.private_key, web.subject) == ("key", "mailto:ops@shop.example")


@pytest.mark.parametrize(
    ("changes", "kind", "advised"),
    [
        ({}, "fcm", "TIDINGS_PUSH_FCM_CREDENTIALS"),
        ({}, "webpush", "TIDINGS_PUSH_VAPID_SUBJECT"),
        ({}, "apns", "TIDINGS_PUSH_PROVIDERS"),
        ({"PUSH_PROVIDERS": EXPO}, "fcm", "TIDINGS_PUSH_PROVIDERS"),
    ],
)
def test_setting_for_a_missing_push_provider(changes, kind, advised):
    """The advice names the place where the installation lists its providers."""
    assert advised in load("push", **changes).remedy(kind)


def test_mail_server_beside_providers():
    """The providers replace its variables, and a warning names each."""
    variables = {f"EMAIL_SMTP_{name}": f"value of {name}" for name in ("HOST", "USERNAME", "PASSWORD")}
    settings = load("email", **variables, EMAIL_PROVIDERS='providers.dry = {kind = "console"}')
    concern = settings.concerns()["ignored_settings"]
    assert [name for name in variables if name not in concern] == []


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (EXPO, ["expo", "fcm", "webpush"]),
        (f'{EXPO}\nlanes.normal = ["expo"]\nlanes.bulk = ["expo"]', ["expo", "fcm", "webpush"]),
        ('providers.own = {kind = "webpush", subject = "https://shop.example"}', ["own", "fcm"]),
        ('providers.own = {kind = "fcm", credentials_file = "/run/own.json"}', ["own", "webpush"]),
    ],
)
def test_push_providers_add_to_the_built_in_ones(text, expected):
    """Only a table of the same kind replaces one. Every lane uses them."""
    providers = load(
        "push",
        PUSH_FCM_CREDENTIALS_FILE="/run/fcm.json",
        PUSH_VAPID_PRIVATE_KEY="key",
        PUSH_VAPID_SUBJECT="mailto:ops@shop.example",
        PUSH_PROVIDERS=text,
    ).providers()
    assert providers.configs.keys() == set(expected)
    for lane in providers.lanes.values():
        assert [name for step in lane for name, _ in step] == expected


def test_generated_key_alone_adds_no_web_push():
    """`tidings init secrets` always writes the key, also for installations that only have apps."""
    settings = load("push", PUSH_VAPID_PRIVATE_KEY="key", PUSH_PROVIDERS=EXPO)
    assert list(settings.providers().configs) == ["expo"]


def test_web_push_alone():
    """Without Firebase's key, there is no provider for it."""
    settings = load("push", PUSH_VAPID_PRIVATE_KEY="key", PUSH_VAPID_SUBJECT="mailto:ops@shop.example")
    assert list(settings.providers().configs) == ["webpush"]


def test_web_push_needs_a_subject():
    """The error names its variable."""
    with pytest.raises(SettingsError, match="TIDINGS_PUSH_VAPID_SUBJECT is not set"):
        load("push", PUSH_VAPID_PRIVATE_KEY="key").providers()


def test_concurrency_of_each_priority():
    """Each priority has its own variable."""
    settings = load("email", CRITICAL_CONCURRENCY="1", CONCURRENCY="2", EMAIL_BULK_CONCURRENCY="4")
    assert settings.slots == {Priority.CRITICAL: 1, Priority.NORMAL: 2, Priority.BULK: 4}
    assert settings.total_slots == 7


@pytest.mark.parametrize("name", ["INTAKE_CERTIFICATE_FILE", "INTAKE_KEY_FILE"])
def test_certificate_needs_its_key(name):
    """One of the two alone stops the start."""
    with pytest.raises(SettingsError, match=name):
        load("intake", **{name: "/run/smtp.pem"})
