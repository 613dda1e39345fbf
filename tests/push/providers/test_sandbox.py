"""The sandbox and the console provider, which send nothing."""

from uuid import uuid4

import msgspec
import pytest

from push.ways import CONTENT, device
from support.outbound_messages import new_message, parcel_of, ready
from tidings.client.http import open_session
from tidings.contracts.codes import Channel, ErrorOwner
from tidings.contracts.users import PushToken
from tidings.delivery.outcome import ProviderAccepted, Refused
from tidings.delivery.providers.console import ConsoleConfig
from tidings.kit.security.outbound import open_outbound
from tidings.push.providers.console import PushConsoleProvider
from tidings.push.providers.resources import PushResources
from tidings.push.providers.sandbox import PushSandboxProvider, is_magic

MAGIC = [
    ("dead", ErrorOwner.RECIPIENT, True),
    ("throttled", ErrorOwner.THROTTLE, False),
    ("unavailable", ErrorOwner.OUTAGE, False),
    ("too-large", ErrorOwner.CONTENT, False),
]


def magic(kind: str, name: str) -> PushToken:
    """A magic device, registered for an app and for a browser."""
    if kind == "webpush":
        return device(kind, f"https://simulator.tidings.test/{name}")
    return device(kind, f"tidings-sandbox-{name}")


@pytest.mark.parametrize("kind", ["fcm", "webpush"])
@pytest.mark.parametrize(("name", "owner", "dead"), MAGIC)
async def test_magic_device_returns_the_error_in_its_name(
    kind: str, name: str, owner: ErrorOwner, *, dead: bool
) -> None:
    """The error is the same as for a real device, and does not affect the provider."""
    target = magic(kind, name)
    answer = await PushSandboxProvider().send(parcel_of(new_message(Channel.PUSH), CONTENT, target), ready)
    assert isinstance(answer, Refused)
    assert (answer.owner, answer.dead, answer.provider_wide) == (owner, dead, False)


@pytest.mark.parametrize(
    ("target", "expected"),
    [
        (magic("fcm", "sent"), True),
        (magic("webpush", "sent"), True),
        (magic("expo", "anything"), True),
        (device("fcm", f"device-{uuid4()}"), False),
        (device("webpush", "https://push.example/simulator.tidings.test/dead"), False),
        (device("webpush", "https://simulator.tidings.test.example/dead"), False),
    ],
)
async def test_sandbox_accepts_other_devices(target: PushToken, *, expected: bool) -> None:
    """In the sandbox, a push to any other device counts as sent."""
    answer = await PushSandboxProvider().send(parcel_of(new_message(Channel.PUSH), CONTENT, target), ready)
    assert isinstance(answer, ProviderAccepted)
    assert is_magic(target) == expected


async def test_console_prints_push(capsys: pytest.CaptureFixture[str]) -> None:
    """Each push is one line of JSON, with all texts, and only the start of the token."""
    message = new_message(Channel.PUSH)
    target = device("fcm", f"secretly-{uuid4()}")
    async with open_session() as session, open_outbound() as outbound:
        provider = PushConsoleProvider("dry", ConsoleConfig(), PushResources(session, outbound))
        assert provider.can_reach(target)
        assert isinstance(await provider.send(parcel_of(message, CONTENT, target), ready), ProviderAccepted)
    (line,) = capsys.readouterr().out.splitlines()
    printed = msgspec.json.decode(line)
    assert printed["notification_id"] == str(message.notification_id)
    assert printed["push"]["title"] == CONTENT.title
    assert target.token not in line
