"""The database roles of a home folder. The server may contain roles of other installations too."""

from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit, urlunsplit

from tidings.cli.errors import CannotContinue
from tidings.cli.home import HomeState
from tidings.cli.ports import STORING
from tidings.kit.formats.logins import address_without_login, find_login_fault

_LOGIN = frozenset({"user", "password", "passfile", "sslcert", "sslkey", "sslpassword"})
"""Parameters of a URL that contain a login."""

OWNERS = (*STORING, "broker")
"""The schemas of the database, each with its own role. The broker's adapter creates the broker's schema."""


def role_name(owner: str, installation: str) -> str:
    """The role with which the services of a home folder use the schema `owner`."""
    return f"tidings_{owner}_{installation}"


def role_url(admin_url: str, owner: str, state: HomeState) -> str:
    """The URL of the same database as `admin_url`, with the role for the schema `owner`."""
    return with_login(admin_url, role_name(owner, state.installation), state.role_password(owner))


def with_login(url: str, role: str, password: str) -> str:
    """The URL with another login. Nothing of the original login remains."""
    parts = urlsplit(url)
    _, _, address = parts.netloc.rpartition("@")
    query = [(name, value) for name, value in parse_qsl(parts.query) if name not in _LOGIN]
    login = f"{quote(role, safe='')}:{quote(password, safe='')}"
    return urlunsplit(parts._replace(netloc=f"{login}@{address}", query=urlencode(query, safe="/")))


def without_login(url: str) -> str:
    """The URL without its login, for messages, which must not show passwords."""
    scheme, separator, _ = url.partition("://")
    return f"{scheme}://{address_without_login(url)}" if separator else "(not a URL)"


def is_postgres(url: str) -> bool:
    """Whether a URL leads to PostgreSQL, and not to RabbitMQ, for example."""
    return url.startswith(("postgres://", "postgresql://"))


def check_login(url: str, source: str) -> None:
    """Reject a URL that its password breaks. `source` is the option or the file that it came from."""
    if fault := find_login_fault(url):
        raise CannotContinue(f"{source} cannot be used: {fault}.")


def check_database_url(url: str, source: str) -> None:
    """Reject an administrator's URL that its password breaks, or that names no database."""
    check_login(url, source)
    try:
        parts = urlsplit(url)
    except ValueError:
        parts = urlsplit("")
    if parts.scheme not in {"postgres", "postgresql"} or not database_name(url):
        raise CannotContinue(
            f"{source} names no database of PostgreSQL. It looks like postgresql://postgres@db/tidings"
        )


def database_name(url: str) -> str:
    """The name of the database in a URL."""
    return unquote(urlsplit(url).path.lstrip("/"))


def address_of(url: str) -> tuple[str, str, tuple[str, ...]]:
    """The servers and the database of a URL, to compare it with others."""
    parts = urlsplit(url)
    hosts = (value for name, value in sorted(parse_qsl(parts.query)) if name in {"host", "port", "dbname"})
    return parts.netloc.rpartition("@")[2], parts.path, tuple(hosts)
