"""Which `TIDINGS_…` variables exist, for files that set some."""

import re
import typing

import msgspec

from tidings.chat.settings import ChatSettings
from tidings.console.settings import ConsoleSettings
from tidings.email.settings import EmailSettings
from tidings.gateway.settings import GatewaySettings
from tidings.inbox.settings import InboxSettings
from tidings.intake.settings import IntakeSettings
from tidings.outbox.settings import OutboxSettings
from tidings.push.settings import PushSettings
from tidings.sms.settings import SmsSettings
from tidings.templates.settings import TemplatesSettings
from tidings.users.settings import UsersSettings

SERVICES = {
    "gateway": GatewaySettings,
    "users": UsersSettings,
    "templates": TemplatesSettings,
    "email": EmailSettings,
    "push": PushSettings,
    "console": ConsoleSettings,
    "intake": IntakeSettings,
    "inbox": InboxSettings,
    "sms": SmsSettings,
    "chat": ChatSettings,
    "outbox": OutboxSettings,
}
WITHOUT_SECRET = {"console", "intake", "outbox"}
"""The services that only use the public API."""
OF_THE_INSTALLATION = {"TIDINGS_SECRETS_FOLDER", "TIDINGS_OPTIONAL_SERVICES", "TIDINGS_SERVICES_HOST"}
"""The variables that belong to no single service."""
_UNMARKED_SECRETS = {
    *("broker_url", "cache_url", "database_url", "database_direct_url"),
    *("service_secret", "api_key", "bootstrap_api_key", "bootstrap_test_api_key", "vapid_private_key"),
}
"""Settings that are secret without the mark `SECRET`, because quotes around their values are removed."""


def variables_in(text):
    """Every variable that a text names."""
    return set(re.findall(r"\bTIDINGS_[A-Z0-9_]*[A-Z0-9]\b", text))


def known_variables():
    """Every variable that a service reads, those with the name of a file included."""
    plain = {
        f"TIDINGS_{prefix}{field.name}".upper()
        for service, kind in SERVICES.items()
        for field in msgspec.structs.fields(kind)
        for prefix in ("", f"{service}_")
    }
    return plain | {f"{name}_FILE" for name in plain} | OF_THE_INSTALLATION


def secret_variables():
    """Every variable whose value is a secret, or a URL that may contain a password."""
    return {
        f"TIDINGS_{prefix}{field}".upper()
        for service, kind in SERVICES.items()
        for field, hint in typing.get_type_hints(kind, include_extras=True).items()
        if "'secret': True" in repr(hint) or field in _UNMARKED_SECRETS
        for prefix in ("", f"{service}_")
    }
