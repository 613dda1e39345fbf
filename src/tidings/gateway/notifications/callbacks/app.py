"""Puts the callbacks of one gateway together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

from tidings.gateway.notifications.callbacks.delivery_store import DeliveryStore
from tidings.gateway.notifications.callbacks.dispatcher import CallbackDispatcher
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.notifications.callbacks.rules import CallbackPolicy, policy_of
from tidings.gateway.notifications.callbacks.store import EndpointStore
from tidings.gateway.notifications.callbacks.subscriptions import Subscriptions
from tidings.gateway.notifications.callbacks.worker import CONCURRENCY, CallbackConsumer, CallbackSender
from tidings.gateway.settings import GatewaySettings
from tidings.kit.broker.port import Broker
from tidings.kit.database import Database
from tidings.kit.outbound import open_outbound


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
    consumer: CallbackConsumer


@asynccontextmanager
async def open_callbacks(
    settings: GatewaySettings, database: Database, broker: Broker
) -> AsyncIterator[Callbacks]:
    """Read the subscriptions, and keep the connections to endpoints while the block runs."""
    policy = policy_of(settings)
    endpoints, deliveries = EndpointStore(database), DeliveryStore(database, policy)
    subscriptions = Subscriptions(endpoints)
    dispatcher = CallbackDispatcher(deliveries, broker)
    await subscriptions.refresh()
    async with open_outbound(allow=policy.hosts, connections=CONCURRENCY) as outbound:
        sender = CallbackSender(outbound, policy.seconds)
        consumer = CallbackConsumer(deliveries, sender, policy, dispatcher.wakeup.wake)
        recorder = CallbackRecorder(subscriptions, dispatcher.wakeup.wake)
        yield Callbacks(recorder, policy, endpoints, deliveries, sender, subscriptions, dispatcher, consumer)
