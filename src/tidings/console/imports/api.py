"""The page that imports a file. The console stores nothing, so any of its processes can do each step."""

from base64 import b64encode
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from http import HTTPStatus
from pathlib import PurePath
from time import monotonic
from typing import Any, Final

import msgspec
from litestar import Response
from litestar.params import FromQuery
from litestar.response import Stream
from litestar.types import HTTPScope

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.imports import Imported, is_workbook, with_name_warning
from tidings.console.imports.advice import USERS_IN_JSON, Advice, advise, with_controls
from tidings.console.imports.meanings import MEANINGS
from tidings.console.imports.questions import Question, ask_about
from tidings.console.imports.upload import ENCODINGS, Upload, phone_countries
from tidings.console.imports.values import encode, label_of_value, list_refusals, read_meanings
from tidings.console.imports.words import (
    WITHOUT_VALUES,
    corrections_of_keys,
    label_of_correction,
    name_column,
    offered_corrections,
    shown_columns,
)
from tidings.console.layout.choices import OWN_CATEGORY, categories_of
from tidings.console.layout.forms import Form
from tidings.console.layout.pages import HEADERS
from tidings.console.layout.request_context import AnyRequest, RequestContext, SignedIn
from tidings.console.layout.submitting import Rejection, submit
from tidings.contracts.audiences import NewAudience
from tidings.contracts.base import slug_of
from tidings.contracts.scopes import Scope
from tidings.contracts.users import ImportColumn, ImportCounts, ImportFault, ImportMeaning, ImportOutline
from tidings.contracts.users.imports import ADD_CATEGORY, ImportProblem
from tidings.kit.concurrency.turns import Demand, estimate_reading
from tidings.kit.errors import ContentTooLarge
from tidings.kit.formats.spreadsheets import table_text
from tidings.kit.http.routes import Routes
from tidings.kit.http.slow_clients import TAKES_TURNS
from tidings.kit.ids import new_id, now

MAX_MIB: Final = 64
NEW_LIST: Final = "+"
SAMPLE: Final = 2_000
"""The rows that are checked after each change. A check of all rows can take as long as their import."""
MAX_SHOWN: Final = 10
PROGRESS_SECONDS: Final = 0.25
INTERRUPTED: Final = (
    "The import was interrupted, because Tidings is not responding. Some users may be stored. Import the "
    "file again: no user is stored twice"
)
NEEDS_LIST: Final = "These people are added to no list, so choose another category"
TOO_SLOW: Final = "Tidings did not respond in time. Try again. If this is a large .xlsx file, save it as CSV"
_MAX_WORKBOOK_FORM: Final = 17 * 1024**2

routes = Routes("/import-people")


@routes.get()
async def ask_for_file(
    context: SignedIn, audience: FromQuery[str] = "", means: FromQuery[str] = ImportMeaning.SUBSCRIBERS
) -> Response[str]:
    """The form for a file. `audience` is the list to which its people are added.

    If `means` is not a meaning, as in the link on the suppression list, the person has to choose one.
    """
    context.require(Scope.USERS_WRITE)
    return _empty_page(context, {"list": audience or NEW_LIST, "means": means})


def _estimate_memory(_scope: HTTPScope, size: int) -> Demand:
    """The console keeps the file while the user service imports it. A workbook needs the most."""
    return Demand(size, peak=2 * min(size, _MAX_WORKBOOK_FORM) + estimate_reading(size))


@routes.post(request_max_body_size=(MAX_MIB + 1) * 1024**2, opt={TAKES_TURNS: _estimate_memory})
async def check_or_import(request: AnyRequest, context: SignedIn) -> Response[Any]:
    """Check a file, or import it. The script gets the progress first: lines of JSON, each with HTML."""
    context.require(Scope.USERS_WRITE)
    if (request.content_length or 0) > (MAX_MIB + 1) * 1024**2:
        raise ContentTooLarge(f"A file can have up to {MAX_MIB} MiB", code="body_too_large")
    upload = await Upload.of(request)
    if upload is None:
        return _empty_page(context, {"list": NEW_LIST}, fault="Choose a file")
    pages = _ImportPage(context, upload).steps()
    if not context.region:
        return [page async for page in pages][-1]
    headers = {**HEADERS, "X-Accel-Buffering": "no"}
    return Stream(_encode_as_ndjson(pages), media_type="application/x-ndjson", headers=headers)


def _empty_page(context: RequestContext, chosen: dict[str, str], *, fault: str = "") -> Response[str]:
    return context.render(
        "imports/new.html",
        status=HTTPStatus.UNPROCESSABLE_ENTITY if fault else HTTPStatus.OK,
        chosen=chosen,
        meanings=MEANINGS,
        most=MAX_MIB,
        faults=[[fault]] if fault else [],
    )


async def _encode_as_ndjson(pages: AsyncGenerator[Response[str]]) -> AsyncGenerator[bytes]:
    async with aclosing(pages):
        async for page in pages:
            yield msgspec.json.encode(page.content) + b"\n"


class _ImportPage:
    """One check or import of a file."""

    def __init__(self, context: RequestContext, upload: Upload) -> None:
        self._context = context
        self._upload = upload
        self._form: Form = upload.form
        self._storing = upload.form.text("do") == "import"
        self._outline = ImportOutline()
        self._corrections = upload.form.texts("column")
        self._keys = upload.keys
        self._meanings = read_meanings(upload.form)
        self._list = upload.form.text("list") if "list" in upload.form.fields else NEW_LIST
        self._lists: dict[str, str] = {}
        self._categories: dict[str, str] = {}
        self._category_ids: set[str] = set()

    @property
    def _is_sampling(self) -> bool:
        return not self._storing and self._form.text("do") != "check-all"

    async def steps(self) -> AsyncGenerator[Response[str]]:
        """The progress, and at last the whole page."""
        try:
            await self._inspect_upload()
            if self._outline.sheets:
                yield self._render_import_page()
                return
            if doubt := self._upload.doubt:
                yield self._render_import_page(questions=[ask_about(doubt, self._outline, self._categories)])
                return
            self._apply_answers()
            options = self._upload.options(self._corrections, self._keys, self._meanings)
            options["review_columns"] = bool(self._list)
            options["dry_run"] = not self._storing
            options["max_rows"] = SAMPLE if self._is_sampling else None
            options["audience"] = await self._find_or_create_list() if self._upload.adds_users else None
            if options["category"] == OWN_CATEGORY:
                if not options["audience"]:
                    yield self._render_import_page(faults=[[NEEDS_LIST]])
                    return
                options["category"] = options["audience"]
            shown_at = 0.0
            steps = self._context.tidings.users.follow_import(self._upload.content, **options)
            async with aclosing(steps):
                async for step in steps:
                    if isinstance(step, Imported):
                        yield self._render_import_page(
                            with_name_warning(step, self._upload.name, self._upload.means)
                        )
                    elif monotonic() > shown_at + PROGRESS_SECONDS:
                        shown_at = monotonic()
                        yield self._render_progress(step)
        except RemoteProblem as error:
            yield self._render_rejection(error)
        except RemoteUnavailable as error:
            yield self._render_import_page(faults=[[self._describe_failure(error)]])

    async def _inspect_upload(self) -> None:
        upload = self._upload
        tidings = self._context.tidings
        if self._context.may(Scope.USERS_READ):
            self._lists = {one.id: one.name async for one in tidings.audiences.find() if one.filter is None}
            if self._list not in {NEW_LIST, "", *self._lists}:  # an old link can name a deleted list
                self._list = NEW_LIST
                self._storing = False
        categories = await categories_of(self._context)
        self._categories = {one.id: one.name for one in categories if not one.required}
        self._category_ids = {one.id for one in categories}
        self._outline = await tidings.users.outline_import(
            upload.content, sheet=upload.sheet, encoding=upload.encoding
        )
        if len(self._corrections) != len(self._outline.columns):
            self._corrections = [one.suggested or "" for one in self._outline.columns]
            self._storing = False  # the person has not seen these columns

    def _apply_answers(self) -> None:
        """Turn the answers into corrections, which the table of columns shows from now on."""
        for column, meaning in self._upload.answers.items():
            places = [
                place
                for place, one in enumerate(self._outline.columns)
                if column in {one.name, f"#{place + 1}"}
            ]
            for place in places:
                self._corrections[place] = meaning
            if not places:
                self._keys[column] = meaning
        for place, one in enumerate(self._outline.columns):
            if self._corrections[place] in WITHOUT_VALUES:
                self._meanings.pop(one.name, None)
                self._meanings.pop(f"#{place + 1}", None)

    async def _find_or_create_list(self) -> str | None:
        """The id of the chosen list. A new list never replaces an audience, and a check creates none."""
        if self._list == NEW_LIST:
            has_own_category = self._form.text("category") == OWN_CATEGORY
            if not (self._storing or has_own_category):
                return None
            audiences = self._context.tidings.audiences
            name = self._list_name()
            slug = (slug_of(name) or "import")[:50].rstrip("-")
            found = await submit(audiences.read(slug))
            is_free = isinstance(found, Rejection) and found.code == "unknown_audience"
            if not is_free or (has_own_category and slug in self._category_ids):
                slug = f"{slug}-{new_id().hex[-6:]}"
            if not self._storing:
                return slug
            await audiences.put(slug, NewAudience(name=name))
            self._list, self._lists[slug] = slug, name
        return self._list or None

    def _list_name(self) -> str:
        if typed := self._form.text("name").strip():
            return typed[:200]
        return f"{PurePath(self._upload.name).stem[:150]}, {now().astimezone(self._context.zone):%-d %b %Y}"

    def _render_progress(self, counts: ImportCounts) -> Response[str]:
        content = self._upload.content
        estimate = None if is_workbook(content) or self._is_sampling else max(map(content.count, b"\r\n"))
        total = self._form.number("total") or estimate
        return self._context.render(
            "imports/progress.html", counts=counts, total=total, storing=self._storing
        )

    def _describe_failure(self, error: RemoteUnavailable) -> str:
        if error.problem and error.problem.code == "busy":
            return error.problem.detail
        return INTERRUPTED if self._storing else TOO_SLOW

    def _render_rejection(self, error: RemoteProblem) -> Response[str]:
        if error.code != "unreadable_import" or not error.errors:
            return self._render_import_page(faults=[_describe_rejection(error)])
        doubts = [one for one in error.errors if one.code == ImportProblem.DOUBTFUL_COLUMN]
        return self._render_import_page(
            faults=[advise(one) for one in error.errors if one not in doubts],
            questions=[ask_about(one, self._outline, self._categories) for one in doubts],
        )

    def _render_import_page(
        self,
        result: Imported | None = None,
        *,
        faults: Sequence[Advice] = (),
        questions: Sequence[Question] = (),
    ) -> Response[str]:
        upload = self._upload
        read = result.columns if result else list[ImportColumn]()
        is_done = self._storing and result is not None
        is_sample = bool(self._is_sampling and result and result.lines == SAMPLE and result.ended_by)
        return self._context.render_form(
            "imports/new.html",
            most=MAX_MIB,
            file=upload.name,
            mark=upload.mark,
            chosen={
                **self._form.typed(),
                "list": self._list,
                "name": self._list_name(),
                "means": upload.means,
            },
            adds_users=upload.adds_users,
            categories=({OWN_CATEGORY: "The list's own category"} if upload.adds_users else {})
            | self._categories,
            lists=self._lists,
            sheets=self._outline.sheets or self._form.texts("sheets"),
            encodings=None if is_workbook(upload.content) else ENCODINGS,
            countries=phone_countries(),
            meanings=MEANINGS,
            corrections=offered_corrections(upload.means, self._categories),
            columns=shown_columns(self._outline, self._corrections, read),
            key_corrections=corrections_of_keys(self._categories),
            keys=self._keys,
            label_of=label_of_correction,
            label_of_value=label_of_value,
            encode=encode,
            value_meanings=self._meanings,
            answered=[
                {"column": column, "name": name_column(column, self._outline), "refusals": list_refusals(own)}
                for column, own in self._meanings.items()
            ],
            result=result and _describe_result(result, upload.name, is_sample=is_sample),
            done=is_done,
            faults=faults,
            questions=questions,
        )


def _describe_rejection(error: RemoteProblem) -> Advice:
    if error.problem.status == HTTPStatus.UNAUTHORIZED:
        return ["Your session has ended. Sign in again"]
    if error.code == "unsupported_media_type":
        return USERS_IN_JSON
    return [error.problem.detail]


def _describe_result(result: Imported, file: str, *, is_sample: bool) -> dict[str, Any]:
    ended = result.ended_by
    errors = result.errors[:-1] if ended else result.errors
    rejected = table_text(result.rejected, result.rejected_separator) if result.rejected else ""
    # A warning about one line needs its number. Rejected lines come first, because they matter more.
    warnings = [one for one in result.warnings if not _is_about_line(one)]
    errors = [*errors, *filter(_is_about_line, result.warnings)]
    return {
        **{name: getattr(result, name) for name in ("lines", "created", "updated", "failed")},
        "opted_out": result.opted_out,
        "suppressed": result.suppressed,
        "dropped_phones": result.dropped_phones,
        "adjusted": result.adjusted,
        "is_sample": is_sample,
        "ended": ended and not is_sample and [f"Line {ended.line:,}: ", *advise(ended)],
        "errors": [{"line": one.line, "message": advise(one)} for one in errors[:MAX_SHOWN]],
        "more_errors": len(errors[MAX_SHOWN:]),
        "effects": [with_controls(one, ADD_CATEGORY) for one in result.effects],
        "warnings": [advise(one) for one in warnings[:MAX_SHOWN]],
        "more_warnings": len(warnings[MAX_SHOWN:]),
        "rejected": "" if is_sample else b64encode(rejected.encode()).decode(),
        "rejected_name": f"{PurePath(file).stem}-rejected.csv",
    }


def _is_about_line(warning: ImportFault) -> bool:
    return warning.field == "$.phone" or (bool(warning.kind) and warning.field != "$")
