"""Runs each parser's properties with new seeds until its time is up. Exits with 1 if a property fails."""

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

FILES = {file.stem.removeprefix("test_"): file for file in sorted(Path(__file__).parent.glob("test_*.py"))}


def fuzz(name: str, seconds: float, first_seed: int) -> bool:
    """Whether all rounds pass. A round that has begun is finished."""
    seed, end = first_seed, time.monotonic() + seconds
    while time.monotonic() < end:
        command = [sys.executable, "-m", "pytest", "-q", "--hypothesis-profile=fuzz", f"--seed={seed}"]
        run = subprocess.run([*command, FILES[name]], capture_output=True, text=True, check=False)
        if run.returncode:
            print(f"{run.stdout}{run.stderr}{name}: seed {seed} failed", flush=True)  # noqa: T201 - a command
            return False
        seed += 1
    print(f"{name}: seeds {first_seed} to {seed - 1} passed", flush=True)  # noqa: T201 - a command
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="make fuzz", description=__doc__)
    parser.add_argument("seconds", type=float, nargs="?", default=600, help="the time for each parser")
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
