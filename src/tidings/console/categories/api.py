"""The pages for categories."""

from http import HTTPStatus
from typing import Any, Final

from litestar import Response
from litestar.params import FromPath, FromQuery

from tidings.console.layout.choices import senders_of, template_ids
from tidings.console.layout.forms import Form, is_outdated, state_of, without_id
from tidings.console.layout.pages import address_of, redirect
from tidings.console.layout.refusals import link_work
from tidings.console.layout.request_context import RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, or_none, submit
from tidings.console.results.summary import summary_of
from tidings.console.templates.languages import KNOWN, language_code, language_name
from tidings.contracts.base import slug_of
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.contents import InlineContent
from tidings.contracts.digests import Digest
from tidings.contracts.email import InlineEmail
from tidings.contracts.results import ResultSplit
from tidings.contracts.scopes import Scope
from tidings.contracts.users import Category, CategoryWords, NewCategory
from tidings.kit.http.routes import Routes

TRANSLATED: Final = ("language", "translated_name", "translated_description")
TEXTS: Final = ("id", "name", "description", "required", "sender", "digest", "every", "per_topic")
INVALID: Final = {HTTPStatus.FORBIDDEN, HTTPStatus.CONFLICT, HTTPStatus.UNPROCESSABLE_ENTITY}
OUTDATED: Final = (
    "A colleague changed this category after you opened it. Your text is still here. "
    "To replace the other changes, save again"
)

routes = Routes()


@routes.get("/categories")
async def categories(context: SignedIn, cursor: FromQuery[str] = "") -> Response[str]:
    """The kinds of notification that people can turn off."""
    page = await context.tidings.categories.find().page(cursor=cursor or None)
    more = page.next_cursor and address_of("/categories", cursor=page.next_cursor)
    found = [
        {"category": one, "off": [channel for channel in Channel if not getattr(one, channel)]}
        for one in page.categories
    ]
    return context.render("categories/list.html", found=found, channels=list(Channel), more=more)


@routes.get("/new-category")
async def ask_for_category(context: SignedIn) -> Response[str]:
    """The form for a new category."""
    context.require(Scope.USERS_WRITE)
    return await _render_category_form(context, Form({"on": [*Channel]}))


@routes.post("/new-category")
async def add_category(context: SignedIn) -> Response[Any]:
    """Add a category, but never replace one."""
    form = context.form
    category_id = slug_of(form.text("id") or form.text("name"))
    if category_id is None:
        return await _render_category_form(context, form, faults=without_id(form.text("name")))
    if await or_none(context.tidings.categories.read(category_id), only={"unknown_category"}):
        fault = f"There is already a category with the ID {category_id}"
        return await _render_category_form(context, form, faults={"id": fault})
    return await _store_category(category_id, form, context)


@routes.get("/categories/{category_id:str}")
async def show_category(
    category_id: FromPath[str], context: SignedIn, saved: FromQuery[str] = ""
) -> Response[str]:
    """A category, with a form to change it."""
    category = await context.tidings.categories.read(category_id)
    return await _render_category_form(context, _fill_form(category), category=category, saved=bool(saved))


@routes.post("/categories/{category_id:str}")
async def save_category(category_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Change a category."""
    category = await context.tidings.categories.read(category_id)
    form = context.form
    if is_outdated(form, category):
        return await _render_category_form(context, form, category=category, faults={"": OUTDATED})
    if form.text("required") and not category.required and not form.text("sure"):
        question = await _ask_about_required(context, category)
        return await _render_category_form(context, form, category=category, question=question)
    return await _store_category(category_id, form, context, category=category)


@routes.post("/categories/{category_id:str}/delete")
async def delete_category(category_id: FromPath[str], context: SignedIn) -> Response[Any]:
    """Delete a category, unless it is built in, or an audience, an API key or scheduled work needs it."""
    deleted = await submit(context.tidings.categories.delete(category_id), only={HTTPStatus.CONFLICT})
    if isinstance(deleted, Rejection):
        category = await context.tidings.categories.read(category_id)
        return await _render_category_form(
            context,
            _fill_form(category),
            category=category,
            faults={"delete": deleted.detail},
            refusal=await link_work(context, deleted.detail),
        )
    return redirect("/categories")


async def _ask_about_required(context: RequestContext, category: Category) -> str:
    """The question before a category becomes required. A dry run counts the users who refuse its emails."""
    content = InlineContent(email=InlineEmail(subject="-", text="-"))
    email = BroadcastNotification(channel=Channel.EMAIL, content=content, category=category.id)
    to_all = NewBroadcast(audience="everyone", notification=email, skip_one_off=False)
    users = "Users who have turned it off"
    plan = await or_none(context.tidings.broadcasts.plan(to_all))
    if plan and (count := plan.skipped.get("opted_out")):
        has = "user has" if count == 1 else "users have"
        users = f"{'' if plan.exact else 'At least '}{count:,} {has} turned off its emails. They"
    return f"Not saved yet. {users} will get this category anyway, and cannot unsubscribe."


async def _store_category(
    category_id: str, form: Form, context: RequestContext, *, category: Category | None = None
) -> Response[Any]:
    faults = {}
    translations = {}
    for language, name, description in _read_translations(form):
        code = language_code(language)
        if code is None:
            faults["translations"] = (
                f"There is no language {language}. Enter its name, or a tag such as pt-BR"
            )
        else:
            translations[code] = CategoryWords(name=name, description=description)
    if faults:
        return await _render_category_form(context, form, category=category, faults=faults)
    typed: dict[str, Any] = {
        "name": form.text("name").strip(),
        "description": form.text("description").strip(),
        "required": bool(form.text("required")),
        "translations": translations,
        "sender": form.text("sender") or None,
        "digest": _read_digest(form),
        **{channel: channel in form.texts("on") for channel in Channel},
    }
    # The API checks the values, so that a form that was not filled in gets the same messages.
    saved = await submit(context.tidings.categories.put(category_id, NewCategory(**typed)), only=INVALID)
    if isinstance(saved, Rejection):
        return await _render_category_form(
            context, form, category=category, faults=saved.faults(_find_form_field)
        )
    return redirect(f"/categories/{category_id}?saved=yes")


def _read_digest(form: Form) -> Digest | None:
    template_id = form.text("digest").strip()
    every = form.text("every").strip()
    if not (template_id or every):
        return None
    return Digest(template_id=template_id, every=every, per_topic=bool(form.text("per_topic")))


def _find_form_field(path: str) -> str:
    """The field of the form for a field of the request."""
    name = path.replace("digest.every", "every").partition(".")[0].partition("[")[0]
    return "on" if name in set(Channel) else name


def _read_translations(form: Form) -> list[tuple[str, ...]]:
    """The translations that are not empty: the language, the name and the description."""
    rows = zip(*map(form.texts, TRANSLATED), strict=False)
    return [row for row in (tuple(text.strip() for text in one) for one in rows) if any(row)]


def _fill_form(category: Category) -> Form:
    """The form with the values of a category."""
    words = sorted((language_name(code), one) for code, one in category.translations.items())
    digest = category.digest
    return Form(
        {
            "name": [category.name],
            "description": [category.description],
            "required": ["yes"] if category.required else [],
            "sender": [category.sender or ""],
            "digest": [digest.template_id] if digest else [],
            "every": [digest.every] if digest else [],
            "per_topic": ["yes"] if digest and digest.per_topic else [],
            "on": [channel for channel in Channel if getattr(category, channel)],
            "language": [language for language, _ in words],
            "translated_name": [one.name for _, one in words],
            "translated_description": [one.description for _, one in words],
        }
    )


async def _render_category_form(
    context: RequestContext, typed: Form, *, category: Category | None = None, **values: object
) -> Response[str]:
    return context.render_form(
        "categories/one.html",
        category=category,
        seen=state_of(category) if category else "",
        typed={name: typed.text(name) for name in TEXTS},
        on=typed.texts("on"),
        channels=list(Channel),
        results=category and await summary_of(context, ResultSplit.CATEGORY, category.id),
        templates=await template_ids(context),
        senders=await senders_of(context),
        translations=[*_read_translations(typed), ("", "", "")],
        known_languages=[language_name(code) for code in KNOWN],
        **values,
    )
