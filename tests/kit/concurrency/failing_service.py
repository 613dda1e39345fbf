"""A service whose background task fails. With the argument `together`, it runs as in `tidings run all`."""

import sys
from contextlib import asynccontextmanager

from tidings.kit.concurrency.background import background
from tidings.kit.http.process import Service, run_process, serving
from tidings.kit.http.service import HttpApi, build_app
from tidings.kit.http.shared_process import run_together
from tidings.kit.security.auth import Authenticator, ServiceTokens
from tidings.kit.settings import HttpSettings


async def keep_working():
    raise RuntimeError("unexpected")


@asynccontextmanager
async def open_app(settings):
    authenticator = Authenticator(ServiceTokens("failing", settings.service_secret))
    api = HttpApi(name="failing", version="1", routes=[])
    async with background(keep_working()):
        yield build_app(api, authenticator=authenticator, checks={}, provides=[])
    sys.stdout.write("closed in order\n")


if __name__ == "__main__":
    service = Service("failing", HttpSettings, serving(open_app))
    if sys.argv[1] == "together":
        run_together("all", [service], metrics_of="failing")
    else:
        run_process(service)
