"""Tidings keeps the manual's promises in the table's stories, the fixed ones and some random ones."""

import pytest

from stories.chance import invent
from stories.faults import FAULTS, HICCUPS
from stories.play import FOR_HICCUPS, play
from stories.rules import RULES
from stories.table import played_cells

RANDOM_STORIES = 60
STORIES = [*played_cells().values(), *RULES, *FAULTS, *map(invent, range(RANDOM_STORIES))]


@pytest.fixture(scope="module")
async def result():
    return await play(STORIES)


@pytest.fixture(scope="module")
async def result_of_hiccups():
    return await play(HICCUPS, settings=FOR_HICCUPS)


@pytest.mark.parametrize("title", [story.title for story in STORIES])
def test_story(result, title):
    """Exactly the promised messages arrive, and the records agree with them."""
    if failure := result.failures.get(title):
        pytest.fail(failure, pytrace=False)


@pytest.mark.parametrize("title", [story.title for story in HICCUPS])
def test_hiccup(result_of_hiccups, title):
    """A request that fails for some seconds delays nothing else, and changes neither number nor order."""
    if failure := result_of_hiccups.failures.get(title):
        pytest.fail(failure, pytrace=False)


def test_most_verdicts_are_definite(result):
    """At most a quarter of the verdicts allow both outcomes. With more, the model would miss faults."""
    assert result.doubted <= result.verdicts / 4
