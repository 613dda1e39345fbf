"""The senders, categories and templates that forms offer."""

from typing import Final

from tidings.console.layout.request_context import RequestContext
from tidings.console.layout.submitting import optional
from tidings.contracts.scopes import Scope
from tidings.contracts.senders import DEFAULT_SENDER, MAX_SENDERS, Senders
from tidings.contracts.templates import Templates
from tidings.contracts.users import Categories, Category

MAX_CATEGORIES: Final = 200
MAX_TEMPLATES: Final = 200
OWN_CATEGORY: Final = "+"
"""The choice for the category with the id of a list, which is created if it is missing."""


async def senders_of(context: RequestContext) -> dict[str, str]:
    """The names of the senders that the person can use, by id. Empty if there is nothing to choose."""
    found = await optional(context.tidings.senders.find().page(limit=MAX_SENDERS), Senders(senders=[]))
    names = {sender.id: f"{sender.name} <{sender.address}>" for sender in found.senders}
    return {DEFAULT_SENDER: "The default sender", **names} if names else {}


async def template_ids(context: RequestContext) -> list[str]:
    """The ids of the first templates. Empty if they cannot be read now."""
    if not context.may(Scope.TEMPLATES_READ):
        return []
    page = context.tidings.authoring.find().page(limit=MAX_TEMPLATES)
    return [one.id for one in (await optional(page, Templates(templates=[]))).templates]


async def categories_of(context: RequestContext) -> list[Category]:
    """All categories. Empty if they cannot be read now."""
    page = context.tidings.categories.find().page(limit=MAX_CATEGORIES)
    return (await optional(page, Categories(categories=[]))).categories
