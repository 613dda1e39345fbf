"""Client of the services that deliver: dry runs, and the content of messages.

For a notification with a template, Tidings stores only the variables and the template's version. When you
ask to see the message, Tidings renders it again. A stored email would be far larger, and would have to be
redacted too.

The content that you see can differ a little from the message that arrived.
"""

from collections.abc import Mapping
from datetime import datetime

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.codes import Reason, Step, Verdict
from tidings.contracts.contents import NotificationContent
from tidings.contracts.explaining import ChannelDryRun, NewChannelDryRun, Would
from tidings.contracts.messages import Decision, DeliveryMessage
from tidings.contracts.users import Contact
from tidings.kit.errors import Conflict, Unavailable


class ChannelServices:
    """An HTTP client for the services of the channels, such as email and push."""

    def __init__(self, services: Mapping[str, ServiceHttp]) -> None:
        self._services = services

    async def dry_run(
        self, message: DeliveryMessage, at: datetime, contact: Contact | None = None
    ) -> ChannelDryRun:
        """A dry run of a message on its channel, as if it arrived `at` that time.

        The outcome is unknown if the service is not responding. `contact` replaces the stored contact.
        """
        service = self._services.get(message.channel)
        if service is None:
            return _unknown_outcome(_missing_url_message(message.channel))
        try:
            request = NewChannelDryRun(message=message, at=at, contact=contact)
            return (await service.call("POST", "/rehearsals", body=request)).read(ChannelDryRun)
        except RemoteUnavailable, RemoteProblem:
            return _unknown_outcome(f"The {message.channel} service is not responding")

    async def render_content(self, message: DeliveryMessage) -> NotificationContent:
        """The content of a message, rendered again.

        Raises:
            Conflict: `content_lost`: its template or user no longer exists.
            Unavailable: the channel's service, or a service that it needs, is not responding.
        """
        service = self._services.get(message.channel)
        if service is None:
            raise Unavailable(_missing_url_message(message.channel), code="channel_unavailable")
        try:
            return (await service.call("POST", "/contents", body=message)).read(NotificationContent)
        except RemoteUnavailable as error:
            text = (
                error.problem.detail if error.problem else f"The {message.channel} service is not responding"
            )
            raise Unavailable(text, code="channel_unavailable") from error
        except RemoteProblem as refused:
            if refused.code != "content_lost":
                text = f"The {message.channel} service rejected the request: {refused.problem.detail}"
                raise Unavailable(text, code="channel_unavailable") from refused
            raise Conflict(refused.problem.detail, code="content_lost") from refused


def _missing_url_message(channel: str) -> str:
    name = f"TIDINGS_GATEWAY_{channel}_URL".upper()
    return f"The gateway does not know the address of the {channel} service. Set {name}"


def _unknown_outcome(detail: str) -> ChannelDryRun:
    return ChannelDryRun(
        would=Would.UNKNOWN,
        reason=Reason.SERVICE_UNAVAILABLE,
        detail=detail,
        decisions=[Decision(Step.CHANNEL_SERVICE, Verdict.UNKNOWN, detail)],
    )
