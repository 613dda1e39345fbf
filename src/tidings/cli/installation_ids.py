"""Gives a restored snapshot new ids, with the services' own roles."""

import os

from tidings.kit.diagnosis.reports import url_without_login
from tidings.kit.installation.guard import OWNERS
from tidings.kit.installation.store import renew_installation_ids
from tidings.kit.postgres.migrations import CONNECT_TIMEOUT
from tidings.kit.postgres.urls import connected
from tidings.kit.settings import BrokerUrl, Settings, load_settings


class _Urls(Settings, frozen=True, kw_only=True):
    database_url: str | None = None
    broker_url: BrokerUrl | None = None


async def renew_ids_of_snapshot() -> None:
    """Renew the ids in the gateway's database, for each service whose URL is set and leads there.

    A URL that leads elsewhere may still be that of the original installation, which must keep its ids.
    """
    gateway = load_settings(_Urls, "gateway", os.environ)
    urls = [gateway.broker_url, *(load_settings(_Urls, one, os.environ).database_url for one in OWNERS)]
    restored = url_without_login(gateway.database_url or "")
    for url in urls:
        if url and url_without_login(url) == restored:
            async with connected(url, timeout=CONNECT_TIMEOUT) as connection:
                await renew_installation_ids(connection)
