"""The parts of a gateway that change states, with their own database."""

from collections.abc import AsyncIterator
from dataclasses import dataclass

import pytest

from support.migrated import create_migrated_database
from support.servers import open_schema, provision
from tidings.gateway.history.results.store import ResultStore
from tidings.gateway.history.statistics.store import OutcomeStore
from tidings.gateway.history.tracking.store import TrackingStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.states import NotificationStates
from tidings.gateway.sending.cancel.store import CancelStore
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.kit.postgres.database import Database


@dataclass(frozen=True)
class Stores:
    """The stores that change states, and those that count them."""

    database: Database
    tracking: TrackingStore
    cancelling: CancelStore
    letters: DeadLetterStore
    outcomes: OutcomeStore
    results: ResultStore


@pytest.fixture(scope="module")
async def stores(postgres_admin_url: str) -> AsyncIterator[Stores]:
    """The stores, as in a gateway."""
    url = await provision(await create_migrated_database(postgres_admin_url), "gateway")
    async with open_schema(url, "gateway") as database:
        states = NotificationStates(
            database, CallbackRecorder(Subscriptions(EndpointStore(database)), lambda: None)
        )
        yield Stores(
            database,
            TrackingStore(states),
            CancelStore(database, states),
            DeadLetterStore(database, states),
            OutcomeStore(database),
            ResultStore(database),
        )
