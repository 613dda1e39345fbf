"""The SQL functions for addresses agree with the definitions of the channels."""

from uuid import uuid4

import pytest

from tidings.contracts.channels import CHANNELS, SINGLE_FIELDS, SINGLE_KINDS
from users.conftest import fresh_phone

ADDRESSES = {"email": lambda: f"Ada.{uuid4().hex}@example.com", "phone": fresh_phone}
"""Generates an unused address of each kind."""


@pytest.mark.parametrize("channel", CHANNELS)
async def test_kind_of_address_of_a_channel(connection, channel):
    """`address_kind_of` knows each channel that sends to a single address, so its opt-outs stay there."""
    kind = CHANNELS[channel].single_kind
    assert await connection.fetchval("select address_kind_of($1)", channel) == (kind and kind.name)


@pytest.mark.parametrize("kind", SINGLE_KINDS, ids=SINGLE_FIELDS)
async def test_functions_know_each_kind_of_address(connection, add_user, kind):
    """A user's address is listed with its compared form, is a subject of opt-outs, and leads to the user."""
    address = ADDRESSES[kind.name]()
    user_id = await add_user(**{kind.name: address})
    columns = ", ".join([*SINGLE_FIELDS, "confirmations"])
    statement = f"""
        select key, found.id::text
        from users, addresses_of({columns}) as own, users_at(own.kind, own.address) as found,
            subjects_of(users.id, {columns}, array['key'::bytea]) as subjects
        where users.id = $1 and own.kind = $2 and subject = address_digest(own.address, 'key')
    """  # noqa: S608 - our text
    rows = await connection.fetch(statement, user_id, kind.name)
    assert [tuple(row) for row in rows] == [(kind.key(address), user_id)]
