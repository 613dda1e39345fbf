"""The spans of messages that are handled in a list."""

import os
from collections.abc import Sequence

import pytest

from broker.conftest import OpenAnother
from support.collector import collecting_spans
from support.polling import eventually
from tidings.kit.broker.port import Acknowledge, Delivery, Message, Reject, Settle
from tidings.kit.telemetry.logs import current_span
from tidings.kit.telemetry.tracing.export import open_tracing
from tidings.kit.telemetry.tracing.spans import span


async def test_each_message_of_a_list_has_its_own_span(
    open_another: OpenAnother, queue: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Work on one message is recorded in its trace, and shared work is linked to all of them."""
    traces = {"m0": "a" * 32, "m1": "b" * 32}
    sizes: list[int] = []

    async def handle(deliveries: Sequence[Delivery], settle: Settle) -> None:
        with span("shared"):
            sizes.append(len(deliveries))
        for one in deliveries:
            current_span.set(one.span)
            with span(f"work {one.message.id}"):
                settle(one, Reject("why") if one.message.id == "m1" else Acknowledge())

    traced = [Message(name, b"", {"traceparent": f"00-{one}-{'1' * 16}-01"}) for name, one in traces.items()]
    with collecting_spans() as collector:
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.url)
        with open_tracing("example", os.environ):
            async with open_another() as broker:
                await broker.publish(queue, traced, bundled=True)
                await broker.consume_lists(queue, handle, concurrency=2)
                await eventually(lambda: sizes == [2])
    named = {one.name: one for one in collector.spans}
    processes = {
        one.attributes["messaging.message.id"]: one for one in collector.spans if one.kind == "CONSUMER"
    }
    assert {name: one.trace_id for name, one in processes.items()} == traces
    assert [processes[name].attributes["tidings.settlement"] for name in traces] == ["acknowledge", "reject"]
    assert all(named[f"work {name}"].parent_id == one.span_id for name, one in processes.items())
    assert len(named["shared"].links) == 2
