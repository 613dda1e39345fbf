"""The routes of the inbox service."""

from tidings.delivery.worker import channel_api
from tidings.inbox.browser import browser_routes
from tidings.inbox.items import api as items
from tidings.inbox.items import back_end_api as back_end
from tidings.inbox.streams import changes
from tidings.kit.audit import api as audit

API = channel_api(
    "inbox", [*browser_routes(), *changes.routes, *items.routes, *back_end.routes, *audit.routes]
)
