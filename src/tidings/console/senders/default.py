"""The page for the brand of the default sender."""

import asyncio
from typing import Any, Final

from litestar import Response
from litestar.params import FromQuery

from tidings.client.api.authoring import WithEtag
from tidings.console.layout.forms import Form, is_outdated, state_of
from tidings.console.layout.pages import redirect
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import NOT_ALLOWED, Rejection, optional, submit
from tidings.console.senders.api import OUTDATED
from tidings.console.senders.previews import headers_for_logo
from tidings.contracts.scopes import Scope
from tidings.contracts.senders import Brand, NewBrand
from tidings.contracts.templates import Partial
from tidings.kit.formats.colors import accents_of
from tidings.kit.http.routes import Routes

FIELDS: Final = NewBrand.__struct_fields__
_READ_BY: Final = {"brand": "sender.name", "postal-address": "sender.postal_address"}
"""The ready-made partials, and the detail that each reads unless it has its own text."""

routes = Routes("/senders/default")


@routes.get()
async def show_default_sender(context: SignedIn, saved: FromQuery[str] = "") -> Response[str]:
    """The brand of the default sender, with a form to change it."""
    brand = await context.tidings.senders.default_brand()
    typed = Form({name: [getattr(brand, name) or ""] for name in FIELDS})
    return await _render_brand_form(context, typed, brand, saved=bool(saved))


@routes.post()
async def save_default_sender(context: SignedIn) -> Response[Any]:
    """Change the brand of the default sender."""
    form = context.form
    brand = await context.tidings.senders.default_brand()
    if is_outdated(form, brand):
        return await _render_brand_form(context, form, brand, faults={"": OUTDATED})
    new = NewBrand(**{name: form.text(name).strip() or None for name in FIELDS})
    saved = await submit(context.tidings.senders.put_default_brand(new), unless=NOT_ALLOWED)
    if isinstance(saved, Rejection):
        return await _render_brand_form(context, form, brand, faults=saved.faults())
    return redirect("/senders/default?saved=yes")


async def _read_partials(context: RequestContext) -> dict[str, WithEtag[Partial]]:
    found = await asyncio.gather(*map(context.tidings.authoring.partial, _READ_BY))
    return {stored.value.name: stored for stored in found if stored}


async def _render_brand_form(
    context: RequestContext, typed: Form, brand: Brand, **values: object
) -> Response[str]:
    stored = await optional(_read_partials(context), {}) if context.may(Scope.TEMPLATES_READ) else {}
    return context.render_form(
        "senders/default.html",
        headers=headers_for_logo(brand.logo_url),
        brand=brand,
        accents=accents_of(brand.color)._asdict() if brand.color else None,
        seen=state_of(brand),
        typed={name: typed.text(name) for name in FIELDS},
        with_own_text=[name for name, one in stored.items() if _READ_BY[name] not in one.value.source],
        **values,
    )
