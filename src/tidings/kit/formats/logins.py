"""The login in a server's URL: finds a password that breaks the URL, and keeps it out of messages."""

import re
from urllib.parse import urlsplit

from tidings.kit.formats.pasted_values import find_paste_mistake

BROKEN_LOGIN = (
    "the password or user name in the URL contains one of the characters / @ # ? [ ]. Write them as "
    "%2F %40 %23 %3F %5B %5D"
)
_BROKEN_HOST = "its host or port is not valid, or the URL was cut off"
_PARAMETERS = re.compile(r"[?#]")
_HOST = re.compile(r"(\[[^\]]*\]|[^:\[\]]*)(:\d*)?")


def find_login_fault(url: str) -> str | None:
    """Why the login of a URL cannot be told from its host, and what to do. It quotes nothing of the URL."""
    return BROKEN_LOGIN if may_have_broken_login(url) and not _is_usable(url) else None


def find_address_fault(url: str) -> str | None:
    """Why a URL cannot lead to a server, whatever its login is. It quotes nothing of the URL."""
    if mistake := find_paste_mistake(url.partition("password=")[0].rpartition("@")[2]):
        return mistake
    try:
        for host in re.split(", *", address_without_login(url).partition("/")[0]):
            if urlsplit(f"//{host}").port == 0 or re.search(r"\s|^\.|\.\.", host):
                return _BROKEN_HOST
    except ValueError:  # its text would quote a password that was cut off before the @
        return _BROKEN_HOST
    return None


def may_have_broken_login(url: str) -> bool:
    """Whether the text before the last @ may be a login with special characters, and so has to be hidden."""
    login, at, _ = _after_scheme(url).rpartition("@")
    return bool(at) and any(sign in login for sign in "/?#@[]") and not _has_last_at_in_parameter(url)


def address_without_login(url: str) -> str:
    """The hosts and the path of a URL. It has no part of the password, even if that breaks the URL."""
    rest = _after_scheme(url)
    if may_have_broken_login(url):
        # The last @ ends the login, unless it is part of a password among the parameters.
        login, _, address = rest.rpartition("@")
        rest = "" if "password=" in login else address
    return _PARAMETERS.split(rest)[0].rpartition("@")[2]


def _after_scheme(url: str) -> str:
    return url.partition("://")[2]


def _is_usable(url: str) -> bool:
    """Whether a URL makes sense as it is, for example because its last @ is in the database's name."""
    try:
        parts = urlsplit(url)
    except ValueError:
        return False
    login, _, hosts = parts.netloc.rpartition("@")
    return (
        "@" not in login
        and all(_HOST.fullmatch(host) for host in hosts.split(","))
        and all("=" in parameter for parameter in parts.query.split("&") if parameter)
        # A path after an @ shows that this @ ends the login.
        and not any("/" in part.partition("@")[2] for part in (parts.path, parts.fragment))
    )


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
