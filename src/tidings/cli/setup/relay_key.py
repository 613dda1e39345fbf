"""The API key with which `tidings up` runs the outbox relay."""

from contextlib import suppress

from tidings.cli.errors import CannotContinue
from tidings.cli.repeating import CALL_SECONDS, open_repeating_session
from tidings.cli.setup.jobs import RelayKey
from tidings.client.api.credentials import ApiKeysClient
from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.keys import NewApiKey
from tidings.contracts.scopes import Scope

_SCOPES = [Scope.NOTIFICATIONS_WRITE, Scope.NOTIFICATIONS_READ, Scope.USERS_WRITE]


async def ensure_relay_key(job: RelayKey) -> str:
    """The key of the last start if it still works and has the scopes, otherwise a new one."""
    async with open_repeating_session() as session:

        def keys(key: str) -> ApiKeysClient:
            return ApiKeysClient(ServiceHttp(session, job.gateway_url, lambda: key, seconds=CALL_SECONDS))

        try:
            if job.last_key:
                with suppress(RemoteProblem):
                    if set(_SCOPES) <= set((await keys(job.last_key).current()).scopes):
                        return job.last_key
            return (await keys(job.api_key).create(NewApiKey(name="outbox", scopes=_SCOPES))).key
        except (RemoteProblem, RemoteUnavailable) as error:
            message = f"Cannot create an API key for the outbox: {error}. Set TIDINGS_OUTBOX_API_KEY instead."
            raise CannotContinue(message) from error
