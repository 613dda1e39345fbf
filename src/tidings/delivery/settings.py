"""Settings that the services of all channels share."""

from typing import Annotated

from tidings.contracts.codes import Priority
from tidings.contracts.queues import RETRY_DELAYS, RetryDelays
from tidings.kit.mail.addresses import NamedAddress, UnusableAddress, sender_address
from tidings.kit.production import fault_of_link
from tidings.kit.settings import BrokerUrl, CacheUrl, HttpSettings, TemplatesUrl, UsersUrl, about


class ChannelSettings(HttpSettings, frozen=True, kw_only=True):
    """Settings of a channel service."""

    broker_url: BrokerUrl
    cache_url: CacheUrl
    users_url: UsersUrl
    templates_url: TemplatesUrl
    gateway_url: Annotated[
        str | None,
        about(
            "the gateway, which decides about sends when Redis cannot, and stores attachments; without it, "
            "attachments are read from 127.0.0.1:8000",
            "http://gateway:8000",
        ),
    ] = None
    public_url: Annotated[
        str, about("public address of the gateway, for the links in messages", "https://notify.example.com")
    ] = "http://127.0.0.1:8000"
    email_sender: Annotated[
        str | None,
        about(
            "name and address in the variable `sender` of templates, without a named sender",
            "Example <hello@mail.example.com>",
        ),
    ] = None
    retry_delays: RetryDelays = RETRY_DELAYS
    max_attempts: Annotated[
        int,
        about(
            "attempts before a dead letter; each worker needs five failures to notice a provider's outage, "
            "and all can hit one notification, so allow more if you have several workers",
            "8",
            ge=1,
            le=100,
        ),
    ] = 8
    concurrency: Annotated[
        int,
        about(
            "how many messages of priority `normal` a worker handles at the same time", "50", ge=1, le=2000
        ),
    ] = 50
    critical_concurrency: Annotated[
        int, about("additional messages of priority `critical`", "20", ge=1, le=2000)
    ] = 20
    bulk_concurrency: Annotated[int, about("additional messages of priority `bulk`", "50", ge=1, le=2000)] = (
        50
    )

    look_up_seconds: Annotated[
        float,
        about(
            "how long each of three attempts to call the user or template service may take", "2", gt=0, le=60
        ),
    ] = 2.0

    def concerns(self) -> dict[str, str]:
        """The settings that are unsuitable for production, each with an explanation."""
        fault = fault_of_link(self.public_url)
        detail = f"{self.public_url} {fault}. Set TIDINGS_PUBLIC_URL to the gateway's public address"
        return {**super().concerns(), **({"public_url": detail} if fault else {})}

    def default_sender(self) -> NamedAddress | None:
        """The sender `default`; None if this service was not given a valid one."""
        try:
            return sender_address(self.email_sender or "")
        except UnusableAddress:
            return None

    @property
    def slots(self) -> dict[Priority, int]:
        """How many messages of each lane may be in progress at the same time. Lanes never share slots."""
        return {
            Priority.CRITICAL: self.critical_concurrency,
            Priority.NORMAL: self.concurrency,
            Priority.BULK: self.bulk_concurrency,
        }

    @property
    def total_slots(self) -> int:
        """How many messages of all lanes may be in progress at the same time."""
        return sum(self.slots.values())
