"""Projects that need packages from the npm registry.

npm only installs the packages. They run on the Node.js that Playwright brings, because that of a
distribution may be older than 26.
"""

import os
import shutil
import subprocess
from pathlib import Path

import playwright

from support.programs import require_program

NODE = Path(playwright.__file__).parent / "driver" / "node"
NEXT = "node_modules/next/dist/bin/next"
OPTIONS = {
    "NEXT_TELEMETRY_DISABLED": "1",
    "npm_config_audit": "false",
    "npm_config_fund": "false",
    "npm_config_ignore_scripts": "true",
    "npm_config_prefer_offline": "true",
    "npm_config_update_notifier": "false",
}


def run(folder: Path, *command: object, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run a command that has to succeed."""
    environment = {**os.environ, **OPTIONS, **variables}
    done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done


def install(project: Path, folder: Path) -> None:
    """Copy a project, and install its locked packages."""
    require_program("npm")
    generated = shutil.ignore_patterns("node_modules", ".next")
    shutil.copytree(project, folder, ignore=generated, dirs_exist_ok=True)
    run(folder, "npm", "ci")
