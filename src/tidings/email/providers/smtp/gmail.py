"""Gmail's server, which sends for one mailbox: it has a daily limit, and replaces the return path.

Sources: https://support.google.com/mail/answer/22839 and https://support.google.com/a/answer/166852
"""

from typing import Final

_HOSTS: Final = frozenset({"smtp.gmail.com", "smtp.googlemail.com"})
_RELAY: Final = "smtp-relay.gmail.com"
"""The relay of Google Workspace, which has other limits."""
_PERSONAL_DOMAINS: Final = frozenset({"", "gmail.com", "googlemail.com"})
_PERSONAL_PER_DAY: Final = 500
_WORKSPACE_PER_DAY: Final = 2_000


def is_gmail(preset: object, host: object) -> bool:
    """Whether these fields of a provider name Gmail's server."""
    name = str(host).strip().lower()
    return name in _HOSTS or (preset == "gmail" and name != _RELAY)


def find_daily_limit(username: object) -> int:
    """The number of emails that Gmail accepts from this login in a day."""
    domain = str(username or "").partition("@")[2].strip().lower()
    return _PERSONAL_PER_DAY if domain in _PERSONAL_DOMAINS else _WORKSPACE_PER_DAY
