"""Objects that a path names by their id, and the 404 if they do not exist."""

from dataclasses import dataclass
from typing import Annotated
from uuid import UUID

from litestar.params import PathParameter

from tidings.kit.errors import NotFound
from tidings.kit.ids import uuid_of

IdInPath = Annotated[str, PathParameter(schema_extra={"format": "uuid"})]
"""An id for `Resource.id_of`. In generated clients, it has the same type as the ids in responses."""


@dataclass(frozen=True, slots=True)
class Resource:
    """A kind of object, such as `notification`, and the `code` of the error if it does not exist."""

    name: str
    code: str

    def id_of(self, text: str) -> UUID:
        """The id in a path. Text that is not a valid id gets the 404, because no object has it."""
        return self.found(uuid_of(text), text)

    def found[Thing](self, thing: Thing | None, its_id: object) -> Thing:
        """Return the object, or raise the 404 if it is None."""
        if thing is None:
            raise self.missing(its_id)
        return thing

    def missing(self, its_id: object) -> NotFound:
        """The error for an id that does not exist."""
        return NotFound(f"There is no {self.name} {its_id}", code=self.code)
