"""Finds out whether values fit a template by rendering it, before the recipient is known.

No user is invented. There are stand-ins only for links, and for names and addresses that are just printed. A
template that reads anything else about a user is not tried.

With an invented user, `labels[person.plan]` could fail although it works for the real one.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import product
from time import process_time
from typing import Any, Final, NamedTuple

from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED
from tidings.contracts.senders import Brand, default_sender_variable
from tidings.contracts.templates import MUTE_URL, CompiledTemplate
from tidings.rendering.faults import Fault, RenderError, ResultTooLong
from tidings.rendering.lint.source import PREFERENCE_LINKS, collect_sources
from tidings.rendering.renderer import Renderer
from tidings.rendering.syntax.tags import EXPANDED_FIRST_NAME, FIRST_NAME_FILTER, STRING, tag_contents

_ZONE: Final = "recipient_time_zone"
_LINK: Final = "https://example.com/"
_LINKS: Final = dict.fromkeys(PREFERENCE_LINKS, _LINK)
_NAME: Final = "Ada"
_ADDRESS: Final = "ada@example.com"
STAND_IN_LINKS: Final = _LINKS | {_ZONE: "UTC"}
"""Values for the variables that every template gets."""

_STRINGS: Final = re.compile(STRING, re.DOTALL)
_PROVIDED: Final = re.compile(rf"(?<![\w.])(person|actors?|sender|{MUTE_URL}|{_ZONE})\b(?:\.(\w++))?")
_PRINTABLE: Final = {("person", "name"), ("person", "email"), ("actor", "name"), (_ZONE, "")}
_FROM_EMAIL_SERVICE: Final = {("sender", "name"), ("sender", "address")}
"""The default sender has stand-ins in these fields. Its other fields are real."""
_LOOKS_INSIDE: Final = re.compile(r"[\[<>]|[=!]=|\bin\b|\b(?:set|with)\s*+(?:\(|\w++\s*+[,.])")
"""An index, a comparison, a loop, or an assignment to anything but one name."""
_APPLIED: Final = re.compile(r"(?:\||\bis(?:\s++not)?\b)\s*+(\w++)|\b(\w++)\s*+\(")
"""A filter, a test, a method or a macro."""
_FOR_ANY_TEXT: Final = (
    "and or not if elif else defined undefined none default d text string escape e safe urlencode"
    " trim truncate replace upper lower title capitalize split first last date time datetime"
)
_JUST_PRINTING: Final = frozenset(_FOR_ANY_TEXT.split())
_WORD: Final = re.compile(r"(?<![\w.])\w++")
_ASSIGNED: Final = re.compile(r"(?:\b(?:set|with)|,)\s++(\w++)\s*+=(?!=)")


class ProvidedUses(NamedTuple):
    """The provided variables that a channel of a template reads, and those that no stand-in can replace."""

    named: frozenset[str]
    personal: frozenset[str]


class Trial(NamedTuple):
    """The values of a notification on one channel. `sender` is the variable of that name, if it is known.

    `strict` is that of `Renderer.render`. With `lacks_name`, only a recipient without a name is tried.
    """

    channel: Channel
    variables: Mapping[str, Any]
    locale: str | None = None
    sender: Mapping[str, Any] | None = None
    strict: bool = True
    lacks_name: bool = False


def list_missing(
    template: CompiledTemplate, variables: Mapping[str, Any], channels: Iterable[Channel]
) -> list[str]:
    """The required variables that a request lacks. This needs no trial, so it works for every template."""
    needed = dict.fromkeys(name for channel in channels for name in template.variables.get(channel, ()))
    return [name for name in needed if name not in variables and name not in template.provided]


def find_provided_uses(template: CompiledTemplate, channel: Channel) -> ProvidedUses:
    """Read the sources of a channel in all languages. The result is the same for each trial of a version."""
    named = set[str]()
    personal = set[str]()
    for source in collect_sources(template, channel):
        aliases: dict[str, set[str]] = {}  # the provided variables behind names from `set`
        for _, tag in tag_contents(source):
            plain = tag.replace(EXPANDED_FIRST_NAME, "person.name").replace(FIRST_NAME_FILTER, "person.name")
            code = _STRINGS.sub("''", plain)
            fields = _PROVIDED.findall(code)
            named |= {name for name, _ in fields}
            of_users = {(name, field) for name, field in fields if name not in {"sender", MUTE_URL}}
            personal |= {name for name, _ in of_users - _PRINTABLE}
            stand_ins = {name for name, _ in of_users | _FROM_EMAIL_SERVICE.intersection(fields)}
            stand_ins.update(*(aliases.get(one, ()) for one in _WORD.findall(code)))
            if stand_ins and _looks_inside(code):
                personal |= stand_ins
            elif stand_ins:
                aliases |= dict.fromkeys(_ASSIGNED.findall(code), stand_ins)
    return ProvidedUses(frozenset(named), frozenset(personal))


def needs_user(template: CompiledTemplate, uses: ProvidedUses, trial: Trial) -> bool:
    """Whether only the real recipient or actor can show if the template renders."""
    return any(
        name == _ZONE or (name in template.provided and name not in trial.variables) for name in uses.personal
    )


def find_faults(
    renderer: Renderer, template: CompiledTemplate, uses: ProvidedUses, trial: Trial
) -> Sequence[Fault]:
    """The reasons why a template fails with the values for every user, with or without a name.

    A result that is too long is no fault here, because the length depends on the user.
    """
    faults: Sequence[Fault] = ()
    for provided, links in _list_stand_ins(template, uses, trial):
        values = {**provided, **trial.variables}
        try:
            renderer.render(
                RENDERED[trial.channel], template, values, [trial.locale], links, strict=trial.strict
            )
        except ResultTooLong:
            return ()
        except RenderError as error:
            faults = faults or error.faults
        else:
            return ()
    return faults


def run_trials(template: CompiledTemplate, trials: Sequence[Trial], seconds: float) -> list[Sequence[Fault]]:
    """The faults of each trial, in order, as far as the `seconds` of CPU time reach. It can be a draft."""
    renderer = Renderer()  # a shared one would confuse a draft with the version that gets its number
    uses = {channel: find_provided_uses(template, channel) for channel in Channel}
    ends_at = process_time() + seconds
    found: list[Sequence[Fault]] = []
    for trial in trials:
        own = uses[trial.channel]
        found.append(() if needs_user(template, own, trial) else find_faults(renderer, template, own, trial))
        if process_time() > ends_at:
            break
    return found


def stand_in_sender(brand: Brand) -> dict[str, str | None]:
    """The variable `sender` for the default sender, whose address only the email service knows."""
    return default_sender_variable(brand, "Example", _ADDRESS)


def _looks_inside(code: str) -> bool:
    """Whether it can matter in a tag which name a user has, and not only whether they have one."""
    applied = {name or called for name, called in _APPLIED.findall(code)}
    return bool(_LOOKS_INSIDE.search(code) or applied - _JUST_PRINTING)


def _list_stand_ins(
    template: CompiledTemplate, uses: ProvidedUses, trial: Trial
) -> Iterator[tuple[dict[str, Any], Mapping[str, str]]]:
    """Each combination of provided values that a worker may render with. The fewest nulls come first."""
    sender = trial.sender or stand_in_sender(Brand())
    addresses = [{"email": _ADDRESS}] if trial.channel is Channel.EMAIL else [{"email": _ADDRESS}, {}]
    person_names = [None] if trial.lacks_name else [_NAME, None]
    choices: dict[str, list[Any]] = {
        "person": [{"name": name, **address} for name in person_names for address in addresses],
        "actor": [{"name": _NAME}, None],
        "actors": [[]],
        "sender": [{field: value or "" for field, value in sender.items()}, sender],
        MUTE_URL: [_LINK, None],
    }
    names = [name for name in template.provided if name not in trial.variables]
    relevant = [choices[name] if name in uses.named else choices[name][:1] for name in names]
    all_links = [STAND_IN_LINKS, _LINKS] if _ZONE in uses.named else [STAND_IN_LINKS]
    for links, *values in product(all_links, *relevant):
        yield dict(zip(names, values, strict=True)), links
