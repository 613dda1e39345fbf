"""Finds the faults of a Redis URL before redis-py does, whose errors may quote a part of the password."""

import re
from typing import Any
from urllib.parse import SplitResult, urlsplit

from redis.asyncio import Connection
from redis.asyncio.connection import parse_url
from redis.exceptions import RedisError

from tidings.kit.formats.logins import BROKEN_LOGIN, find_address_fault, may_have_broken_login
from tidings.kit.formats.pasted_values import find_paste_mistake

_POOL_PARAMETERS = frozenset({"max_connections", "timeout", "sentinel_username", "sentinel_password"})


def find_url_fault(url: str) -> str | None:
    """Why a URL cannot be used, and what to do."""
    scheme = re.split(r"[+:]", url)[0]
    try:
        parts = urlsplit(url)
    except ValueError:
        return find_paste_mistake(url) or find_address_fault(url) or BROKEN_LOGIN
    if parts.netloc.endswith(":") and parts.path.startswith("//"):
        return find_paste_mistake(url)
    if scheme != "unix" and may_have_broken_login(url) and "@" in parts.path + parts.query + parts.fragment:
        return BROKEN_LOGIN
    if fault := find_address_fault(f"{scheme}://{parts.netloc}"):
        return find_paste_mistake(url) or fault
    if parts.scheme == scheme and "," in parts.netloc.rpartition("@")[2]:
        return "it has a comma. Several hosts need redis+sentinel:// or redis+cluster://"
    return _find_parameter_fault(scheme, parts)


def _find_parameter_fault(scheme: str, parts: SplitResult) -> str | None:
    for parameter in parts.query.split("&"):
        name = parameter.partition("=")[0]
        try:
            options: dict[str, Any] = dict(parse_url(f"{scheme}://?{parameter}"))
            if name and name not in _POOL_PARAMETERS:
                options.pop("connection_class", Connection)(**options)
        except TypeError, ValueError, RedisError:
            remedy = "Write none or required, with rediss://" if name == "ssl_cert_reqs" else "Remove it"
            unusable = f"the parameter {name} or its value is not supported. {remedy}"
            if "password=" in parts.query or not parts.hostname:  # the name may be a part of a password
                unusable = "a parameter is not supported. Remove it, or write & in a password as %26"
            return BROKEN_LOGIN if "@" in parts.query and "@" not in parts.netloc else unusable
    return None
