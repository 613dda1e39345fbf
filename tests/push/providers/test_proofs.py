"""The test of each push provider's credentials, without sending a push."""

import json

import pytest
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from push.ways import ALL, open_way
from support.ports import free_port
from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import ProbeResult

WRONG = "wrong-key-0123456789"


@pytest.mark.parametrize("kind", ALL)
async def test_valid_push_credentials(outside, kind):
    """Each provider accepts our credentials, and nothing is sent."""
    http = outside.simulator.http
    before = (await http.get("/api/push")).json()
    async with open_way(kind, outside) as way:
        proof = await way.provider.probe()
    assert isinstance(proof, ProbeResult), proof
    assert (await http.get("/api/push")).json() == before


@pytest.mark.parametrize(
    ("kind", "changes"),
    [
        ("apns", {"key_id": "OTHERKEY12"}),
        ("onesignal", {"api_key": WRONG}),
        ("onesignal", {"app_id": "another-app"}),
        ("expo", {"access_token": WRONG}),
    ],
)
async def test_invalid_push_credentials(outside, kind, changes):
    """An operator has to act, and the error does not contain the credential."""
    async with open_way(kind, outside, **changes) as way:
        refused = await way.provider.probe()
    assert (refused.owner, WRONG in refused.detail) == (ErrorOwner.CREDENTIAL, False)


async def test_deleted_google_key_is_noticed(outside, tmp_path):
    """The test requests a new access token, because the cached one may still be valid for sends."""
    file = tmp_path / "key.json"
    account = json.loads(outside.simulator.account_file.read_bytes())
    file.write_text(json.dumps(account))
    async with open_way("fcm", outside, credentials_file=str(file)) as way:
        await way.send()
        key = generate_private_key(public_exponent=65537, key_size=2048)
        pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        file.write_text(json.dumps(account | {"private_key": pem.decode()}))
        refused = await way.provider.probe()
    assert refused.owner is ErrorOwner.CREDENTIAL


@pytest.mark.parametrize("kind", ["apns", "onesignal", "expo"])
async def test_unreachable_push_provider_is_an_outage(outside, kind):
    """A provider that cannot be reached is different from one that rejects us."""
    async with open_way(kind, outside, url=f"http://127.0.0.1:{free_port()}") as way:
        refused = await way.provider.probe()
    assert refused.owner is ErrorOwner.OUTAGE
