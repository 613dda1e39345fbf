"""Questions to a person at a terminal. Scripts are not asked, and get the warning instead."""

from typing import Final

import click
from msgspec.structs import replace

from tidings.contracts.broadcasts import ONE_OFF_RECIPIENTS, BroadcastPlan, NewBroadcast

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
