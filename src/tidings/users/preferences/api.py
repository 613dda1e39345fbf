"""Preferences over HTTP."""

from functools import partial
from typing import Annotated, Literal

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import JSONBody, QueryParameter
from msgspec import convert, to_builtins

from tidings.contracts.codes import Channel
from tidings.contracts.scopes import Scope
from tidings.contracts.users import (
    CategoryChoicePatch,
    NewPreferences,
    Preferences,
    PreferencesPatch,
    StoredCap,
    StoredChoice,
    StoredQuietHours,
)
from tidings.kit.http.entity_tags import IfMatch, tag_of
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires
from tidings.users.opt_outs.rules import choices_in, refuse_test_key
from tidings.users.people.api import UserInPath
from tidings.users.people.store import UserStore
from tidings.users.preferences.rules import patched
from tidings.users.preferences.store import PreferencesStore

EXAMPLE = Preferences(
    categories={"marketing": StoredChoice(push=False)},
    quiet_hours=[StoredQuietHours(start="22:00", end="07:00", channels=(Channel.PUSH,))],
    frequency_caps=[StoredCap(most=3, per="day", channel=Channel.EMAIL)],
)

PATCH = PreferencesPatch(categories={"marketing": CategoryChoicePatch(push=False)})
CHANGE_REFUSED = {
    412: "`changed_meanwhile`: `If-Match` names an old version",
    422: "`invalid_request`: `errors` lists each invalid field, such as an unknown category "
    "or a required one that would be turned off",
}

Store = NamedDependency[PreferencesStore]
People = NamedDependency[UserStore]
By = Annotated[
    Literal["caller", "recipient"],
    QueryParameter(description="Set this to `recipient` if the recipients turned the switches themselves"),
]


routes = Routes(
    "/users/{user_id:str}/preferences",
    guards=[requires("users:read")],
    write_guards=[requires("users:write")],
    tags=["preferences"],
    errors={404: "`unknown_user`", 410: "`erased_user`"},
)


@routes.get(summary="Read a user's preferences", operation_class=example_of(response_body=EXAMPLE))
async def read_preferences(
    user_id: UserInPath, preferences_store: Store, store: People
) -> Response[Preferences]:
    """Returns the user's choices and opt-outs. Categories that are not listed have their defaults."""
    preferences = await preferences_store.read(await store.id_of(user_id))
    return Response(preferences, headers={"ETag": tag_of(preferences)})


@routes.put(
    summary="Replace a user's preferences",
    operation_class=example_of(request=EXAMPLE, response_body=EXAMPLE),
    errors=CHANGE_REFUSED,
)
async def set_preferences(
    *,
    user_id: UserInPath,
    data: JSONBody[NewPreferences],
    preferences_store: Store,
    store: People,
    request: AuthenticatedRequest,
    if_match: IfMatch = None,
) -> Response[Preferences]:
    """Replaces all preferences. Fields that you leave out return to their defaults.

    Opt-outs that recipients made by unsubscribing or in the preference centre remain. Quiet hours are in the
    user's time zone. You can send stored choices back even if their category was deleted.
    """
    changed = await preferences_store.change(
        await store.id_of(user_id), lambda _: data, actor=request.user.owner, if_match=if_match
    )
    return _changed(changed, data, request.user)


@routes.patch(
    summary="Change a user's preferences",
    operation_class=example_of(request=PATCH, response_body=EXAMPLE),
    errors={**CHANGE_REFUSED, 403: "`missing_scope` or `live_key_required`"},
)
async def change_preferences(
    *,
    user_id: UserInPath,
    data: JSONBody[PreferencesPatch],
    preferences_store: Store,
    store: People,
    request: AuthenticatedRequest,
    by: By = "caller",
    if_match: IfMatch = None,
) -> Response[Preferences]:
    """Applies a JSON Merge Patch (RFC 7396).

    Fields that you leave out do not change. `null` restores the default. Lists are replaced. With
    `by=recipient`, the changes count as the recipient's own, as in the preference centre. Only then can you
    remove the recipient's opt-outs. That needs a live key.
    """
    person = await store.id_of(user_id)
    actor = request.user.owner
    edit = partial(patched, patch=data)
    if by == "recipient":
        refuse_test_key(request.user)
        changed = await preferences_store.choose(
            person, lambda _: choices_in(data), edit=edit, actor=actor, if_match=if_match
        )
    else:
        changed = await preferences_store.change(person, edit, actor=actor, if_match=if_match)
    return _changed(changed, edit(Preferences()), request.user)


def _changed(stored: Preferences, sent: NewPreferences, caller: Principal) -> Response[Preferences]:
    """The preferences as they are now; without `users:read`, only what the caller has just sent."""
    shown = stored if caller.may(Scope.USERS_READ) else convert(to_builtins(sent), Preferences)
    return Response(shown, headers={"ETag": tag_of(stored)})
