"""Renders templates without blocking or killing a service: heavy ones run in a process with limits."""

import asyncio
from collections import OrderedDict
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any, cast

import msgspec

from tidings.contracts.codes import Channel
from tidings.contracts.templates import CompiledTemplate
from tidings.kit.subprocesses.limits import LimitExceeded, ProcessLimits
from tidings.kit.subprocesses.pool import ProcessPool, open_pool
from tidings.rendering.faults import Fault, RenderError
from tidings.rendering.lint.source import PROVIDED
from tidings.rendering.plaintext.conversion import text_from_rendered_html
from tidings.rendering.renderer import M, Renderer
from tidings.rendering.weight import NEVER, max_light_bytes

LIMITS = ProcessLimits(seconds=2, memory=256 * 1024 * 1024)
KEPT_TEMPLATES = 10_000
KEPT_MESSAGES = 16
KEPT_SECONDS = 10
"""Messages may contain personal data and secrets, so they are not kept for longer."""
SHORT_HTML = 8_000
"""Number of characters whose text form takes at most 25 ms."""

_encode = msgspec.json.Encoder().encode


@dataclass(frozen=True, slots=True)
class _RenderProfile:
    """The facts that decide whether a template needs a subprocess, and whether its output can be reused.

    With variables of up to `max_light_bytes`, it is cheap enough for this process. It `is_personal` if it
    uses variables that Tidings adds for each recipient, such as `unsubscribe_url`. Otherwise, recipients with
    the same variables get the same message.
    """

    max_light_bytes: int
    is_personal: bool


class BoundedRenderer:
    """Renders cheap templates in this process, and others in a subprocess with time and memory limits.

    The recipients of a broadcast often get the same message. It is then only rendered once.
    """

    def __init__(self, pool: ProcessPool) -> None:
        self._pool = pool
        self._renderer = Renderer()
        self._profiles: dict[tuple[str, int, Channel], _RenderProfile] = {}
        self._latest: OrderedDict[tuple[object, ...], object] = OrderedDict()

    async def render(
        self,
        kind: type[M],
        template: CompiledTemplate,
        variables: Mapping[str, Any],
        locales: Sequence[str | None],
        extra: Mapping[str, str],
    ) -> M | None:
        """Render a template as `Renderer.render` does, but within limits on time and memory.

        Raises:
            RenderError: also if rendering takes too much time or memory.
        """
        profile = self._cached_profile(template, kind.channel)
        values = _encode(variables)
        if len(values) <= profile.max_light_bytes:
            if profile.is_personal:
                return self._renderer.render(kind, template, variables, locales, extra)
            # Python considers 1 and true equal, but their JSON differs.
            key = (kind, template.id, template.version, *locales, values)
            if key not in self._latest:
                self._latest[key] = self._renderer.render(kind, template, variables, locales, extra)
                if len(self._latest) == 1:
                    asyncio.get_running_loop().call_later(KEPT_SECONDS, self._latest.clear)
                if len(self._latest) > KEPT_MESSAGES:
                    self._latest.popitem(last=False)
            return cast("M | None", self._latest[key])
        try:
            return await self._pool.run(_render_in_subprocess, kind, template, variables, locales, extra)
        except LimitExceeded as error:
            message = f"the template takes too many resources: {error}"
            raise RenderError([Fault(path="$.content", message=message)]) from error

    async def text_of(self, html: str) -> str | None:
        """Convert rendered HTML to plain text; None if that takes too much time or memory."""
        if len(html) <= SHORT_HTML:
            return text_from_rendered_html(html)
        try:
            return await self._pool.run(text_from_rendered_html, html)
        except LimitExceeded:
            return None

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
    async with open_pool(LIMITS, preload=["tidings.rendering"]) as pool:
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
    )


@cache
def _subprocess_renderer() -> Renderer:
    """The renderer in the process for heavy templates."""
    return Renderer()


def _render_in_subprocess(
    kind: type[M],
    template: CompiledTemplate,
    variables: Mapping[str, Any],
    locales: Sequence[str | None],
    extra: Mapping[str, str],
) -> M | None:
    return _subprocess_renderer().render(kind, template, variables, locales, extra)
