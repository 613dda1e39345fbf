"""The routes of the inbox service."""

from tidings.delivery.worker import channel_api
from tidings.inbox.component import MODULE, joined_module
from tidings.inbox.items import api as items
from tidings.inbox.items import back_end_api as back_end
from tidings.inbox.streams import changes
from tidings.inbox.withdrawals import api as withdrawals
from tidings.kit.audit import api as audit
from tidings.kit.http.public_files import public_file

show_module = public_file(f"/inbox/{MODULE}", joined_module())

API = channel_api(
    "inbox",
    [show_module, *changes.routes, *items.routes, *back_end.routes, *withdrawals.routes, *audit.routes],
)
