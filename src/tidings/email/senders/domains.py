"""The domains that emails can come from: their DKIM keys, their return paths and their providers."""

from dataclasses import dataclass
from pathlib import Path

from tidings.delivery.providers_file import DomainConfig
from tidings.email.senders.dkim import DkimSigner
from tidings.kit.mail.addresses import UnusableAddress, ascii_domain
from tidings.kit.memory_files import find_source
from tidings.kit.settings import SettingsError


class EmailDomainConfig(DomainConfig, frozen=True, kw_only=True):
    """A table `[domains."shop.example"]`: a domain that emails can come from.

    A file can consist of such tables alone. Emails then go through the SMTP server in the settings.
    """

    dkim_key_file: str | None = None
    """The private key (PEM, RSA or Ed25519). Without it, Tidings does not sign the emails. Prefer RSA with
    2048 bits, because some receivers do not check Ed25519. Several domains can use the same file.
    """
    dkim_selector: str = "tidings"
    """The DNS selector of the public key."""
    dkim_domain: str | None = None
    """The domain that signs, if it is not this one."""
    bounce_domain: str | None = None
    """Replaces `TIDINGS_EMAIL_BOUNCE_DOMAIN`. Its MX record points to the same bounce mailbox."""


@dataclass(frozen=True, slots=True)
class SendingDomain:
    """A domain that emails can come from.

    `name` is in ASCII and in lower case. `signer` signs the emails, if Tidings has a key, which is in the
    setting `key_setting`. `bounce_domain` is the domain of their return paths; without it, bounces go to the
    sender. `providers` are the names of the providers that may send them; None means all.
    """

    name: str
    signer: DkimSigner | None = None
    key_setting: str = "TIDINGS_EMAIL_DKIM_KEY_FILE"
    bounce_domain: str | None = None
    providers: frozenset[str] | None = None

    def allows(self, provider: str) -> bool:
        """Whether this provider may send emails from the domain."""
        return self.providers is None or provider in self.providers


def open_domain(name: str, config: EmailDomainConfig, key_setting: str) -> SendingDomain:
    """The domain with its DKIM key. `key_setting` names the setting with its file, for errors.

    Raises:
        SettingsError: the key cannot be read or used, or another value is not valid.
    """
    signer = _load_signer(name, config, find_source(config.dkim_key_file) or key_setting)
    providers = None if config.providers is None else frozenset(config.providers)
    return SendingDomain(name, signer, key_setting, _bounce_domain(config.bounce_domain), providers)


def _load_signer(name: str, config: EmailDomainConfig, key_setting: str) -> DkimSigner | None:
    if config.dkim_key_file is None:
        return None
    try:
        key = Path(config.dkim_key_file).read_bytes()
        return DkimSigner(domain=config.dkim_domain or name, selector=config.dkim_selector, key_pem=key)
    except OSError as error:
        raise SettingsError(f"{key_setting} cannot be read: {error}") from error
    except SettingsError as error:
        raise SettingsError(f"{key_setting} cannot be used: {error}") from error


def _bounce_domain(domain: str | None) -> str | None:
    try:
        return domain and ascii_domain(domain)
    except UnusableAddress as error:
        raise SettingsError(f"The bounce domain {domain!r} is not valid: {error}") from error
