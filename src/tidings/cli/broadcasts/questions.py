"""Questions to a person at a terminal. Scripts are not asked, and get the warning instead."""

from collections.abc import Sequence
from typing import Final

import click
from msgspec.structs import replace

from tidings.contracts.broadcast_changes import OUTDATED_TEMPLATE
from tidings.contracts.broadcasts import ONE_OFF_RECIPIENTS, BroadcastPlan, NewBroadcast
from tidings.contracts.warnings import RequestWarning

USUAL_CATEGORY: Final = "marketing"


def ask_for_category(wanted: NewBroadcast, plan: BroadcastPlan) -> NewBroadcast:
    """The broadcast with a category, if neither its options, its template nor its audience name one."""
    notification = wanted.notification
    lacks_one = notification.content is not None and notification.category is None
    if not (lacks_one and any(one.code == "default_category" for one in plan.warnings)):
        return wanted
    question = "Users who unsubscribe turn off the whole category of this broadcast. Which category is it in?"
    category = click.prompt(question, default=USUAL_CATEGORY, err=True)
    return replace(wanted, notification=replace(notification, category=category))


def ask_about_one_off(wanted: NewBroadcast, plan: BroadcastPlan) -> NewBroadcast:
    """The broadcast without one-off recipients, if its audience has any and the person agrees."""
    if not any(one.code == ONE_OFF_RECIPIENTS for one in plan.warnings):
        return wanted
    question = (
        "The audience includes one-off recipients, who only got a message such as a receipt, and never "
        "subscribed. Leave them out?"
    )
    return replace(wanted, skip_one_off=True) if click.confirm(question, default=True, err=True) else wanted


def ask_for_newest_template(warnings: Sequence[RequestWarning]) -> bool:
    """Whether to send the newest version of the template, if the warnings say that there is a newer one."""
    is_outdated = any(one.code == OUTDATED_TEMPLATE for one in warnings)
    question = "The template has a newer version than this broadcast. Send the newest version?"
    return is_outdated and click.confirm(question, default=True, err=True)
