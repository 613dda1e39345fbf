"""Each file that a setting names can be given as text, with every command that runs a service."""

import json
import ssl
import subprocess
import sys
from pathlib import Path

import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from support.certificates import Certificates
from tidings.chat.settings import ChatSettings
from tidings.cli.up.environment import email_server
from tidings.email.providers.smtp.server import server_of
from tidings.email.settings import EmailSettings
from tidings.intake.certificates import open_certificates
from tidings.intake.settings import IntakeSettings
from tidings.kit.settings import SettingsError, load_settings
from tidings.push.providers.apns.provider_token import ProviderTokens, SigningProblem
from tidings.push.providers.fcm.access_token import GoogleAccessTokens
from tidings.push.providers.webpush.provider import private_key
from tidings.push.settings import PushSettings
from tidings.sms.settings import SmsSettings

REQUIRED = {
    "TIDINGS_SERVICE_SECRET": "s" * 32,
    "TIDINGS_BROKER_URL": "amqp://mq",
    "TIDINGS_CACHE_URL": "redis://cache",
    "TIDINGS_GATEWAY_URL": "http://gateway",
    "TIDINGS_USERS_URL": "http://users",
    "TIDINGS_TEMPLATES_URL": "http://templates",
    "TIDINGS_EMAIL_SENDER": "hello@shop.example",
    "TIDINGS_EMAIL_SMTP_HOST": "mail",
}
RESEND = 'providers.resend = {kind = "resend", api_key = "hunter2"}'
BROKEN_KEY = "-----BEGIN PRIVATE KEY-----hunter2"


def email_settings(**variables):
    return load_settings(EmailSettings, "email", REQUIRED | variables)


def pem_of(key):
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


def push_provider(name, **variables):
    return load_settings(PushSettings, "push", REQUIRED | variables).providers().configs[name]


def apple_token(field):
    text = f"""
        [providers.apple]
        kind = "apns"
        key_id = "ABCDEFGHIJ"
        team_id = "0123456789"
        topic = "com.example.app"
        {field}
    """
    config = push_provider("apple", TIDINGS_PUSH_PROVIDERS=text)
    return ProviderTokens(Path(config.key_file), key_id=config.key_id, team_id=config.team_id).token()


@pytest.mark.parametrize(
    "text",
    [
        RESEND,
        f"'{RESEND}'\r",
        f"\ufeff{RESEND}\n",
        '[providers.resend]\r\nkind = "resend"\r\napi_key = "hunter2"',
    ],
    ids=["plain", "quoted", "byte-order mark", "lines"],
)
def test_providers_as_text(text):
    """Quotes and line ends that hosts and editors leave make no difference."""
    assert email_settings(TIDINGS_EMAIL_PROVIDERS=text).providers().configs["resend"].api_key == "hunter2"


WITHOUT_MEMFD_CREATE = """
import os
vars(os).pop("memfd_create", None)
from tidings.kit.settings import read_setting
print(open(read_setting("email_providers_file", os.environ)).read())
"""


def test_python_without_memfd_create():
    """Builds of Python from uv and conda read the text too."""
    command = [sys.executable, "-c", WITHOUT_MEMFD_CREATE]
    done = subprocess.run(command, env={"TIDINGS_EMAIL_PROVIDERS": RESEND}, capture_output=True, check=True)
    assert done.stdout.decode().strip() == RESEND


def test_precedence(tmp_path):
    """The text wins over the secrets folder, and a path wins over the text."""
    file = tmp_path / "email_providers.toml"
    file.write_text(RESEND.replace("providers.resend", "providers.saved"))
    both = {"TIDINGS_EMAIL_PROVIDERS": RESEND, "TIDINGS_SECRETS_FOLDER": str(tmp_path)}
    assert list(email_settings(**both).providers().configs) == ["resend"]
    assert list(email_settings(**both, TIDINGS_EMAIL_PROVIDERS_FILE=str(file)).providers().configs) == [
        "saved"
    ]


def test_text_needs_the_name_of_its_service():
    """A variable such as TIDINGS_KEY may be the application's API key."""
    assert load_settings(IntakeSettings, "intake", REQUIRED | {"TIDINGS_KEY": "tdg_live_1"}).key_file is None


@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\\n"])
def test_keys_as_text(tmp_path, line_end):
    """PEM also fits into one line."""
    pem = Certificates(tmp_path).file("good").read_text()
    texts = dict.fromkeys(["TIDINGS_INTAKE_CERTIFICATE", "TIDINGS_INTAKE_KEY"], pem.replace("\n", line_end))
    certificates = open_certificates(load_settings(IntakeSettings, "intake", REQUIRED | texts))
    assert certificates.chain.decode().split() == pem.split()


def test_key_inside_a_providers_file(monkeypatch):
    """`key` replaces `key_file`, and errors name that field."""
    key = ec.generate_private_key(ec.SECP256R1())
    monkeypatch.setenv("APNS_KEY", pem_of(key))
    token = apple_token('key = "${APNS_KEY}"')
    assert jwt.decode(token, key.public_key(), algorithms=["ES256"])["iss"] == "0123456789"
    with pytest.raises(SigningProblem, match=r"^`key` in `\[providers.apple\]` is not a signing key"):
        apple_token(f'key = "{BROKEN_KEY}"')
    with pytest.raises(SettingsError, match=r"must be a path\. Set the file's text as `key`$"):
        apple_token('key_file = "${APNS_KEY}"')


FILE_SETTINGS = [
    (EmailSettings, "email", "providers_file"),
    (EmailSettings, "email", "dkim_key_file"),
    (PushSettings, "push", "providers_file"),
    (PushSettings, "push", "fcm_credentials_file"),
    (ChatSettings, "chat", "providers_file"),
]


@pytest.mark.parametrize(("kind", "service", "field"), FILE_SETTINGS)
@pytest.mark.parametrize(
    ("text", "content"),
    [
        ('name = "Zoë\\n"\n# end', 'name = "Zoë\\n"\n# end'.encode()),
        ('{"key": "-----BEGIN A-----\\nB"}', b'{"key": "-----BEGIN A-----\\nB"}'),
        ("\n '-----BEGIN A-----\\nB\\nC'\r\n", b"-----BEGIN A-----\nB\nC"),
        ("# caf\udce9", b"# caf\xe9"),
    ],
    ids=["TOML", "JSON", "PEM", "not UTF-8"],
)
def test_content_of_the_file(kind, service, field, text, content):
    """It is the variable's text. Escaped line breaks are only replaced in PEM."""
    variable = f"TIDINGS_{service}_{field.removesuffix('_file')}".upper()
    settings = load_settings(kind, service, REQUIRED | {variable: text})
    assert Path(getattr(settings, field)).read_bytes() == content


def test_blank_text_sets_nothing():
    """A line without a value may still end with a carriage return."""
    assert email_settings(TIDINGS_EMAIL_PROVIDERS=" \r").providers_file is None


def test_text_is_stored_once():
    """Reading the settings again opens no further file, and each text keeps its own."""
    first = email_settings(TIDINGS_EMAIL_PROVIDERS=RESEND).providers_file
    assert email_settings(TIDINGS_EMAIL_PROVIDERS=f"{RESEND} # 2").providers_file != first
    assert email_settings(TIDINGS_EMAIL_PROVIDERS=RESEND).providers_file == first


@pytest.mark.parametrize("indent", [None, 2])
@pytest.mark.parametrize("in_providers_file", [False, True])
def test_firebase_key_as_text(monkeypatch, indent, in_providers_file):
    """The PEM inside the JSON keeps its escaped line breaks."""
    pem = pem_of(Ed25519PrivateKey.generate())
    text = json.dumps(
        {"project_id": "shop", "client_email": "a@shop.example", "private_key": pem}, indent=indent
    )
    monkeypatch.setenv("FCM_KEY", text)
    table = 'providers.fcm = {kind = "fcm", credentials = "${FCM_KEY}"}'
    given = {"TIDINGS_PUSH_PROVIDERS": table} if in_providers_file else {"TIDINGS_PUSH_FCM_CREDENTIALS": text}
    account = GoogleAccessTokens(Path(push_provider("fcm", **given).credentials_file), None).account()
    assert (account.project_id, account.private_key) == ("shop", pem)


@pytest.mark.parametrize("line_end", ["\n", "\\n"])
def test_other_texts_inside_a_providers_file(monkeypatch, tmp_path, line_end):
    """A domain's `dkim_key` and a relay's `ca` replace their files too, also with white space in front."""
    authority = Certificates(tmp_path).authority.read_text()
    key = pem_of(Ed25519PrivateKey.generate())
    for name, pem in {"RELAY_CA": authority, "SHOP_KEY": key}.items():
        monkeypatch.setenv(name, "\n" + pem.replace("\n", line_end))
    settings = email_settings(
        TIDINGS_EMAIL_PROVIDERS='providers.relay = {kind = "smtp", host = "relay", ca = "${RELAY_CA}"}\n'
        'domains."news.example" = {dkim_key = "${SHOP_KEY}"}'
    )
    providers = settings.providers()
    trusted = server_of("relay", providers.configs["relay"]).context.get_ca_certs(binary_form=True)
    assert trusted == [ssl.PEM_cert_to_DER_cert(authority)]
    assert Path(providers.domains["news.example"].dkim_key_file).read_text().split() == key.split()
    assert settings.senders().domains["news.example"].signer is not None


def test_path_wins_inside_a_providers_file():
    """The text beside it is no unknown field."""
    table = 'providers.fcm = {kind = "fcm", credentials = "{}", credentials_file = "/run/fcm.json"}'
    assert push_provider("fcm", TIDINGS_PUSH_PROVIDERS=table).credentials_file == "/run/fcm.json"


def test_web_push_key_is_a_field_of_its_own(monkeypatch):
    """`private_key` stays a value, although there is also `private_key_file`."""
    key = ec.generate_private_key(ec.SECP256R1())
    monkeypatch.setenv("VAPID_KEY", pem_of(key))
    table = 'providers.web = {kind = "webpush", subject = "mailto:a@b.example", private_key = "${VAPID_KEY}"}'
    config = push_provider("web", TIDINGS_PUSH_PROVIDERS=table)
    assert (config.private_key_file, private_key("web", config).public_key()) == (None, key.public_key())


@pytest.mark.parametrize("name", ["a=b.toml", "c:d.toml", "it's.toml", "kept='yes'.toml"])
def test_unusual_path_is_not_a_text(tmp_path, name):
    """A path that resembles a text counts if its file exists. Others count even before that."""
    path = tmp_path / name
    if "='" in name:
        path.write_text(RESEND)
    assert email_settings(TIDINGS_EMAIL_PROVIDERS_FILE=str(path)).providers_file == str(path)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("TIDINGS_EMAIL_PROVIDERS", RESEND[:-1]),
        ("TIDINGS_EMAIL_PROVIDERS", RESEND.replace("api_key", "token")),
        ("TIDINGS_EMAIL_PROVIDERS", RESEND.replace('"', "")),
        ("TIDINGS_EMAIL_PROVIDERS_FILE", RESEND),
        ("TIDINGS_EMAIL_PROVIDERS_FILE", RESEND.replace('"', "'").replace(" = ", "=")),
        ("TIDINGS_EMAIL_PROVIDERS_FILE", '{"api_key": "hunter2"}'),
        ("TIDINGS_EMAIL_DKIM_KEY", BROKEN_KEY),
        ("TIDINGS_EMAIL_DKIM_KEY_FILE", BROKEN_KEY),
    ],
)
def test_errors_name_the_variable(name, text):
    """They show neither its text nor the path in memory."""
    with pytest.raises(SettingsError, match=rf"{name}\b") as raised:
        email_settings(**{name: text}).senders()
    assert "hunter2" not in str(raised.value)
    assert "/proc/" not in str(raised.value)


def test_countries_in_the_text_for_sms():
    """The settings above the tables are read too."""
    settings = load_settings(SmsSettings, "sms", REQUIRED | {"TIDINGS_SMS_PROVIDERS": 'countries = ["IE"]'})
    assert settings.limits().countries == ("IE",)


def test_up_knows_that_emails_leave_the_machine():
    """It shows the variable instead of the simulator."""
    assert email_server({"TIDINGS_EMAIL_PROVIDERS": RESEND}) == "TIDINGS_EMAIL_PROVIDERS"
