"""The variables without which Tidings cannot start."""

from collections.abc import Mapping
from typing import NamedTuple

from tidings.kit.settings import SettingsError, is_given


class RequiredVariable(NamedTuple):
    """A variable that has no default. Any of the `fields` in the settings of `service` replaces it."""

    name: str
    service: str
    fields: tuple[str, ...]
    description: str

    def is_missing(self, environ: Mapping[str, str]) -> bool:
        return not environ.get(self.name) and not is_given(self.service, self.fields, environ)


FIRST_KEY = RequiredVariable(
    "TIDINGS_GATEWAY_BOOTSTRAP_API_KEY",
    "gateway",
    ("bootstrap_api_key",),
    "your first API key, which stays valid until you revoke it in the console. "
    "Generate it with: echo tdg_live_$(openssl rand -hex 24)",
)
_PUBLIC_URL = RequiredVariable(
    "TIDINGS_PUBLIC_URL",
    "gateway",
    ("public_url",),
    "the public address of Tidings, such as https://notify.example.com",
)
_SENDER = RequiredVariable(
    "TIDINGS_EMAIL_SENDER", "email", ("sender",), "the From of emails, such as Shop <hello@example.com>"
)
_REQUIRED = (
    RequiredVariable(
        "DATABASE_URL",
        "gateway",
        ("database_url",),
        "PostgreSQL, such as postgresql://user:secret@db/tidings",
    ),
    RequiredVariable("REDIS_URL", "gateway", ("cache_url",), "Redis or Valkey, such as redis://cache:6379"),
    RequiredVariable(
        "TIDINGS_SERVICE_SECRET",
        "gateway",
        ("service_secret",),
        "signs links and encrypts keys, so keep a copy. Generate it with: openssl rand -hex 32",
    ),
    FIRST_KEY,
    _PUBLIC_URL,
    _SENDER,
    RequiredVariable(
        "TIDINGS_EMAIL_PROVIDERS",
        "email",
        ("providers_file", "smtp_host"),
        'your provider, such as providers.resend = {kind = "resend", api_key = "re_123"}. '
        "For a mail server, set TIDINGS_EMAIL_SMTP_HOST instead, with …_PORT, …_USERNAME and …_PASSWORD",
    ),
)


class MissingVariables(SettingsError):
    """Lists variables that have to be set, each with an example."""

    def __init__(self, *variables: RequiredVariable) -> None:
        lines = "".join(f"\n  {one.name}: {one.description}" for one in variables)
        super().__init__(f"Tidings cannot start. These variables are not set (docs/operating.md):{lines}")


def require_variables(environ: Mapping[str, str]) -> None:
    """Raise one error for all missing variables. If only the first key is missing, the database decides."""
    missing = [one for one in _REQUIRED if one.is_missing(environ)]
    if missing and missing != [FIRST_KEY]:
        raise MissingVariables(*missing)


def require_filled_in_url(environ: Mapping[str, str]) -> None:
    """Stop `tidings run` while the public address is empty, as it is in a new `tidings.env`.

    Otherwise the default would apply, and links in messages would lead to the recipient's own machine.
    """
    if _PUBLIC_URL.name in environ and _PUBLIC_URL.is_missing(environ):
        raise MissingVariables(*(one for one in (_PUBLIC_URL, _SENDER) if one.is_missing(environ)))
