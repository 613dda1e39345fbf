"""Stands in for systemctl: `python systemctl.py HOME CONFIG COMMAND [ARGUMENT…]`.

A unit is enabled if HOME has the file `<unit>.enabled`. `HOME/systemctl.log` lists all changes.
"""

import subprocess
import sys
from pathlib import Path

home, config, command = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
units = [one for one in sys.argv[4:] if not one.startswith("-")]

if command == "show":
    for unit in units:
        state = "enabled" if (home / f"{unit}.enabled").exists() else "disabled"
        sys.stdout.write(f"Id={unit}\nUnitFileState={state}\n\n")
    sys.exit()

with (home / "systemctl.log").open("a") as log:
    log.write(" ".join([command, *units]) + "\n")
for unit in units:
    if command == "enable":
        (home / f"{unit}.enabled").touch()
    elif command == "restart":
        service = unit.removeprefix("tidings@").removesuffix(".service")
        subprocess.run(
            [sys.executable, Path(__file__).with_name("restart.py"), home, config, service], check=True
        )
