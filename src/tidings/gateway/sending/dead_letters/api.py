"""The HTTP API for dead letters: searching, editing, replaying one, and deleting."""

from typing import Annotated

from litestar import Response
from litestar.di import NamedDependency
from litestar.params import JSONBody, QueryParameter
from msgspec import UNSET, structs

from tidings.contracts.dead_letters import (
    DeadLetterDetail,
    DeadLetterFilter,
    DeadLetterGroups,
    DeadLetterPatch,
    DeadLetters,
    Discarded,
    NewReplay,
    Replayed,
    is_narrow,
)
from tidings.contracts.scopes import Scope
from tidings.gateway.history.search.filters import INVALID
from tidings.gateway.history.search.user_ids import UNAVAILABLE
from tidings.gateway.sending.accept.senders import SENDER_NOT_ALLOWED
from tidings.gateway.sending.dead_letters import examples
from tidings.gateway.sending.dead_letters.editor import DEAD_LETTER, DeadLetterEditor
from tidings.gateway.sending.dead_letters.filters import BY_QUERY
from tidings.gateway.sending.dead_letters.reader import DeadLetterReader
from tidings.gateway.sending.dead_letters.replays.replayer import Replayer
from tidings.gateway.sending.dead_letters.replays.store import ReplayTerms
from tidings.gateway.sending.dead_letters.store import DeadLetterStore
from tidings.gateway.sending.resend.preparer import RESEND_CONFLICTS
from tidings.kit.errors import Unprocessable
from tidings.kit.http.examples import example_of
from tidings.kit.http.pages import Cursor, PageSize, page_of, position_of
from tidings.kit.http.resources import IdInPath
from tidings.kit.http.routes import Routes
from tidings.kit.security.auth import AuthenticatedRequest, requires

UNKNOWN = "`unknown_dead_letter`"
CHANGED = "`dead_letter_changed`"
UNDELIVERABLE = (
    "`invalid_request`, `naive_time`, `already_expired`, `unreadable_dead_letter`, "
    "`redacted_dead_letter`, `unknown_user`, `unknown_sender`, `unknown_template`, `unknown_version`, "
    "`template_lacks_channel`, `archived_template`, `missing_variable`, `render_failed`, "
    "`invalid_variables`, `deleted_secret`, `secret_address` or `user_taken_over`: `errors` lists each "
    "invalid field"
)

Letters = NamedDependency[DeadLetterStore]
Reader = NamedDependency[DeadLetterReader]
Filter = NamedDependency[DeadLetterFilter]
Everything = Annotated[bool, QueryParameter(description="Delete all dead letters if there is no filter")]


routes = Routes(
    "/v1/dead-letters",
    guards=[requires("dead-letters:read")],
    write_guards=[requires("dead-letters:write")],
    tags=["dead letters"],
    not_found=UNKNOWN,
    errors={503: "`database_unavailable`"},
)


@routes.get(
    summary="List dead letters, newest first",
    dependencies=BY_QUERY,
    operation_class=example_of(response_body=examples.LETTERS),
    errors={400: "`malformed_request` or `bad_cursor`", 422: INVALID, 503: UNAVAILABLE},
)
async def list_dead_letters(
    wanted: Filter,
    request: AuthenticatedRequest,
    dead_letter_reader: Reader,
    cursor: Cursor = None,
    limit: PageSize = 50,
) -> DeadLetters:
    """Lists the dead letters that match all filters."""
    found = await dead_letter_reader.page(wanted, request.user, before=position_of(cursor), limit=limit + 1)
    page, next_cursor = page_of(found, limit)
    return DeadLetters(dead_letters=page, next_cursor=next_cursor)


@routes.get(
    "/groups",
    summary="Group dead letters by cause, largest groups first",
    dependencies=BY_QUERY,
    operation_class=example_of(response_body=examples.GROUPS),
    errors={422: INVALID, 503: UNAVAILABLE},
)
async def group_dead_letters(
    wanted: Filter, request: AuthenticatedRequest, dead_letter_reader: Reader, limit: PageSize = 50
) -> DeadLetterGroups:
    """Counts dead letters in groups with the same reason, provider, template and error detail.

    Details that differ only in the ids that they contain count as the same.
    """
    found = await dead_letter_reader.groups(wanted, request.user, limit=limit + 1)
    return DeadLetterGroups(groups=found[:limit], more=len(found) > limit)


@routes.get(
    "/{letter_id:str}",
    summary="Read a dead letter",
    operation_class=example_of(response_body=examples.DETAIL),
)
async def read_dead_letter(
    letter_id: IdInPath, request: AuthenticatedRequest, dead_letter_reader: Reader
) -> DeadLetterDetail:
    """Returns the original message, which never changes, with its edits, attempts and replays."""
    return await dead_letter_reader.read(DEAD_LETTER.id_of(letter_id), request.user)


@routes.patch(
    "/{letter_id:str}",
    summary="Edit a dead letter",
    operation_class=example_of(request=examples.PATCH, response_body=examples.DETAIL),
    errors={
        403: f"`missing_scope`: You may not read the text. {SENDER_NOT_ALLOWED}",
        409: CHANGED,
        422: UNDELIVERABLE,
    },
)
async def edit_dead_letter(
    letter_id: IdInPath,
    data: JSONBody[DeadLetterPatch],
    request: AuthenticatedRequest,
    editor: NamedDependency[DeadLetterEditor],
    dead_letter_reader: Reader,
) -> DeadLetterDetail:
    """Changes what a replay sends. Edits are checked like a new request.

    The original message does not change. Without the scope `dead-letters:read`, the response does not contain
    the message.
    """
    key = DEAD_LETTER.id_of(letter_id)
    await editor.revise(key, data, request.user)
    letter = await dead_letter_reader.read(key, request.user)
    if request.user.may(Scope.DEAD_LETTERS_READ):
        return letter
    return structs.replace(letter, message=None, body=None, edits=None, attempts=[])


@routes.post(
    "/{letter_id:str}/replay",
    status_code=202,
    summary="Replay a dead letter",
    operation_class=example_of(request=examples.NEW_REPLAY, response_body=examples.REPLAYED),
    errors={
        403: SENDER_NOT_ALLOWED,
        409: "`already_replayed`, `already_sent`, `already_cancelled`, `dead_letter_changed`, "
        f"{RESEND_CONFLICTS}",
        422: UNDELIVERABLE,
        503: "`database_unavailable`, `templates_unavailable` or `users_unavailable`",
    },
)
async def replay_dead_letter(
    letter_id: IdInPath,
    request: AuthenticatedRequest,
    replayer: NamedDependency[Replayer],
    data: JSONBody[NewReplay | None] = None,
) -> Response[Replayed]:
    """Creates a new notification, whose `replay_of` names the original.

    It uses the newest version of the template, unless an edit names another version. The notification of a
    broadcast gets the broadcast's current revision instead.
    """
    key = DEAD_LETTER.id_of(letter_id)
    caller = request.user
    how = data or NewReplay()
    terms = ReplayTerms(
        caller.owner,
        caller.sandbox,
        caller.senders,
        again=how.again,
        to_current_address=None if how.to_current_address is UNSET else how.to_current_address,
    )
    replayed = await replayer.replay(key, terms)
    headers = {"Location": f"/v1/notifications/{replayed.notification_id}"}
    return Response(replayed, status_code=202, headers=headers)


@routes.delete(
    status_code=200,
    summary="Delete dead letters permanently",
    dependencies=BY_QUERY,
    operation_class=example_of(response_body=examples.DISCARDED, query={"group": examples.LETTER.group}),
    errors={422: f"`filter_required`, {INVALID}", 503: UNAVAILABLE},
)
async def discard_dead_letters(
    wanted: Filter, dead_letters: Letters, request: AuthenticatedRequest, *, everything: Everything = False
) -> Discarded:
    """Deletes the dead letters that match all filters. Their notifications stay, and keep their state."""
    if not (is_narrow(wanted) or everything):
        raise Unprocessable(
            "Without a filter, this would delete every dead letter. If you want that, add everything=true",
            code="filter_required",
        )
    count = await dead_letters.discard(wanted, actor=request.user.owner, only_tests=request.user.sandbox)
    return Discarded(discarded=count)
