"""The trace of a notification, as a tracing product receives it."""

from collections.abc import Iterator, Sequence

from support.collector import Collector, TakenSpan
from support.polling import eventually
from support.stack import Stack

ACCEPTED = "tidings-gateway: POST /v1/notifications"
PUBLISHED = "tidings-gateway: send notifications.direct:email"
HANDLED = "tidings-email: process notifications.direct:email:email.queue"
TRACKED = "tidings-gateway: process notifications.direct:status:status.queue"
ASKED = "tidings-email: ask provider"
CALLER = "00f067aa0ba902b7"


def ways(spans: Sequence[TakenSpan], last: str) -> Iterator[list[str]]:
    """The spans from the caller's down to each one with that name; empty until all of them have arrived."""
    by_id = {span.span_id: span for span in spans}
    for span in spans:
        way = [span]
        while way[0].parent_id in by_id:
            way.insert(0, by_id[way[0].parent_id])
        names = [f"{one.service}: {one.name}" for one in way]
        if names[-1] == last and way[0].parent_id == CALLER:
            yield names


async def accept_in_trace(world: Stack, trace_id: str) -> str:
    """Send a notification from a caller's span, and wait for its end. Returns its id."""
    headers = {"traceparent": f"00-{trace_id}-{CALLER}-01"}
    answer = await world.http.post(f"{world.gateway}/v1/notifications", json=world.request(), headers=headers)
    return str((await world.wait_settled(answer.json()["id"]))["id"])


async def test_notification_is_one_trace(real_world: Stack, collector: Collector) -> None:
    """The request, the provider's response and the status event are all below the caller's span."""
    trace_id = "0af7651916cd43dd8448eb211c80319c"
    notification_id = await accept_in_trace(real_world, trace_id)

    await eventually(lambda: any(ways(collector.of_trace(trace_id), TRACKED)))
    spans = collector.of_trace(trace_id)
    delivered = [ACCEPTED, PUBLISHED, HANDLED]
    assert list(ways(spans, "tidings-gateway: commit")) == [[ACCEPTED, "tidings-gateway: commit"]]
    for step in ("tidings-email: look up", "tidings-email: render", ASKED):
        assert list(ways(spans, step)) == [[*delivered, step]]
    assert [way[:3] for way in ways(spans, TRACKED)] == [delivered]
    (handled,) = (span for span in spans if span.name == HANDLED.partition(": ")[2])
    assert handled.attributes["messaging.message.id"] == notification_id
    assert f"00-{trace_id}-{handled.span_id}-01" in (real_world.home / "logs" / "email.log").read_text()
    values = " ".join(str(value) for span in spans for value in span.attributes.values())
    assert not any(personal in values for personal in ("@", "Ada", "example.com"))


async def test_retry_is_in_the_same_trace(real_world: Stack, collector: Collector) -> None:
    """Each attempt is below the same publish, and a rejected one is marked as an error."""
    await real_world.faults({"provider": "smtp", "smtp_code": 451, "times": 1})
    notification_id = await accept_in_trace(real_world, "4bf92f3577b34da6a3ce929d0e0e4736")

    def attempts() -> list[TakenSpan]:
        found = [
            span for span in collector.spans if span.attributes.get("messaging.message.id") == notification_id
        ]
        return sorted(
            (span for span in found if span.kind == "CONSUMER"),
            key=lambda span: span.attributes["tidings.attempt"],
        )

    await eventually(lambda: len(attempts()) == 2)
    first, second = attempts()
    assert first.parent_id == second.parent_id
    asked = {
        span.parent_id: span for span in collector.of_trace(first.trace_id) if span.name == "ask provider"
    }
    assert (asked[first.span_id].failed, asked[second.span_id].failed) == (True, False)
    assert asked[first.span_id].attributes["error.type"] == "outage"
