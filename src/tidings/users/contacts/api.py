"""Contacts over HTTP: what workers ask before they send."""

from typing import Any

from litestar.di import NamedDependency
from litestar.params import JSONBody
from msgspec import UNSET, structs

from tidings.contracts.kept_contacts import compact
from tidings.contracts.senders import NewBrand
from tidings.contracts.users import AddressedContactQuery, Contact, ContactQuery, Contacts
from tidings.kit.http.durability import READS_ONLY
from tidings.kit.http.examples import example_of
from tidings.kit.http.routes import Routes
from tidings.kit.ids import uuid_of
from tidings.kit.security.auth import only_services, requires
from tidings.users import examples
from tidings.users.contacts.cache import CategoriesAndSenders, ContactFinder
from tidings.users.contacts.store import ContactStore
from tidings.users.people.api import UserInPath
from tidings.users.people.store import UserStore, erased_user

Finder = NamedDependency[ContactFinder]
Store = NamedDependency[ContactStore]


routes = Routes(guards=[requires("users:read")], tags=["contacts"])


@routes.get(
    "/users/{user_id:str}/contact",
    summary="Read a user's contact",
    operation_class=example_of(response_body=examples.CONTACT),
    errors={404: "`unknown_user`", 410: "`erased_user`"},
)
async def read_contact(
    user_id: UserInPath, contact_finder: Finder, store: NamedDependency[UserStore]
) -> Contact:
    """Returns the addresses of one user. Suppressed addresses are marked.

    Suppressed devices and destinations are left out.
    """
    parsed = await store.id_of(user_id)
    found, _ = await contact_finder.find([parsed])
    if parsed not in found:
        raise erased_user(user_id)
    contact = found[parsed]
    masked = [structs.replace(one, sealed="", key="") for one in contact.destinations]
    return structs.replace(contact, destinations=masked)


@routes.post(
    "/contacts",
    status_code=200,
    summary="Read many contacts at once",
    operation_class=example_of(request=examples.QUERY, response_body=examples.CONTACTS),
    errors={422: "`invalid_request`: `errors` lists each invalid field"},
    opt=READS_ONLY,
)
async def read_contacts(
    data: JSONBody[ContactQuery],
    contact_finder: Finder,
    categories_and_senders: NamedDependency[CategoriesAndSenders],
) -> Contacts:
    """Returns up to 500 contacts by id, and all categories and senders. Unknown ids are missing."""
    asked = {text: parsed for text in data.user_ids if (parsed := uuid_of(text))}
    found, generation = await contact_finder.find(set(asked.values()))
    categories, senders, brand = await categories_and_senders.all()
    return Contacts(
        contacts={text: compact(found[parsed]) for text, parsed in asked.items() if parsed in found},
        categories=categories,
        senders=senders,
        default_brand=brand if any(getattr(brand, name) for name in NewBrand.__struct_fields__) else UNSET,
        generation=generation.decode() if generation else None,
    )


internal_routes = Routes("/contacts", guards=[requires("users:read"), only_services], include_in_schema=False)


@internal_routes.post("/addressed", status_code=200, opt=READS_ONLY)
async def read_addressed_contact(data: JSONBody[AddressedContactQuery], contact_store: Store) -> Contacts:
    """For workers: the contact for a notification to an address that its user does not have any more."""
    found = await contact_store.addressed(data)  # this is rare, so it is not cached
    return Contacts(contacts={} if found is None else {str(data.user_id): found})


@internal_routes.post("/details", status_code=200, opt=READS_ONLY)
async def read_details(data: JSONBody[ContactQuery], contact_store: Store) -> dict[str, dict[str, Any]]:
    """For workers: the details that templates get as `person` or `actor`, by id."""
    return await contact_store.details([parsed for text in data.user_ids if (parsed := uuid_of(text))])
