"""Users and templates that the story creates on an installation.

They have their own names, and can be removed.
"""

import asyncio
from collections.abc import Callable
from typing import Final

import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.setup.templates import create_once
from tidings.client.sdk import Tidings
from tidings.contracts.dead_letters import DeadLetterFilter
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.contracts.users import CategoryChoicePatch, NewUser, PreferencesPatch, User
from tidings.lab.demo.outside import DOMAIN
from tidings.lab.demo.templates import first_templates

PREFIX: Final = "tidings-demo-"
"""Prefix of the external ids of the story's users."""
AUTHOR: Final = "tidings demo"
MISSPELT: Final = f"noah.kelelr@{DOMAIN}"
AT_ONCE: Final = 16
_FIRST: Final = "Amara Ben Chiara Diego Elif Farid Grace Hana Ingrid Kofi Lea Mei Olga Priya Sven Tomasz"
_LAST: Final = "Haddad Jensen Kim Martin Mensah Nowak Okafor Patel Rossi Santos Sharma Tanaka Weber"


class DemoPeople:
    """The users and templates of the story."""

    def __init__(self, tidings: Tidings) -> None:
        self._tidings = tidings

    async def heroine(self) -> User:
        """Mia, with all emails turned on again, even if she opted out in an earlier demo."""
        mia = NewUser(
            name="Mia Berger", email=f"mia.berger@{DOMAIN}", time_zone="Europe/Berlin", confirmed=True
        )
        person = await self._tidings.users.put(f"{PREFIX}mia", mia)
        if person.opt_outs:
            yes = PreferencesPatch(email=True, categories={"marketing": CategoryChoicePatch(email=True)})
            await self._tidings.users.change_preferences(person.id, yes, by_recipient=True)
        return person

    async def misspelt(self) -> User:
        """Noah, whose address has two letters in the wrong order."""
        async for entry in self._tidings.suppressions.find(email=MISSPELT):
            await self._tidings.suppressions.remove(entry.id, why="The demo starts again")
        return await self._tidings.users.put(f"{PREFIX}noah", NewUser(name="Noah Keller", email=MISSPELT))

    async def customers(self, count: int) -> list[User]:
        """Create that many other customers."""
        wanted = {f"{PREFIX}{number:05}": _build_customer(number) for number in range(1, count + 1)}
        people = (msgspec.structs.replace(one, external_id=name) for name, one in wanted.items())
        await self._tidings.users.import_many(people)
        found: list[User] = []
        async for person in self._tidings.users.find():
            if person.external_id in wanted:
                found.append(person)
                if len(found) == count:
                    break
        return found

    async def publish_all(self) -> None:
        """Publish the templates that the shop has at the beginning."""
        note = "First version of the demo"
        templates = first_templates()
        await asyncio.gather(*(self.publish(name, content, note) for name, content in templates.items()))

    async def publish(self, template_id: str, content: TemplateContent, note: str) -> None:
        """Publish the next version of one of the story's templates.

        Raises:
            CannotContinue: a template with this id exists, and the demo did not create it.
        """
        authoring = self._tidings.authoring
        if not await authoring.exists(template_id):
            members = msgspec.structs.asdict(content)
            first = NewTemplate(id=template_id, note=note, published_by=AUTHOR, **members)
            await create_once(authoring, first)
            return
        if not await self._is_ours(template_id):
            raise CannotContinue(
                f"There is a template {template_id} that `tidings demo` did not make, so it stays as it is. "
                "Copy it to another name and archive it, or play the story with another --home."
            )
        if template_id not in await self._in_use():
            await authoring.restore(template_id)
        await authoring.publish(template_id, content, note=note, published_by=AUTHOR)

    async def remove(self, progress: Callable[[int], None]) -> tuple[int, int]:
        """Erase the users, archive the templates, and delete the dead letters; returns the numbers."""
        people = [
            one async for one in self._tidings.users.find() if (one.external_id or "").startswith(PREFIX)
        ]
        places = asyncio.Semaphore(AT_ONCE)
        done = 0

        async def erase(person: User) -> None:
            nonlocal done
            async with places:
                await self._tidings.users.erase(person.id, include_paired=False)
            done += 1
            progress(done * 100 // len(people))

        await asyncio.gather(*map(erase, people))
        async for entry in self._tidings.suppressions.find(email=MISSPELT):
            await self._tidings.suppressions.remove(entry.id, why="The data of the demo was removed")
        in_use = await self._in_use()
        templates = [name for name in first_templates() if name in in_use and await self._is_ours(name)]
        for name in templates:
            await self._tidings.dead_letters.discard(DeadLetterFilter(template_id=name))
            await self._tidings.authoring.archive(name)
        return len(people), len(templates)

    async def _in_use(self) -> set[str]:
        """The templates that are not archived."""
        return {one.id for one in await self._tidings.authoring.templates()}

    async def _is_ours(self, template_id: str) -> bool:
        versions = [one async for one in self._tidings.authoring.versions(template_id)]
        return bool(versions) and versions[-1].published_by == AUTHOR


def _build_customer(number: int) -> NewUser:
    names = _FIRST.split()
    families = _LAST.split()
    first = names[number % len(names)]
    last = families[number % len(families)]
    return NewUser(name=f"{first} {last}", email=f"{first}.{last}.{number}@{DOMAIN}".lower())
