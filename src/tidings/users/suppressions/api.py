"""The HTTP side of the suppression list."""

from contextlib import suppress
from datetime import UTC, datetime
from typing import Annotated
from uuid import UUID

from litestar import Response
from litestar.di import NamedDependency
from litestar.openapi import ResponseSpec
from litestar.params import JSONBody, QueryParameter
from msgspec import structs

from tidings.contracts.channels import SINGLE_FIELDS
from tidings.contracts.scopes import Scope
from tidings.contracts.users import (
    NewSuppression,
    SuccessReport,
    Suppression,
    SuppressionCheck,
    SuppressionFindings,
    SuppressionReason,
    Suppressions,
)
from tidings.kit.errors import invalid_field
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath, Resource
from tidings.kit.http.routes import Routes
from tidings.kit.postgres.database import Database
from tidings.kit.security.auth import AuthenticatedRequest, requires
from tidings.users.categories.store import CategoryStore
from tidings.users.destinations.rules import DestinationRules
from tidings.users.opt_outs.store import OptOuts
from tidings.users.phone_numbers import PhoneNumbers, escaped
from tidings.users.suppressions.rules import checked_suppression, with_normal_address
from tidings.users.suppressions.store import SuppressionFilter, SuppressionStore
from tidings.users.validation import refuse, unstorable

SUPPRESSION = Resource("suppression", code="unknown_suppression")
INVALID = "`invalid_request`: `errors` lists each invalid field"

GONE = "bob@example.com"
NEW = NewSuppression(email=GONE, reason=SuppressionReason.HARD_BOUNCE, source="smtp: 550 5.1.1")
EXAMPLE = Suppression(
    id=UUID("01990c3e-7c55-7d02-8b1f-5a0c9e2d4f61"),
    email=NEW.email,
    reason=NEW.reason,
    source=NEW.source,
    created_at=datetime(2026, 11, 20, 9, 30, tzinfo=UTC),
    expires_at=datetime(2026, 12, 20, 9, 30, tzinfo=UTC),
)

Store = NamedDependency[SuppressionStore]
Phones = NamedDependency[PhoneNumbers]
Email = Annotated[
    str | None, QueryParameter(description="Only entries for this address, in upper or lower case")
]
Phone = Annotated[str | None, QueryParameter(max_length=50, description="Only entries for this phone number")]
Token = Annotated[str | None, QueryParameter(max_length=4096, description="Only entries for this push token")]
Reason = Annotated[SuppressionReason | None, QueryParameter(description="Only entries with this reason")]
Why = Annotated[
    str | None,
    QueryParameter(
        pattern=r"^[^\x00@]{1,500}(?!\n)$",
        description="Reason for the audit log. The log is never erased, so leave out names",
    ),
]
Expired = Annotated[bool, QueryParameter(description="Include expired entries")]


routes = Routes(
    "/suppressions",
    guards=[requires("users:read")],
    write_guards=[requires("users:write")],
    tags=["suppressions"],
)


@routes.post(
    "/check",
    status_code=200,
    guards=[requires("users:read")],
    summary="Check which addresses are suppressed",
    operation_class=example_of(
        request=SuppressionCheck(emails=["ada@example.com", GONE]),
        response_body=SuppressionFindings(suppressed=[GONE]),
    ),
    errors={422: INVALID},
    opt=READS_ONLY,
)
async def check_suppressions(
    *,
    data: JSONBody[SuppressionCheck],
    suppression_store: Store,
    opt_outs: NamedDependency[OptOuts],
    database: NamedDependency[Database],
    phone_numbers: Phones,
    category_store: NamedDependency[CategoryStore],
) -> SuppressionFindings:
    """Returns the suppressed addresses and phone numbers, as you wrote them. Case does not matter.

    With a `category`, it only returns those whose entries would stop a notification of that category now.
    """
    refuse(unstorable(data))
    category = (await category_store.all()).get(data.category) if data.category else None
    if data.category and category is None:
        raise invalid_field("$.category", f"There is no category {data.category}")
    written: dict[str, str | None] = dict.fromkeys(data.emails)
    for phone in data.phones:
        with suppress(ValueError):  # an invalid number is not on the list
            written[phone] = phone_numbers.normal(phone)
    return SuppressionFindings(
        suppressed=await suppression_store.among(written, category),
        opt_outs=await opt_outs.at_addresses(database, data.emails, as_recipients=True),
    )


@routes.get(
    summary="List suppressions",
    operation_class=example_of(response_body=Suppressions(suppressions=[EXAMPLE])),
    errors={400: "`malformed_request` or `bad_cursor`", 422: INVALID},
)
async def list_suppressions(
    *,
    suppression_store: Store,
    phone_numbers: Phones,
    email: Email = None,
    phone: Phone = None,
    token: Token = None,
    reason: Reason = None,
    expired: Expired = False,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> Suppressions:
    """Lists the entries of the suppression list, newest first."""
    wanted = SuppressionFilter(
        email=email, phone=phone and escaped(phone), token=token, reason=reason, expired=expired
    )
    wanted = with_normal_address(wanted, phone_numbers)
    found = await suppression_store.page(wanted, before=position_of(cursor), limit=limit + 1)
    page, next_cursor = page_of(found, limit)
    return Suppressions(suppressions=page, next_cursor=next_cursor)


@routes.post(
    summary="Suppress an address, a phone, a push token or a destination",
    operation_class=example_of(request=NEW, response_body=EXAMPLE),
    responses={
        200: ResponseSpec(
            Suppression,
            description="The address was already on the list for this reason. The later expiry applies",
        )
    },
    errors={422: INVALID},
)
async def add_suppression(
    data: JSONBody[NewSuppression],
    suppression_store: Store,
    phone_numbers: Phones,
    destination_rules: NamedDependency[DestinationRules],
    request: AuthenticatedRequest,
) -> Response[Suppression]:
    """Adds an address to the suppression list. From the next notification on, it gets nothing.

    This also applies if the address has an entry with the same reason that allowed some emails.
    """
    new = checked_suppression(data, phone_numbers, destination_rules.hosts)
    suppression, is_new = await suppression_store.add(new, actor=request.user.owner)
    if not request.user.may(Scope.USERS_READ):
        suppression = structs.replace(suppression, reason=data.reason, source=data.source)
    return Response(suppression, status_code=201 if is_new else 200)


@routes.get(
    "/{suppression_id:str}",
    summary="Read a suppression",
    operation_class=example_of(response_body=EXAMPLE),
    errors={404: "`unknown_suppression`"},
)
async def read_suppression(suppression_id: IdInPath, suppression_store: Store) -> Suppression:
    """Returns an entry of the suppression list, even if it has expired."""
    found = await suppression_store.read(SUPPRESSION.id_of(suppression_id))
    return SUPPRESSION.found(found, suppression_id)


@routes.delete(
    "/{suppression_id:str}",
    summary="Delete a suppression",
    errors={404: "`unknown_suppression`: This is not a valid id"},
)
async def remove_suppression(
    suppression_id: IdInPath, suppression_store: Store, request: AuthenticatedRequest, why: Why = None
) -> None:
    """Removes an entry. The address gets notifications again, unless another entry suppresses it.

    Deleting an entry twice is not an error.
    """
    await suppression_store.remove(SUPPRESSION.id_of(suppression_id), why=why, actor=request.user.owner)


@routes.post(
    "/success",
    status_code=204,
    summary="Report a delivered message",
    operation_class=example_of(request=SuccessReport(email=GONE)),
    errors={422: INVALID},
)
async def report_success(
    data: JSONBody[SuccessReport],
    suppression_store: Store,
    phone_numbers: Phones,
    request: AuthenticatedRequest,
) -> None:
    """Removes hard bounces and `invalid` entries of an address or a phone that a message has reached."""
    report = with_normal_address(data, phone_numbers)
    if len(report.addresses) != 1:
        raise invalid_field("$", f"Give either {' or '.join(f'`{name}`' for name in SINGLE_FIELDS)}")
    await suppression_store.clear_presumed_dead(*report.addresses.popitem(), actor=request.user.owner)
