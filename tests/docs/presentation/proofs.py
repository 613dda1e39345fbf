"""The results of the proof and the comparison, in the form that the slides need."""

from math import ceil
from statistics import median
from typing import Any

NAMES = {
    "tidings": "Tidings",
    "celery": "Django and Celery",
    "asyncio": "FastAPI and aio-pika, the leanest that promises nothing",
}
WIDEST = 68
WIDTH, HEIGHT = 1240, 300
"""Size of the chart of a proof."""
MAX_BARS = 120


def loss_of(report: dict[str, Any]) -> dict[str, Any]:
    """The number of lost notifications, and the course of the run: arrivals over time, and each kill.

    Raises:
        ValueError: the run proves nothing.
    """
    if not report["proven"]:
        raise ValueError(f"This run proves nothing: {report['verdict']}")
    seconds, arrived = report["seconds"], report["arrived_per_second"]
    wide, step = WIDTH / seconds, ceil(seconds / MAX_BARS)
    counts = {second: sum(arrived[second : second + step]) for second in range(0, len(arrived), step)}
    bars = [
        {"x": second * wide, "width": step * wide * 0.85, "height": HEIGHT * count / max(counts.values())}
        for second, count in counts.items()
    ]
    return {
        "found": report["findings"],
        "twice": len(report["findings"]["duplicates"]),
        "kills": len(report["kills"]),
        "components": len({one["what"] for one in report["kills"]}),
        "lasted": f"{seconds:.0f} seconds" if seconds < 120 else f"{seconds / 60:.0f} minutes",
        "bars": bars,
        "marks": [one["at"] * wide for one in report["kills"]],
        "troubles": [
            {"x": one["at"] * wide, "width": (one["seconds"] or 0) * wide} for one in report["troubles"]
        ],
    }


def cost_of(comparison: dict[str, Any]) -> dict[str, Any]:
    """The CPU time for a million notifications with each product, from the median of all runs."""
    runs = comparison["runs"]
    # Microseconds for one notification are seconds for a million.
    seconds = {name: median(run[name]["cpu_us"] for run in runs) for name in NAMES}
    most = max(seconds.values())
    bars = [
        {"name": NAMES[name], "words": f"{one / 60:.0f} minutes", "width": round(WIDEST * one / most, 1)}
        for name, one in seconds.items()
    ]
    return {
        "bars": bars,
        "runs": "one run" if len(runs) == 1 else f"the median of {len(runs)} runs",
    }
