"""Renders templates without blocking or killing a service: heavy ones run in a process with limits."""

import asyncio
import re
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any, cast

import msgspec

from tidings.contracts.base import RenderedMessage
from tidings.contracts.codes import Channel
from tidings.contracts.templates import CompiledTemplate
from tidings.kit.concurrency.fair_queuing import FairSemaphore
from tidings.kit.subprocesses.limits import LimitExceeded, ProcessLimits
from tidings.kit.subprocesses.pool import ProcessPool, open_pool
from tidings.kit.telemetry.outages import log_outage
from tidings.rendering.engine.times import RECIPIENT_ZONE
from tidings.rendering.faults import Fault, RenderError
from tidings.rendering.lint.source import PROVIDED
from tidings.rendering.plaintext.conversion import text_from_rendered_html
from tidings.rendering.renderer import Renderer
from tidings.rendering.syntax.tags import tag_contents
from tidings.rendering.trials import ProvidedUses, Trial, find_faults, find_provided_uses, needs_user
from tidings.rendering.weight import NEVER, max_light_bytes

LIMITS = ProcessLimits(seconds=2, memory=256 * 1024 * 1024)
PROCESSES = 2
TRIAL_WAIT_SECONDS = 3
"""How long a trial waits for a process. A backlog of heavy templates belongs in the workers' queues."""
KEPT_TEMPLATES = 10_000
KEPT_MESSAGES = 16
KEPT_SECONDS = 10
"""Messages may contain personal data and secrets, so they are not kept for longer."""
SHORT_HTML = 8_000
"""Number of characters whose text form takes at most 25 ms."""
_TIME_FILTER = re.compile(r"\b(?:date|time|datetime)\b")
"""The name alone, because `map` and the tag `filter` apply a filter without a `|`."""

_encode = msgspec.json.Encoder().encode


@dataclass(frozen=True, slots=True)
class _RenderProfile:
    """The facts that decide whether a template needs a subprocess, and whether its output can be reused.

    With variables of up to `max_light_bytes`, it is cheap enough for this process. It `is_personal` if it
    uses variables that Tidings adds for each recipient, such as `unsubscribe_url`. Otherwise, recipients with
    the same variables get the same message, provided that they share a time zone if it `may_show_times`.
    """

    max_light_bytes: int
    is_personal: bool
    may_show_times: bool
    provided_uses: ProvidedUses


class BoundedRenderer:
    """Renders cheap templates in this process, and others in a subprocess with time and memory limits.

    The recipients of a broadcast often get the same message. It is then only rendered once.
    """

    def __init__(self, pool: ProcessPool) -> None:
        self._pool = pool
        self._trial_slots = FairSemaphore(PROCESSES)
        self._renderer = Renderer()
        self._profiles: dict[tuple[str, int, Channel], _RenderProfile] = {}
        self._latest: OrderedDict[tuple[object, ...], object] = OrderedDict()

    async def render[M: RenderedMessage](
        self,
        kind: type[M],
        template: CompiledTemplate,
        variables: Mapping[str, Any],
        locales: Sequence[str | None],
        extra: Mapping[str, str],
        *,
        strict: bool = False,
    ) -> M | None:
        """Render a template as `Renderer.render` does, but within limits on time and memory.

        Raises:
            RenderError: also if rendering takes too much time or memory.
        """
        profile = self._cached_profile(template, kind.channel)
        values = _encode(variables)
        if len(values) <= profile.max_light_bytes:
            if profile.is_personal:
                return self._renderer.render(kind, template, variables, locales, extra, strict=strict)
            zone = extra.get(RECIPIENT_ZONE) if profile.may_show_times else None
            # Python considers 1 and true equal, but their JSON differs.
            key = (kind, template.id, template.version, zone, *locales, values, strict)
            if key not in self._latest:
                rendered = self._renderer.render(kind, template, variables, locales, extra, strict=strict)
                self._keep_briefly(key, rendered)
            return cast("M | None", self._latest[key])
        try:
            return await self._pool.run(
                _render_in_subprocess, kind, template, variables, locales, extra, strict=strict
            )
        except LimitExceeded as error:
            raise RenderError([_build_limit_fault(error)]) from error

    async def find_faults(self, template: CompiledTemplate, trial: Trial) -> Sequence[Fault]:
        """Why a template fails with the values of a trial. There are no faults if it cannot be tried."""
        profile = self._cached_profile(template, trial.channel)
        uses = profile.provided_uses
        if needs_user(template, uses, trial):
            return ()
        if len(_encode(trial.variables)) <= profile.max_light_bytes:
            return find_faults(self._renderer, template, uses, trial)
        try:
            await asyncio.wait_for(self._trial_slots.acquire(), TRIAL_WAIT_SECONDS)
        except TimeoutError:
            return ()
        try:
            return await self._pool.run(_find_faults_in_subprocess, template, uses, trial)
        except LimitExceeded as error:
            return [_build_limit_fault(error)]
        except (OSError, asyncio.IncompleteReadError) as error:  # no process starts, or a new one dies too
            log_outage("accepted_unchecked", what="rendering", error=str(error))
            return ()
        finally:
            self._trial_slots.release()

    async def run_limited[**P, T](
        self, function: Callable[P, T], *args: P.args, **named: P.kwargs
    ) -> T | None:
        """Call a costly function in the subprocess; None if it exceeds a limit."""
        try:
            return await self._pool.run(function, *args, **named)
        except LimitExceeded:
            return None

    async def text_of(self, html: str) -> str | None:
        """Convert rendered HTML to plain text; None if that takes too much time or memory.

        The recipients of a batch or an event often get the same HTML. They share one conversion.
        """
        key = (html,)
        if key not in self._latest:
            self._keep_briefly(key, asyncio.create_task(self._convert_html(html)))
        return await asyncio.shield(cast("asyncio.Task[str | None]", self._latest[key]))

    async def _convert_html(self, html: str) -> str | None:
        if len(html) <= SHORT_HTML:
            return text_from_rendered_html(html)
        try:
            return await self.run_limited(text_from_rendered_html, html)
        except Exception:
            self._latest.pop((html,), None)  # The next email tries again.
            raise

    def _keep_briefly(self, key: tuple[object, ...], result: object) -> None:
        self._latest[key] = result
        if len(self._latest) == 1:
            asyncio.get_running_loop().call_later(KEPT_SECONDS, self._latest.clear)
        if len(self._latest) > KEPT_MESSAGES:
            self._latest.popitem(last=False)

    def _cached_profile(self, template: CompiledTemplate, channel: Channel) -> _RenderProfile:
        """The template's `_RenderProfile` for a channel, which is computed once for each version."""
        key = (template.id, template.version, channel)
        profile = self._profiles.get(key)
        if profile is None:
            if len(self._profiles) == KEPT_TEMPLATES:
                self._profiles.clear()
            profile = self._profiles[key] = _profile_template(template, channel)
        return profile


@asynccontextmanager
async def open_renderer() -> AsyncIterator[BoundedRenderer]:
    """Open a `BoundedRenderer` with its process pool. The subprocess starts when it is first needed."""
    async with open_pool(LIMITS, preload=["tidings.rendering"], size=PROCESSES) as pool:
        yield BoundedRenderer(pool)


def _profile_template(template: CompiledTemplate, channel: Channel) -> _RenderProfile:
    """Estimate a template's rendering cost, and find out whether its output depends on the recipient."""
    forms = [form for local in template.forms.values() if (form := local.on(channel))]
    sources = [source for form in forms for source in form.fields().values()]
    pieces = [*sources, *template.partials.values()]
    text_late = any(getattr(form, "text_late", False) for form in forms)  # long HTML takes long to read
    return _RenderProfile(
        max_light_bytes=NEVER if text_late else min(map(max_light_bytes, sources), default=0),
        is_personal=any(name in piece for name in PROVIDED for piece in pieces),
        may_show_times=any(_TIME_FILTER.search(tag) for piece in pieces for _, tag in tag_contents(piece)),
        provided_uses=find_provided_uses(template, channel),
    )


def _build_limit_fault(error: LimitExceeded) -> Fault:
    cause = LIMITS.explain(error.cause)
    return Fault(path="$.content", message=f"the template takes too many resources: {cause}")


@cache
def _subprocess_renderer() -> Renderer:
    """The renderer in the process for heavy templates."""
    return Renderer()


def _render_in_subprocess[M: RenderedMessage](
    kind: type[M],
    template: CompiledTemplate,
    variables: Mapping[str, Any],
    locales: Sequence[str | None],
    extra: Mapping[str, str],
    *,
    strict: bool,
) -> M | None:
    return _subprocess_renderer().render(kind, template, variables, locales, extra, strict=strict)


def _find_faults_in_subprocess(
    template: CompiledTemplate, uses: ProvidedUses, trial: Trial
) -> Sequence[Fault]:
    return find_faults(_subprocess_renderer(), template, uses, trial)
