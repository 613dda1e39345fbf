"""Renders a notification when it is accepted, so that its caller learns of values that do not fit.

Only rendering shows whether a request's variables fit the template. So the gateway renders each notification
before accepting it, and discards the result. If the template prints a variable that is missing, the request
fails, because an email to "Dear ," is worse than none. In a condition, a missing field counts as false,
because JSON often leaves out optional fields. Tidings never guesses what ambiguous input means, because a
wrong guess is only noticed after the send.

Notifications are rendered twice. If a new template version misspells a field, the gateway rejects the
requests that use it. Rejected requests do not become dead letters, so you cannot replay them.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from time import monotonic
from typing import Any, Final, Protocol

from tidings.contracts.broadcasts import PERSON
from tidings.contracts.codes import Channel
from tidings.contracts.secrets import texts_in, value_at, without_quotations, without_texts
from tidings.contracts.templates import CompiledTemplate
from tidings.kit.concurrency.batching import Batcher
from tidings.kit.errors import FieldFault, Unprocessable, invalid_field
from tidings.rendering.bounded import BoundedRenderer
from tidings.rendering.faults import Fault
from tidings.rendering.locales import pick_locale
from tidings.rendering.schemas.secrets import secret_paths
from tidings.rendering.trials import Trial

MAX_TRIED_LOCALE: Final = 200
"""The library of languages calls itself for each subtag, so a longer tag could fail a whole batch."""
BATCH_SECONDS: Final = 0.5
"""How long the trials of one batch may take. Workers find the mistakes in the rest."""
TURN_SECONDS: Final = 0.002
"""How long a batch renders before other requests can run."""

_RunTrial = Callable[[], Awaitable[Sequence[Fault]]]


class FindSender(Protocol):
    """Finds the variable `sender`; None if that is not possible now. `cached` accepts an outdated one."""

    async def __call__(self, *, cached: bool) -> Mapping[str, Any] | None: ...


class TrialBudget:
    """Runs the trials of one batch after each other, and skips those for which no time is left."""

    def __init__(self) -> None:
        self._seconds_left = BATCH_SECONDS
        self._queue = Batcher(self._run_in_turns)

    async def run(self, trial: _RunTrial) -> Sequence[Fault]:
        """The faults that a trial finds; none if it is skipped."""
        return await self._queue.submit(trial) if self._seconds_left > 0 else ()

    async def _run_in_turns(self, trials: list[_RunTrial]) -> list[Sequence[Fault]]:
        found: list[Sequence[Fault]] = []
        turn_began = monotonic()
        for trial in trials:
            began = monotonic()
            found.append(await trial() if self._seconds_left > 0 else ())
            if monotonic() - turn_began > TURN_SECONDS:
                await asyncio.sleep(0)
                turn_began = monotonic()
            self._seconds_left -= monotonic() - began
        return found


class RenderTrials:
    """Renders each channel of a notification once, and discards the result."""

    def __init__(self, renderer: BoundedRenderer) -> None:
        self._renderer = renderer

    async def check(
        self,
        template: CompiledTemplate,
        variables: Mapping[str, Any],
        channels: Iterable[Channel],
        *,
        locale: str | None,
        find_sender: FindSender,
        budget: TrialBudget | None = None,
        strict: bool = True,
        may_lack_name: bool = False,
    ) -> list[Trial]:
        """Check that a template renders with the variables, unless that depends on the recipient.

        With `may_lack_name`, it returns the trials that only pass if the recipient has a name.

        Raises:
            Unprocessable: `missing_variable` or `render_failed`.
        """
        if locale and len(locale) > MAX_TRIED_LOCALE:
            return []
        needs_sender = "sender" in template.provided and "sender" not in variables
        sender = await find_sender(cached=True) if needs_sender else {}
        if sender is None:
            return []
        tries_nameless = may_lack_name and PERSON in template.provided and PERSON not in variables
        needing_name: list[Trial] = []
        for channel in channels:
            trial = Trial(channel, variables, locale, sender, strict, tries_nameless)
            faults = await self._find_faults(template, trial, budget)
            # An outdated sender must not reject a request.
            if faults and needs_sender and (current := await find_sender(cached=False)) not in (None, sender):
                trial = trial._replace(sender=current)
                faults = await self._find_faults(template, trial, budget)
            if faults and tries_nameless:
                needing_name.append(trial)
                faults = await self._find_faults(template, trial._replace(lacks_name=False), budget)
            if faults:
                raise _build_error(template, variables, faults)
        return needing_name

    async def check_without_name(
        self,
        template: CompiledTemplate,
        trial: Trial,
        locales: Sequence[str | None],
        budget: TrialBudget | None,
    ) -> None:
        """Repeat a trial that needs a name, for a recipient who has none and prefers these `locales`.

        Raises:
            Unprocessable: `missing_variable`.
        """
        if any(len(one or "") > MAX_TRIED_LOCALE for one in locales):
            return
        locale = pick_locale(template, trial.channel, locales)
        if await self._find_faults(template, trial._replace(locale=locale), budget):
            message = (
                f"The recipient has no name, but the {trial.channel} of {template.id} needs one. "
                'Give a `name` in `to`, or a default in the template, as in {{ person.name or "there" }}'
            )
            raise invalid_field("$.to", message, code="missing_variable")

    async def _find_faults(
        self, template: CompiledTemplate, trial: Trial, budget: TrialBudget | None
    ) -> Sequence[Fault]:
        run = partial(self._renderer.find_faults, template, trial)
        return await (run() if budget is None else budget.run(run))


def _build_error(
    template: CompiledTemplate, variables: Mapping[str, Any], faults: Sequence[Fault]
) -> Unprocessable:
    """A template can change a secret in any way, so with secrets, the error quotes no value at all."""
    paths = secret_paths(template.schema, variables)
    secrets = [text for path in paths for text in texts_in(value_at(variables, path))]
    errors: list[FieldFault] = []
    for fault in faults:
        # The subject, the HTML and the text often fail with the same value.
        if (fault.variable or fault.cause) and any(one.field == fault.request_field for one in errors):
            continue
        message = without_texts(without_quotations(fault.message), secrets) if secrets else fault.message
        errors.append(FieldFault(field=fault.request_field, message=message))
    return Unprocessable(
        f"Version {template.version} of {template.id} cannot be rendered with these values: "
        + "; ".join(error.message for error in errors),
        code="missing_variable" if all(fault.variable for fault in faults) else "render_failed",
        errors=errors,
    )
