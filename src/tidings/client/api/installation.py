"""The state of the installation, through the public API: findings, providers, limits and audit logs."""

from datetime import datetime
from typing import Literal

from tidings.client.http import HttpClient
from tidings.client.paging import Listing, each
from tidings.contracts.codes import Channel
from tidings.contracts.limits import Limits
from tidings.contracts.provider_tests import AcceptedProviderTest, NewProviderTest, ProviderSetup
from tidings.contracts.providers import ProviderStates
from tidings.contracts.webhook_records import WebhookRecord
from tidings.kit.audit.entries import AuditEntries, AuditEntry
from tidings.kit.diagnosis.findings import Diagnosis


class ProvidersClient(HttpClient):
    """Breakers, budgets, last errors and latencies of the providers, for all workers together."""

    async def read(self) -> ProviderStates:
        """The current state of every provider."""
        return await self._http.read(ProviderStates, "/v1/providers")

    async def read_setup(self, channel: Channel, name: str) -> ProviderSetup:
        """A provider's settings and a new login. The call is not retried, because servers count logins."""
        response = await self._http.call("GET", f"/v1/providers/{channel}/{name}/setup", longer=3)
        return response.read(ProviderSetup)

    async def send_test(self, test: NewProviderTest) -> AcceptedProviderTest:
        """Send a real test message through one provider. The call is not retried."""
        return (await self._http.call("POST", "/v1/providers/tests", body=test)).read(AcceptedProviderTest)

    async def list_webhook_requests(self, channel: Channel, name: str) -> list[WebhookRecord]:
        """The last request to a provider's webhook for each result and kind of event, newest first."""
        return await self._http.read(list[WebhookRecord], f"/v1/providers/{channel}/{name}/webhook-requests")


class LimitsClient(HttpClient):
    """The limits of the API key in use."""

    async def read(self) -> Limits:
        """Each limit, and what is left of it. This call counts as a request."""
        return await self._http.read(Limits, "/v1/limits")


class DiagnosisClient(HttpClient):
    """Problems that the services find in their settings, backing services and providers."""

    async def read(self) -> Diagnosis:
        """A diagnosis that is at most ten seconds old."""
        return await self._http.read(Diagnosis, "/v1/diagnosis")


class AuditLogClient(HttpClient):
    """The audit logs of the services."""

    def find(
        self,
        service: Literal["gateway", "users", "templates", "inbox", "all"] = "gateway",
        *,
        actor: str | None = None,
        action: str | None = None,
        subject: str | None = None,
        since: datetime | None = None,
        correlation_id: str | None = None,
        partial: bool = False,
    ) -> Listing[AuditEntry, AuditEntries]:
        """Entries of one service's log, or of `all` logs, that match all given filters, newest first.

        If a service is not responding, `partial` pages of `all` logs name it in `unavailable`, and contain
        the entries of the others.

        Raises:
            RemoteProblem: rejected.
            RemoteUnavailable: no response, or a service with one of the logs is not responding.
        """
        return each(
            self._http,
            AuditEntries,
            "/v1/audit-log",
            lambda page: page.entries,
            service=service,
            actor=actor,
            action=action,
            subject=subject,
            since=since,
            correlation_id=correlation_id,
            partial=partial or None,
        )
