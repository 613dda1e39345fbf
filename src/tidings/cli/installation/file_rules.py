"""Decides which files of the secrets folder a service gets."""

from tidings.cli.ports import ALL, TOGETHER
from tidings.kit.secrets_folder import plain_name

_OUTSIDERS = frozenset({"console", "intake", "outbox"})
"""The services that only use the public API, and so need none of the shared secrets."""
_FOR_EVERYONE = frozenset({"metrics_token", "email_sender", *(f"{service}_url" for service in TOGETHER)})
"""Settings that any service may read, although most begin with the name of one."""


def owner_of(file_name: str) -> str | None:
    """The service whose name a file begins with; None if the file is shared."""
    name = plain_name(file_name)
    first = name.partition("_")[0].partition(".")[0]
    return first if first in TOGETHER and name not in _FOR_EVERYONE else None


def is_for(service: str, file_name: str, content: bytes) -> bool:
    """Whether a service, or `all`, gets this file."""
    if service == ALL:
        return True
    if owner := owner_of(file_name):
        return owner == service
    return service not in _OUTSIDERS or plain_name(file_name) in _FOR_EVERYONE or _is_certificate(content)


def _is_certificate(content: bytes) -> bool:
    is_pem = b"-----BEGIN CERTIFICATE-----" in content and content.rstrip().endswith(b"CERTIFICATE-----")
    return is_pem and b"PRIVATE KEY" not in content
