"""Plays random stories, on one stage for each core. Exits with 1 if a story fails."""

import argparse
import multiprocessing
import sys
import time
from concurrent.futures import ProcessPoolExecutor, as_completed

from stories.play import Result, play_seeds, show

STORIES_ON_A_STAGE = 500


def main() -> int:
    parser = argparse.ArgumentParser(prog="make stories", description=__doc__)
    parser.add_argument("count", type=int, nargs="?", default=1000, help="the number of stories")
    parser.add_argument("first_seed", type=int, nargs="?", default=0, help="the seed of the first story")
    arguments = parser.parse_args()
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.count)
    parts = [seeds[start : start + STORIES_ON_A_STAGE] for start in range(0, len(seeds), STORIES_ON_A_STAGE)]
    total, began = Result(), time.monotonic()
    # Forked processes would all choose the same ports.
    with ProcessPoolExecutor(mp_context=multiprocessing.get_context("spawn")) as pool:
        for finished in as_completed(pool.submit(play_seeds, part) for part in parts):
            total += finished.result()
            show(f"After {time.monotonic() - began:.0f} s: {total}")
    return 1 if total.failures else 0


if __name__ == "__main__":
    sys.exit(main())
