"""The service account of the simulated Google project: a key file like the one from the Firebase console."""

import os
import secrets
import tempfile
from pathlib import Path

import msgspec
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from tidings.kit.settings import SettingsError

PROJECT_ID = "tidings-simulator"
OTHER_PROJECT_ID = "tidings-simulator-other"
"""A second project, for which the same account may send."""
CLIENT_EMAIL = f"fcm@{PROJECT_ID}.iam.gserviceaccount.com"
KEY_BITS = 2048


class ServiceAccount(msgspec.Struct, frozen=True, kw_only=True):
    """The content of the key file, with Google's names."""

    type: str = "service_account"
    project_id: str = PROJECT_ID
    private_key_id: str
    private_key: str
    client_email: str = CLIENT_EMAIL
    client_id: str
    auth_uri: str = "https://accounts.google.com/o/oauth2/auth"
    token_uri: str
    universe_domain: str = "googleapis.com"

    def __repr__(self) -> str:
        """Shows no key."""
        return f"ServiceAccount({self.client_email})"

    def key(self) -> rsa.RSAPrivateKey:
        """The private key. It protects nothing, so its primes are not tested, which would take 50 ms.

        Raises:
            ValueError: the private key is not an RSA key in PEM.
        """
        key = serialization.load_pem_private_key(
            self.private_key.encode(), password=None, unsafe_skip_rsa_key_validation=True
        )
        if not isinstance(key, rsa.RSAPrivateKey):
            raise ValueError("the private key is not an RSA key")  # noqa: TRY004 - the file's value is wrong
        return key


def open_service_account(path: Path, *, token_uri: str) -> ServiceAccount:
    """The account in `path`. A missing file is created, and an outdated `token_uri` is corrected.

    Raises:
        SettingsError: the simulator did not create this file, and will not change it.
    """
    if not path.exists():
        key = rsa.generate_private_key(public_exponent=65537, key_size=KEY_BITS)
        pem = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        account = ServiceAccount(
            private_key_id=secrets.token_hex(20),
            private_key=pem.decode(),
            client_id=str(secrets.randbelow(10**21)),
            token_uri=token_uri,
        )
        _write_account(path, account)
        return account
    try:
        account = msgspec.json.decode(path.read_bytes(), type=ServiceAccount)
        account.key()
    except ValueError as error:
        raise _build_foreign_file_error(path, str(error)) from error
    if account.client_email != CLIENT_EMAIL:
        raise _build_foreign_file_error(path, f"it belongs to {account.client_email}")
    if account.token_uri != token_uri:
        account = msgspec.structs.replace(account, token_uri=token_uri)
        _write_account(path, account)
    return account


def _build_foreign_file_error(path: Path, why: str) -> SettingsError:
    return SettingsError(
        f"{path} is not a service account that the simulator made ({why}). Name another file in "
        "TIDINGS_SIMULATOR_SERVICE_ACCOUNT_FILE, or move this one away and a new one is made."
    )


def _write_account(path: Path, account: ServiceAccount) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    # mkstemp creates files that only their owner can read.
    handle, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        with os.fdopen(handle, "wb") as file:
            file.write(msgspec.json.format(msgspec.json.encode(account), indent=2))
        Path(name).replace(path)
    except BaseException:
        Path(name).unlink(missing_ok=True)
        raise
