"""The common part of providers at AWS: their errors, and signatures with the current key."""

import asyncio
from functools import partial
from typing import Final

import aiohttp

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Refused
from tidings.delivery.providers.aws_credentials import AwsFields, NoAwsKey, create_key_source
from tidings.delivery.providers.http import ApiReply, ApiRequest, HttpProvider
from tidings.kit.ids import now
from tidings.kit.security.sigv4 import AwsKey, SigningScope, sign

_THREAD_FROM_BYTES = 1024 * 1024
COMMON_ERRORS: Final = {
    "AccessDeniedException": ErrorOwner.CREDENTIAL,
    "ExpiredTokenException": ErrorOwner.CREDENTIAL,
    "IncompleteSignature": ErrorOwner.CREDENTIAL,
    "InvalidClientTokenId": ErrorOwner.CREDENTIAL,
    "InvalidSignatureException": ErrorOwner.CREDENTIAL,
    "MissingAuthenticationToken": ErrorOwner.CREDENTIAL,
    "NotAuthorized": ErrorOwner.CREDENTIAL,
    "OptInRequired": ErrorOwner.CREDENTIAL,
    "RequestExpired": ErrorOwner.CREDENTIAL,
    "SignatureDoesNotMatch": ErrorOwner.CREDENTIAL,
    "UnrecognizedClientException": ErrorOwner.CREDENTIAL,
    "ThrottlingException": ErrorOwner.THROTTLE,
}
"""The errors of all services: https://docs.aws.amazon.com/ses/latest/APIReference-V2/CommonErrors.html"""
ACCOUNT_ERRORS: Final = frozenset(COMMON_ERRORS) - {"AccessDeniedException"}
"""The errors that cannot depend on the message. A key's policy can deny single senders and recipients."""


class AwsProvider[Content, Target](HttpProvider[Content, Target]):
    """A provider that uses the AWS service `service`. Subclasses write their requests without a signature."""

    def __init__(
        self, name: str, session: aiohttp.ClientSession, config: AwsFields, *, service: str, url: str
    ) -> None:
        super().__init__(name, session, url, config.seconds, secrets=())
        self._scope = SigningScope(config.region, service)
        self._new_keys = partial(create_key_source, name, config)
        self._current_key = self._new_keys()
        self._used_keys: list[AwsKey] = []

    async def _authorise_request(self, request: ApiRequest) -> ApiRequest | Refused:
        """Sign the request with the current key (Signature Version 4)."""
        try:
            key = await self._current_key()
        except NoAwsKey as error:
            return self._build_refusal(error.owner, str(error))
        if key not in self._used_keys:
            # Requests with the previous key may still be running, and AWS quotes keys in its errors.
            self._used_keys = [*self._used_keys[-1:], key]
            parts = [(one.session_token, one.secret_access_key, one.access_key_id) for one in self._used_keys]
            self._set_secrets(*(part for secrets in parts for part in secrets if part))
        method = request.method
        url = request.url
        body = request.body
        signing = partial(sign, method, url, request.headers, body, key=key, scope=self._scope, at=now())
        headers = await asyncio.to_thread(signing) if len(body) >= _THREAD_FROM_BYTES else signing()
        return ApiRequest(url, headers, body, method)

    async def _send_request(self, request: ApiRequest) -> ApiReply:
        keys = self._current_key
        reply = await super()._send_request(request)
        # A key can end before its time. Requests that were running together discard it only once.
        if keys is self._current_key and error_code(reply) == "ExpiredTokenException":
            self._current_key = self._new_keys()
        return reply


def error_code(reply: ApiReply) -> str:
    """The AWS error code in a response.

    There are three forms: `Code`, `Code:http://...` in the header, `prefix#Code` in the body.
    """
    written = reply.headers.get("x-amzn-ErrorType") or reply.field("__type") or reply.field("code")
    return written.partition(":")[0].rpartition("#")[2]
