"""The login in a server's URL: finds a password that breaks the URL, and keeps it out of messages."""

import re

_PARAMETERS = re.compile(r"[?#]")
_HOST = re.compile(r"(\[[^\]]*\]|[^:\[\]]*)(:\d*)?")


def find_login_fault(url: str) -> str | None:
    """Why the login of a URL cannot be told from its host, and what to do. It quotes nothing of the URL."""
    login, at, _ = _after_scheme(url).rpartition("@")
    if not at or _has_last_at_in_parameter(url) or not any(sign in login for sign in "/?#@[]"):
        return None
    return (
        "the password or user name in the URL contains one of the characters / @ # ? [ ]. Write them as "
        "%2F %40 %23 %3F %5B %5D"
    )


def address_without_login(url: str) -> str:
    """The hosts and the path of a URL. It has no part of the password, even if that breaks the URL."""
    rest = _after_scheme(url)
    if find_login_fault(url):
        # The last @ ends the login, unless it is part of a password among the parameters.
        rest = "" if "password=" in rest else rest.rpartition("@")[2]
    return _PARAMETERS.split(rest)[0].rpartition("@")[2]


def _after_scheme(url: str) -> str:
    return url.partition("://")[2]


def _has_last_at_in_parameter(url: str) -> bool:
    """Whether the URL is sound up to a parameter that contains the last @, as in `?user=me@example.com`."""
    address, _, query = _after_scheme(url).partition("?")
    authority, _, path = address.partition("/")
    login, _, hosts = authority.rpartition("@")
    parameter, at, _ = query.rpartition("@")
    return (
        bool(at)
        and "=" in parameter.rpartition("&")[2]
        and not any(sign in login for sign in "#@[]")
        and "@" not in path
        and all(_HOST.fullmatch(host) for host in hosts.split(","))
    )
