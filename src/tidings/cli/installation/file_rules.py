"""Decides which files of the secrets folder a service gets."""

import re
from pathlib import PurePath

from tidings.cli.ports import ALL, TOGETHER
from tidings.kit.secrets_folder import SecretFiles, plain_name, read_content

_OUTSIDERS = frozenset({"console", "intake", "outbox"})
"""The services that only use the public API, and so need none of the shared secrets."""
_FOR_EVERYONE = frozenset(
    {"metrics_token", "email_sender", "email_attachment_hosts", *(f"{service}_url" for service in TOGETHER)}
)
"""Settings that any service may read, although most begin with the name of one."""
_FOR_NO_SERVICE = frozenset({"admin_database_url", "old_database_url"})
"""An administrator's logins, with which a service could read the data of all others."""
_REFERENCE = re.compile(r"""\$\{([\w.-]+)\}|_file *= *["']([\w./-]+)""")
"""A file in a providers file: `${NAME}`, or a path."""


def owner_of(file_name: str) -> str | None:
    """The service whose name a file begins with; None if the file is shared."""
    name = plain_name(file_name)
    first = name.partition("_")[0].partition(".")[0]
    return first if first in TOGETHER and name not in _FOR_EVERYONE else None


def files_for(service: str, folder: SecretFiles) -> dict[str, bytes]:
    """The files that a service, or `all`, gets, with their content.

    Raises:
        UnreadableFile: one of them cannot be read.
    """
    named = _named_by_providers(service, folder)
    files = {}
    for path in folder.paths:
        name, owner = plain_name(path.name), owner_of(path.name)
        if name in _FOR_NO_SERVICE:
            continue
        is_own = service in {ALL, owner} or name in named
        content = read_content(path) if is_own or owner is None else None
        if content and (
            is_own or service not in _OUTSIDERS or name in _FOR_EVERYONE or _is_certificate(content)
        ):
            files[path.name] = content
    return files


def _named_by_providers(service: str, folder: SecretFiles) -> set[str]:
    """The files that a service's providers need. That of `${GATEWAY_TOKEN}` only looks like the gateway's."""
    path = folder.find(f"{service}_providers")
    lines = ((path and read_content(path)) or b"").decode(errors="replace").splitlines()
    references = (
        one for line in lines if not line.lstrip().startswith("#") for one in _REFERENCE.findall(line)
    )
    return {plain_name(variable or PurePath(file).name) for variable, file in references}


def _is_certificate(content: bytes) -> bool:
    is_pem = b"-----BEGIN CERTIFICATE-----" in content and content.rstrip().endswith(b"CERTIFICATE-----")
    return is_pem and b"PRIVATE KEY" not in content
