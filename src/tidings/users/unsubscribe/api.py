"""Pages that a signed link opens to whoever holds it: there is no login, and so no session to be misused."""

from collections import Counter
from collections.abc import Sequence
from datetime import datetime, timedelta
from http import HTTPStatus
from secrets import token_hex
from typing import Any
from urllib.parse import quote
from zoneinfo import ZoneInfo

from babel.dates import format_date, format_time, format_timedelta
from babel.numbers import format_decimal
from litestar import Request, Response
from litestar.di import NamedDependency
from litestar.params import FromPath

from tidings.client.internal.links import PREFERENCES, UNSUBSCRIBE, UNSUBSCRIBED_FROM, LinkOfTest
from tidings.contracts.codes import Channel
from tidings.contracts.digests import Frequency
from tidings.contracts.followers import MAX_MUTES, MuteChanges
from tidings.contracts.topics import Mute
from tidings.contracts.users import Category, SuppressionReason
from tidings.contracts.users.consent import ObstacleReason
from tidings.kit.errors import Conflict, Gone, NotFound
from tidings.kit.http.problems import render_problem
from tidings.kit.http.requests import UNLOGGED_PATH
from tidings.kit.http.routes import Routes
from tidings.kit.security.signed_links import InvalidLink
from tidings.users.topics.store import key_of
from tidings.users.unsubscribe.pages import page
from tidings.users.unsubscribe.preference_centre import PreferenceCentre, RecipientVisit
from tidings.users.unsubscribe.rules import PageSender, mute_id, submitted, switch_id
from tidings.users.unsubscribe.words import Language, Words, filled, is_bare_id, language_for, named

MAX_FORM_BYTES = 64 * 1024
RESUME = "resume"
"""The name of the button that undoes. Mail programs and a form without it unsubscribe."""
WORKSPACE = "workspace"
"""The name of the button that unsubscribes in one workspace, and the value of the one that undoes that."""
SAVED = "saved"
"""The flag of the page that answers a form. That page folds its buttons away (`pages/parts.html`)."""
ONE_CLICK = "List-Unsubscribe"
"""The field that mail programs send."""

Centre = NamedDependency[PreferenceCentre]
PageRequest = Request[Any, Any, Any]


def _render_broken_link(request: PageRequest, _: InvalidLink) -> Response[str]:
    language = _choose_language(request)
    values = {"heading": language.words.broken, "text": language.words.broken_explained}
    return page("notice.html", language, values, status=404)


def _render_gone_notice(
    request: PageRequest, _: Exception | None, preferences_url: str | None = None
) -> Response[str]:
    language = _choose_language(request)
    values = {"heading": language.words.gone, "text": language.words.gone_explained, "url": preferences_url}
    # A mail program takes a 200 as the promise that the emails stop.
    return page("notice.html", language, values, status=410 if request.method == "POST" else 200)


def _only_test(request: PageRequest, _: LinkOfTest) -> Response[str]:
    language = _choose_language(request)
    values = {"heading": language.words.test, "text": language.words.test_explained}
    return page("notice.html", language, values)


def _render_failure(request: PageRequest, error: Exception) -> Response[str]:
    answer = render_problem(request, error)
    language = _choose_language(request)
    values = {"heading": language.words.failed, "text": language.words.failed_explained}
    return page("notice.html", language, values, status=answer.status_code or 500, headers=answer.headers)


routes = Routes(
    opt={UNLOGGED_PATH: True},
    exception_handlers={
        LinkOfTest: _only_test,
        InvalidLink: _render_broken_link,
        NotFound: _render_gone_notice,
        Gone: _render_gone_notice,
        Exception: _render_failure,
    },
    request_max_body_size=MAX_FORM_BYTES,
    include_in_schema=False,
)


@routes.get("/unsubscribe/{token:str}")
async def ask(token: FromPath[str], request: PageRequest, preference_centre: Centre) -> Response[str]:
    """Ask whether to stop. Changes nothing: mail scanners open every link."""
    visit = await preference_centre.open(UNSUBSCRIBE, token)
    if visit.offered:
        return await _mute_page(request, visit, preference_centre)
    return await _unsubscribe_page(request, visit, preference_centre)


@routes.post("/unsubscribe/{token:str}")
async def stop(token: FromPath[str], request: PageRequest, preference_centre: Centre) -> Response[str]:
    """Stop at once: for the page's button, and for mail programs (RFC 8058), whose form may be multipart.

    The page that says so has a button to undo it, which comes here too. A mail program stops the sender that
    the recipient sees: the workspace if the email was sent in its name, and otherwise the category.
    """
    try:
        response = await _apply_link(token, request, preference_centre)
    except Gone:
        # The user may have been erased during this request. The link then acts for its address.
        response = await _apply_link(token, request, preference_centre)
    form = await request.form()
    if ONE_CLICK in form:  # RFC 8058 forbids a redirect, even if the mail program runs in a browser
        return response
    return _redirect_browser(request, response, token)


def _redirect_browser(request: PageRequest, response: Response[str], token: str) -> Response[str]:
    """Make a browser get the result of its form, so that Back does not ask to send the form again."""
    if request.headers.get("sec-fetch-mode") == "navigate" and response.status_code == HTTPStatus.OK:
        response.status_code = HTTPStatus.SEE_OTHER
        response.set_header("Location", f"./{quote(token, safe='')}?{SAVED}=1")
        # After Back, Chrome shows earlier pages from memory despite `no-store`, unless a cookie has changed.
        # Nothing reads this one.
        response.set_cookie("tidings_saved", token_hex(4), max_age=1, httponly=True, samesite="strict")
    return response


def _is_result(request: PageRequest) -> bool:
    """Whether the page answers a form, directly or after the redirect."""
    return request.method == "POST" or SAVED in request.query_params


async def _apply_link(token: str, request: PageRequest, preference_centre: PreferenceCentre) -> Response[str]:
    form = await request.form()
    visit = await preference_centre.open(UNSUBSCRIBE, token)
    if visit.offered:
        return await _apply_mute_form(request, visit, preference_centre)
    if RESUME in form:
        resume = (
            preference_centre.resume_in_workspace if form[RESUME] == WORKSPACE else preference_centre.resume
        )
        return await _unsubscribe_page(request, await resume(visit), preference_centre)
    one_click = form.get(ONE_CLICK) == "One-Click"
    if one_click or WORKSPACE in form:
        after = await preference_centre.stop_in_workspace(visit, one_click=one_click)
    else:
        after = await preference_centre.stop(visit, one_click=False)
    response = await _unsubscribe_page(request, after, preference_centre, 409 if visit.always_gets else 200)
    # This is also set if they were already off, so that a repeated request is counted if the first was not.
    if visit.notification_id and not visit.always_gets:
        response.set_header(UNSUBSCRIBED_FROM, str(visit.notification_id))
    return response


@routes.get("/preferences/{token:str}")
async def show_preferences(
    token: FromPath[str], request: PageRequest, preference_centre: Centre
) -> Response[str]:
    """The preference centre."""
    visit = await preference_centre.open(PREFERENCES, token)
    return await _preferences_page(request, visit, preference_centre)


@routes.post("/preferences/{token:str}")
async def save_preferences(
    token: FromPath[str], request: PageRequest, preference_centre: Centre
) -> Response[str]:
    """The preference centre, saved."""
    form = await request.form()
    visit = await preference_centre.open(PREFERENCES, token)
    after = await preference_centre.save(visit, submitted(form))
    response = await _preferences_page(request, after, preference_centre)
    return _redirect_browser(request, response, token)


async def _apply_mute_form(
    request: PageRequest, visit: RecipientVisit, centre: PreferenceCentre
) -> Response[str]:
    """Mute or unmute what the button names. Without a button, mute the topic of the link."""
    form = await request.form()
    unmuted = form.get("unmute")
    muted = form.get("mute", mute_id(visit.offered[0]) if unmuted is None else None)
    add, remove = ([one for one in visit.offered if mute_id(one) == name] for name in (muted, unmuted))
    try:
        if visit.user.erased_at is None:
            await centre.change_mutes(visit, MuteChanges(add=add, remove=remove))
    except Conflict:
        return await _mute_page(request, visit, centre, is_full=True)
    return await _mute_page(request, visit, centre)


async def _mute_page(
    request: PageRequest, visit: RecipientVisit, centre: PreferenceCentre, *, is_full: bool = False
) -> Response[str]:
    preferences_url = f"..{centre.preferences_path(visit)}"
    if visit.user.erased_at is not None:  # mutes belong to a user, but the address can still opt out
        return _render_gone_notice(request, None, preferences_url)
    language = _choose_language(request, visit.user.locale)
    words = language.words.topics
    held = {mute_id(one) for one in await centre.mutes(visit)}
    heading = words.ask
    text = words.ask_explained
    if is_full:
        most = format_decimal(MAX_MUTES, locale=language.tag)
        heading = words.full
        text = filled(words.full_explained, most=most)
    elif any(mute_id(one) in held for one in visit.offered):
        heading = words.muted
        text = words.muted_explained
    elif _is_result(request):
        heading = language.words.saved
        text = ""
    values = {
        "heading": heading,
        "text": text,
        "asks": heading == words.ask,
        "is_result": _is_result(request),
        "address": visit.address,
        "mutes": [_mute_row(one, visit, language, is_on=mute_id(one) in held) for one in visit.offered],
        "preferences_url": preferences_url,
    }
    return page("mute.html", language, values, sender=visit.sender, status=409 if is_full else 200)


def _mute_row(mute: Mute, visit: RecipientVisit, language: Language, *, is_on: bool) -> dict[str, object]:
    known = (
        named(one, language, visit.user.locale).name for one in visit.categories if one.id == mute.category
    )
    only = [next(known, mute.category), mute.channel and language.channels[mute.channel]]
    return {
        "id": mute_id(mute),
        "name": language.words.topics.name_topic(mute.topic),
        "only": " · ".join(filter(None, only)),
        "is_on": is_on,
    }


async def _unsubscribe_page(
    request: PageRequest, visit: RecipientVisit, centre: PreferenceCentre, status: int = 200
) -> Response[str]:
    language = _choose_language(request, visit.user.locale).about(visit.channel)
    is_result = _is_result(request) and not visit.always_gets
    heading, text = _heading_and_text(visit, language.words, is_result=is_result)
    values = {
        "heading": filled(heading, sender=visit.sender.name),
        "text": text and filled(text, sender=visit.sender.name),
        "address": visit.address,
        "channel": None if visit.channel is Channel.EMAIL else language.channels[visit.channel],
        "category": named(visit.category, language, visit.user.locale) if visit.category else None,
        "is_result": is_result,
        "buttons": await _list_buttons(visit, centre, language.words),
        # Relative, so that it is also right where a proxy serves the gateway below a path of its own.
        "preferences_url": None if visit.address_only else f"..{centre.preferences_path(visit)}",
    }
    return page("unsubscribe.html", language, values, sender=visit.sender, status=status)


async def _list_buttons(
    visit: RecipientVisit, centre: PreferenceCentre, words: Words
) -> list[dict[str, object]]:
    """The buttons of the unsubscribe page. If there is a workspace, each says how far it reaches."""
    topics = words.topics
    if visit.always_gets:
        return []
    if not visit.gets_them:
        label = topics.resume_everywhere if visit.workspace else words.resume
        return [{"label": label, "name": RESUME, "value": "1"}] if visit.can_resume else []
    if visit.workspace is None:
        return [{"label": words.unsubscribe, "is_main": True}]
    everywhere: dict[str, object] = {"label": topics.all_workspaces}
    if not visit.is_workspace_muted:
        return [
            {"label": topics.only_this_workspace, "name": WORKSPACE, "value": "1", "is_main": True},
            everywhere,
        ]
    # Another user with the address may have muted the workspace, and only that user can undo it.
    is_own = any(
        mute.applies_to(visit.workspace, one.id, visit.channel)
        for mute in await centre.mutes(visit)
        for one in visit.linked_categories
    )
    undo: dict[str, object] = {"label": topics.resume_in_workspace, "name": RESUME, "value": WORKSPACE}
    return [everywhere, undo] if is_own else [everywhere]


def _heading_and_text(visit: RecipientVisit, words: Words, *, is_result: bool) -> tuple[str, str | None]:
    """What holds now. If the messages arrive, the page asks whether to stop them, unless it is a result."""
    if visit.always_gets:
        return words.always_sent, words.always_sent_explained
    if not visit.gets_them:
        return words.stopped, _explain_stop(visit, words)
    if visit.is_workspace_muted:
        return words.stopped, words.topics.stopped_in_workspace
    if is_result:
        return words.resumed, None
    return _ask_to_stop(visit, words)


def _ask_to_stop(visit: RecipientVisit, words: Words) -> tuple[str, str | None]:
    if visit.category:
        return words.stop_category, None if visit.workspace else words.category_explained
    if _is_one_of_several(visit.sender):
        return words.stop_sender, words.sender_explained
    return words.stop_email, words.email_explained


def _explain_stop(visit: RecipientVisit, words: Words) -> str:
    if visit.category:
        return words.topics.stopped_everywhere if visit.workspace else words.category_stopped
    return words.sender_stopped if _is_one_of_several(visit.sender) else words.email_stopped


def _is_one_of_several(sender: PageSender) -> bool:
    """Whether the page has to say whose emails it is about."""
    return bool(sender.others and sender.name)


async def _preferences_page(
    request: PageRequest, visit: RecipientVisit, centre: PreferenceCentre
) -> Response[str]:
    language = _choose_language(request, visit.user.locale)
    words = language.words
    only_sender = _is_one_of_several(visit.sender)
    channels = [one for one in visit.channels if visit.uses(one)] or list(visit.channels)
    folded = [one for one in visit.channels if one not in channels]
    newsletters = await centre.newsletters(visit)
    unrelated = newsletters.others - {visit.category.id} if visit.category else newsletters.others
    optional = [_category_row(one, visit, language) for one in visit.categories if not one.required]
    values = {
        "is_result": _is_result(request),
        "stopped": _explain_stopped_channel(channels, visit, language),
        "address": visit.address,
        "channels": channels,
        "only_channel": channels[0] if len(channels) == 1 else None,
        "obstacles": _explain_obstacles(channels, visit, language),
        "folded_channels": folded,
        "folded_obstacles": _explain_obstacles(folded, visit, language),
        "newsletters": [row for row in optional if row["id"] in newsletters.own],
        "others": [row for row in optional if row["id"] not in newsletters.own | unrelated],
        "other_newsletters": [row for row in optional if row["id"] in unrelated],
        "required": [_category_row(one, visit, language) for one in visit.categories if one.required],
        "everything": {
            "name": filled(
                words.sender_channels if only_sender else words.channels, sender=visit.sender.name
            ),
            "stop": filled(words.stop_all_of if only_sender else words.stop_all, sender=visit.sender.name),
            "description": words.other_senders_too if visit.sender.others else None,
            "switches": _list_switches(None, visit, language),
        },
        "mutes": await _list_mutes(visit, centre, language),
    }
    return page("preferences.html", language, values, sender=visit.sender)


def _explain_stopped_channel(
    channels: Sequence[Channel], visit: RecipientVisit, language: Language
) -> str | None:
    """The text for a visitor who has turned off the page's only channel."""
    if len(channels) > 1 or visit.switches.is_chosen(None, channels[0]):
        return None
    words = language.about(channels[0]).words
    text = words.sender_stopped if _is_one_of_several(visit.sender) else words.email_stopped
    return filled(text, sender=visit.sender.name)


async def _list_mutes(
    visit: RecipientVisit, centre: PreferenceCentre, language: Language
) -> list[dict[str, object]]:
    """The rows of the visitor's mutes.

    A topic that the page cannot name gets the time of its mute, and its own end if the time is not enough.
    """
    mutes = await centre.mutes(visit)
    times = await centre.mute_store.read_times(visit.user.id) if mutes else {}
    shown = {
        key: _format_moment(at, visit, language) for key, at in times.items() if at and is_bare_id(key[0])
    }
    uses = Counter(shown.values())
    rows = []
    for one in mutes:
        note = shown.get(key_of(one), "")
        if is_bare_id(one.topic) and uses[note] != 1:
            note = f"{note} …{one.topic.removesuffix('/')[-4:]}".strip()
        rows.append(_mute_row(one, visit, language, is_on=True) | {"note": note})
    return rows


def _format_moment(moment: datetime, visit: RecipientVisit, language: Language) -> str:
    """A date and time in the visitor's language and time zone."""
    local = moment.astimezone(ZoneInfo(visit.user.time_zone or "UTC"))
    clock = format_time(local, "short", locale=language.tag) + ("" if visit.user.time_zone else " UTC")
    return f"{format_date(local, locale=language.tag)}, {clock}"


def _category_row(category: Category, visit: RecipientVisit, language: Language) -> dict[str, object]:
    words = named(category, language, visit.user.locale)
    return {
        "id": category.id,
        "name": words.name,
        "description": words.description,
        "switches": _list_switches(category, visit, language),
        "frequencies": _list_frequencies(category, visit, language),
    }


def _list_switches(
    category: Category | None, visit: RecipientVisit, language: Language
) -> dict[Channel, dict[str, object]]:
    return {
        channel: {
            "id": switch_id(category, channel) if category else channel,
            "label": language.channels[channel],
            "on": visit.switches.is_on(category, channel),
            "can_opt_in": visit.acts_for_user and not visit.switches.is_locked(category, channel),
        }
        for channel in visit.channels
    }


def _explain_obstacles(
    shown: Sequence[Channel], visit: RecipientVisit, language: Language
) -> list[tuple[str, list[str]]]:
    """The texts about obstacles that no switch ends, each with the names of its channels."""
    words = language.words.obstacles
    channels: dict[str, list[str]] = {}
    for channel in shown:
        obstacle = visit.switches.obstacle_on(channel)
        reason = obstacle.reason if obstacle else None
        if any(visit.switches.is_locked(one, channel) for one in visit.categories):
            text = words.stopped if reason == SuppressionReason.STOPPED else words.blocked
        elif reason == ObstacleReason.NO_ADDRESS and visit.acts_for_user:
            text = words.no_address
        else:
            continue
        channels.setdefault(text, []).append(language.channels[channel])
    return list(channels.items())


def _list_frequencies(
    category: Category, visit: RecipientVisit, language: Language
) -> list[dict[str, object]]:
    if category.digest is None or visit.user.erased_at is not None:
        return []
    words = language.words.every
    period = category.digest.period
    if isinstance(period, timedelta):
        usual = format_timedelta(period, threshold=2, locale=language.tag)  # "90 minutes", not "2 hours"
    else:
        usual = getattr(words, period)
    labels = [(None, filled(words.default, every=usual)), *((one, getattr(words, one)) for one in Frequency)]
    choice = visit.preferences.categories.get(category.id)
    return [
        {"id": switch_id(category, every), "label": label, "on": every == (choice and choice.every)}
        for every, label in labels
    ]


def _choose_language(request: PageRequest, locale: str | None = None) -> Language:
    return language_for(locale, request.headers.get("accept-language", ""))
