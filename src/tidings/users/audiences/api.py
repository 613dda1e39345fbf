"""The HTTP side of audiences."""

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import FromPath, JSONBody

from tidings.contracts.audiences import (
    Audience,
    AudienceCount,
    Audiences,
    ChangedMembers,
    CheckedCondition,
    FilterPreview,
    FilterQuery,
    MemberChanges,
    Membership,
    NewAudience,
)
from tidings.contracts.base import is_slug
from tidings.contracts.users import Users
from tidings.contracts.warnings import RequestWarning, warning_headers
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, bad_cursor, page_of, position_of
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users import examples
from tidings.users.audiences.filters.reading import read_filter
from tidings.users.audiences.members import AudienceMembers
from tidings.users.audiences.store import AUDIENCE, AudienceStore
from tidings.users.people.api import UserInPath
from tidings.users.validation import check_member_changes, id_faults, refuse, unstorable

UNKNOWN = "`unknown_audience`"
INVALID = "`invalid_request`: `errors` lists each error in the filter, with what to write instead"
MAX_FILTER_BYTES = 256 * 1024
TOO_LARGE = "`body_too_large`: A filter can have up to 256 KiB. For many users, use a list"

PRO = NewAudience(
    name="Pro customers",
    filter={"all": [{"field": "attributes.plan", "is": "pro"}, {"field": "locale", "in": ["de", "fr"]}]},
)
EXAMPLE = Audience(id="pro", name=PRO.name, filter=PRO.filter)
CHECKED = Membership(
    user_id=examples.ADA.id,
    member=False,
    conditions=[
        CheckedCondition(
            path="$.filter.all[0]", condition={"field": "attributes.plan", "is": "pro"}, met=False
        ),
        CheckedCondition(path="$.filter.all[1]", condition={"field": "locale", "in": ["de", "fr"]}, met=True),
    ],
)

Store = NamedDependency[AudienceStore]
Members = NamedDependency[AudienceMembers]


routes = Routes(
    "/audiences", guards=[requires("users:read")], write_guards=[requires("users:write")], tags=["audiences"]
)


@routes.get(
    summary="List the audiences",
    operation_class=example_of(response_body=Audiences(audiences=[EXAMPLE])),
    errors={400: "`bad_cursor`", 422: "`invalid_request`"},
)
async def list_audiences(audience_store: Store, cursor: Cursor = None, limit: PageSize = 50) -> Audiences:
    """Lists the audiences by id. The audience `everyone` exists from the start."""
    if cursor is not None and not is_slug(cursor):
        raise bad_cursor()
    page, next_cursor = page_of(await audience_store.page(after=cursor, limit=limit + 1), limit)
    return Audiences(audiences=page, next_cursor=next_cursor)


@routes.put(
    "/{audience_id:str}",
    summary="Add or replace an audience",
    operation_class=example_of(
        requests={"A list": {"name": "Beta testers"}, "A filter": msgspec.to_builtins(PRO)},
        response_body=EXAMPLE,
    ),
    request_max_body_size=MAX_FILTER_BYTES,
    responses={201: ResponseSpec(Audience, description="The audience was created")},
    errors={
        403: "`missing_scope` or `sender_not_allowed`",
        409: "`too_many_audiences`, `too_many_categories`, `other_kind_of_audience` or `built_in_audience`",
        413: TOO_LARGE,
        422: f"`unknown_category` or {INVALID}",
    },
)
async def put_audience(
    audience_id: FromPath[str],
    data: JSONBody[NewAudience],
    audience_store: Store,
    request: AuthenticatedRequest,
) -> Response[Audience]:
    """Stores a group of users: everyone who matches the `filter` or, without a filter, a list.

    A filter is evaluated each time the audience is used. Add users to a list with `POST
    /audiences/{audience_id}/members`, or with an import.

    For a newsletter, send the list's own id as `category`. If that category is missing, it is created with
    the list's name, and is off for SMS until a user subscribes by SMS. Renaming the list renames that
    category too, unless you have given it another name. If a list's category changes, users who have left the
    list stay unsubscribed.
    """
    refuse([*id_faults(audience_id, field="$.audience_id"), *unstorable(data)])
    audience, is_new = await audience_store.put(audience_id, data, request.user)
    warnings = []
    if (
        data.category
        and data.filter is None
        and await audience_store.find_other_lists(audience_id, data.category)
    ):
        message = (
            f"Another list has the category {data.category}, so unsubscribing from one stops both, and "
            f"subscribing to one can restart the other. {advise_own_category(audience_id, data.category)}"
        )
        warnings.append(RequestWarning(code="shared_category", field="$.category", message=message))
    return Response(audience, status_code=201 if is_new else 200, headers=warning_headers(warnings))


@routes.get(
    "/{audience_id:str}",
    summary="Read an audience",
    operation_class=example_of(response_body=EXAMPLE),
    errors={404: UNKNOWN},
)
async def read_audience(audience_id: FromPath[str], audience_store: Store) -> Audience:
    """Returns the name of an audience and its filter."""
    audience = await audience_store.read(checked_audience_id(audience_id))
    of_list = None if audience.category else await audience_store.find_list_category(audience)
    return msgspec.structs.replace(audience, list_category=of_list or msgspec.UNSET)


@routes.delete(
    "/{audience_id:str}",
    summary="Delete an audience",
    errors={
        404: "`unknown_audience`: This is not a valid id",
        409: "`audience_in_use` or `built_in_audience`",
    },
)
async def remove_audience(
    audience_id: FromPath[str], audience_store: Store, request: AuthenticatedRequest
) -> None:
    """Deletes an audience, but not its users. Deleting it twice is not an error."""
    await audience_store.remove(checked_audience_id(audience_id), actor=request.user.owner)


@routes.get(
    "/{audience_id:str}/count",
    summary="Count the users in an audience",
    operation_class=example_of(response_body=AudienceCount(count=1_204, exact=True)),
    errors={404: UNKNOWN},
)
async def count_members(
    audience_id: FromPath[str], audience_store: Store, audience_members: Members
) -> AudienceCount:
    """Counts for up to two seconds. If that is not enough, `exact` is false, and there may be more users."""
    return await audience_members.count(await audience_store.selection(checked_audience_id(audience_id)))


@routes.get(
    "/{audience_id:str}/members",
    summary="List the users in an audience",
    operation_class=example_of(response_body=examples.PEOPLE),
    errors={400: "`bad_cursor`", 404: UNKNOWN, 422: "`invalid_request`"},
)
async def list_members(
    audience_id: FromPath[str],
    audience_store: Store,
    audience_members: Members,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Users:
    """Lists the users in an audience, newest first.

    If few users match the filter, a page can be short or empty although more follow. Continue until there is
    no `next_cursor`.
    """
    selection = await audience_store.selection(checked_audience_id(audience_id))
    return await audience_members.page(selection, after=position_of(cursor), limit=limit)


@routes.post(
    "/{audience_id:str}/members",
    status_code=200,
    summary="Add users to a list, or remove them",
    operation_class=example_of(
        request=MemberChanges(add=["customer-4711"], remove=[str(examples.ADA.id)]),
        response_body=ChangedMembers(added=1, removed=1),
    ),
    errors={404: UNKNOWN, 409: "`audience_has_filter`", 422: "`invalid_request`"},
)
async def change_members(
    audience_id: FromPath[str],
    data: JSONBody[MemberChanges],
    audience_members: Members,
    request: AuthenticatedRequest,
) -> ChangedMembers:
    """Adds and removes up to 1,000 users together, by `id` or `external_id`. You can repeat the request.

    `unknown` lists the ids that no user has. The others are added and removed anyway.
    """
    check_member_changes(data)
    return await audience_members.change(checked_audience_id(audience_id), data, actor=request.user.owner)


@routes.get(
    "/{audience_id:str}/members/{user_id:str}",
    summary="Find out why a user is in an audience or not",
    operation_class=example_of(response_body=CHECKED),
    errors={404: "`unknown_audience` or `unknown_user`"},
)
async def check_member(
    audience_id: FromPath[str], user_id: UserInPath, audience_members: Members
) -> Membership:
    """Returns whether a user is in the audience, with the result of each condition."""
    return await audience_members.check(checked_audience_id(audience_id), user_id)


@routes.post(
    "/preview",
    guards=[requires("users:read")],
    status_code=200,
    summary="Try a filter",
    operation_class=example_of(
        request=FilterQuery(filter=PRO.filter or {}),
        response_body=FilterPreview(count=1_204, exact=True, sample=[examples.ADA]),
    ),
    request_max_body_size=MAX_FILTER_BYTES,
    errors={413: TOO_LARGE, 422: INVALID},
    opt=READS_ONLY,
)
async def preview_filter(
    data: JSONBody[FilterQuery], audience_store: Store, audience_members: Members
) -> FilterPreview:
    """Returns the number of users who match a filter, and the ten newest. Nothing is stored.

    `warnings` name attributes that no user has, and count values that a condition cannot read.
    """
    node = read_filter(data.filter)
    return await audience_members.preview(node, await audience_store.named_by(node))


def advise_own_category(audience_id: str, category: str) -> str:
    """The remedy for lists that share a category."""
    if category == audience_id:
        return "Give the other list its own id as `category`"
    return f"Give this list its own id, {audience_id}, as `category`"


def checked_audience_id(audience_id: str) -> str:
    """The id in a path.

    Raises:
        NotFound: it is not a valid id, so no audience has it.
    """
    if not is_slug(audience_id):
        raise AUDIENCE.missing(audience_id)
    return audience_id
