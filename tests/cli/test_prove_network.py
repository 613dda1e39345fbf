"""`tidings prove --network`: its options, its plan and its verdict."""

from uuid import UUID

import msgspec
import pytest
from click.testing import CliRunner

from tidings.contracts.codes import Reason, Status
from tidings.gateway.sending.cancel.examples import CANCELLED as EXAMPLE
from tidings.lab.prove.callers import AcceptedRequest
from tidings.lab.prove.commands import prove
from tidings.lab.prove.network.plan import FaultKind, Link, count_notifications, plan_faults
from tidings.lab.prove.network.verdict import Outage, Promises, judge_network
from tidings.lab.prove.proof import Reconciliation, compare

ID = UUID(int=7)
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


def judge(promises: Promises, state: tuple[Status, Reason | None] | None, copies: int) -> Reconciliation:
    """The findings for one accepted notification. Without a `state`, the API does not know it."""
    recorded = {}
    if state:
        recorded[ID] = msgspec.structs.replace(EXAMPLE, id=ID, status=state[0], reason=state[1], timeline=[])
    arrivals = {str(ID): [1.0] * copies} if copies else {}
    found = compare(1, {"key": AcceptedRequest(ID, 0.0)}, recorded, arrivals, [], promises=promises)
    return msgspec.structs.replace(found, network=judge_network(promises, [ID], recorded, arrivals, []))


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


def test_given_up_notifications_are_listed() -> None:
    """The report names those that did not arrive, although they are not a fault."""
    assert judge(Promises(give_up={ID}), IN_DOUBT, 0).network.given_up == [ID]
    assert judge(Promises(give_up={ID}), IN_DOUBT, 1).network.given_up == []


def test_message_without_a_202_is_a_fault() -> None:
    """If a row is sent and then lost in the failover, the retry creates a duplicate with another id."""
    found = judge_network(Promises(), [], {}, {str(ID): [1.0]}, [])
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
    network = judge_network(Promises(), [], {}, {}, [msgspec.structs.replace(outage, **changes)])
    assert msgspec.structs.replace(compare(0, {}, {}, {}, []), network=network).faults == faults
