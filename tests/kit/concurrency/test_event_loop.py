"""Name lookups in the event loop of the services."""

import os
import subprocess
import sys
from pathlib import Path

from support.programs import require_program

HERE = Path(__file__).parent


def test_hanging_lookup_holds_only_its_host(tmp_path):
    """Other hosts are reached, private addresses stay forbidden, and the process can end."""
    library = tmp_path / "lookups.so"
    compiler = [require_program("gcc"), "-D_GNU_SOURCE", "-shared", "-fPIC"]
    subprocess.run([*compiler, "-o", library, HERE / "lookups.c"], check=True)
    environment = {**os.environ, "LD_PRELOAD": str(library), "PYTHONPATH": str(HERE.parents[1])}

    subprocess.run([sys.executable, "-m", "kit.concurrency.hanging_lookups"], env=environment, check=True)
