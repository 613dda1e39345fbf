"""All metrics in the alerts and the dashboard exist."""

import re
from pathlib import Path

import pytest
from prometheus_client.parser import text_string_to_metric_families

from support.stack import Stack
from tidings.outbox.diagnosis import OLDEST_DUE, USABLE
from tidings.outbox.worker import ACCEPTED, REJECTED

FILES = Path(__file__).parents[2] / "deploy/chart/files"
NAME = re.compile(r"\b(?:tidings|process)_\w+\b")
PARTS = ("_bucket", "_count", "_sum")


@pytest.mark.up
async def test_watched_metrics_exist(stack: Stack) -> None:
    """A running service exports each metric in a query of an alert or a panel."""
    await stack.wait_settled(await stack.accept())
    known = {gauge.describe()[0].name for gauge in (OLDEST_DUE, USABLE)}  # this system has no outbox
    known |= {f"{counter.describe()[0].name}_total" for counter in (ACCEPTED, REJECTED)}
    for entry in [*stack.ready["services"].values(), stack.ready["intake"]]:
        text = (await stack.http.get(f"{entry['url']}/metrics")).text
        for family in text_string_to_metric_families(text):
            known |= {family.name, f"{family.name}_total"} if family.type == "counter" else {family.name}
            known |= {family.name + part for part in PARTS} if family.type == "histogram" else set()
    asked = {name for file in FILES.glob("*.[jy]*") for name in NAME.findall(file.read_text())}
    assert len(asked) > 20
    assert asked - known == set()
