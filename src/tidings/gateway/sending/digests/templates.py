"""Decides whether a template can render digests."""

from typing import Final

from tidings.contracts.channels import CHANNELS
from tidings.contracts.digests import DigestVariables
from tidings.contracts.templates import CompiledTemplate

REMEDY: Final = "Change the template, or use another one, such as the ready-made `activity-digest`"
_GIVEN: Final = (*DigestVariables.__struct_fields__, "actors")


def unfit_for_digests(template: CompiledTemplate) -> str | None:
    """Why digests cannot be rendered with a template; None if they can.

    Channels without addresses have no digests, so their content does not count.
    """
    needed = {name for one, names in template.variables.items() if CHANNELS[one].address for name in names}
    if lacking := sorted(needed.difference(_GIVEN, template.provided)):
        return (
            f"The template {template.id} needs variables that a digest does not have: {', '.join(lacking)}. "
            f"A digest has {', '.join(_GIVEN)}"
        )
    return None
