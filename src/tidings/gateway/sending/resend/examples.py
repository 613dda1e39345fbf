"""Examples in the API description: the content of a notification, and sending it again."""

from uuid import UUID

from tidings.contracts.contents import NotificationContent
from tidings.contracts.email import HeaderField, RenderedEmail
from tidings.contracts.notifications import NewRepeat, Repeated

_ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")

CONTENT = NotificationContent(
    template_id="welcome",
    template_version=3,
    email=RenderedEmail(
        subject="Welcome, Ada",
        html="<p>Hello Ada, good to have you.</p>",
        text="Hello Ada, good to have you.",
    ),
    headers=[
        HeaderField(name="From", value="Example <hello@mail.example.com>"),
        HeaderField(name="To", value="Ada Lovelace <ada@example.com>"),
        HeaderField(name="Subject", value="Welcome, Ada"),
        HeaderField(name="Message-ID", value=f"<{_ID}@mail.example.com>"),
    ],
)
NEW_REPEAT = NewRepeat(reason="She deleted the first one")
REPEATED = Repeated(id=UUID("01990c5e-1f00-7b3c-9d21-4e6a8c0b2f73"), replay_of=_ID)
