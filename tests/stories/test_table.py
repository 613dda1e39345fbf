"""The table in waiting.md says the same as the model. `test_stories.py` plays its cells."""

import pytest

from stories.model.delivery import settle
from stories.model.world import World
from stories.story import Story
from stories.table import cells_of_page, played_cells
from stories.timetable import ACTS


def promised_for_ada(story: Story) -> list[tuple[str, str]]:
    """The place and text of each email with `m` that the model promises Ada."""
    world, steps = World(), story.by_act()
    for act, hour in ACTS.items():
        world.now, world.outage = hour, False
        settle(world)
        world.outage = act == "outage"
        for step in steps[act]:
            step.apply(world)
            if step.starts_work:
                settle(world)
    emails = [one for one in world.arrivals if one.place.channel == "email" and one.person != "bo"]
    return [(email.place.name, email.text) for email in emails if "m" in email.text.split()]


def test_each_cell_of_the_page_is_played():
    """The cells that have a story are exactly those that apply in the page."""
    assert played_cells().keys() == cells_of_page().keys()


@pytest.mark.parametrize(("cell", "story"), played_cells().items(), ids=lambda one: getattr(one, "title", ""))
def test_model_agrees_with_the_cell(cell, story):
    """The model promises what the cell says: nothing, or one email with the old or new address or text."""
    match promised_for_ada(story):
        case []:
            word = "stops"
        case [(place, text)] if place == "new" or {"v2", "r2"} & set(text.split()):
            word = "new"
        case [_]:
            word = "old" if cell[1] == "New version" else "sent"
        case several:
            word = several
    assert word == cells_of_page()[cell]
