"""Delays of the event loop."""

import time

from prometheus_client import REGISTRY
from structlog.testing import capture_logs

from support.polling import eventually
from tidings.kit.telemetry.logs import set_log_ids
from tidings.kit.telemetry.loop_delay import watching_loop

SECONDS = 0.6


def hold_up() -> None:
    time.sleep(SECONDS)


def seconds_late() -> float:
    return REGISTRY.get_sample_value("tidings_event_loop_delay_seconds_sum") or 0


async def test_log_names_function_that_blocks_the_loop() -> None:
    """The delay is measured, and the log names the slow function and its request."""
    before = seconds_late()
    with capture_logs() as logs, watching_loop():
        set_log_ids({"correlation_id": "order-17"})
        hold_up()
        set_log_ids({})
        await eventually(lambda: any("hold_up" in str(line.get("during")) for line in logs))
    held_up = next(line for line in logs if "hold_up" in str(line.get("during")))
    assert (held_up["event"], held_up["correlation_id"]) == ("event_loop_held_up", "order-17")
    assert seconds_late() - before > SECONDS / 2
