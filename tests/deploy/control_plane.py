"""A private control plane of Kubernetes. It has no node: a stand-in reports that each pod has started."""

import asyncio
import json
import os
import secrets
import ssl
import subprocess
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path

import httpx
import yaml

from support.certificates import Certificates
from support.polling import eventually
from support.ports import free_port
from support.programs import require_program
from support.timeouts import TIMEOUT

PROGRAMS = Path(__file__).parents[2] / ".venv/kubernetes/bin"
"""`make test-long` installs them here."""


class AdminShell:
    """The shell of the cluster's administrator, with `folder` as its working directory."""

    def __init__(self, folder: Path, kubeconfig: Path) -> None:
        self.folder = folder
        # No variable is inherited, because some would lead Helm to another cluster.
        self._environment = {
            "PATH": os.pathsep.join([str(PROGRAMS), os.environ["PATH"]]),
            "HOME": str(kubeconfig.parent),
            "KUBECONFIG": str(kubeconfig),
        }

    async def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Run commands until one fails."""
        return await asyncio.to_thread(
            subprocess.run,
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=self.folder,
            env=self._environment,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )

    async def run(self, script: str) -> str:
        """Run commands that must succeed without a warning from the cluster, and return their output."""
        done = await self.attempt(script)
        assert done.returncode == 0, done.stderr
        assert "warn" not in done.stderr.lower()
        return done.stdout

    async def get(self, kind: str) -> dict[str, dict]:
        """The objects of a kind in the current namespace, by name."""
        objects = json.loads(await self.run(f"kubectl get {kind} --output json"))["items"]
        return {found["metadata"]["name"]: found for found in objects}


@asynccontextmanager
async def running_control_plane(folder: Path) -> AsyncIterator[Path]:
    """Run etcd, the API server and the controllers that create pods. Yields the path of a kubeconfig."""
    for name in ("kube-apiserver", "kube-controller-manager", "etcd", "kubectl", "helm"):
        require_program(PROGRAMS / name)
    certificates = Certificates(folder / "certificates")
    certificate = certificates.file("good")
    port, token = free_port(), secrets.token_hex()
    kubeconfig = folder / "kubeconfig"
    kubeconfig.touch(0o600)
    url = f"https://localhost:{port}"
    kubeconfig.write_text(_kubeconfig(url, certificates.authority, token))
    (folder / "tokens.csv").write_text(f"{token},admin,1,system:masters\n")
    etcd_url = f"http://127.0.0.1:{free_port()}"
    etcd = {
        "listen-client-urls": etcd_url,
        "advertise-client-urls": etcd_url,
        "listen-peer-urls": f"http://127.0.0.1:{free_port()}",
    }
    api_server = {
        "etcd-servers": etcd_url,
        "bind-address": "127.0.0.1",
        "advertise-address": "127.0.0.1",
        "secure-port": port,
        "endpoint-reconciler-type": "none",  # the others refuse a loopback address
        "service-cluster-ip-range": "10.96.0.0/16",
        "tls-cert-file": certificate,
        "tls-private-key-file": certificate,
        "token-auth-file": "tokens.csv",
        "authorization-mode": "RBAC",
        "service-account-issuer": "https://localhost",
        "service-account-key-file": certificate,
        "service-account-signing-key-file": certificate,
    }
    controllers = {
        "kubeconfig": kubeconfig,
        "controllers": "deployment,replicaset,job,serviceaccount",
        "leader-elect": "false",
        "secure-port": 0,
        "kube-api-qps": 500,
        "kube-api-burst": 500,
    }
    with _running(folder, "etcd", etcd), _running(folder, "kube-apiserver", api_server) as server:
        async with httpx.AsyncClient(
            base_url=url,
            headers={"Authorization": f"Bearer {token}"},
            verify=ssl.create_default_context(cafile=certificates.authority),
            timeout=TIMEOUT,
        ) as api:

            async def is_ready() -> bool:
                assert server.poll() is None, (folder / "kube-apiserver.log").read_text()
                with suppress(httpx.TransportError):
                    return (await api.get("/readyz")).is_success
                return False

            await eventually(is_ready)
            with _running(folder, "kube-controller-manager", controllers):
                node = asyncio.create_task(_report_pods_as_started(api))
                try:
                    yield kubeconfig
                finally:
                    node.cancel()
                    with suppress(asyncio.CancelledError):
                        await node


async def _report_pods_as_started(api: httpx.AsyncClient) -> None:
    """Mark the pods of Jobs as succeeded and the others as ready, so that rollouts and Helm's waits end."""
    ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    while True:
        async with api.stream("GET", "/api/v1/pods?watch=true", timeout=None) as events:
            async for line in events.aiter_lines():
                event = json.loads(line)
                if event["type"] != "ADDED":
                    continue
                pod = event["object"]
                status = ready if pod["spec"]["restartPolicy"] == "Always" else {"phase": "Succeeded"}
                await api.patch(
                    "/api/v1/namespaces/{namespace}/pods/{name}/status".format(**pod["metadata"]),
                    json={"status": status},
                    headers={"Content-Type": "application/merge-patch+json"},
                )


@contextmanager
def _running(folder: Path, name: str, options: dict[str, object]) -> Iterator[subprocess.Popen[bytes]]:
    command = [PROGRAMS / name, *(f"--{option}={value}" for option, value in options.items())]
    with (
        (folder / f"{name}.log").open("wb") as log,
        subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def _kubeconfig(url: str, authority: Path, token: str) -> str:
    return yaml.safe_dump(
        {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [
                {"name": "test", "cluster": {"server": url, "certificate-authority": str(authority)}}
            ],
            "users": [{"name": "admin", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        }
    )
