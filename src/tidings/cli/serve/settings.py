"""The settings that `tidings serve` checks before it changes anything."""

from typing import Annotated

from tidings.gateway.settings import FirstApiKey
from tidings.kit.settings import URL, CacheUrl, StorageSettings, about

_HOST = r"(?!https?[:/])[^\x00-,/:-@\[-^`{-~]+|\[[0-9A-Fa-f:.]+\]"
"""A name without ASCII punctuation other than . - and _, or an IPv6 address."""
_PUBLIC_URL = rf"^https?://(?!.*://)([^\s/@]+@)?({_HOST})(:\d+)?(/[^\s?#]*)?$"


class ServeSettings(StorageSettings, frozen=True, kw_only=True):
    """Most services read these too, and each of them would repeat an error."""

    cache_url: CacheUrl
    public_url: Annotated[
        str,
        about("the public address of Tidings", "https://notify.example.com", pattern=_PUBLIC_URL, extra=URL),
    ]
    bootstrap_api_key: FirstApiKey | None = None
