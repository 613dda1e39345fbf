"""`tidings prove`: starts an installation, sends, kills, waits until everything is finished, and compares."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from time import time
from typing import Any
from uuid import UUID

import msgspec
import structlog
from rich.console import Console

from tidings.cli.errors import CannotContinue
from tidings.cli.up.stopping import first_of
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel
from tidings.contracts.notifications import Notification
from tidings.contracts.users import User
from tidings.kit.concurrency.background import background
from tidings.lab.prove.application import Application
from tidings.lab.prove.broadcast import BroadcastSender
from tidings.lab.prove.callers import AcceptedRequest, Callers, open_client
from tidings.lab.prove.channels import GIVE_UP_TEMPLATE, NEWS_TEMPLATE, USUAL_CHANNELS, fields_of, mailbox_of
from tidings.lab.prove.digests import EventComparison
from tidings.lab.prove.events import DIGEST_SECONDS, RECIPIENTS, Event, prepare_events
from tidings.lab.prove.faults import InjectedFaults
from tidings.lab.prove.installation import EngineUrls, OwnInstallation, choose_ports, own_installation
from tidings.lab.prove.kills import ProcessKiller
from tidings.lab.prove.mailboxes import compare_mailboxes
from tidings.lab.prove.network.disruptions import Disruptions
from tidings.lab.prove.network.plan import count_notifications, plan_faults
from tidings.lab.prove.network.runner import FaultRunner
from tidings.lab.prove.network.topology import Network
from tidings.lab.prove.network.verdict import NeverRecovered, judge_network
from tidings.lab.prove.network.workload import Workload
from tidings.lab.prove.orders import Order, OrderComparison
from tidings.lab.prove.progress import Run, show
from tidings.lab.prove.proof import Reconciliation, compare
from tidings.lab.prove.receiving import ReceivingEnd, receiving_end
from tidings.lab.prove.recipients import read_stored_messages, store_users
from tidings.lab.prove.records import count_settled, read_all, until_settled
from tidings.lab.prove.report import Downtime, Report, by_second, downtime, machine, summary_of, verdict_on
from tidings.lab.prove.watchdog import Watchdog

PEOPLE = 100
MAIL_PORTS = 30
"""Offset between the ports of the gateway and the first server that receives."""


@dataclass(frozen=True, slots=True)
class ProofOptions:
    """The options of the command.

    `broadcast`: the notifications belong to one broadcast. `digests`: they belong to events, and are
    collected. `outbox`: they are the orders of an application. `chosen`: the channels that the command names.
    `network`: connections fail, instead of processes.
    `lose`: number of messages to lose at the receiving end, which must be found missing.
    """

    notifications: int
    broadcast: bool
    digests: bool
    outbox: bool
    network: bool
    chosen: Sequence[Channel]
    rate: float
    kills: int
    seed: int
    port_base: int | None
    urls: EngineUrls
    keep: bool
    lose: int
    stall_timeout: int

    @property
    def channels(self) -> Sequence[Channel]:
        """The channels that the notifications use in turn."""
        only_emails = self.broadcast or self.digests or self.outbox
        return self.chosen or ([Channel.EMAIL] if only_emails else USUAL_CHANNELS)

    @property
    def command(self) -> str:
        """The command that repeats a run.

        It shows only the type of a URL, because the rest may contain a password.
        """
        options: dict[str, object] = {
            "broadcast" if self.broadcast else "notifications": self.notifications,
            "rate": f"{self.rate:g}",
            "kills": None if self.network else str(self.kills),
            "seed": str(self.seed),
            "lose": self.lose,
            "broker": self.urls.broker,
            "database": self.urls.database,
            "cache": self.urls.cache,
        }
        words = ["tidings prove", *(f"--channel {channel}" for channel in self.chosen)]
        words += ["--digests"] if self.digests else []
        words += ["--outbox"] if self.outbox else []
        words += ["--network"] if self.network else []
        for name, value in options.items():
            if value:
                kind, is_url, _ = str(value).partition("://")
                words.append(f"--{name} {kind}://…" if is_url else f"--{name} {value}")
        return " ".join(words)


def run_proof(options: ProofOptions, console: Console) -> Report:
    """Run the proof.

    Raises:
        CannotContinue: the proof cannot run or makes no progress, and nothing is proven.
        NeverRecovered: the proof has failed without a report.
        Interrupted: it was stopped.
    """
    structlog.configure(
        logger_factory=structlog.ReturnLoggerFactory()
    )  # failing calls are a part of the proof
    watchdog = Watchdog(options.stall_timeout)
    try:
        return asyncio.run(watchdog.run(_run_proof(options, console, watchdog)))
    except BaseExceptionGroup as group:
        raise first_of(group) from None


async def _run_proof(options: ProofOptions, console: Console, watchdog: Watchdog) -> Report:
    ports = choose_ports(options.port_base)
    first_port = ports.http["gateway"] + MAIL_PORTS
    channels = set(options.channels)
    async with (
        receiving_end(first_port, channels, lose=options.lose) as end,
        own_installation(
            options.urls,
            ports,
            end.servers,
            console,
            channels=channels,
            keep=options.keep,
            with_proxies=options.network,
            watchdog=watchdog,
        ) as ours,
    ):
        if ours.network:
            work = _run_network_faults(options, ours, ours.network, end, console)
        else:
            work = _run_kills(options, ours, end, console)
        return await ours.stopper.unless_stopped(work)


async def _run_kills(
    options: ProofOptions, ours: OwnInstallation, end: ReceivingEnd, console: Console
) -> Report:
    # Kills and faults go on while the last digests wait.
    seconds = options.notifications / options.rate + (DIGEST_SECONDS if options.digests else 0)
    async with Tidings(ours.gateway, ours.api_key) as tidings:
        console.out("Starting the application" if options.outbox else "Storing the users")
        ours.watchdog.pause()
        people = options.notifications if options.broadcast else PEOPLE
        users = [] if options.outbox else await store_users(tidings, people, end.servers)
        many = options.notifications // RECIPIENTS
        events = await prepare_events(tidings, users, many=many, seed=options.seed) if options.digests else []
        callers = await _prepare_callers(options, ours, tidings, users, events)
        faults = InjectedFaults(end, notifications=options.notifications, seconds=seconds, seed=options.seed)
        run = Run(
            notifications=options.notifications,
            seconds=seconds,
            callers=callers,
            killer=ProcessKiller(
                ours.stack, ours.stack.names, times=options.kills, seconds=seconds, seed=options.seed
            ),
            troubles=faults,
            end=end,
        )
        _watch_run(run, ours)
        async with background(show(run, console), count_settled(tidings, partial(setattr, run, "settled"))):
            started = time()
            async with asyncio.TaskGroup() as work:
                for part in (callers, run.killer, faults):
                    work.create_task(part.run())
            run.phase = "waiting until all are finished"
            if isinstance(run.callers, BroadcastSender):
                # On a slow machine, the kills can hold it up for longer than a stall.
                await run.callers.until_finished()
            await until_settled(tidings, lambda: run.settled, stall=ours.patience)
            took = time() - started
            run.phase = "reading all results from the API"
            orders = await run.callers.read_orders() if isinstance(run.callers, Application) else []
            ours.watchdog.pause()
            recorded = await read_all(tidings)
            if isinstance(run.callers, BroadcastSender):
                await run.callers.read_recipients(recorded)
            await read_stored_messages(tidings, users, options.channels, end.record)
    mailboxes = {str(user.id): mailbox_of(user, options.channels[0]) for user in users}
    findings, responses, arrivals = _reconcile_run(
        run, callers, recorded, mailboxes, events=events, orders=orders
    )
    troubles = [
        downtime(f"{name} {one.what}", one.at - started, one.seconds)
        for one in faults.past
        for name in one.servers
    ]
    return _build_report(
        options,
        ours,
        findings,
        responses=responses,
        arrivals=arrivals,
        killer=run.killer,
        troubles=troubles,
        started=started,
        took=took,
    )


async def _run_network_faults(
    options: ProofOptions, ours: OwnInstallation, network: Network, end: ReceivingEnd, console: Console
) -> Report:
    channels = sorted(set(options.channels))
    plan = plan_faults(options.seed, notifications=options.notifications, channels=len(channels))
    requested = count_notifications(plan, channels=len(channels))
    killer = ProcessKiller(ours.stack, (), times=0, seconds=0, seed=options.seed)
    async with (
        Tidings(ours.gateway, ours.api_key) as tidings,
        open_client(ours.gateway, ours.api_key) as client,
    ):
        console.out("Storing the users")
        ours.watchdog.pause()
        users = await store_users(tidings, PEOPLE, end.servers)
        await tidings.authoring.create(GIVE_UP_TEMPLATE)
        workload = Workload(client, users, options.channels, rate=options.rate, seed=options.seed)
        runner = FaultRunner(
            plan=plan,
            network=network,
            workload=workload,
            tidings=tidings,
            end=end,
            killer=killer,
            channels=channels,
            services=list(ours.stack.pids),
            disruptions=Disruptions(killer.kills),
        )
        run = Run(
            notifications=requested, seconds=0, callers=workload, killer=killer, troubles=runner, end=end
        )
        _watch_run(run, ours)
        async with background(show(run, console), count_settled(tidings, partial(setattr, run, "settled"))):
            started = time()
            await runner.run(partial(setattr, run, "phase"))
            took = time() - started
            run.phase = "reading all results from the API"
            ours.watchdog.pause()
            try:
                recorded = await read_all(tidings)
            except* CannotContinue as errors:
                raise NeverRecovered(
                    f'the API is not responding after the fault "{runner.outages[-1].what}"'
                ) from errors
    responses = workload.responses
    promises = workload.promises
    accepted = [one.id for one in responses.values()]
    findings = msgspec.structs.replace(
        compare(
            requested,
            responses,
            recorded,
            end.arrivals,
            killer.kills,
            promises=promises,
            disruptions=runner.disruptions,
        ),
        network=judge_network(
            promises,
            accepted,
            recorded,
            end.arrivals,
            runner.outages,
            disruptions=runner.disruptions,
            server_errors=client.server_errors,
        ),
    )
    return _build_report(
        options,
        ours,
        findings,
        responses=responses,
        arrivals=end.arrivals,
        killer=killer,
        troubles=[],
        started=started,
        took=took,
    )


def _watch_run(run: Run, ours: OwnInstallation) -> None:
    ours.watchdog.watch(
        run.describe_wait, lambda: [ours.home.logs / f"{name}.log" for name in run.killer.down]
    )


def _build_report(
    options: ProofOptions,
    ours: OwnInstallation,
    findings: Reconciliation,
    *,
    responses: Mapping[str, AcceptedRequest],
    arrivals: Mapping[str, Sequence[float]],
    killer: ProcessKiller,
    troubles: list[Downtime],
    started: float,
    took: float,
) -> Report:
    ids = [str(one.id) for one in responses.values()]
    kills = [downtime(one.component, one.at - started, one.seconds) for one in killer.kills]
    return Report(
        proven=not findings.faults,
        verdict=verdict_on(findings),
        summary=summary_of(findings, len(kills)),
        command=options.command,
        started_at=datetime.fromtimestamp(int(started), UTC),
        seconds=round(took, 1),
        broker=ours.broker,
        channels=sorted(set(options.channels)),
        machine=machine(),
        seed=options.seed,
        findings=findings,
        kills=kills,
        troubles=troubles,
        accepted_per_second=by_second([one.at for one in responses.values()], started, took),
        arrived_per_second=by_second([arrivals[name][0] for name in ids if name in arrivals], started, took),
    )


def _reconcile_run(
    run: Run,
    callers: Callers | BroadcastSender | Application,
    recorded: Mapping[UUID, Notification],
    users: Mapping[str, str],
    *,
    events: Sequence[Event],
    orders: Sequence[Order],
) -> tuple[Reconciliation, Mapping[str, AcceptedRequest], Mapping[str, Sequence[float]]]:
    """The findings, with the responses and the arrivals of the notifications.

    `users` maps users to their mailboxes.
    """
    end = run.end
    arrivals: Mapping[str, Sequence[float]] = end.arrivals
    if isinstance(callers, Application):
        placed = OrderComparison(orders, recorded, end.mailboxes)
        findings = compare(len(orders), placed.accepted, recorded, arrivals, run.killer.kills)
        return msgspec.structs.replace(findings, orders=placed.result()), placed.accepted, arrivals
    responses = callers.responses
    mailboxes = None
    digests = None
    if isinstance(callers, BroadcastSender):
        intended = {user: one.id for user, one in responses.items()}
        mailboxes = compare_mailboxes(users, intended, recorded, end.mailboxes)
    elif events:
        by_key = {callers.key_of(event.number): event for event in events}
        found = EventComparison(by_key, responses, recorded, users, end.about_events)
        responses = found.accepted
        arrivals = found.arrivals | end.arrivals
        digests = found.result()
    findings = compare(run.notifications, responses, recorded, arrivals, run.killer.kills)
    return msgspec.structs.replace(findings, mailboxes=mailboxes, digests=digests), responses, arrivals


async def _prepare_callers(
    options: ProofOptions,
    ours: OwnInstallation,
    tidings: Tidings,
    users: Sequence[User],
    events: Sequence[Event],
) -> Callers | BroadcastSender | Application:
    channels = options.channels
    rate = options.rate
    name = f"proof-{options.seed}"
    if options.broadcast:
        await tidings.authoring.create(NEWS_TEMPLATE)
        return BroadcastSender(tidings, channels[0], rate=rate, run=name, stall=ours.patience)
    if options.outbox:
        application = Application(ours, channels[0], orders=options.notifications, rate=rate)
        ours.watchdog.watch(lambda: "the start of the application, its database and the relay")
        await application.start()
        return application

    def request(number: int) -> dict[str, Any]:
        if events:
            return {"channel": channels[0], **events[number].fields}
        user = users[number % len(users)]
        channel = channels[number % len(channels)]
        return {"user_id": str(user.id), **fields_of(channel, number)}

    each = RECIPIENTS if events else 1
    many = options.notifications
    return Callers(ours.gateway, ours.api_key, request, each=each, many=many, rate=rate, name=name)
