"""The routes of the inbox service."""

from importlib.resources import files

from tidings.delivery.worker import channel_api
from tidings.inbox.items import api as items
from tidings.inbox.items import back_end_api as back_end
from tidings.inbox.streams import changes
from tidings.kit.audit import api as audit
from tidings.kit.http.public_files import public_file

MODULE = "tidings-inbox.js"
"""The component for web pages, which is also an npm package (`clients/inbox`). It needs no credential."""

show_module = public_file(f"/inbox/{MODULE}", files(__package__).joinpath("component", MODULE).read_bytes())

API = channel_api("inbox", [show_module, *changes.routes, *items.routes, *back_end.routes, *audit.routes])
