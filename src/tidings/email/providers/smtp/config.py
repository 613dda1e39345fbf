from typing import Annotated, Any, Literal

from msgspec import Meta

from tidings.delivery.providers_file import ProviderConfig, Secret, Url
from tidings.email.providers.smtp.gmail import find_daily_limit, is_gmail
from tidings.email.providers.smtp.presets import PresetName, find_preset
from tidings.email.providers.smtp.reports.config import RelayReports


class SmtpConfig(ProviderConfig, frozen=True, kw_only=True, tag="smtp"):
    """Any relay or mailbox provider."""

    preset: PresetName | None = None
    """Sets defaults for a well-known server, which your own fields override."""
    region: str = "us-east-1"
    """The region for the preset `ses`, or `eu` for a Mailgun or SparkPost account in Europe."""
    host: str | None = None
    """The server. It is required without a `preset`."""
    port: Annotated[int, Meta(ge=1, le=65535)] | None = None
    """By default 587, or 465 with `implicit`."""
    tls: Literal["none", "starttls", "implicit"] | None = None
    """`starttls` sends nothing without encryption, and `implicit` is for port 465. `none` is for a server
    without a login, or on this machine. On this machine it is the default, also with a preset.
    """
    ca_file: str | None = None
    """Certificates (PEM) to trust instead of the system's, such as a self-signed one."""
    username: str | None = None
    """The login, if the server requires one."""
    password: Secret | None = None
    """The password of the login."""
    auth: Literal["plain", "login", "xoauth2"] | None = None
    """The login method, instead of one that the server offers. `xoauth2` needs `username` and the `oauth_`
    fields, but no `password`.
    """
    oauth_token_url: Url | None = None
    """The address that issues access tokens. The presets `gmail` and `microsoft365` set it."""
    oauth_client_id: str | None = None
    """The id of your OAuth application."""
    oauth_client_secret: Secret | None = None
    """The secret of your OAuth application."""
    oauth_refresh_token: Secret | None = None
    """A refresh token. If its issuer replaces it, Tidings keeps the newest."""
    oauth_scope: str | None = None
    """The scope to request with client credentials, if there is no refresh token."""
    oauth_tenant: Annotated[str, Meta(pattern=r"^[A-Za-z0-9][A-Za-z0-9.-]*(?!\n)$")] | None = None
    """The id or domain of the organisation, for the preset `microsoft365`."""
    connections: Annotated[int, Meta(ge=1, le=500)] = 20
    """The maximum for each worker process. Bulk emails can use half, and a quarter is reserved for critical
    ones. If the server accepts fewer, Tidings uses fewer.
    """
    data_seconds: Annotated[float, Meta(gt=0)] = 600.0
    """The time limit for the response to a message. A short one causes duplicates (RFC 5321, 4.5.3.2.6)."""
    feedback_id: bool | None = None
    """`false` leaves out the header `Feedback-ID`, for a relay that adds its own, as SES does. To see each
    broadcast's spam reports in Gmail's Postmaster Tools, verify your DKIM domain there. This works with
    `smtp`, `mailgun` and `ses`, but not with SES over SMTP.
    """
    reports: RelayReports | None = None
    """The webhook for a hosted relay's delivery reports. With a relay's preset, it only needs `secret`."""

    @classmethod
    def add_defaults(cls, table: dict[str, Any]) -> dict[str, Any]:
        if is_gmail(table.get("preset"), table.get("host")):
            table = {"per_day": find_daily_limit(table.get("username")), **table}
        return find_preset(table.get("preset")).add_defaults(table)

    @property
    def accepts_return_path(self) -> bool:
        return find_preset(self.preset).accepts_return_path and not is_gmail(self.preset, self.host)

    @property
    def has_rolling_day(self) -> bool:
        """Whether bulk emails get their share of `per_day` in any 24 hours, instead of each UTC day."""
        return is_gmail(self.preset, self.host)

    @property
    def reports_by_webhook(self) -> bool:
        """Whether this is a hosted relay, which calls a webhook instead of sending bounces by email."""
        return self.reports is not None or "reports" in find_preset(self.preset).defaults

    @property
    def adds_feedback_id(self) -> bool:
        """Amazon SES adds its own `Feedback-ID`, and Gmail wants only one."""
        is_ses = self.preset == "ses" or (self.host or "").lower().endswith(".amazonaws.com")
        return not is_ses if self.feedback_id is None else self.feedback_id

    @property
    def address(self) -> str | None:
        """See `ProviderConfig`. For a preset, this is its name."""
        host = self.host or self.preset
        return f"{host}:{self.port}" if host and self.port else host
