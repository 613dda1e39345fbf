"""Preferences over HTTP."""

from collections.abc import Mapping
from functools import partial
from typing import Annotated, Literal

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import JSONBody, QueryParameter
from msgspec import convert, to_builtins

from tidings.contracts.codes import Channel
from tidings.contracts.scopes import Scope
from tidings.contracts.users import (
    Category,
    CategoryChoicePatch,
    Contact,
    NewPreferences,
    Preferences,
    PreferencesPatch,
    StoredCap,
    StoredChoice,
    StoredQuietHours,
)
from tidings.contracts.warnings import warning_headers
from tidings.kit.errors import invalid_field
from tidings.kit.http.entity_tags import IfMatch, tag_of
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires
from tidings.users.categories.store import CategoryStore
from tidings.users.opt_outs.rules import refuse_test_key
from tidings.users.people.api import UserInPath
from tidings.users.people.store import UserStore
from tidings.users.preferences.effects import check_switches, implied_choices, usual_sender_of
from tidings.users.preferences.rules import patched
from tidings.users.preferences.store import PreferencesStore
from tidings.users.topics import switches
from tidings.users.topics.api import validate_workspace
from tidings.users.topics.store import MuteStore
from tidings.users.validation import refuse

EXAMPLE = Preferences(
    categories={"marketing": StoredChoice(push=False)},
    quiet_hours=[StoredQuietHours(start="22:00", end="07:00", channels=(Channel.PUSH,))],
    frequency_caps=[StoredCap(most=3, per="day", channel=Channel.EMAIL)],
)

PATCH = PreferencesPatch(categories={"marketing": CategoryChoicePatch(push=False)})
CHANGE_REFUSED = {
    412: "`changed_meanwhile`: `If-Match` names an old version",
    422: "`missing_time_zone`: Quiet hours need a time zone. `invalid_request`: `errors` lists each invalid "
    "field, such as an unknown category or a required one that would be turned off",
}

Store = NamedDependency[PreferencesStore]
People = NamedDependency[UserStore]
By = Annotated[
    Literal["caller", "recipient"],
    QueryParameter(description="Set this to `recipient` if the recipients turned the switches themselves"),
]
TopicOfSwitches = Annotated[
    str | None,
    QueryParameter(description="Change the switches only for the topics with this prefix, such as `acme/`"),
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
    category_store: NamedDependency[CategoryStore],
    request: AuthenticatedRequest,
    if_match: IfMatch = None,
) -> Response[Preferences]:
    """Replaces all preferences. Fields that you leave out return to their defaults.

    Opt-outs that recipients made by unsubscribing or in the preference centre remain. Quiet hours are in the
    user's time zone. You can send stored choices back even if their category was deleted.
    """
    person = await store.id_of(user_id)
    categories = await category_store.all()
    changed = await preferences_store.change(person, data, actor=request.user.owner, if_match=if_match)
    return _build_response(
        changed, data, await preferences_store.read_contact(person), categories, request.user
    )


@routes.patch(
    summary="Change a user's preferences",
    operation_class=example_of(request=PATCH, response_body=EXAMPLE),
    errors={**CHANGE_REFUSED, 403: "`missing_scope` or `live_key_required`", 409: "`too_many_mutes`"},
)
async def change_preferences(
    *,
    user_id: UserInPath,
    data: JSONBody[PreferencesPatch],
    preferences_store: Store,
    store: People,
    category_store: NamedDependency[CategoryStore],
    mute_store: NamedDependency[MuteStore],
    request: AuthenticatedRequest,
    by: By = "caller",
    topic: TopicOfSwitches = None,
    if_match: IfMatch = None,
) -> Response[Preferences]:
    """Applies a JSON Merge Patch (RFC 7396).

    Fields that you leave out do not change. `null` restores the default. Lists are replaced. With
    `by=recipient`, the changes count as the recipient's own, as in the preference centre. Only then can you
    remove the recipient's opt-outs. That needs a live key.

    With `topic`, the switches are stored as mutes, which also needs a live key. The response then has each
    switch as it takes effect there.

    If a switch that you turn on has no effect, the header `Tidings-Warning` says why.
    """
    person = await store.id_of(user_id)
    actor = request.user.owner
    categories = await category_store.all()
    if topic is not None:
        _check_change_in_topic(topic, data, categories, request.user, if_match)
        await mute_store.revise(person, partial(switches.changes_for, topic, data, categories), actor=actor)
        contact = await preferences_store.read_contact(person)
        shown = switches.preferences_in(topic, contact, categories.values(), request.user.senders)
        warnings = check_switches(data, contact, categories, usual_sender_of(request.user), topic)
        return Response(_visible_to(request.user, shown, data), headers=warning_headers(warnings))
    if by == "recipient":
        refuse_test_key(request.user)
        implied = partial(implied_choices, data, categories, usual_sender_of(request.user))
        changed = await preferences_store.choose(person, implied, patch=data, actor=actor, if_match=if_match)
    else:
        changed = await preferences_store.change(person, data, actor=actor, if_match=if_match)
    contact = await preferences_store.read_contact(person)
    return _build_response(changed, data, contact, categories, request.user)


def _check_change_in_topic(
    topic: str,
    patch: PreferencesPatch,
    categories: Mapping[str, Category],
    caller: Principal,
    if_match: str | None,
) -> None:
    refuse_test_key(caller)
    validate_workspace(topic)
    if if_match is not None:
        raise invalid_field("$.topic", "The switches of a topic have no `ETag`. Leave out `If-Match`")
    refuse(list(switches.find_faults(patch, categories)))


def _build_response(
    stored: Preferences,
    sent: NewPreferences | PreferencesPatch,
    contact: Contact,
    categories: Mapping[str, Category],
    caller: Principal,
) -> Response[Preferences]:
    warnings = check_switches(sent, contact, categories, usual_sender_of(caller))
    headers = {"ETag": tag_of(stored), **warning_headers(warnings)}
    return Response(_visible_to(caller, stored, sent), headers=headers)


def _visible_to(
    caller: Principal, stored: Preferences, sent: NewPreferences | PreferencesPatch
) -> Preferences:
    """The preferences as they are now; without `users:read`, only what the caller has just sent."""
    if caller.may(Scope.USERS_READ):
        return stored
    shown = patched(Preferences(), sent) if isinstance(sent, PreferencesPatch) else sent
    return convert(to_builtins(shown), Preferences)
