"""The output of comparison.py: each turn as text, and the medians as tables for docs/performance.md."""

from collections.abc import Callable, Mapping, Sequence
from statistics import median

from comparison_results import BASELINE, NAMES, Comparison, Footprint
from end_to_end import Run
from tables import print_head, print_row

MAX_LATE_SECONDS = 1.0
RATIO = "Against Celery"


def show_turn(name: str, run: Run, footprint: Footprint) -> None:
    """Print the figures of one system in one round, with the share of each process."""
    print(f"{NAMES[name]}: {footprint.busy_memory.own_mib:,.0f} MiB")
    idle = {process: cores * 1000 for process, cores in footprint.idle_cores.items()}
    _show_shares("idle, ms of CPU a second", idle)
    for rate, cost in footprint.by_rate.items():
        _show_shares(f"{rate:,} a second, µs each", cost.by_process)
        if cost.late_seconds > MAX_LATE_SECONDS:
            print(f"    It did not keep up: it finished {cost.late_seconds:.1f} s after the last request")
    _show_shares(f"full load ({run.per_second:,.0f} a second), µs each", run.by_process)


def show_tables(result: Comparison) -> None:
    """Print the medians of all rounds."""
    _show_full_load(result.runs)
    _show_steady(result.footprints)
    _show_memory(result.footprints)
    if "tidings" in result.runs[0]:
        print_head("Part", "CPU for each")
        for part in ("email", "gateway", "users", "PostgreSQL", "RabbitMQ", "Valkey"):
            print_row(part, f"{median(one['tidings'].by_process[part] for one in result.runs):,.0f} µs")


def _show_shares(title: str, by_process: Mapping[str, float]) -> None:
    parts = sorted(by_process.items(), key=lambda part: -part[1])
    shares = ", ".join(f"{process} {each:,.0f}" for process, each in parts)
    print(f"  {title}: {sum(by_process.values()):,.0f} ({shares})", flush=True)


def _show_full_load(rounds: Sequence[Mapping[str, Run]]) -> None:
    print_head("System", "Notifications a second", RATIO, "CPU for each", RATIO)
    for name in rounds[0]:
        speed = _compare(rounds, name, lambda run: run.per_second, "{:,.0f}")
        cpu = _compare(rounds, name, lambda run: run.cpu_us, "{:,.0f} µs")
        print_row(NAMES[name], *speed, *cpu)


def _show_steady(rounds: Sequence[Mapping[str, Footprint]]) -> None:
    rates = list(rounds[0][BASELINE].by_rate)
    titles = [title for rate in rates for title in (f"CPU for each at {rate:,} a second", RATIO)]
    print_head("System", "Busy cores when idle", *titles)
    for name in rounds[0]:
        cells = [f"{median(sum(one[name].idle_cores.values()) for one in rounds):.3f}"]
        for rate in rates:
            cells += _compare(rounds, name, lambda one, rate=rate: one.by_rate[rate].cpu_us, "{:,.0f} µs")
        print_row(NAMES[name], *cells)


def _show_memory(rounds: Sequence[Mapping[str, Footprint]]) -> None:
    servers = ("PostgreSQL", "RabbitMQ", "Valkey")
    print_head("System", "Memory when idle", RATIO, "After full load", RATIO, *servers)
    for name in rounds[0]:
        cells = _compare(rounds, name, lambda one: one.idle_memory.own_mib, "{:,.0f} MiB")
        cells += _compare(rounds, name, lambda one: one.busy_memory.own_mib, "{:,.0f} MiB")
        used = [one[name].busy_memory.servers_mib for one in rounds]
        for server in servers:
            cells.append(
                f"{median(one[server] for one in used):,.0f} MiB" if server in used[0] else "not used"
            )
        print_row(NAMES[name], *cells)


def _compare[T](
    rounds: Sequence[Mapping[str, T]], name: str, figure: Callable[[T], float], pattern: str
) -> list[str]:
    """Two cells: the median of a figure, and the median of its ratios to Celery.

    Ratios are taken within a round, because the machine may be slower in the next one.
    """
    pairs = [(figure(one[name]), figure(one[BASELINE])) for one in rounds]
    # In a very short run, a cost can be smaller than the noise of the idle system.
    ratios = [own / baseline for own, baseline in pairs if baseline > 0]
    return [pattern.format(median(own for own, _ in pairs)), f"{median(ratios):.2f}" if ratios else "unknown"]
