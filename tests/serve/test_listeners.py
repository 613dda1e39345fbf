"""The hosts and ports on which `tidings serve` listens, for each form of their settings."""

import pytest

from support.ports import free_port_base
from tidings.cli.installation.addresses import local_address
from tidings.cli.installation.serve_listeners import announce_serving, default_listeners, is_serving
from tidings.kit.settings import SettingsError

IN_ORDER = "public users templates email push console intake inbox sms outbox chat gateway"
OFFSETS = {service: offset for offset, service in enumerate(IN_ORDER.split())}
OUTSIDE = "192.0.2.5"


def addresses(environ):
    """The host and the port that each service reads."""
    complete = environ | default_listeners(environ)
    return {service: local_address(service, complete) for service in OFFSETS}


@pytest.mark.parametrize(
    ("environ", "first"),
    [
        ({}, 8000),
        ({"PORT": ""}, 8000),
        ({"PORT": "10000"}, 10_000),
        ({"PORT": '"3000"\r'}, 3000),
        ({"PORT": " '3000' "}, 3000),
        ({"PORT": "1"}, 1),
        ({"PORT": "65524"}, 65_524),
        ({"TIDINGS_PORT": "3000"}, 8000),
    ],
)
def test_ports_follow_from_port(environ, first):
    """The services use the 11 ports above the public one."""
    assert addresses(environ) == {name: ("127.0.0.1", first + offset) for name, offset in OFFSETS.items()}


@pytest.mark.parametrize("port", ["0", "65525", "-1", "80.0", "8000/tcp", "$PORT"])
def test_unusable_port(port):
    """The last private port must exist too."""
    with pytest.raises(SettingsError, match=r"^PORT is "):
        default_listeners({"PORT": port})


def test_port_of_one_service(tmp_path):
    """A variable or a file moves only that service."""
    (tmp_path / "push_port").write_text("9004\n")
    given = {"TIDINGS_GATEWAY_PORT": "9000", "TIDINGS_SECRETS_FOLDER": str(tmp_path)}
    assert addresses(given) == addresses({}) | {"gateway": ("127.0.0.1", 9000), "push": ("127.0.0.1", 9004)}


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("TIDINGS_GATEWAY_PORT", "3000"),
        ("TIDINGS_CONSOLE_PORT", "'3000'"),
        ("TIDINGS_GATEWAY_URL", "http://127.0.0.1:3000"),
        ("TIDINGS_GATEWAY_URL", "http://localhost:3000/"),
    ],
)
def test_service_on_the_public_port(name, value):
    """The error names the setting to remove."""
    with pytest.raises(SettingsError, match=rf"^{name} is "):
        default_listeners({"PORT": "3000", name: value})


@pytest.mark.parametrize("url", ["http://127.0.0.1:8000", "http://localhost:30001", "http://gateway:3000"])
def test_gateway_at_another_address(url):
    """Only the public port of this machine is rejected."""
    assert addresses({"PORT": "3000", "TIDINGS_GATEWAY_URL": url}) == addresses({"PORT": "3000"})


@pytest.mark.parametrize(
    ("environ", "opened"),
    [
        ({}, set()),
        ({"TIDINGS_EMAIL_BOUNCE_PORT": "2525"}, {"email"}),
        ({"TIDINGS_BOUNCE_PORT": "2525"}, {"email"}),
        ({"TIDINGS_INTAKE_CERTIFICATE_FILE": "/etc/tidings/fullchain.pem"}, {"intake"}),
        ({"TIDINGS_INTAKE_CERTIFICATE": "-----BEGIN CERTIFICATE-----"}, {"intake"}),
        ({"TIDINGS_INTAKE_LOGIN_WITHOUT_TLS": "true"}, {"intake"}),
        ({"TIDINGS_INTAKE_LOGIN_WITHOUT_TLS": "true", "TIDINGS_INTAKE_HOST": "127.0.0.1"}, set()),
        ({"TIDINGS_INTAKE_SMTP_PORT": "587", "TIDINGS_EMAIL_SMTP_PORT": "587"}, set()),
        ({"TIDINGS_EMAIL_BOUNCE_DOMAIN": "bounces.example.com"}, set()),
        ({"TIDINGS_USERS_HOST": OUTSIDE}, {"users"}),
    ],
)
def test_services_that_other_machines_reach(environ, opened):
    """TIDINGS_HOST only applies to the public port, and to services that are set up to receive SMTP."""
    hosts = {name: host for name, (host, _) in addresses({"TIDINGS_HOST": OUTSIDE} | environ).items()}
    assert hosts == dict.fromkeys(OFFSETS, "127.0.0.1") | dict.fromkeys({"public", *opened}, OUTSIDE)


def test_finding_a_process_by_its_port():
    """`tidings health` only finds a running process with the same PORT. A second one does not disturb it."""
    port = free_port_base()
    environ = {"PORT": str(port)}
    with announce_serving(environ):
        with announce_serving(environ):
            assert is_serving({"PORT": f"'{port}'"})
        assert is_serving(environ)
        assert not is_serving({"PORT": str(port + 1)})
        assert not is_serving({"PORT": "http"})
    assert not is_serving(environ)
