"""The HTTP side of senders."""

import re
from typing import Annotated

import msgspec
from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import FromPath, JSONBody, QueryParameter

from tidings.contracts.base import is_slug
from tidings.contracts.senders import DEFAULT_SENDER, Brand, NewBrand, NewSender, Sender, Senders
from tidings.kit.errors import FieldFault, Forbidden
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, bad_cursor, page_of
from tidings.kit.http.resources import Resource
from tidings.kit.http.routes import Routes
from tidings.kit.mail.addresses import ascii_address, normal_email, normal_mailbox
from tidings.kit.mail.headers import CONTROLS
from tidings.kit.security.auth import AuthenticatedRequest, Principal, requires
from tidings.users.senders.store import SenderStore
from tidings.users.validation import fit, id_faults, refuse, unstorable

LIMITED = "`missing_scope` or `sender_not_allowed`: The API key can only use some senders"
SENDER = Resource("sender", code="unknown_sender")

SHOP = NewSender(
    address="hello@shop.example",
    name="Shop",
    reply_to="help@shop.example",
    logo_url="https://shop.example/logo.png",
    color="#0a7f5a",
)
EXAMPLE = msgspec.convert({"id": "shop", **msgspec.to_builtins(SHOP)}, Sender)
BRAND = NewBrand(
    name="Shop", logo_url=SHOP.logo_url, color=SHOP.color, postal_address="5 Mill Lane, Leeds LS1 4AB"
)
BRAND_EXAMPLE = msgspec.convert(msgspec.to_builtins(BRAND), Brand)

_CONTROL = re.compile(f"[{CONTROLS}]")

Store = NamedDependency[SenderStore]
SearchedAddress = Annotated[
    str | None, QueryParameter(description="Only senders with this address, in upper or lower case")
]


routes = Routes(
    "/senders",
    guards=[requires("users:read", "notifications:write")],
    write_guards=[requires("users:write")],
    tags=["senders"],
)


@routes.get(
    summary="List the senders",
    operation_class=example_of(response_body=Senders(senders=[EXAMPLE])),
    errors={400: "`bad_cursor`", 422: "`invalid_request`"},
)
async def list_senders(
    sender_store: Store,
    request: AuthenticatedRequest,
    address: SearchedAddress = None,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Senders:
    """Lists the senders that your API key can use, by id. The sender `default` is not listed."""
    if cursor is not None and not is_slug(cursor):
        raise bad_cursor()
    wanted = None if address is None else _normalize_address(address)
    found = [
        sender
        for _, sender in sorted((await sender_store.all()).items())
        if _is_usable(sender.id, request.user)
        and (cursor is None or sender.id > cursor)
        and wanted in {None, _normalize_address(sender.address)}
    ]
    page, next_cursor = page_of(found, limit)
    return Senders(senders=page, next_cursor=next_cursor)


@routes.put(
    "/{sender_id:str}",
    summary="Add or change a sender",
    operation_class=example_of(request=SHOP, response_body=EXAMPLE),
    responses={201: ResponseSpec(Sender, description="The sender was created")},
    errors={
        403: LIMITED,
        409: "`too_many_senders`",
        422: "`unknown_domain`, or `invalid_request`: `errors` lists each invalid field",
        503: "`email_unavailable`",
    },
)
async def put_sender(
    sender_id: FromPath[str], data: JSONBody[NewSender], sender_store: Store, request: AuthenticatedRequest
) -> Response[Sender]:
    """Stores an address that emails come from.

    Its domain is the one of `TIDINGS_EMAIL_SENDER`, or has a table `[domains]` in the providers file. An
    optional field that you leave out stays, and `null` removes it.
    """
    _refuse_limited(request.user)
    fitted, faults = fit(data, {"address": normal_email, **_NORMAL_FORMS})
    wrong = [FieldFault(field=f"${field}", message=message) for field, message in data.faults()]
    refuse([*_id_faults(sender_id), *unstorable(data), *faults, *wrong])
    sender, is_new = await sender_store.put(sender_id, fitted, actor=request.user.owner)
    return Response(sender, status_code=201 if is_new else 200)


@routes.get(
    "/{sender_id:str}",
    summary="Read a sender",
    operation_class=example_of(response_body=EXAMPLE),
    errors={404: "`unknown_sender`: The sender does not exist, or your API key cannot use it"},
)
async def read_sender(sender_id: FromPath[str], sender_store: Store, request: AuthenticatedRequest) -> Sender:
    """Returns one sender."""
    usable = is_slug(sender_id) and _is_usable(sender_id, request.user)
    return SENDER.found(await sender_store.find(sender_id) if usable else None, sender_id)


@routes.delete(
    "/{sender_id:str}",
    summary="Delete a sender",
    errors={403: LIMITED, 404: "`unknown_sender`: This is not a valid id", 409: "`sender_in_use`"},
)
async def remove_sender(sender_id: FromPath[str], sender_store: Store, request: AuthenticatedRequest) -> None:
    """Deletes a sender, unless a category, an API key or scheduled work names it.

    Deleting it twice is not an error.
    """
    _refuse_limited(request.user)
    if not is_slug(sender_id):
        raise SENDER.missing(sender_id)
    await sender_store.remove(sender_id, actor=request.user.owner)


@routes.get(
    "/default/brand",
    summary="Read the brand of the default sender",
    operation_class=example_of(response_body=BRAND_EXAMPLE),
)
async def read_default_brand(sender_store: Store) -> Brand:
    """Returns the name, logo, colour, postal address and `reply_to` of emails without a named sender."""
    return await sender_store.default_brand()


@routes.put(
    "/default/brand",
    summary="Change the brand of the default sender",
    operation_class=example_of(request=BRAND, response_body=BRAND_EXAMPLE),
    errors={403: LIMITED, 422: "`invalid_request`: `errors` lists each invalid field"},
)
async def put_default_brand(
    data: JSONBody[NewBrand], sender_store: Store, request: AuthenticatedRequest
) -> Brand:
    """Stores the name, logo, colour, postal address and `reply_to` of emails without a named sender.

    Templates read the brand in the variable `sender`. You need not publish the templates again. A field that
    you leave out stays, and `null` removes it.
    """
    _refuse_limited(request.user)
    fitted, faults = fit(data, _NORMAL_FORMS)
    refuse([*unstorable(data), *faults])
    return await sender_store.put_default_brand(fitted, actor=request.user.owner)


def _is_usable(sender_id: str, caller: Principal) -> bool:
    return not caller.senders or sender_id in caller.senders


def _refuse_limited(caller: Principal) -> None:
    """An API key that can use only some senders must not give one of them the address of another."""
    if caller.senders:
        message = "Your API key can only use some senders, so it cannot change any"
        raise Forbidden(message, code="sender_not_allowed")


def _normalize_address(address: str) -> str:
    """The address in lower case and with its domain in ASCII; unchanged if it is not valid."""
    try:
        return ascii_address(address.strip()).casefold()
    except UnicodeError:
        return address


def _shown_text(text: str) -> str:
    """The text without surrounding spaces.

    Raises:
        ValueError: it is empty, or contains a line break or another control character.
    """
    shown = text.strip()
    if not shown or _CONTROL.search(shown):
        raise ValueError("The text is empty, or contains a line break or another control character")
    return shown


_NORMAL_FORMS = {"name": _shown_text, "postal_address": _shown_text, "reply_to": normal_mailbox}


def _id_faults(sender_id: str) -> list[FieldFault]:
    if sender_id == DEFAULT_SENDER:
        message = f"The sender {DEFAULT_SENDER} comes from TIDINGS_EMAIL_SENDER. Use another id"
        return [FieldFault(field="$.sender_id", message=message)]
    return id_faults(sender_id, field="$.sender_id")
