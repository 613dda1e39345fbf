"""The base of classes that contain SQL."""

from tidings.kit.postgres.database import Database


class SqlStore:
    """A store that needs only the database of its service."""

    def __init__(self, database: Database) -> None:
        self._database = database
