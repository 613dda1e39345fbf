"""Replies to text messages that are kept for a person to read."""

from datetime import datetime
from enum import StrEnum
from typing import Annotated, Final
from uuid import UUID

from msgspec import UNSET, Meta, UnsetType

from tidings.contracts.base import Incoming, Outgoing

REPLY_CHARACTERS: Final = 2_000
NUMBER_CHARACTERS: Final = 100
MAX_MEDIA: Final = 20

Number = Annotated[str, Meta(max_length=NUMBER_CHARACTERS)]
MediaUrl = Annotated[str, Meta(max_length=REPLY_CHARACTERS)]


class ReplyKeyword(StrEnum):
    """The meaning that Tidings gave a reply: `stop` suppresses the number, and `start` ends that."""

    START = "start"
    STOP = "stop"


class NewReply(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A text message from a phone. `event_id` is unique at its provider, so a repetition is dropped."""

    event_id: str
    at: datetime
    provider: str
    phone: Number
    to: Number | None = None
    text: Annotated[str, Meta(max_length=REPLY_CHARACTERS)]
    media: Annotated[list[MediaUrl], Meta(max_length=MAX_MEDIA)] = []
    treated_as: ReplyKeyword | None = None
    advertising_sender: str | None = None


class Reply(Outgoing, frozen=True, kw_only=True):
    """A text message from a phone that is not just STOP or START, or whose number is not valid.

    `phone` is the sender, as the provider wrote it if it is not a valid number. `to` is your number, if the
    provider names it. `user_id` is the user who had the phone at that time, unless several had it or it
    was unconfirmed.
    """

    id: UUID
    phone: str
    to: str | None = None
    text: str
    provider: str
    user_id: UUID | None = None
    received_at: datetime
    media: list[str] | UnsetType = UNSET
    treated_as: ReplyKeyword | UnsetType = UNSET
    advertising_sender: str | UnsetType = UNSET
    suppression_id: UUID | UnsetType = UNSET


class Replies(Outgoing, frozen=True, kw_only=True):
    """A page of replies, newest first. `next_cursor` leads to the next page, if there is one."""

    replies: list[Reply]
    next_cursor: str | None = None
