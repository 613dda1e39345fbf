"""The HTTP side of categories."""

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import FromPath, JSONBody

from tidings.contracts.base import is_slug
from tidings.contracts.users import Categories, Category, CategoryWords, NewCategory
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, bad_cursor, page_of
from tidings.kit.http.resources import Resource
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users.categories.store import CategoryStore
from tidings.users.validation import id_faults, refuse, unstorable

CATEGORY = Resource("category", code="unknown_category")
UNKNOWN = "`unknown_category`"
NOT_ALLOWED = "`missing_scope` or `sender_not_allowed`"

NEWS = NewCategory(
    name="News and offers",
    description="Once a month",
    translations={"de": CategoryWords(name="Neues und Angebote", description="Einmal im Monat")},
)
EXAMPLE = msgspec.convert({"id": "marketing", **msgspec.to_builtins(NEWS)}, Category)

Store = NamedDependency[CategoryStore]


routes = Routes(
    "/categories",
    guards=[requires("users:read")],
    write_guards=[requires("users:write")],
    tags=["categories"],
)


@routes.get(
    summary="List the categories",
    operation_class=example_of(response_body=Categories(categories=[EXAMPLE])),
    errors={400: "`bad_cursor`", 422: "`invalid_request`"},
)
async def list_categories(category_store: Store, cursor: Cursor = None, limit: PageSize = 50) -> Categories:
    """Lists the categories by id, with their defaults."""
    if cursor is not None and not is_slug(cursor):
        raise bad_cursor()
    page, next_cursor = page_of(await category_store.page(after=cursor, limit=limit + 1), limit)
    return Categories(categories=page, next_cursor=next_cursor)


@routes.put(
    "/{category_id:str}",
    summary="Add or change a category",
    operation_class=example_of(request=NEWS, response_body=EXAMPLE),
    responses={201: ResponseSpec(Category, description="The category was created")},
    errors={
        403: NOT_ALLOWED,
        409: "`built_in_category` or `too_many_categories`",
        422: "`unknown_sender`, or `invalid_request`: `errors` lists each invalid field",
    },
)
async def put_category(
    category_id: FromPath[str],
    data: JSONBody[NewCategory],
    category_store: Store,
    request: AuthenticatedRequest,
) -> Response[Category]:
    """Stores a category. Fields that you leave out do not change, and null removes a field.

    A `required` category cannot be off by default or have a `digest`.
    """
    refuse([*id_faults(category_id, field="$.category_id"), *unstorable(data)])
    category, is_new = await category_store.put(category_id, data, request.user)
    return Response(category, status_code=201 if is_new else 200)


@routes.get(
    "/{category_id:str}",
    summary="Read a category",
    operation_class=example_of(response_body=EXAMPLE),
    errors={404: UNKNOWN},
)
async def read_category(category_id: FromPath[str], category_store: Store) -> Category:
    """Returns one category."""
    found = await category_store.find(category_id) if is_slug(category_id) else None
    return CATEGORY.found(found, category_id)


@routes.delete(
    "/{category_id:str}",
    summary="Delete a category",
    errors={
        403: NOT_ALLOWED,
        404: "`unknown_category`: This is not a valid id",
        409: "`built_in_category` or `category_in_use`",
    },
)
async def remove_category(
    category_id: FromPath[str], category_store: Store, request: AuthenticatedRequest
) -> None:
    """Deletes a category, unless it is built in, or an audience, an API key or scheduled work needs it.

    Users' choices are kept, and apply again if you add the category again. Deleting it twice is not an error.
    """
    if not is_slug(category_id):
        raise CATEGORY.missing(category_id)
    await category_store.remove(category_id, request.user)
