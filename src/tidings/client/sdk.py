"""The public SDK: the whole API of an installation behind one object.

With `make up` running in the same folder, this program sends an email and follows it:

    import asyncio
    import json
    from pathlib import Path

    from tidings.client import Tidings
    from tidings.contracts.codes import Channel
    from tidings.contracts.notifications import NewNotification

    ready = json.loads(Path(".tidings/ready.json").read_text())
    welcome = NewNotification(
        channel=Channel.EMAIL,
        user_id=ready["user_id"],
        template_id="welcome",
        variables={"name": "Ada", "link": "https://example.com/start"},
    )

    async def main() -> None:
        async with Tidings(ready["services"]["gateway"]["url"], ready["api_key"]) as tidings:
            accepted = await tidings.notifications.send(welcome)
            settled = await tidings.notifications.wait(accepted.id, seconds=30)
            print(settled.status, settled.timeline[-1].detail)
            async for step in tidings.notifications.events(accepted.id):
                print(step.status, step.provider)

    asyncio.run(main())

Each `find` iterates over all pages. For a single page, use `await tidings.users.find().page(limit=50)`.
"""

from contextlib import AsyncExitStack
from typing import Self

import aiohttp

from tidings.client.api.audiences import AudiencesClient
from tidings.client.api.authoring import AuthoringClient
from tidings.client.api.broadcast_drafts import BroadcastDraftsClient
from tidings.client.api.broadcasts import BroadcastsClient
from tidings.client.api.callbacks import CallbacksClient
from tidings.client.api.credentials import ApiKeysClient, SessionsClient, TokensClient
from tidings.client.api.dead_letters import DeadLettersClient
from tidings.client.api.inboxes import UserInboxesClient
from tidings.client.api.installation import AuditLogClient, DiagnosisClient, LimitsClient, ProvidersClient
from tidings.client.api.notifications import NotificationsClient
from tidings.client.api.replies import RepliesClient
from tidings.client.api.schedules import SchedulesClient
from tidings.client.api.senders import SendersClient
from tidings.client.api.statistics import StatisticsClient
from tidings.client.api.suppressions import SuppressionsClient
from tidings.client.api.topics import TopicsClient
from tidings.client.api.users import CategoriesClient, PeopleClient
from tidings.client.http import ServiceHttp, open_session

TIMEOUT = 10.0
PATIENCE = 10.0
"""For how many seconds a call that is safe to repeat waits, if the gateway asks for a delay."""


class Tidings:
    """The public API, typed and asynchronous: `async with Tidings(url, api_key) as tidings`.

    `url` is the address of the gateway. The attributes for the parts of the API exist inside the `async with`
    block, and share its connections. Each attempt of a call may take `seconds`. While the gateway is not
    responding, calls that are safe to repeat are retried, and so are sends. After five failures in a row,
    calls to that part of the API fail immediately for five seconds. If the gateway asks for a delay of more
    than `patience` seconds, the call is not retried.

    A call raises `RemoteProblem` if it is rejected, and `RemoteUnavailable` if it gets no response.
    """

    notifications: NotificationsClient
    statistics: StatisticsClient
    schedules: SchedulesClient
    broadcasts: BroadcastsClient
    broadcast_drafts: BroadcastDraftsClient
    users: PeopleClient
    inboxes: UserInboxesClient
    categories: CategoriesClient
    senders: SendersClient
    audiences: AudiencesClient
    topics: TopicsClient
    suppressions: SuppressionsClient
    replies: RepliesClient
    authoring: AuthoringClient
    dead_letters: DeadLettersClient
    callbacks: CallbacksClient
    api_keys: ApiKeysClient
    sessions: SessionsClient
    tokens: TokensClient
    limits: LimitsClient
    audit_log: AuditLogClient
    diagnosis: DiagnosisClient
    providers: ProvidersClient

    def __init__(
        self, url: str, api_key: str, *, seconds: float = TIMEOUT, patience: float = PATIENCE
    ) -> None:
        self._url = url
        self._api_key = api_key
        self._seconds = seconds
        self._patience = patience
        self._open = AsyncExitStack()

    async def __aenter__(self) -> Self:
        return self.over(await self._open.enter_async_context(open_session()))

    def over(self, session: aiohttp.ClientSession) -> Self:
        """Use your own connections, which stay open. This is for many API keys in one process."""

        def http() -> ServiceHttp:
            # Each part has its own breaker, so a service that is down behind the gateway does not stop sends.
            return ServiceHttp(
                session,
                self._url,
                lambda: self._api_key,
                seconds=self._seconds,
                patience=self._patience,
                checks_numbers=True,
            )

        self.notifications = NotificationsClient(http())
        self.statistics = StatisticsClient(http())
        self.schedules = SchedulesClient(http())
        self.broadcasts = BroadcastsClient(http())
        self.broadcast_drafts = BroadcastDraftsClient(http())
        self.users = PeopleClient(http())
        self.inboxes = UserInboxesClient(http())
        self.categories = CategoriesClient(http())
        self.senders = SendersClient(http())
        self.audiences = AudiencesClient(http())
        self.topics = TopicsClient(http())
        self.suppressions = SuppressionsClient(http())
        self.replies = RepliesClient(http())
        self.authoring = AuthoringClient(http())
        self.dead_letters = DeadLettersClient(http())
        self.callbacks = CallbacksClient(http())
        self.api_keys = ApiKeysClient(http())
        self.sessions = SessionsClient(http())
        self.tokens = TokensClient(http())
        self.limits = LimitsClient(http())
        self.audit_log = AuditLogClient(http())
        self.diagnosis = DiagnosisClient(http())
        self.providers = ProvidersClient(http())
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._open.aclose()
