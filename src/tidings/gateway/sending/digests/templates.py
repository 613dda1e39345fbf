"""Decides whether a template can render digests, and which events those can contain."""

import re
from itertools import product
from typing import Final

import msgspec

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel, WhenAmbiguous
from tidings.contracts.digests import DigestVariables
from tidings.contracts.templates import CompiledTemplate

ACTIVITY_DIGEST: Final = "activity-digest"
REMEDY: Final = f"Change the template, or use another one, such as the ready-made `{ACTIVITY_DIGEST}`"
_GIVEN: Final = (*DigestVariables.__struct_fields__, "actors")
_CAUTION: Final = {WhenAmbiguous.WAIT: 1, WhenAmbiguous.GIVE_UP: 2}


def unfit_for_digests(template: CompiledTemplate) -> str | None:
    """Explain which variables a template needs that a digest does not supply; None if there are none.

    Only the content for channels that send to an address is checked, because the others have no digests.
    """
    needed = {name for one, names in template.variables.items() if CHANNELS[one].address for name in names}
    if lacking := sorted(needed.difference(_GIVEN, template.provided)):
        return (
            f"The template {template.id} needs variables that a digest does not have: {', '.join(lacking)}. "
            f"A digest has {', '.join(_GIVEN)}"
        )
    return None


def find_shown_variables(digest: CompiledTemplate) -> dict[Channel, frozenset[str]]:
    """The variables of events that the ready-made digest shows on each channel, also after it was edited."""
    shown = {}
    for channel in Channel:
        sources = msgspec.json.encode([local.on(channel) for local in digest.forms.values()]).decode()
        if names := re.findall(r"\.variables\.(\w+)", sources):
            shown[channel] = frozenset(names)
    return shown


def is_stricter_about_duplicates(event: CompiledTemplate, digest: CompiledTemplate | None) -> bool:
    """Whether the template `event` has a more cautious `when_ambiguous` than the template of its digest.

    That setting decides whether a send with an unknown outcome is retried. `digest` may be missing.
    """
    pairs = [(event.when_ambiguous, digest.when_ambiguous if digest else WhenAmbiguous.RETRY)]
    pairs += product(_sms_ambiguity_policies(event), _sms_ambiguity_policies(digest) if digest else ())
    return any(_CAUTION.get(own, 0) > _CAUTION.get(other, 0) for own, other in pairs)


def _sms_ambiguity_policies(template: CompiledTemplate) -> set[WhenAmbiguous]:
    """Collect a template's policies, from all locales, on resending an SMS that may already have arrived."""
    return {local.sms.manner.when_ambiguous for local in template.forms.values() if local.sms}
