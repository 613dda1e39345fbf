"""Restarts a service as an init system does: `python restart.py HOME CONFIG SERVICE [URL]`.

With a URL, it also waits until that responds with success, or the service has ended.
"""

import os
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

import psutil

home, config, service = Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
started = home / f"{service}.pid"

if started.exists():
    with suppress(psutil.NoSuchProcess):
        process = psutil.Process(int(started.read_text()))
        process.terminate()
        while process.status() != psutil.STATUS_ZOMBIE:
            time.sleep(0.05)

settings = dict(line.split("=", 1) for line in (config / "tidings.env").read_text().splitlines())
secrets = {f"TIDINGS_{file.name.upper()}_FILE": str(file) for file in (config / "secrets").iterdir()}
with (home / f"{service}.log").open("ab") as log:
    new = subprocess.Popen(
        [home / "current/bin/tidings", "run", service],
        env={**os.environ, **settings, **secrets},
        stdin=subprocess.DEVNULL,
        stdout=log,
        stderr=log,
        start_new_session=True,
    )
started.write_text(str(new.pid))

while sys.argv[4:] and new.poll() is None:
    with suppress(OSError), urlopen(sys.argv[4]):  # noqa: S310 - given by the test
        break
    time.sleep(0.2)
