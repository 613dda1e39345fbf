"""How the cost of each parser grows with its input: `.venv/bin/python benchmarks/growth.py [parser …]`.

An input that is four times as long may take five times the CPU time. The exit code is 1 if one takes more.
"""

import gc
import importlib
import pkgutil
import sys
import time
from collections.abc import Callable

import parsers
from tables import print_head, print_row

MAX_GROWTH = 5.0
ROUNDS = 7


def seconds_of(read: Callable[[], object]) -> float:
    """The CPU time of one call, without the garbage of earlier ones."""
    gc.collect()
    began = time.process_time()
    read()
    return time.process_time() - began


def main() -> int:
    """Measure both sizes in turns, and compare their best times."""
    print_head("Parser", "Shape", "ms", "Four times the input, ms", "Ratio")
    worst = 0.0
    for name in sys.argv[1:] or [module.name for module in pkgutil.iter_modules(parsers.__path__)]:
        for shape, build in importlib.import_module(f"parsers.{name}").SHAPES.items():
            reads = build(1), build(4)
            rounds = [[seconds_of(read) for read in reads] for _ in range(ROUNDS)]
            small, large = map(min, zip(*rounds, strict=True))
            print_row(name, shape, f"{small * 1000:.1f}", f"{large * 1000:.1f}", f"{large / small:.1f}")
            worst = max(worst, large / small)
    return 1 if worst > MAX_GROWTH else 0


if __name__ == "__main__":
    sys.exit(main())
