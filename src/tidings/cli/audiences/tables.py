"""Prints audiences for people."""

from collections.abc import Sequence

import msgspec

from tidings.cli.notifications.tables import show_warnings
from tidings.cli.output import counted, out, table
from tidings.contracts.audiences import Audience, FilterPreview, Membership


def show_list(audiences: Sequence[Audience]) -> None:
    table([("ID", "NAME", "FILTER"), *((one.id, one.name, _filter_text(one)) for one in audiences)])


def show_audience(preview: FilterPreview) -> None:
    out(("" if preview.exact else "at least ") + counted(preview.count, "user"))
    rows = [(str(one.id), one.external_id or "-", one.name or one.email or "-") for one in preview.sample]
    if rows:
        table([("NEWEST", "EXTERNAL ID", "NAME"), *rows])
    show_warnings(preview.warnings)


def show_membership(membership: Membership) -> None:
    out(f"{membership.user_id} is {'' if membership.member else 'not '}in the audience")
    for one in membership.conditions:
        out(f"  {'met    ' if one.met else 'not met'}  {one.path}  {_json(one.condition)}")


def _filter_text(audience: Audience) -> str:
    return "- (a list)" if audience.filter is None else _json(audience.filter)


def _json(value: object) -> str:
    return msgspec.json.encode(value).decode()
