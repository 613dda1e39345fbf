"""A real Prometheus from Debian's package, with the project's rules, for a running stack."""

import asyncio
import re
import signal
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import httpx
import yaml

from support.commands import folder_for_homes
from support.polling import eventually
from support.ports import free_port
from support.timeouts import TIMEOUT

RULES = Path(__file__).parents[2] / "deploy/chart/files/alerts.yaml"

_HOLDS = re.compile(r"\bfor: \w+")
_FIRED = 'last_over_time(ALERTS{alertstate="firing"}[1h])'


class Prometheus:
    """A server and its data."""

    def __init__(self, url: str, http: httpx.AsyncClient) -> None:
        self.url = url
        self._http = http

    async def ask(self, query: str) -> list[tuple[dict[str, str], float]]:
        """The labels and the current value of each series in the query's result."""
        answer = await self._http.get(f"{self.url}/api/v1/query", params={"query": query})
        assert answer.is_success, answer.text
        return [(one["metric"], float(one["value"][1])) for one in answer.json()["data"]["result"]]

    async def fired(self) -> list[dict[str, str]]:
        """The labels of all alerts that have fired since the start."""
        return [labels for labels, _ in await self.ask(_FIRED)]


@asynccontextmanager
async def watching(urls: Sequence[str]) -> AsyncIterator[Prometheus]:
    """Monitor these services with the project's alerts, whose conditions only have to last for five seconds.

    promtool tests the real durations, because waiting an hour here would take too long.
    """
    port = free_port()
    with folder_for_homes() as folder:
        rules, config = folder / "alerts.yaml", folder / "prometheus.yaml"
        rules.write_text(_hurried(RULES.read_text()))
        config.write_text(_config(urls))
        with (folder / "shown.txt").open("wb") as shown:
            process = await asyncio.create_subprocess_exec(
                "prometheus",
                f"--config.file={config}",
                f"--storage.tsdb.path={folder / 'data'}",
                f"--web.listen-address=127.0.0.1:{port}",
                stdout=shown,
                stderr=shown,
            )
        try:
            async with httpx.AsyncClient(timeout=TIMEOUT) as http:
                prometheus = Prometheus(f"http://127.0.0.1:{port}", http)

                async def reads_all() -> bool:
                    assert process.returncode is None, (folder / "shown.txt").read_text()
                    try:
                        ready = (await http.get(f"{prometheus.url}/-/ready")).is_success
                    except httpx.TransportError:
                        return False
                    return ready and len(await prometheus.ask("up == 1")) == len(urls)

                await eventually(reads_all)
                # Before its first scrape, it would report that there is no gateway.
                config.write_text(_config(urls, rules))
                process.send_signal(signal.SIGHUP)
                yield prometheus
        finally:
            if process.returncode is None:
                process.terminate()
            await process.wait()


def _hurried(rules: str) -> str:
    """The rules with short holds. Requests that fail and login codes that wait cause a page after 20 s."""
    rules = rules.replace("interval: 15s", "interval: 1s").replace("wait_seconds) > 75", "wait_seconds) > 20")
    return _HOLDS.sub("for: 5s", rules).replace("[2m]))", "[20s]))").replace("offset 2m", "offset 20s")


def _config(urls: Sequence[str], *rules: Path) -> str:
    """The content of `prometheus.yaml`."""
    targets = [url.removeprefix("http://") for url in urls]
    every = {"scrape_interval": "2s", "scrape_timeout": "2s", "evaluation_interval": "1s"}
    scrape = {"job_name": "tidings", "static_configs": [{"targets": targets}]}
    return yaml.safe_dump({"global": every, "rule_files": [*map(str, rules)], "scrape_configs": [scrape]})
