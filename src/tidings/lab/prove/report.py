"""The report of a run: the findings, the figures, and the verdict in words."""

import os
import platform
from datetime import datetime

import click
import msgspec

from tidings.cli.output import out, table
from tidings.lab.prove.network.verdict import NetworkFindings, Outage
from tidings.lab.prove.proof import Reconciliation


class Downtime(msgspec.Struct, frozen=True, kw_only=True):
    """An outage of a component that was killed, or of a receiving server that failed.

    `at` is in seconds since the start of the run, like all times here.
    """

    what: str
    at: float
    seconds: float | None


class Report(msgspec.Struct, frozen=True, kw_only=True):
    """The report of a run. `accepted_per_second` and `arrived_per_second` start with its first second."""

    proven: bool
    verdict: str
    summary: str
    command: str
    started_at: datetime
    seconds: float
    broker: str
    channels: list[str]
    machine: str
    seed: int
    findings: Reconciliation
    kills: list[Downtime]
    troubles: list[Downtime]
    accepted_per_second: list[int]
    arrived_per_second: list[int]


def verdict_on(findings: Reconciliation) -> str:
    """The verdict, in one sentence."""
    return f"Not proven: {', '.join(findings.faults)}." if findings.faults else "Nothing was lost."


def summary_of(findings: Reconciliation, kills: int) -> str:
    """The main figures, in words."""
    twice = len(findings.duplicates)
    again = f"{twice:,} arrived twice" if twice else "none arrived twice"
    if twice and not findings.unexplained:
        again += ", for a known reason" if twice == 1 else ", each for a known reason"
    if found := findings.digests:
        return (
            f"{found.events:,} events became {findings.accepted:,} notifications. In spite of {kills:,} "
            f"kills, {found.digested:,} arrived in {found.digests:,} digests and {found.alone:,} alone. "
            f"Of these messages, {again}."
        )
    if network := findings.network:
        return (
            f"{findings.accepted:,} notifications were accepted, {network.cancelled:,} cancelled, and "
            f"{len(network.given_up):,} given up after an unknown outcome. In spite of "
            f"{len(network.outages):,} network faults, {findings.arrived:,} arrived; {again}."
        )
    if orders := findings.orders:
        return (
            f"Of {findings.requested:,} orders, {orders.kept:,} were committed and kept, "
            f"{orders.rolled_back:,} rolled back, {orders.cancelled:,} deleted in time and "
            f"{orders.deleted_late:,} deleted too late. In spite of {kills:,} kills, {findings.arrived:,} "
            f"messages arrived; {again}."
        )
    return (
        f"{findings.accepted:,} notifications were accepted and {findings.arrived:,} arrived, in spite of "
        f"{kills:,} kills; {again}."
    )


def machine() -> str:
    """The hardware and system, which the figures depend on."""
    return f"{os.process_cpu_count()} cores, {platform.machine()}, {platform.system()} {platform.release()}"


def downtime(what: str, at: float, seconds: float | None) -> Downtime:
    """A kill or a fault, in seconds since the start of the run."""
    return Downtime(what=what, at=round(at, 2), seconds=None if seconds is None else round(seconds, 2))


def by_second(moments: list[float], started: float, seconds: float) -> list[int]:
    """The number of events in each second."""
    counts = [0] * (int(seconds) + 1)
    for moment in moments:
        place = int(moment - started)
        if 0 <= place < len(counts):
            counts[place] += 1
    return counts


def show_report(report: Report) -> None:
    """Print the verdict and the figures."""
    found = report.findings
    out("")
    click.secho(report.verdict, fg="green" if report.proven else "red", bold=True)
    out(report.summary)
    out("")
    boxes = found.mailboxes
    digests = found.digests
    orders = found.orders
    states = ", ".join(f"{count:,} {status}" for status, count in found.states.items())
    accepted, last_row = _rows_of_the_run(found)
    missing = "accepted, but did not arrive"
    if found.network:
        missing += ", apart from those cancelled or given up"
    table(
        [
            ("  accepted", f"{found.accepted:,} of {found.requested:,}", accepted),
            ("  finished", f"{found.settled:,}", f"have a final state in the API: {states}"),
            (
                "  arrived",
                f"{found.arrived:,}",
                f"counted at the receiving end: {', '.join(report.channels)}",
            ),
            ("  missing", f"{len(found.missing):,}", missing),
            (
                "  twice",
                f"{len(found.duplicates):,}",
                f"{found.unexplained:,} of them without a known reason",
            ),
            last_row,
            *(_list_network_rows(found.network) if found.network else []),
        ]
    )
    for title, lines in (
        ("Missing", [(str(one.id), one.status or "unknown to the API") for one in found.missing]),
        ("Never finished", [(str(one.id), one.status or "") for one in found.unsettled]),
        (
            "Arrived twice",
            [(str(one.id), one.why or "no known reason") for one in found.duplicates],
        ),
        ("Users without a notification", [(user, "") for user in boxes.left_out] if boxes else []),
        (
            "Unexpected messages",
            [(one.id, f"in {one.mailbox}: {one.reason}") for one in boxes.strays] if boxes else [],
        ),
        (
            "Wrong events and digests",
            [(one.what, f"in {one.mailbox}: {one.fault}") for one in digests.wrong] if digests else [],
        ),
        ("Wrong orders", [(one.mailbox, one.fault) for one in orders.wrong] if orders else []),
        ("Messages that should not have arrived", found.network.wrong_messages if found.network else []),
        (
            "Responses with the status 500",
            [(one, "") for one in found.network.server_errors] if found.network else [],
        ),
    ):
        if lines:
            out(f"\n{title}:")
            table([(f"  {one}", detail) for one, detail in lines[:MAX_LINES]])
            if len(lines) > MAX_LINES:
                out(f"  and {len(lines) - MAX_LINES:,} more, in --json and --page")
    if found.network:
        _show_outages(found.network.outages)
    if found.recoveries:
        out("\nSeconds until a component worked again after a kill:")
        table(
            [
                ("  component", "kills", "median", "longest"),
                *(
                    (f"  {one.component}", str(one.kills), f"{one.median:.1f}", f"{one.longest:.1f}")
                    for one in found.recoveries
                ),
            ]
        )
    out(f"\nBroker: {report.broker}. {report.seconds:.0f} s on {report.machine}.")
    out(f"To repeat this run: {report.command}")


def _list_network_rows(network: NetworkFindings) -> list[tuple[str, str, str]]:
    return [
        (
            "  cancelled",
            f"{network.cancelled:,}",
            f"by their callers. {len(network.cancelled_arrived):,} arrived in spite of a 200",
        ),
        (
            "  at most once",
            f"{network.give_up:,}",
            f"have give_up, so they must not arrive twice. {len(network.give_up_twice):,} did",
        ),
        (
            "  given up",
            f"{len(network.given_up):,}",
            "did not arrive: a fault hid the outcome, and the caller allowed no retry",
        ),
        (
            "  unconfirmed",
            f"{network.unconfirmed:,}",
            "requests were only on the old primary at the failover, and needed a retry",
        ),
        ("  status 500", f"{len(network.server_errors):,}", "responses to sends and cancels"),
    ]


def _show_outages(outages: list[Outage]) -> None:
    out("\nSeconds that each fault lasted, and from its end until delivery resumed and all had finished:")
    rows = [
        (f"  {one.what}", *map(format_seconds, (one.seconds, one.resumed_after, one.finished_after)))
        for one in outages
    ]
    table([("  fault", "lasted", "resumed", "finished"), *rows])
    for one in outages:
        if one.missed_step:
            out(f'The fault "{one.what}" missed a step: {one.missed_step}.')


def format_seconds(seconds: float | None) -> str:
    """The length of a wait, which is None if the wait was in vain."""
    return "too late" if seconds is None else f"{seconds:.1f}"


def _rows_of_the_run(found: Reconciliation) -> tuple[str, tuple[str, str, str]]:
    """The meaning of "accepted" in this kind of run, and the last row of its table."""
    if boxes := found.mailboxes:
        return "users of the broadcast have a notification", (
            "  mailboxes",
            f"{boxes.reached:,} of {boxes.expected:,}",
            f"got their user's message. {len(boxes.strays):,} other messages arrived",
        )
    if orders := found.orders:
        return "orders have a notification", (
            "  wrong",
            f"{len(orders.wrong):,}",
            "orders whose rows, notifications and messages do not agree",
        )
    return "notifications for the followers" if found.digests else "callers got a 202 and an id", (
        "  repeated",
        f"{found.repeated:,}",
        f"requests without a response. {found.taken_before:,} had been accepted before",
    )


MAX_LINES = 20
