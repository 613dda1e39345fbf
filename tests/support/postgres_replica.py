"""A PostgreSQL server that replicates another one, and can replace it."""

import shutil

from support.postgres import PostgresNode, create_server_folder, run_program, start_server


class PostgresReplica:
    """A streaming replica of `primary`, which must be durable, with its data in a separate folder."""

    def __init__(self, primary: PostgresNode) -> None:
        self._folder = create_server_folder()
        self._data = self._folder / "data"
        options = ["--dbname", primary.admin_dsn, "--write-recovery-conf", "--checkpoint", "fast"]
        run_program("pg_basebackup", self._data, *options)

    @property
    def socket_folder(self) -> str:
        """The host for URLs."""
        return str(self._folder)

    def start(self) -> None:
        """Start the server and wait until it accepts connections."""
        start_server(self._data, self._folder)

    def promote(self) -> None:
        """Make the replica accept writes, as after the end of the primary."""
        run_program("pg_ctl", self._data, "promote", "--wait")

    def remove(self) -> None:
        """Stop the server and delete the data."""
        run_program("pg_ctl", self._data, "stop", "--mode", "immediate")
        shutil.rmtree(self._folder, ignore_errors=True)
