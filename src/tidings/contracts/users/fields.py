"""Fields that several parts of the user service share."""

from typing import Annotated

from msgspec import Meta

MAX_ATTRIBUTES_BYTES = 2 * 1024 * 1024
"""As much as one request can contain, so that a user whom you read can also be replaced."""

OR_NUMBER = Meta(extra={"spelling": "id"})
"""Marks a text that can be the id of a user. In JSON, a whole number then means its digits."""

ExternalId = Annotated[str, Meta(min_length=1, max_length=200, examples=["customer-4711"]), OR_NUMBER]
EitherId = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=255,
        description="The `id` that Tidings gave the user, or your own `external_id`",
    ),
    OR_NUMBER,
]
Name = Annotated[str, Meta(max_length=200, examples=["Ada Lovelace"])]
EmailAddress = Annotated[str, Meta(max_length=254, examples=["ada@example.com"])]
PhoneNumber = Annotated[
    str,
    Meta(
        max_length=50,
        description="A mobile number with its country code. Spaces and hyphens do not matter",
        examples=["+447900900123"],
    ),
]
TimeZone = Annotated[str, Meta(max_length=64, examples=["Europe/Lisbon"])]
