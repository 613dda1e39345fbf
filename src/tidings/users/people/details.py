"""The details of a user that templates get as `person`."""

from collections.abc import Mapping
from typing import Any, Final

from tidings.contracts.readings import READINGS

# An attribute with the name `email` is not replaced. Readings of texts tell templates nothing.
DETAILS: Final = f"""
    jsonb_strip_nulls(jsonb_build_object('email', users.email)) || (users.attributes - '{READINGS}')
    || jsonb_build_object('name', users.name, 'locale', users.locale, 'external_id', users.external_id)
    || jsonb_strip_nulls(jsonb_build_object('{READINGS}', (
        select jsonb_object_agg(key, value - 'cell')
        from jsonb_each(users.readings - array['name', 'locale', 'external_id'])
        where value ?| array['boolean', 'number', 'date', 'tags', 'nothing']
    )))
"""  # noqa: S608 - a constant of ours


def lacks(details: Mapping[str, Any], name: str) -> bool:
    """Whether a detail is missing, null, or an imported cell that means nothing."""
    return details.get(name) is None or "nothing" in details.get(READINGS, {}).get(name, ())
