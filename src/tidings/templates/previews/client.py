"""Sends a rendered email to one address through the email service, to check it in a real inbox."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

from tidings.client.http import HttpClient, RemoteProblem, RemoteUnavailable, ServiceHttp, open_session
from tidings.contracts.email import TestEmail
from tidings.contracts.templates import TestResult
from tidings.kit.errors import Unavailable, Unprocessable

TIMEOUT = 8.0
"""Less than the time after which the gateway gives up on a service that does not respond."""
SENDER_SECONDS = 2.0
"""How long a preview waits for the real sender, before it shows an example."""

INVALID = "invalid_request"


class TestEmails(HttpClient):
    """Sends test emails, and looks up their sender."""

    async def sender_variable(self, category: str, senders: Sequence[str]) -> dict[str, str] | None:
        """The variable `sender` of the email that `send` would send; None if the service does not tell."""
        params = {"category": category, "senders": ",".join(senders)}
        try:
            async with asyncio.timeout(SENDER_SECONDS):
                answer = await self._http.call("GET", "/sender-variable", params=params)
        except RemoteProblem, RemoteUnavailable, TimeoutError:
            return None
        # Workers replace a null that a template prints, but previews do not.
        return {name: value or "" for name, value in answer.read(dict[str, str | None]).items()}

    async def send(self, test: TestEmail, category: str, senders: Sequence[str]) -> TestResult:
        """Send a test email of this category; returns the provider's response.

        The category decides from which sender the email comes. `senders` are the only ones that the caller
        can use; none means all.

        Raises:
            Unprocessable: the email service rejects the address.
            Unavailable: the email service is not responding, or rejects our credential.
        """
        try:
            params = {"category": category, "senders": ",".join(senders)}
            return (await self._http.call("POST", "/test-emails", body=test, params=params)).read(TestResult)
        except RemoteProblem as refused:
            problem = refused.problem
            if problem.code == INVALID:
                raise Unprocessable(
                    problem.detail, code="invalid_request", errors=problem.errors
                ) from refused
            raise Unavailable(
                "Cannot send the test, because the email service rejects requests from this "
                f"service ({problem.code}). Check that both have the same TIDINGS_SERVICE_SECRET",
                code="email_unavailable",
            ) from refused
        except RemoteUnavailable as error:
            raise Unavailable(
                "The email service is not responding. It may have sent the test anyway",
                code="email_unavailable",
            ) from error


@asynccontextmanager
async def open_trials(
    email_url: str | None, credential: Callable[[], str]
) -> AsyncIterator[TestEmails | None]:
    """A sender of test emails; None if no email service is set."""
    if email_url is None:
        yield None
        return
    async with open_session() as session:
        yield TestEmails(ServiceHttp(session, email_url, credential, seconds=TIMEOUT))
