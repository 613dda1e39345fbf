"""With this folder in PYTHONPATH, SIGUSR1 makes a process write down what it holds, for test_wear.py."""

import asyncio
import gc
import json
import os
import signal
import sys
from collections import Counter
from pathlib import Path

PACKAGES = ("tidings", "litestar", "uvicorn", "aiohttp")


def write_census(*_):
    """Count tasks, sockets with other open files, all objects, and those of each class in `PACKAGES`."""
    gc.collect()
    classes = Counter(map(type, gc.get_objects()))
    counts = {repr(one): count for one, count in classes.items() if str(one.__module__).startswith(PACKAGES)}
    counts["tasks"] = len(asyncio.all_tasks())
    counts["sockets"] = len(list(Path("/proc/self/fd").iterdir()))
    counts["objects"] = sys.getallocatedblocks()
    file = Path(os.environ["CENSUS_FILE"])
    unfinished = file.with_suffix(".new")
    unfinished.write_text(json.dumps(counts))
    unfinished.rename(file)


signal.signal(signal.SIGUSR1, write_census)
