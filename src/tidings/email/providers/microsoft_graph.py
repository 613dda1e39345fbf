"""Sends through Microsoft Graph, from the sender's own mailbox in Microsoft 365.

Request: https://learn.microsoft.com/graph/api/user-sendmail
Login: https://learn.microsoft.com/entra/identity-platform/v2-oauth2-client-creds-grant-flow
Errors: https://learn.microsoft.com/graph/errors. Graph also passes on the codes of Exchange:
https://learn.microsoft.com/exchange/client-developer/web-service-reference/responsecode
"""

from base64 import b64encode
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import quote

from tidings.delivery.providers.plugins.config import build_config
from tidings.delivery.providers_file import ProviderConfig
from tidings.providers import Accepted, Email, Provider, Rejected, Request, Response, Secret

MAX_REQUEST_BYTES: Final = 4 * 1024 * 1024
"""Source: https://learn.microsoft.com/graph/use-the-api"""

_BANDWIDTH_EXCEEDED: Final = 509
_SENDER_ERRORS: Final = frozenset(
    {
        # The address has no mailbox in Exchange Online.
        "ErrorInvalidUser",
        "ErrorNonExistentMailbox",
        "MailboxNotEnabledForRESTAPI",
        "MailboxNotSupportedForRESTAPI",
        "ResourceNotFound",
        # The application may not use the mailbox. It may still have access to others.
        "ErrorAccessDenied",
        "ErrorSendAsDenied",
        "extensionError",
        # The mailbox is blocked, is full, or has reached its daily limit.
        "ErrorAccountDisabled",
        "ErrorMessageSubmissionBlocked",
        "ErrorQuotaExceeded",
        "ErrorExceededMessageLimit",
        "ErrorSubmissionQuotaExceeded",
    }
)


class MicrosoftGraph(Provider[Email]):
    """Microsoft Graph, which sends from mailboxes in Exchange Online.

    It sends MIME, because Graph's JSON only allows `X-` headers, and so none for unsubscribing. There is no
    `check`, because the permission `Mail.Send` allows no request that only reads.
    """

    status_page = "https://status.cloud.microsoft"

    tenant: str
    """The id or domain of your organisation."""
    client_id: str
    """The id of your application in Microsoft Entra."""
    client_secret: Secret
    """The secret's value, not its id."""
    url: str = "https://graph.microsoft.com"
    """Each [national cloud](https://learn.microsoft.com/graph/deployments) has its own:
    `https://graph.microsoft.us` for GCC High, `https://dod-graph.microsoft.us` for DoD, and
    `https://microsoftgraph.chinacloudapi.cn` for China."""
    login_url: str = "https://login.microsoftonline.com"
    """The address of the login. Change it together with `url`: `https://login.microsoftonline.us` for GCC
    High and DoD, and `https://login.chinacloudapi.cn` for China."""

    def login(self) -> Request:
        return Request(
            f"{self.login_url.rstrip('/')}/{quote(self.tenant, safe='')}/oauth2/v2.0/token",
            form={
                "grant_type": "client_credentials",
                "client_id": self.client_id,
                "client_secret": self.client_secret,
                "scope": f"{self.url}/.default",
            },
        )

    def request(self, email: Email) -> Request | Rejected:
        body = b64encode(email.mime(recipients_in_headers=True))
        if len(body) > MAX_REQUEST_BYTES:
            limit = f"Microsoft Graph accepts at most {MAX_REQUEST_BYTES}"
            return Rejected("content", f"In base64, the email has {len(body)} bytes. {limit}")
        mailbox = quote(email.sender, safe="@")
        return Request(f"{self.url}/v1.0/users/{mailbox}/sendMail", {"Content-Type": "text/plain"}, body=body)

    def outcome(self, response: Response, _email: Email) -> Accepted | Rejected | None:
        if response.status == HTTPStatus.ACCEPTED:
            # Graph returns no id for the email, but Microsoft's support can look up the request.
            return Accepted(response.headers.get("request-id"))
        if response.status == _BANDWIDTH_EXCEEDED:
            return Rejected("throttle")
        if response.status == HTTPStatus.GATEWAY_TIMEOUT:  # Exchange may have the email, whatever the code
            return None
        match response.json:
            case {"error": {"code": "ErrorInvalidRecipients"}}:
                return Rejected("recipient")
            case {"error": {"code": str(code)}} if code in _SENDER_ERRORS:
                return Rejected("sender")
        return None


class _MailboxConfig(ProviderConfig, frozen=True, kw_only=True):
    """The budgets default to the limits of one mailbox. Graph may accept an email that exceeds them.

    Microsoft allows 10,000 recipients in any 24 hours, which can contain the budgets of two days. Source:
    https://learn.microsoft.com/office365/servicedescriptions/exchange-online-service-description/exchange-online-limits#sending-limits
    """

    @classmethod
    def add_defaults(cls, table: dict[str, Any]) -> dict[str, Any]:
        return {"per_second": 0.5, "per_day": 5_000, **table}


MicrosoftGraphConfig = build_config("microsoft_graph", MicrosoftGraph, _MailboxConfig)
