"""Runs each parser's properties with new seeds until its CPU time is up. Exits with 1 if one fails.

Turn each failure that this finds into an ordinary test. If a parser catches every exception, fuzz the code
inside its `try`. For a new parser, add sample inputs to `benchmarks/parsers`. `benchmarks/growth.py` then
checks that its cost grows linearly with the input's size.
"""

import argparse
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

FILES = {file.stem.removeprefix("test_"): file for file in sorted(Path(__file__).parent.glob("test_*.py"))}
LONGEST_TEST_SECONDS = 3_600
"""A property tries many more inputs here than in `make test`, so it needs more than the usual time limit."""


def play_round(name: str, seed: int) -> tuple[float, str | None]:
    """The CPU time of one round, and its output if it failed."""
    options = ["-q", "--hypothesis-profile=fuzz", f"--seed={seed}", f"--timeout={LONGEST_TEST_SECONDS}"]
    command = [sys.executable, "-m", "pytest", *options, FILES[name]]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    return usage.ru_utime + usage.ru_stime, output if status else None


def fuzz(name: str, seconds: float, first_seed: int) -> bool:
    """Whether all rounds pass. CPU time counts, so a busy machine tries as many inputs as an idle one."""
    seed, spent = first_seed, 0.0
    while spent < seconds:
        used, failure = play_round(name, seed)
        spent += used
        if failure is not None:
            print(f"{failure}{name}: seed {seed} failed after {spent:.0f} s", flush=True)  # noqa: T201 - a command
            return False
        seed += 1
    print(f"{name}: seeds {first_seed} to {seed - 1} passed in {spent:.0f} s", flush=True)  # noqa: T201 - a command
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="make fuzz", description=__doc__)
    parser.add_argument("seconds", type=float, nargs="?", default=600, help="the CPU time for each parser")
    parser.add_argument("parsers", nargs="*", help=f"some of: {', '.join(FILES)}")
    parser.add_argument("--seed", type=int, default=2, help="the seed of the first round")
    arguments = parser.parse_args()
    if unknown := set(arguments.parsers) - set(FILES):
        parser.error(f"unknown parsers: {', '.join(sorted(unknown))}")
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        runs = [
            pool.submit(fuzz, one, arguments.seconds, arguments.seed) for one in arguments.parsers or FILES
        ]
    return 0 if all(run.result() for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
