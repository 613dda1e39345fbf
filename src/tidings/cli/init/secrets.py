"""`tidings init secrets`: generates missing secrets, and prints their use and what to publish."""

from base64 import b64encode
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from secrets import token_hex

import click
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)

from tidings.cli.home import generate_secret
from tidings.cli.init.folder import SecretsFolder, folder_option
from tidings.cli.output import out, table
from tidings.kit.security.signed_links import as_text
from tidings.push.providers.webpush.keys import make_vapid_keys, public_point, read_private_key

DKIM_BITS = 2048
"""Recommended in RFC 8301, section 3.2. With longer keys, the DNS response may not fit into a packet."""
TXT_BYTES = 255
"""Maximum length of one string in a TXT record (RFC 1035, section 3.3.14)."""
FIRST_KEY = "gateway_bootstrap_api_key"


@dataclass(frozen=True, slots=True)
class GeneratedSecret:
    """A secret: its file, its readers and purpose, how it is generated, and what the user has to publish."""

    name: str
    use: str
    generate: Callable[[], str]
    publication: Callable[[str], str] | None = None
    """Describes the public part for people, from the file's content.

    Raises `ValueError` for an invalid key.
    """


def _generate_hex_secret() -> str:
    return token_hex(32)


def _vapid_key() -> str:
    return make_vapid_keys().private


def _dkim_key() -> str:
    # RSA, because several large email providers do not check Ed25519 signatures.
    key = generate_private_key(public_exponent=65_537, key_size=DKIM_BITS)
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()


def _vapid_publication(text: str) -> str:
    public = as_text(public_point(read_private_key(text).public_key()))
    return f"Browsers subscribe to Web Push with this public key:\n\n  {public}\n"


def _dkim_publication(text: str) -> str:
    """The DNS record for a key: RFC 6376, section 3.6.1; for an Ed25519 key RFC 8463, section 4."""
    key = load_pem_private_key(text.encode(), password=None).public_key()
    if isinstance(key, Ed25519PublicKey):
        kind = "ed25519"
        raw = key.public_bytes(Encoding.Raw, PublicFormat.Raw)
    else:
        kind = "rsa"
        raw = key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    record = f"v=DKIM1; k={kind}; p={b64encode(raw).decode()}"
    parts = " ".join(f'"{record[at : at + TXT_BYTES]}"' for at in range(0, len(record), TXT_BYTES))
    return (
        "Receivers use this DNS record to check the signature of your emails. Publish it in the domain of "
        f"TIDINGS_EMAIL_SENDER:\n\n  tidings._domainkey  IN TXT  {parts}\n"
    )


GENERATED = (
    GeneratedSecret(
        "service_secret", "all services: signs their requests to each other", _generate_hex_secret
    ),
    GeneratedSecret("metrics_token", "all services and Prometheus: opens /metrics", _generate_hex_secret),
    GeneratedSecret(
        FIRST_KEY,
        "the gateway: the first API key, with every scope",
        lambda: f"tdg_live_{generate_secret(40)}",
    ),
    GeneratedSecret(
        "push_vapid_private_key", "push: signs Web Push to browsers", _vapid_key, _vapid_publication
    ),
    GeneratedSecret("email_dkim_key", "email: signs every email", _dkim_key, _dkim_publication),
)


@click.command()
@folder_option
def secrets(*, root: Path) -> None:
    """Generate any missing secrets.

    These are the service secret, the token for metrics, the first API key, and the private keys for Web Push
    (VAPID) and email (DKIM). The public keys and the DNS record are printed. Services find the secrets in
    TIDINGS_SECRETS_FOLDER.
    """
    folder = SecretsFolder(root)
    folder.make()
    adds_admin_key = folder.read("service_secret") is not None and folder.read(FIRST_KEY) is None
    rows: list[tuple[str, ...]] = []
    publications: list[str] = []
    for one in GENERATED:
        created = folder.read(one.name) is None and folder.add(one.name, one.generate())
        variable = f"TIDINGS_{one.name.upper()}_FILE"
        rows.append((str(folder.root / one.name), "created" if created else "kept", variable, one.use))
        publications.extend(_describe_public_key(folder, one))
    table(rows)
    for text in publications:
        out(f"\n{text}")
    if adds_admin_key:
        out(
            f"\n{folder.root / FIRST_KEY} was missing, and now contains a new admin key. It works once the "
            "gateway has started with it. If you do not need the key, revoke it then "
            "(docs/operating.md#the-first-key). Keep the file, so that no further key is generated."
        )


def _describe_public_key(folder: SecretsFolder, one: GeneratedSecret) -> Iterator[str]:
    text = folder.read(one.name)
    if one.publication is None or text is None:
        return
    try:
        yield one.publication(text)
    except ValueError, TypeError:  # TypeError: the key is encrypted
        yield f"{folder.root / one.name} was kept, but does not contain a usable private key."
