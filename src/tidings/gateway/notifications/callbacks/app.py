"""Puts the callbacks of one gateway together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

from tidings.gateway.notifications.callbacks.delivery_store import DeliveryStore
from tidings.gateway.notifications.callbacks.dispatcher import CallbackDispatcher
from tidings.gateway.notifications.callbacks.lease_store import LeaseStore
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy, policy_of
from tidings.gateway.notifications.callbacks.sender import CallbackSender
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.callbacks.wrong_key_store import WrongKeyFinder
from tidings.gateway.settings import GatewaySettings
from tidings.kit.postgres.database import Database
from tidings.kit.security.outbound import open_outbound


@dataclass(frozen=True, slots=True)
class Callbacks:
    """The parts of callbacks that the rest of the gateway uses."""

    recorder: CallbackRecorder
    policy: CallbackPolicy
    endpoints: EndpointStore
    deliveries: DeliveryStore
    sender: CallbackSender
    subscriptions: Subscriptions
    dispatcher: CallbackDispatcher
    wrong_keys: WrongKeyFinder


@asynccontextmanager
async def open_callbacks(settings: GatewaySettings, database: Database) -> AsyncIterator[Callbacks]:
    """Read the subscriptions, and keep the connections to endpoints while the block runs."""
    policy = policy_of(settings)
    endpoints = EndpointStore(database)
    deliveries = DeliveryStore(database)
    subscriptions = Subscriptions(endpoints)
    await subscriptions.refresh()
    # Each endpoint has its own limit. Slow endpoints could use up a shared one.
    async with open_outbound(allow=policy.hosts, connections=0) as outbound:
        sender = CallbackSender(outbound, policy.seconds)
        dispatcher = CallbackDispatcher(LeaseStore(database, policy), sender, policy)
        recorder = CallbackRecorder(subscriptions, dispatcher.wakeup.wake)
        try:
            yield Callbacks(
                recorder,
                policy,
                endpoints,
                deliveries,
                sender,
                subscriptions,
                dispatcher,
                WrongKeyFinder(database),
            )
        finally:
            await dispatcher.close(settings.shutdown_seconds)
