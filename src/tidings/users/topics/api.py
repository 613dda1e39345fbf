"""Followers and mutes over HTTP."""

import re
from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Annotated

import msgspec
from litestar.di import NamedDependency
from litestar.enums import ScopeType
from litestar.params import JSONBody, PathParameter, QueryParameter
from litestar.types import ASGIApp, Receive, Scope, Send

from tidings.contracts.audiences import MemberChanges
from tidings.contracts.followers import (
    ChangedFollowers,
    ChangedMutes,
    FollowedTopic,
    FollowedTopics,
    Follower,
    Followers,
    MuteChanges,
    Mutes,
    ParticipantQuery,
    Participants,
)
from tidings.contracts.topics import Mute, StoredMute, Topic, TopicOrPrefix, is_prefix
from tidings.contracts.users import Category
from tidings.kit.errors import FieldFault, invalid_field
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, bad_cursor, page_of, position_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, only_services, requires
from tidings.users import examples
from tidings.users.categories.store import CategoryStore
from tidings.users.opt_outs.rules import refuse_test_key
from tidings.users.people.api import UserInPath
from tidings.users.people.store import UserStore
from tidings.users.topics.store import FollowerStore, MuteStore, key_of
from tidings.users.validation import check_member_changes, refuse

TOPIC = "workspace:4/issue:17"
ADA = Follower(user_id=examples.ADA.id, external_id=examples.ADA.external_id, since=examples.ADA.created_at)
OF_USER = {404: "`unknown_user`", 410: "`erased_user`"}
PAGED = {400: "`bad_cursor`"}

Store = NamedDependency[FollowerStore]
People = NamedDependency[UserStore]
TopicInPath = Annotated[str, PathParameter(description="Write a slash in the topic as it is, or as `%2F`")]
TopicInQuery = Annotated[
    str | None, QueryParameter(description="A topic. With `/` at the end, also all topics below it")
]
Prefix = Annotated[str | None, QueryParameter(description="The same as `topic`, but it must end with `/`")]


routes = Routes(
    guards=[requires("users:read")],
    write_guards=[requires("users:write")],
    tags=["topics"],
    errors={422: "`invalid_request`"},
)

_TOPIC = re.compile(rb"(?<=^/topics/).+(?=/followers/?$)")


@routes.post(
    "/topics/{topic:str}/followers",
    status_code=200,
    summary="Add followers to a topic, or remove them",
    operation_class=example_of(
        request=MemberChanges(add=["customer-4711"]),
        response_body=ChangedFollowers(added=1, removed=0, topic=TOPIC),
    ),
    errors={409: "`too_many_followers`"},
)
async def change_followers(
    topic: TopicInPath, data: JSONBody[MemberChanges], follower_store: Store, request: AuthenticatedRequest
) -> ChangedFollowers:
    """Adds and removes up to 1,000 users together, by `id` or `external_id`. You can repeat the request.

    You do not create topics. Adding a user never removes a mute. Notifications about the topic that wait for
    the users in `remove` are cancelled.
    """
    check_member_changes(data)
    return await follower_store.change(_validate_topic("topic", topic, Topic), data, actor=request.user.owner)


@routes.get(
    "/topics/{topic:str}/followers",
    summary="List the followers of a topic",
    operation_class=example_of(response_body=Followers(followers=[ADA])),
    errors=PAGED,
)
async def list_followers(
    topic: TopicInPath, follower_store: Store, cursor: Cursor = None, limit: PageSize = 50
) -> Followers:
    """Lists the followers by id, including those who have muted the topic."""
    name = _validate_topic("topic", topic, Topic)
    found = await follower_store.followers(name, after=position_of(cursor), limit=limit + 1)
    page, next_cursor = page_of(found, limit, attrgetter("user_id"))
    return Followers(followers=page, next_cursor=next_cursor)


@routes.get(
    "/users/{user_id:str}/topics",
    summary="List the topics that a user follows",
    operation_class=example_of(
        response_body=FollowedTopics(topics=[FollowedTopic(topic=TOPIC, since=ADA.since)])
    ),
    errors=OF_USER | PAGED,
)
async def list_topics(
    *,
    user_id: UserInPath,
    follower_store: Store,
    store: People,
    topic: TopicInQuery = None,
    prefix: Prefix = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> FollowedTopics:
    """Lists the topics by name."""
    name = _name_in(topic, prefix)
    after = _position_of(cursor)[0]
    found = await follower_store.topics(await store.id_of(user_id), name, after=after, limit=limit + 1)
    page, next_cursor = page_of(found, limit, lambda last: _cursor_after(Mute(topic=last.topic)))
    return FollowedTopics(topics=page, next_cursor=next_cursor)


@routes.delete(
    "/users/{user_id:str}/topics",
    status_code=200,
    summary="Remove a user from topics",
    operation_class=example_of(
        response_body=ChangedFollowers(removed=12, cancelled=3, topic="workspace:4/", user_ids=[ADA.user_id])
    ),
    errors=OF_USER,
)
async def leave_topics(
    *,
    user_id: UserInPath,
    follower_store: Store,
    store: People,
    request: AuthenticatedRequest,
    topic: TopicInQuery = None,
    prefix: Prefix = None,
) -> ChangedFollowers:
    """Removes a user who has lost access from a topic, or from all topics with a prefix.

    Notifications about these topics that wait for the user are cancelled. Mutes do not change.
    """
    person = await store.id_of(user_id)
    name = _name_in(topic, prefix)
    if name is None:
        raise invalid_field("$.topic", "Name a topic, or a prefix such as `workspace:4/`")
    return await follower_store.leave(person, name, actor=request.user.owner)


@routes.get(
    "/users/{user_id:str}/mutes",
    summary="List a user's mutes",
    operation_class=example_of(response_body=Mutes(mutes=[StoredMute(topic=TOPIC)])),
    errors=OF_USER | PAGED,
)
async def list_mutes(
    user_id: UserInPath, store: People, cursor: Cursor = None, limit: PageSize = 50
) -> Mutes:
    """Lists the mutes by topic."""
    after = _position_of(cursor)
    found = [mute for mute in await store.mutes(await store.id_of(user_id)) if key_of(mute) > after]
    page, next_cursor = page_of(found, limit, _cursor_after)
    return Mutes(mutes=page, next_cursor=next_cursor)


@routes.post(
    "/users/{user_id:str}/mutes",
    status_code=200,
    summary="Mute topics for a user, or unmute them",
    operation_class=example_of(
        request=MuteChanges(add=[Mute(topic=TOPIC)]), response_body=ChangedMutes(added=1, removed=0)
    ),
    errors={**OF_USER, 403: "`missing_scope` or `live_key_required`", 409: "`too_many_mutes`"},
)
async def change_mutes(
    *,
    user_id: UserInPath,
    data: JSONBody[MuteChanges],
    mute_store: NamedDependency[MuteStore],
    category_store: NamedDependency[CategoryStore],
    store: People,
    request: AuthenticatedRequest,
) -> ChangedMutes:
    """Adds mutes, and then removes others. You can repeat the request.

    To remove a mute, name it as it was added: with the same `topic`, `category` and `channel`.
    """
    refuse_test_key(request.user)
    person = await store.id_of(user_id)
    if any(mute.category for mute in data.add):
        refuse(list(_without_effect(data, await category_store.all())))
    return await mute_store.change(person, data, actor=request.user.owner)


internal_routes = Routes(
    "/participants", guards=[requires("users:read"), only_services], include_in_schema=False
)


@internal_routes.post(status_code=200, opt=READS_ONLY)
async def read_participants(data: JSONBody[ParticipantQuery], follower_store: Store) -> Participants:
    """For the gateway: the actor of an event, and the followers of its topic."""
    return await follower_store.participants(data)


def _validate_topic(field: str, name: str, kind: object) -> str:
    """Check a name from a path or a query against its `kind`, `Topic` or `TopicOrPrefix`."""
    try:
        msgspec.convert(name, kind)
    except msgspec.ValidationError as error:
        message = (
            "A topic has 1 to 200 characters and no control characters. Only a prefix ends with `/`, and "
            "neither ends with `/*`"
        )
        raise invalid_field(f"$.{field}", message) from error
    return name


def validate_workspace(name: str) -> str:
    """Check the `topic` of a user's switches. Without its final `/`, it would cover no topic below it."""
    if not is_prefix(_validate_topic("topic", name, TopicOrPrefix)):
        message = "Give a prefix, which ends with `/`, such as `acme/`. For a single topic, use `mute`"
        raise invalid_field("$.topic", message)
    return name


def _name_in(topic: str | None, prefix: str | None) -> str | None:
    if prefix is None:
        return None if topic is None else _validate_topic("topic", topic, TopicOrPrefix)
    if topic is not None:
        raise invalid_field("$.prefix", "Use either `topic` or `prefix`")
    if not is_prefix(prefix):
        raise invalid_field("$.prefix", "A prefix ends with `/`, so that `team:4/` does not cover `team:42/`")
    return _validate_topic("prefix", prefix, TopicOrPrefix)


def _without_effect(changes: MuteChanges, categories: Mapping[str, Category]) -> Iterator[FieldFault]:
    for position, mute in enumerate(changes.add):
        field = f"$.add[{position}].category"
        if mute.category is None:
            continue
        if mute.category not in categories:
            yield FieldFault(field=field, message=f"There is no category {mute.category}")
        elif categories[mute.category].required:
            yield FieldFault(field=field, message=f"{mute.category} is required and cannot be muted")


def _cursor_after(last: Mute) -> str:
    return msgspec.msgpack.encode(last).hex()


def _position_of(cursor: str | None) -> tuple[str, str, str]:
    if cursor is None:
        return "", "", ""
    try:
        return key_of(msgspec.msgpack.decode(bytes.fromhex(cursor), type=Mute))
    except (ValueError, msgspec.DecodeError) as error:
        raise bad_cursor() from error


def whole_topics(app: ASGIApp) -> ASGIApp:
    """Middleware that encodes the slashes that callers write in a topic, so the router sees one segment."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == ScopeType.HTTP:
            scope["raw_path"] = _TOPIC.sub(lambda topic: topic[0].replace(b"/", b"%2F"), scope["raw_path"])
        await app(scope, receive, send)

    return middleware
