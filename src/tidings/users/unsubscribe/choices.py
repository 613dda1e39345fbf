"""The content of the preference centre as JSON, for the bell and for your own settings page."""

from typing import Annotated

from litestar.di import NamedDependency
from litestar.params import QueryParameter

from tidings.contracts.base import LONGEST_TAG
from tidings.contracts.codes import Channel
from tidings.contracts.users import Preferences
from tidings.contracts.users.choices import Choices
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users.categories.api import EXAMPLE as MARKETING
from tidings.users.people.api import UserInPath
from tidings.users.people.store import UserStore
from tidings.users.topics.api import validate_workspace
from tidings.users.unsubscribe.preference_centre import PreferenceCentre

EXAMPLE = Choices(
    preferences=Preferences(), channels={one: one.title() for one in Channel}, categories=[MARKETING]
)
Language = Annotated[
    str,
    QueryParameter(max_length=LONGEST_TAG, description="Language of the names, instead of the user's own"),
]
IncludeObstacles = Annotated[bool, QueryParameter(description="Also return `obstacles`")]
TopicOfSwitches = Annotated[
    str | None,
    QueryParameter(
        description="Return each switch as it takes effect for the topics with this prefix, such as `acme/`"
    ),
]

routes = Routes(guards=[requires("users:read")], tags=["preferences"])


@routes.get(
    "/users/{user_id:str}/choices",
    summary="Read a user's preferences with their names",
    operation_class=example_of(response_body=EXAMPLE),
    errors={404: "`unknown_user`", 410: "`erased_user`"},
)
async def read_choices(
    *,
    user_id: UserInPath,
    request: AuthenticatedRequest,
    preference_centre: NamedDependency[PreferenceCentre],
    store: NamedDependency[UserStore],
    locale: Language = "",
    include_obstacles: IncludeObstacles = False,
    topic: TopicOfSwitches = None,
) -> Choices:
    """Returns the preferences, and the channels and categories with names in the user's language.

    If your API key is limited to some senders, the categories of other senders are left out.
    """
    accepted = request.headers.get("accept-language", "")
    return await preference_centre.choices(
        await store.id_of(user_id),
        locale,
        accepted,
        request.user.senders,
        include_obstacles=include_obstacles,
        topic=None if topic is None else validate_workspace(topic),
    )
