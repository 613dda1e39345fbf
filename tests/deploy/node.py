"""Runs the chart's pods as processes, with their commands, variables and files."""

import asyncio
import os
import re
import sys
import tempfile
from pathlib import Path

import httpx

from deploy.chart import of_kind, pods_of
from deploy.variables import SERVICES
from support.connections import http_client
from support.polling import eventually
from support.ports import free_port
from support.serving import SERVICE_PROCESSES, ServiceProcess


class Node:
    """A stand-in for a node. Volumes are folders, and the cluster's addresses are ports of this machine.

    `secret` is the folder from which the existing Secret was created. Each process also gets `environment`.
    """

    def __init__(self, folder, secret, environment):
        self.ports = {service: free_port() for service in SERVICES}
        self.intake_tls_port = free_port()
        self.http = http_client(f"http://127.0.0.1:{self.ports['gateway']}")
        self._folder = folder
        self._secret = secret
        self._environment = {
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]]),
            "TIDINGS_HOST": "127.0.0.1",
            "TIDINGS_INTAKE_SMTP_PORT": str(free_port()),
            "TIDINGS_INTAKE_SMTP_TLS_PORT": str(self.intake_tls_port),
            **{f"TIDINGS_{service.upper()}_PORT": str(port) for service, port in self.ports.items()},
            **environment,
        }
        self._config = {}
        self._pods = {}
        self._volumes = {}
        self._processes = {}

    async def apply(self, resources, only=SERVICES):
        """Replace the pods of these services, and then run the Jobs, as `helm --wait` does with hooks."""
        self._config = of_kind(resources, "ConfigMap")["tidings"]["data"]
        pods = {name: pod for name, pod in pods_of(resources).items() if name in only}
        await asyncio.gather(*(self.stop(name) for name in pods))
        await asyncio.gather(*(self.start(name, pod) for name, pod in pods.items()))
        for name, pod in pods.items():
            await eventually(lambda name=name, pod=pod: self._is_ready(name, pod))
        for name, pod in pods_of(resources, "Job").items():
            await self.start(name, pod)

    async def start(self, name, pod):
        """Start a pod's containers in order. Those that Kubernetes expects to end must succeed."""
        self._pods[name] = pod
        self._volumes[name] = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=self._folder))
        self._processes[name] = []
        for volume in pod["volumes"]:
            (self._volumes[name] / volume["name"]).mkdir()
        self.update_secret(name)
        for container in [*pod.get("initContainers", []), *pod["containers"]]:
            process = await self._spawn(name, container)
            is_service = container in pod["containers"] and "restartPolicy" not in pod
            if is_service or container.get("restartPolicy") == "Always":
                self._processes[name].append(ServiceProcess(process))
            else:
                assert await process.wait() == 0, self.log(name)

    async def stop(self, name):
        """Stop a pod's service, and then its sidecar. Returns their exit codes."""
        return [await process.end() for process in reversed(self._processes.pop(name, []))]

    async def close(self):
        await self.http.aclose()
        await asyncio.gather(*map(self.stop, list(self._processes)))
        for name in self._pods:
            print(self.log(name))  # noqa: T201 - pytest shows it with a failure

    def update_secret(self, name):
        """Write the Secret to a pod's volume as the kubelet does: each key is a link through `..data`."""
        for volume in self._pods[name]["volumes"]:
            if "secret" not in volume:
                continue
            folder = self._volumes[name] / volume["name"]
            everything = [{"key": path.name, "path": path.name} for path in self._secret.iterdir()]
            items = volume["secret"].get("items", everything)
            data = Path(tempfile.mkdtemp(prefix="..", dir=folder))
            for item in items:
                (data / item["path"]).write_bytes((self._secret / item["key"]).read_bytes())
            (folder / "..data_tmp").symlink_to(data.name)
            (folder / "..data_tmp").replace(folder / "..data")
            for item in items:
                if not (folder / item["path"]).is_symlink():
                    (folder / item["path"]).symlink_to(f"..data/{item['path']}")

    def files(self, name):
        """The names of the files in all volumes that a pod's service mounts."""
        mounts = self._pods[name]["containers"][0]["volumeMounts"]
        return {path.name for mount in mounts for path in (self._volumes[name] / mount["name"]).glob("[!.]*")}

    def log(self, name):
        return (self._volumes[name] / "log").read_text()

    async def _spawn(self, name, container):
        mounts = {one["mountPath"]: self._volumes[name] / one["name"] for one in container["volumeMounts"]}

        def translate(text):
            text = re.sub(r"/run/secrets/\w+", lambda found: str(mounts[found[0]]), text)
            return re.sub(r"//tidings-(\w+):\d+", lambda found: f"//127.0.0.1:{self.ports[found[1]]}", text)

        variables = self._config if "envFrom" in container else {}
        variables = variables | {one["name"]: one["value"] for one in container.get("env", [])}
        environment = {
            variable: translate(value) for variable, value in variables.items()
        } | self._environment
        command = [translate(word) for word in container["command"]]
        log = self._volumes[name] / "log"
        with log.open("a") as output:
            if command[:-1] == ["tidings", "run"]:  # the same entry point, without the time for imports
                return await SERVICE_PROCESSES.start(command[-1], environment, log)
            return await asyncio.create_subprocess_exec(
                *command, env=environment, stdout=output, stderr=output
            )

    async def _is_ready(self, name, pod):
        assert not any(process.ended() for process in self._processes[name]), self.log(name)
        path = pod["containers"][0]["readinessProbe"]["httpGet"]["path"]
        try:
            return (await self.http.get(f"http://127.0.0.1:{self.ports[name]}{path}")).is_success
        except httpx.TransportError:
            return False
