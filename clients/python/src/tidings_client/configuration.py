"""Which gateway a client talks to, and with which key: as the `tidings` command finds them."""

import os
from math import inf
from pathlib import Path

import msgspec

from tidings_client.errors import Problem, Refused

PATIENCE = 20.0
"""Seconds that outlast a restart of the gateway. Calls share them, so an outage stalls a program once."""


class Target(msgspec.Struct, frozen=True):
    """A gateway and the key to it."""

    url: str
    api_key: str


class _Service(msgspec.Struct):
    url: str


class _Ready(msgspec.Struct):
    """What a running `tidings up` writes down for scripts."""

    services: dict[str, _Service]
    api_key: str


def find_target(url: str | None, api_key: str | None) -> Target:
    """What is given, else what the environment says, else the `tidings up` that runs in this folder.

    Raises:
        Refused: `not_configured`.
    """
    if url and url.strip().startswith("tdg_"):
        raise not_configured("The first argument is the gateway's address. Give the key as `api_key=…`")
    url_source = "`url`" if url else "TIDINGS_URL"
    key_source = "`api_key`" if api_key else "TIDINGS_API_KEY"
    # A missing test key must not select the live key of the environment.
    if api_key is not None and not api_key.strip():
        raise not_configured("`api_key` is empty. To use the environment, leave it out")
    url = (url or os.environ.get("TIDINGS_URL", "")).strip()
    api_key = (api_key or read_secret("TIDINGS_API_KEY") or "").strip()
    if not (url and api_key):
        ready = _read_ready()
        url = url or ready.services["gateway"].url
        api_key = api_key or ready.api_key
    if not url.startswith(("http://", "https://")):
        raise not_configured(f"{url_source} has to begin with https:// or http://")
    if not (api_key.isascii() and api_key.isprintable()):
        raise not_configured(f"{key_source} has characters that no API key has")
    return Target(url.rstrip("/"), api_key)


def read_secret(name: str) -> str | None:
    """The value of a variable, or the content of the file in the variable with `_FILE` after its name.

    Raises:
        Refused: `not_configured`, because the file cannot be read.
    """
    path = os.environ.get(f"{name}_FILE")
    if (value := os.environ.get(name)) or not path:
        return value
    try:
        return Path(path).read_text("utf-8").strip()
    except (OSError, UnicodeDecodeError) as error:
        raise not_configured(f"{name}_FILE cannot be read: {error}") from error


def read_patience() -> float:
    """The number of seconds for which calls are retried while the gateway is not responding.

    Raises:
        Refused: `not_configured`, because TIDINGS_PATIENCE is not a number of seconds.
    """
    given = os.environ.get("TIDINGS_PATIENCE")
    try:
        seconds = float(given) if given else PATIENCE
    except ValueError:
        seconds = -1
    if not 0 <= seconds < inf:
        raise not_configured(f"TIDINGS_PATIENCE is a number of seconds, and not {given!r}")
    return seconds


def not_configured(message: str) -> Refused:
    """The error for what the environment lacks."""
    return Refused(Problem(code="not_configured", detail=message))


def _read_ready() -> _Ready:
    path = Path(os.environ.get("TIDINGS_HOME") or ".tidings") / "ready.json"
    try:
        return msgspec.json.decode(path.read_bytes(), type=_Ready)
    except (OSError, msgspec.DecodeError) as error:
        raise not_configured(
            "Set TIDINGS_URL and TIDINGS_API_KEY to the gateway's address and an API key. If you use "
            "`make up`, paste the `export` line that it prints, or run this program in the same folder"
        ) from error
