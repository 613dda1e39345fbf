"""`tidings prove --network`: its options, its plan and its verdict."""

from datetime import UTC, datetime
from uuid import UUID

import msgspec
import pytest
from aiohttp import test_utils, web
from click.testing import CliRunner

from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.notifications import TimelineEvent
from tidings.gateway.sending.cancel.examples import CANCELLED as EXAMPLE
from tidings.lab.prove.callers import AcceptedRequest, open_client
from tidings.lab.prove.commands import prove
from tidings.lab.prove.kills import Kill
from tidings.lab.prove.network.disruptions import Disruptions
from tidings.lab.prove.network.plan import FaultKind, Link, count_notifications, plan_faults
from tidings.lab.prove.network.verdict import Outage, Promises, judge_network
from tidings.lab.prove.proof import Reconciliation, compare

ID = UUID(int=7)
EMAIL = msgspec.structs.replace(
    EXAMPLE,
    id=ID,
    channel=Channel.EMAIL,
    accepted_at=datetime.fromtimestamp(100, UTC),
    updated_at=datetime.fromtimestamp(110, UTC),
    timeline=[],
)
WORKER_KILLED = Disruptions([Kill("email", 105)])
SENT = (Status.SENT, None)
CANCELLED = (Status.CANCELLED, None)
IN_DOUBT = (Status.FAILED, Reason.OUTCOME_UNKNOWN)
REJECTED = (Status.FAILED, Reason.RECIPIENT_REFUSED)
LOST = "1 never arrived"
LATE = "delivery did not resume within 60 s after 1 of the faults"


@pytest.mark.parametrize(
    "options",
    [
        "--broadcast 10",
        "--digests",
        "--outbox",
        "--kills 3",
        "--channel inbox",
        "--cache sentinel",
        "--database postgresql://",
        "--broker amqp://",
    ],
)
def test_options_that_do_not_fit(options: str) -> None:
    """The command names the option, instead of ignoring it or harming an existing server."""
    result = CliRunner().invoke(prove, ["--network", *options.split()])
    assert result.exit_code == 2
    assert options.split(maxsplit=1)[0] in result.output.partition("Leave out")[2]


def test_seed_repeats_the_plan() -> None:
    """The same seed has the same plan, and another seed has another order."""
    first, again, other = (plan_faults(seed, notifications=500, channels=2) for seed in (1, 1, 2))
    assert first == again
    assert [one.description for one in first] != [one.description for one in other]


def test_every_seed_has_every_fault() -> None:
    """A reset comes first, each link is silenced and reset, and only the last two faults kill."""
    silences = {FaultKind.SILENCE, FaultKind.SILENCE_AND_RESET}
    kills = {FaultKind.KILL_IN_SILENCE, FaultKind.KILL_AND_FLUSH}
    links = {Link.DATABASE, Link.CACHE, Link.BROKER, Link.WORKERS}
    for seed in range(100):
        plan = plan_faults(seed, notifications=1, channels=1)
        assert (plan[0].kind, plan[0].links) == (FaultKind.RESET, Link.ALL)
        assert {one.kind for one in plan[:-2]} | silences == set(FaultKind) - kills
        assert {one.kind for one in plan[-2:]} == kills
        assert {one.links for one in plan if one.kind in silences} >= links
        assert {one.links for one in plan if one.kind is FaultKind.RESET} >= links


@pytest.mark.parametrize(("wanted", "planned"), [(1, 60), (60, 60), (61, 61), (5_000, 5_000)])
def test_probes_count_as_notifications(wanted: int, planned: int) -> None:
    """A run sends the requested number, unless its probes alone are more."""
    assert count_notifications(plan_faults(1, notifications=wanted, channels=2), channels=2) == planned


def judge(
    promises: Promises,
    state: tuple[Status, Reason | None] | None,
    copies: int,
    disruptions: Disruptions = WORKER_KILLED,
) -> Reconciliation:
    """The findings for one accepted notification. Without a `state`, the API does not know it."""
    recorded = {}
    if state:
        recorded[ID] = msgspec.structs.replace(EMAIL, status=state[0], reason=state[1])
    arrivals = {str(ID): [1.0] * copies} if copies else {}
    found = compare(
        1,
        {"key": AcceptedRequest(ID, 0.0)},
        recorded,
        arrivals,
        [],
        promises=promises,
        disruptions=disruptions,
    )
    network = judge_network(promises, [ID], recorded, arrivals, [], disruptions=disruptions)
    return msgspec.structs.replace(found, network=network)


@pytest.mark.parametrize(
    ("promises", "state", "copies", "faults"),
    [
        (Promises(), SENT, 1, []),
        (Promises(), IN_DOUBT, 0, [LOST]),
        (Promises(), CANCELLED, 0, [LOST]),
        (Promises(cancelled={ID}), CANCELLED, 0, []),
        (Promises(cancelled={ID}), CANCELLED, 1, ["1 arrived although cancelled"]),
        (Promises(cancelled={ID}), None, 0, [LOST, "1 never finished"]),
        (Promises(cancelled_late={ID}), SENT, 1, []),
        (Promises(cancelled_late={ID}), SENT, 0, [LOST]),
        (Promises(cancelled_late={ID}), IN_DOUBT, 0, []),
        (Promises(cancelled_late={ID}), CANCELLED, 0, []),
        (Promises(give_up={ID}), IN_DOUBT, 0, []),
        (Promises(give_up={ID}), IN_DOUBT, 1, []),
        (Promises(give_up={ID}), SENT, 0, [LOST]),
        (Promises(give_up={ID}), REJECTED, 0, [LOST]),
        (
            Promises(give_up={ID}),
            SENT,
            2,
            ["1 arrived twice without a known reason", "1 arrived twice in spite of give_up"],
        ),
    ],
)
def test_verdict_on_a_notification(promises, state, copies, faults) -> None:
    """A message may only be absent if its caller chose that, and its state says so."""
    assert judge(promises, state, copies).faults == faults


@pytest.mark.parametrize(
    ("disruptions", "excuses_give_up", "excuses_late_cancel"),
    [
        (Disruptions(), False, False),
        (WORKER_KILLED, True, True),
        (Disruptions([Kill("sms", 105)]), False, False),
        (Disruptions([Kill("email", 99), Kill("email", 111)]), False, False),
        (Disruptions(flushes=[105]), True, True),
        (Disruptions(flushes=[90, 111]), False, False),
        (Disruptions(cache_silences=[(95, 105)]), False, True),
        (Disruptions(cache_silences=[(90, 99)]), False, False),
    ],
)
def test_unknown_outcome_needs_a_cause(disruptions, excuses_give_up, excuses_late_cancel) -> None:
    """An absent message is lost, unless a fault could hide its outcome while it was unfinished."""
    for promises, is_excused in (
        (Promises(give_up={ID}), excuses_give_up),
        (Promises(cancelled_late={ID}), excuses_late_cancel),
    ):
        found = judge(promises, IN_DOUBT, 0, disruptions)
        assert (found.faults, found.network.given_up) == (([], [ID]) if is_excused else ([LOST], []))


@pytest.mark.parametrize(
    ("kills", "arrivals", "is_known"),
    [
        ([], [104, 109], False),
        ([Kill("email", 105)], [104, 109], True),
        ([Kill("email", 105)], [105.1, 109], True),
        ([Kill("email", 105)], [104, 108, 109], False),
        ([Kill("sms", 105)], [104, 109], False),
        ([Kill("email", 90), Kill("email", 110)], [104, 109], False),
    ],
)
def test_duplicate_needs_a_kill(kills, arrivals, is_known) -> None:
    """The reason in a timeline only counts if the test has killed that worker between the copies."""
    step = TimelineEvent(
        status=Status.SENT, at=EMAIL.updated_at, detail="an earlier worker died while sending"
    )
    recorded = {ID: msgspec.structs.replace(EMAIL, timeline=[step])}
    found = compare(1, {}, recorded, {str(ID): arrivals}, kills, disruptions=Disruptions(kills))
    assert found.unexplained == (not is_known)


async def test_status_500_is_a_fault() -> None:
    """Callers retry a 500 like a 503, but only the 500 fails the proof."""
    statuses = [503, 500, 200]

    async def respond(_request: web.BaseRequest) -> web.Response:
        status = statuses.pop(0)
        problem = {"title": "", "status": status, "code": "", "detail": "", "correlation_id": "abc"}
        return web.json_response(problem, status=status)

    async with (
        test_utils.RawTestServer(respond) as gateway,
        open_client(str(gateway.make_url("")), "key") as client,
    ):
        assert (await client.post("/v1/notifications", {})).repeats == 2
    found = judge_network(
        Promises(), [], {}, {}, [], disruptions=Disruptions(), server_errors=client.server_errors
    )
    assert found.server_errors == ["POST /v1/notifications, correlation id abc"]
    assert found.faults["{} of the responses had the status 500"] == 1


def test_given_up_notifications_are_listed() -> None:
    """The report names those that did not arrive, although they are not a fault."""
    assert judge(Promises(give_up={ID}), IN_DOUBT, 0).network.given_up == [ID]
    assert judge(Promises(give_up={ID}), IN_DOUBT, 1).network.given_up == []


def test_message_without_a_202_is_a_fault() -> None:
    """If a row is sent and then lost in the failover, the retry creates a duplicate with another id."""
    found = judge_network(Promises(), [], {}, {str(ID): [1.0]}, [], disruptions=Disruptions())
    assert found.faults["{} arrived without a 202"] == 1


@pytest.mark.parametrize(
    ("changes", "faults"),
    [
        ({}, []),
        ({"resumed_after": 60.1}, [LATE]),
        ({"resumed_after": None}, [LATE]),
        ({"finished_after": None}, ["notifications were stuck after 1 of the faults"]),
        ({"missed_step": "no cancel"}, ["1 of the faults missed a step"]),
    ],
)
def test_verdict_on_a_recovery(changes, faults) -> None:
    """Delivery must resume within a minute, and a fault that tested nothing proves nothing."""
    outage = Outage(what="reset", at=0, seconds=0, resumed_after=60, finished_after=70)
    network = judge_network(
        Promises(), [], {}, {}, [msgspec.structs.replace(outage, **changes)], disruptions=Disruptions()
    )
    assert msgspec.structs.replace(compare(0, {}, {}, {}, []), network=network).faults == faults
