"""The credentials of providers at AWS: a key from the providers file, or temporary keys that are renewed.

Source: https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html
botocore, from the extra `aws`, only finds and renews keys. Its calls block, so they run in a thread.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from importlib.util import find_spec
from typing import Any, Final, Literal, Protocol

lazy from botocore.config import Config
lazy from botocore.credentials import create_credential_resolver
lazy from botocore.session import Session

from tidings.contracts.codes import ErrorOwner
from tidings.kit.security.sigv4 import AwsKey
from tidings.kit.settings import SettingsError
from tidings.kit.telemetry.outages import log_outage

CredentialSource = Literal["auto", "environment", "web_identity", "container", "instance_profile"]

_SOURCES: Final = {
    "environment": ("env", "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"),
    "web_identity": ("assume-role-with-web-identity", "Set AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE"),
    "container": ("container-role", "Give the task or the pod a role"),
    "instance_profile": ("iam-role", "Give the instance a role. Containers need a metadata hop limit of 2"),
    "auto": (None, "Give the pod, the task or the instance a role, or set AWS_ACCESS_KEY_ID"),
}
"""For each source, its name in botocore, and what to do if it has no key."""
_LAST_SECONDS: Final = 60
"""A key that expires within this time is only used after an attempt to renew it."""
_STS_SECONDS: Final = 5


class AwsFields(Protocol):
    """The fields that each provider at AWS has in the providers file."""

    @property
    def region(self) -> str: ...
    @property
    def credentials(self) -> CredentialSource | None: ...
    @property
    def access_key_id(self) -> str | None: ...
    @property
    def secret_access_key(self) -> str | None: ...
    @property
    def session_token(self) -> str | None: ...
    @property
    def seconds(self) -> float: ...


def check_credentials(config: AwsFields) -> None:
    """Raise a `ValueError` unless the fields contain either a whole key or a source of keys."""
    if config.credentials is not None:
        if config.access_key_id or config.secret_access_key or config.session_token:
            raise ValueError("Set either `credentials` or `access_key_id` and `secret_access_key`, not both")
    elif not (config.access_key_id and config.secret_access_key):
        missing = "secret_access_key" if config.access_key_id else "access_key_id"
        raise ValueError(
            f"The field `{missing}` is missing. To use a role instead, name its source in `credentials`: "
            '"web_identity", "container" or "instance_profile"'
        )


class NoAwsKey(Exception):
    """Raised if no AWS key can be obtained. The message says why."""

    def __init__(self, owner: ErrorOwner, detail: str) -> None:
        super().__init__(detail)
        self.owner = owner


CurrentKey = Callable[[], Awaitable[AwsKey]]
"""Returns the key to sign with now.

Raises:
    NoAwsKey: there is none.
"""


def create_key_source(name: str, config: AwsFields) -> CurrentKey:
    """Create the function that returns a provider's current AWS key. It fetches none before it is called.

    Raises:
        SettingsError: the provider needs botocore, which is not installed.
    """
    if config.credentials is None:
        key = AwsKey(config.access_key_id or "", config.secret_access_key or "", config.session_token)

        async def fixed_key() -> AwsKey:
            return key

        return fixed_key
    if find_spec("botocore") is None:
        raise SettingsError(
            f"The provider `{name}` sets `credentials`, which needs botocore. "
            "Install your wheel of Tidings with the extra `aws`: pip install 'tidings-….whl[aws]'"
        )
    return _RenewedKeys(config.credentials, config.region, config.seconds).current


class _RenewedKeys:
    """Caches and renews a temporary AWS key.

    All messages share one renewal, and do not wait for it while the old key is valid.
    """

    def __init__(self, source: CredentialSource, region: str, seconds: float) -> None:
        self._source = source
        self._region = region
        self._seconds = seconds
        self._credentials: Any = None
        self._key: AwsKey | None = None
        self._renewal: asyncio.Task[AwsKey | NoAwsKey] | None = None

    async def current(self) -> AwsKey:
        """Return a valid key, and start a renewal if one is due."""
        if self._renewal is None or self._renewal.done():
            if self._key is not None and not self._expires_within(None):
                return self._key
            if self._expires_within(_LAST_SECONDS):
                self._key = None
            self._renewal = asyncio.create_task(asyncio.to_thread(self._renew_key))
        if self._key is not None:
            return self._key
        try:
            result = await asyncio.wait_for(asyncio.shield(self._renewal), self._seconds)
        except TimeoutError:
            result = self._no_key_error(ErrorOwner.OUTAGE, f"No response within {self._seconds:g} s")
        if isinstance(result, NoAwsKey):
            raise NoAwsKey(result.owner, str(result))
        return result

    def _expires_within(self, seconds: int | None) -> bool:
        """Whether the key expires within `seconds`. With None, botocore decides. Permanent keys never do."""
        return hasattr(self._credentials, "refresh_needed") and bool(
            self._credentials.refresh_needed(seconds)
        )

    def _renew_key(self) -> AwsKey | NoAwsKey:
        try:
            self._credentials = self._credentials or self._load_credentials()
            if self._credentials is None:
                return self._no_key_error(ErrorOwner.CREDENTIAL, _SOURCES[self._source][1])
            found = self._credentials.get_frozen_credentials()
        except Exception as error:  # noqa: BLE001 - botocore also passes on the errors of files and parsers
            # Like a rejected key, this uses up no attempt: the message is not the cause.
            failure = self._no_key_error(ErrorOwner.CREDENTIAL, f"{type(error).__name__}: {error}")
            log_outage("aws_key_not_renewed", error=str(failure))
            return failure
        self._key = key = AwsKey(found.access_key, found.secret_key, found.token or None)
        return key

    def _load_credentials(self) -> object:
        logging.getLogger("botocore").setLevel(logging.WARNING)  # its debug lines contain tokens and keys
        session = Session()
        session.set_default_client_config(
            Config(connect_timeout=_STS_SECONDS, read_timeout=_STS_SECONDS, retries={"total_max_attempts": 2})
        )
        chain = create_credential_resolver(session, region_name=self._region)
        method = _SOURCES[self._source][0]
        return chain.load_credentials() if method is None else chain.get_provider(method).load()

    def _no_key_error(self, owner: ErrorOwner, reason: str) -> NoAwsKey:
        return NoAwsKey(owner, f'No AWS key from `credentials = "{self._source}"`. {reason}')
