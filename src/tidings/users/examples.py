"""The people and devices that the OpenAPI description shows."""

from datetime import UTC, datetime
from uuid import UUID

import msgspec

from tidings.contracts import users
from tidings.contracts.senders import Sender
from tidings.users.addresses import FIELDS

_ID = UUID("01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a")
_AT = datetime(2026, 11, 20, 9, 30, tzinfo=UTC)

NEW_ADA = users.NewUser(
    external_id="customer-4711",
    name="Ada Lovelace",
    email="ada@example.com",
    phone="+447900900123",
    locale="pt-BR",
    time_zone="Europe/Lisbon",
    attributes={"plan": "gold"},
)
ADA_BY_PATH = msgspec.structs.replace(NEW_ADA, external_id=None)
MOVED = users.UserPatch(time_zone="America/Sao_Paulo", attributes={"plan": "silver"})
NEW_DEVICE = users.NewPushToken(provider="fcm", token="fGx3:APA91bExampleKey", platform="android")  # noqa: S106 - no secret
DEVICE = users.PushToken(
    id=UUID("01990c3e-6a10-7b21-9c44-02f6b1a3c5d7"),
    provider="fcm",
    token="fGx3:APA91bExampleKey",  # noqa: S106 - the same
    platform="android",
    created_at=_AT,
    last_seen=_AT,
)
NEW_DESTINATION = users.NewDestination(
    provider="slack", address="https://hooks.slack.com/services/T0000/B0000/XXXXXXXX", name="#orders"
)
DESTINATION = users.Destination(
    id=UUID("01990c3e-6a10-7b21-9c44-02f6b1a3c5d8"),
    provider="slack",
    name=NEW_DESTINATION.name,
    shown="hooks.slack.com/…XXXX",
    created_at=_AT,
)
ADDED_DESTINATION = users.AddedDestination(**msgspec.structs.asdict(DESTINATION))
ADA = users.User(
    id=_ID,
    **{name: getattr(NEW_ADA, name) for name in FIELDS},
    preferences=users.Preferences(),
    tokens=[DEVICE],
    created_at=_AT,
    updated_at=_AT,
)
PEOPLE = users.Users(users=[ADA])
EVERYTHING = users.UserExport(user=ADA, exported_at=_AT)
CONTACT = users.Contact(
    user_id=_ID,
    email=ADA.email,
    phone=ADA.phone,
    name=ADA.name,
    locale=ADA.locale,
    preferences=users.Preferences(),
    tokens=[DEVICE],
)
QUERY = users.ContactQuery(user_ids=[str(_ID)])
CONTACTS = users.Contacts(
    contacts={str(_ID): CONTACT},
    categories={"marketing": users.Category(id="marketing", name="News and offers", sender="shop")},
    senders={"shop": Sender(id="shop", address="hello@shop.example", name="Shop")},
)
NDJSON = """{"external_id": "customer-4712", "name": "Grace Hopper", "email": "grace@example.com"}
{"external_id": "customer-4713", "time_zone": "Mars/Olympus"}
"""
CSV = """external_id,email,attributes.plan
customer-4712,grace@example.com,gold
"""
CSV_OUTLINE = users.ImportOutline(
    columns=[
        users.OutlinedColumn(name="external_id", examples=["customer-4712"]),
        users.OutlinedColumn(name="email", examples=["grace@example.com"]),
        users.OutlinedColumn(name="attributes.plan", examples=["gold"]),
    ]
)
SUPPRESSED_NDJSON = """{"email": "bob@example.com", "reason": "hard_bounce"}
{"email": "eve@example.com", "reason": "unsubscribe", "source": "newsletter of 2025"}
"""
SUPPRESSED_CSV = """email,reason
bob@example.com,hard_bounce
eve@example.com,unsubscribe
"""
IMPORT_RESPONSE = users.ImportEvent(summary=users.ImportSummary(lines=2, created=1, failed=1))
