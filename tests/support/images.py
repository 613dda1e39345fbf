"""Builds and runs container images with Debian's buildah, without a container engine or a registry."""

import json
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from support.programs import require_program

_CERTIFICATES = "/etc/ssl/certs"
_NOT_IN_THE_OFFICIAL_IMAGE = shutil.ignore_patterns("__pycache__", "site-packages", "conda-meta")
_BASE_ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    # pip and uv use the certificates of this machine, which are mounted while images are built.
    "SSL_CERT_FILE": f"{_CERTIFICATES}/ca-certificates.crt",
    "UV_SYSTEM_CERTS": "1",
}


class ImageStore:
    """Images and containers in a separate folder, until `remove`. This needs root."""

    def __init__(self, folder: Path) -> None:
        buildah = require_program("buildah")
        self._buildah = [buildah, "--root", str(folder / "images"), "--runroot", str(folder / "run")]

    def make_python_image(self, name: str) -> None:
        """Create an image that replaces the official Python image `name`, from the same Debian release."""
        container = self._run("from", "scratch")
        suite = name.rpartition("-")[2]
        root = self._run("mount", container)
        # The Dockerfile installs packages, so the image needs a working apt.
        mmdebstrap = require_program("mmdebstrap")
        command = [mmdebstrap, "--mode=root", "--variant=apt", "--format=directory", "--quiet"]
        faster = ["--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/man/*"]
        _run([*command, "--include=ca-certificates,netbase,tzdata", *faster, suite, root])
        # Debian lacks our version of Python. The builds of uv and conda-forge run in any folder.
        assert sys.base_prefix not in {"/usr", "/usr/local"}, (
            "Set PYTHON to a Python that has a folder of its own"
        )
        python = Path(root, "opt/python")
        shutil.copytree(sys.base_prefix, python, symlinks=True, ignore=_NOT_IN_THE_OFFICIAL_IMAGE)
        Path(root, "usr/local/bin/python").symlink_to("/opt/python/bin/python3")
        variables = [word for pair in _BASE_ENVIRONMENT.items() for word in ("--env", "=".join(pair))]
        self._run("config", *variables, container)
        self._run("commit", "--quiet", container, name)
        self._run("rm", container)

    def build(self, folder: Path, name: str, *, target: str | None = None) -> None:
        """Build the Dockerfile in `folder`, without build arguments."""
        stage = ["--target", target] if target else []
        certificates = ["--volume", f"{_CERTIFICATES}:{_CERTIFICATES}:ro"]
        options = [
            "--isolation",
            "chroot",
            "--pull-never",
            "--layers",
            "--format",
            "docker",
            *certificates,
            *stage,
        ]
        self._run("build", *options, "--tag", name, str(folder))

    def config(self, name: str) -> dict[str, Any]:
        """The image's configuration for running it, in the format of the OCI specification."""
        return dict(json.loads(self._run("inspect", "--type", "image", name))["OCIv1"]["config"])

    def container(self, name: str, *, hosts: Sequence[str]) -> str:
        """Create a container of the image `name`. `hosts` lead to this machine. Returns its id."""
        known = [word for host in hosts for word in ("--add-host", f"{host}:127.0.0.1")]
        return self._run("from", "--pull-never", *known, f"localhost/{name}")

    def command(self, container: str, options: Sequence[str], arguments: Sequence[str]) -> list[str]:
        """The command that runs `words` in a container, as its user, without capabilities."""
        safe = ["--isolation", "chroot", "--cap-drop", "all", "--mount", "type=tmpfs,destination=/tmp"]
        # This identifies the process if the test run is killed (support/leftovers.py).
        origin = ["--env", f"TEST_RUN={tempfile.gettempdir()}"]
        return [*self._buildah, "run", *safe, *origin, *options, container, "--", *arguments]

    def files(self, container: str) -> Path:
        """The container's root folder."""
        return Path(self._run("mount", container))

    def remove(self) -> None:
        """Delete all containers and images."""
        self._run("rm", "--all")
        self._run("rmi", "--all", "--force")

    def _run(self, *arguments: str) -> str:
        return _run([*self._buildah, *arguments])


def _run(command: Sequence[str]) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{' '.join(command)}:\n{done.stdout}\n{done.stderr}"
    return done.stdout.strip()
