"""The events of a run with digests: their topics, followers and actors."""

import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from tidings.client.sdk import Tidings
from tidings.contracts.digests import Digest
from tidings.contracts.templates import NewTemplate
from tidings.contracts.users import NewCategory, User
from tidings.lab.prove.channels import DIGEST_TEMPLATE, EVENT_CONTENTS, EVENT_TEMPLATE

RECIPIENTS: Final = 4
"""The notifications of each event. Its topic has one more follower, who is the actor."""
DIGEST_SECONDS: Final = 10
_CATEGORY: Final = "proof"


@dataclass(frozen=True, slots=True)
class Event:
    """An event, and the ids of the users who must get it."""

    number: int
    topic: str
    actor: str
    recipients: Sequence[str]

    @property
    def fields(self) -> dict[str, Any]:
        """The fields of the request that sends this event, without a channel. The topic gives the users."""
        return {
            "template_id": EVENT_TEMPLATE,
            "topic": self.topic,
            "to": {"followers": True},
            "actor": self.actor,
            "variables": {"number": self.number},
        }


async def prepare_events(tidings: Tidings, users: Sequence[User], *, many: int, seed: int) -> list[Event]:
    """Store the category, its templates and the followers, and plan the events.

    Each topic shares a follower with the next. Some topics are busy, and others so quiet that their events
    are sent alone.
    """
    digest = Digest(template_id=DIGEST_TEMPLATE, every=f"{DIGEST_SECONDS}s")
    await tidings.categories.put(_CATEGORY, NewCategory(name="Proof", digest=digest))
    for name, content in EVENT_CONTENTS.items():
        await tidings.authoring.create(NewTemplate(id=name, category=_CATEGORY, content={"en": content}))
    followers = {
        f"proof/{first}": [str(user.id) for user in users[first : first + RECIPIENTS + 1]]
        for first in range(0, len(users) - RECIPIENTS, RECIPIENTS)
    }
    for topic, people in followers.items():
        await tidings.topics.change_followers(topic, add=people)
    draw = random.Random(f"{seed} events")  # noqa: S311 - the seed repeats it
    topics = draw.choices(list(followers), [1 / rank for rank in range(1, len(followers) + 1)], k=many)
    return [
        Event(number, topic, actor, [user for user in followers[topic] if user != actor])
        for number, topic in enumerate(topics)
        for actor in [draw.choice(followers[topic])]
    ]
