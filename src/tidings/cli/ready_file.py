"""The ready file: everything that a script needs to use a running `tidings up`, as JSON."""

import secrets
from collections.abc import Mapping, Sequence
from pathlib import Path

import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.home import Home, write_private
from tidings.cli.ports import STORING, Ports
from tidings.contracts.codes import Channel

TEMPLATE_ID = "welcome"
"""The template that the first start stores."""


class ServiceEntry(msgspec.Struct, frozen=True, kw_only=True):
    """A service and its process."""

    url: str
    pid: int | None


class SmtpEntry(ServiceEntry, frozen=True, kw_only=True):
    """A service with an SMTP server. `smtp` is host:port."""

    smtp: str


class Ready(msgspec.Struct, frozen=True, kw_only=True):
    """A running installation. `database` is the administrator's URL, so the file contains secrets.

    `email_server` is the user's own mail server or providers file. Without one, emails go to the simulator.
    """

    services: dict[str, ServiceEntry]
    console: ServiceEntry
    simulator: SmtpEntry
    api_key: str
    test_api_key: str
    user_id: str
    template_id: str
    broker: str
    database: str
    cache: str
    email_server: str | None = None
    email_sender: str = ""
    intake: SmtpEntry | None = None


def describe_ready(
    *,
    ports: Ports,
    pids: Mapping[str, int | None],
    environment: Mapping[str, str],
    database: str,
    user_id: str,
    server: str | None,
) -> Ready:
    """Create the content of the ready file, with the same addresses and keys as the services."""
    services = [name for name in (*STORING, *Channel, "outbox") if name in pids]
    return Ready(
        services={name: ServiceEntry(url=ports.url(name), pid=pids[name]) for name in services},
        console=ServiceEntry(url=ports.url("console"), pid=pids["console"]),
        simulator=SmtpEntry(
            url=ports.url("simulator"), pid=pids["simulator"], smtp=f"{ports.host}:{ports.smtp}"
        ),
        api_key=environment["TIDINGS_GATEWAY_BOOTSTRAP_API_KEY"],
        test_api_key=environment["TIDINGS_GATEWAY_BOOTSTRAP_TEST_API_KEY"],
        user_id=user_id,
        template_id=TEMPLATE_ID,
        broker=environment["TIDINGS_BROKER_URL"],
        database=database,
        cache=environment["TIDINGS_CACHE_URL"],
        email_server=server,
        email_sender=environment["TIDINGS_EMAIL_SENDER"],
        intake=SmtpEntry(url=ports.url("intake"), pid=pids["intake"], smtp=f"{ports.host}:{ports.intake}"),
    )


def read_ready(home: Home) -> Ready:
    """Read the ready file of the `tidings up` that runs on `home`.

    Raises:
        CannotContinue: no `tidings up` runs there.
    """
    try:
        return msgspec.json.decode(home.ready_file.read_bytes(), type=Ready)
    except OSError, msgspec.DecodeError:
        raise CannotContinue(
            f"Tidings is not running in {home.root}. Start it with `tidings up`, or choose its folder with "
            "--home."
        ) from None


class ReadyFiles:
    """The copies of the ready file. They exist only while everything is running."""

    def __init__(self, paths: Sequence[Path]) -> None:
        self._paths = paths
        self._ready: Ready | None = None

    def publish(self, ready: Ready) -> None:
        """Write the files, each in one step."""
        self._ready = ready
        content = msgspec.json.format(msgspec.json.encode(ready))
        for path in self._paths:
            write_private(path, content)

    def update(self, pids: Mapping[str, int | None]) -> None:
        """Write the files again, with the pids of restarted processes."""
        if self._ready is None:
            return
        replace = msgspec.structs.replace
        services = {name: replace(entry, pid=pids[name]) for name, entry in self._ready.services.items()}
        console = replace(self._ready.console, pid=pids["console"])
        simulator = replace(self._ready.simulator, pid=pids["simulator"])
        intake = self._ready.intake and replace(self._ready.intake, pid=pids["intake"])
        self.publish(
            replace(self._ready, services=services, console=console, simulator=simulator, intake=intake)
        )

    def remove(self) -> None:
        """Delete the files, and do not write them again."""
        self._ready = None
        for path in self._paths:
            path.unlink(missing_ok=True)


def first_request(ready: Ready) -> str:
    """Shell commands that send the template by email.

    The first one sets the address and the API key, which programs, other commands and the examples of
    `/schema` also need. The second one sets the headers for the manual's examples.
    """
    body = msgspec.json.encode(
        {
            # A new id at each start, because a repeated one would be recognised and not sent again.
            "request_id": f"hello-{secrets.token_hex(3)}",
            "channel": "email",
            "to": "you@example.com" if ready.email_server else "ada@example.com",
            "template_id": ready.template_id,
            "variables": {"name": "Ada", "link": "https://example.com/start"},
        }
    ).decode()
    return (
        f"export TIDINGS_URL={ready.services['gateway'].url} TIDINGS_API_KEY={ready.api_key}\n"
        "AUTH=\"Authorization: Bearer $TIDINGS_API_KEY\" JSON='Content-Type: application/json'\n"
        'curl -i "$TIDINGS_URL/v1/notifications" -H "$AUTH" -H "$JSON" \\\n'
        f"  -d '{body}'"
    )
