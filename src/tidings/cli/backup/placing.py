"""Puts the secrets and settings of a backup in place, and says what the operator has to look at."""

from collections.abc import Mapping
from pathlib import Path

from tidings.cli.backup.files import (
    SECRETS,
    SETTINGS,
    SWITCHES,
    InstallationFiles,
    make_private_folder,
    path_of,
    private_file,
)
from tidings.cli.backup.logins import RestoredLogin, direct_url_file
from tidings.cli.init.database import BROKER_FILE, url_file
from tidings.cli.init.secrets import GENERATED
from tidings.cli.output import out, table, warn
from tidings.cli.ports import STORING
from tidings.cli.setup.roles import is_postgres, without_login
from tidings.kit.ids import now

_DATABASE_URLS = frozenset(name(schema) for schema in STORING for name in (url_file, direct_url_file))
_GENERATED = frozenset({"old_service_secrets", *(one.name for one in GENERATED)})
_SHARED_SERVERS = ("cache_url", BROKER_FILE, "outbox_database_url")
_EXAMPLE_SETTINGS = ("TIDINGS_PUBLIC_URL", "TIDINGS_EMAIL_SENDER", "TIDINGS_EMAIL_SMTP_HOST")
_OF_THIS_SERVER = frozenset({"STORAGE_PASSWORD", "PROJECT_NAME", "TIDINGS_IMAGE"})
"""Variables in `.env` that are expected to differ: `deploy/compose/prepare` generates them."""


class FilePlacer:
    """Writes the `saved` files of a backup. A file that it replaces is kept in a hidden subfolder."""

    def __init__(
        self, folder: Path, present: InstallationFiles, saved: InstallationFiles, *, writes_urls: bool
    ) -> None:
        """Without `writes_urls`, all services share one database URL, which the operator sets."""
        self._writes_urls = writes_urls
        self._folder = folder
        self._present = present
        self._saved = saved
        self._replaced = folder / f".replaced-{now():%Y%m%dT%H%M%SZ}"

    def place(self, logins: Mapping[str, RestoredLogin], *, is_same: bool) -> None:
        """Write all files. `is_same`: the folder has the backup's service secret, and so keeps its own."""
        if self._writes_urls:
            self._place_urls(logins)
        self._place_secrets(is_same=is_same)
        self._place_settings(is_same=is_same)
        self._place_switches()
        if self._replaced.exists():
            out(f"The files that were replaced are in {self._replaced}. Delete it when everything works.")
        placed = InstallationFiles.read(self._folder)
        self._warn_about_variables(placed, logins)
        if not self._writes_urls:
            _show_shared_login(placed, logins["gateway"])
        self._show_old_servers(placed)

    def _place_urls(self, logins: Mapping[str, RestoredLogin]) -> None:
        for schema, login in logins.items():
            if login.is_in_folder:
                continue
            self._place_file(SECRETS + url_file(schema), login.url.encode())
            direct = direct_url_file(schema)
            if self._saved.secret(direct) or self._present.secret(direct):
                # Units and Compose files may name this file, so it has to exist.
                self._place_file(SECRETS + direct, login.url.encode())
                out(f"{self._folder / url_file(schema)} now leads to PostgreSQL itself, not to a pooler.")
        roles = ", ".join(dict.fromkeys(login.role for login in logins.values()))
        out(f"The database URLs are in {self._folder}, for the roles {roles}.")

    def _place_secrets(self, *, is_same: bool) -> None:
        names = [name.removeprefix(SECRETS) for name in self._saved.contents if name.startswith(SECRETS)]
        kept = []
        # The service secret is last: a repeated restore takes it as the sign that the others are in place.
        for name in sorted(names, key=lambda name: name == "service_secret"):
            if self._writes_urls and _is_own_database(name, self._saved.secret(name) or ""):
                continue
            if self._present.secret(name) is None or (name in _GENERATED and not is_same):
                self._place_file(SECRETS + name, self._saved.contents[SECRETS + name])
            elif self._present.secret(name) != self._saved.secret(name):
                kept.append(name)
        if kept:
            out(f"These files in {self._folder} differ from the backup, and were kept: {', '.join(kept)}.")

    def _place_settings(self, *, is_same: bool) -> None:
        content = self._saved.contents.get(SETTINGS)
        if content and self._writes_urls:
            content = _without_database_urls(self._saved)
        is_replaceable = SETTINGS not in self._present.contents or _is_example(self._present.variables())
        if content is not None and is_replaceable:
            self._place_file(SETTINGS, content)
            out(f"Restored {path_of(SETTINGS, self._folder)}.")
            return
        if not is_same and "TIDINGS_SERVICE_SECRET" in self._present.variables():
            self._replace_generated_variables()
        if content is not None:
            self._place_beside(SETTINGS, content)

    def _replace_generated_variables(self) -> None:
        """Give the settings the backup's secrets. If one is a file there, its variable would hide it."""
        names = {f"TIDINGS_{name.upper()}" for name in _GENERATED if self._saved.setting(name)}
        kept = b"".join(text for variable, _, text in self._present.entries() if variable not in names)
        restored = b"".join(text for variable, _, text in self._saved.entries() if variable in names)
        self._place_file(SETTINGS, kept.removesuffix(b"\n") + b"\n" + restored)
        out(f"The backup's secrets replace those that were in {path_of(SETTINGS, self._folder)}.")

    def _place_switches(self) -> None:
        if SWITCHES not in self._saved.contents:
            return
        if SWITCHES in self._present.contents:
            self._place_beside(SWITCHES, self._saved.contents[SWITCHES])
        else:
            self._place_file(SWITCHES, self._saved.contents[SWITCHES])
            out(f"Restored {path_of(SWITCHES, self._folder)}.")

    def _place_beside(self, name: str, content: bytes) -> None:
        if self._present.contents[name] == content:
            return
        copy = f"{name}.from-backup"
        self._place_file(copy, content)
        out(f"Kept {path_of(name, self._folder)}. The backup's is in {path_of(copy, self._folder)}.")
        kept = InstallationFiles.read(self._folder)
        pairs = kept.variables(name).items() ^ self._saved.variables(name).items()
        if differing := sorted({variable for variable, _ in pairs} - _OF_THIS_SERVER):
            out(f"  Compare these before you start: {', '.join(differing)}.", style="yellow")

    def _place_file(self, name: str, content: bytes) -> None:
        before = self._present.contents.get(name)
        if before == content:
            return
        if before is not None:
            _write_file(self._replaced / name.removeprefix(SECRETS), before)
        _write_file(path_of(name, self._folder), content)

    def _warn_about_variables(self, placed: InstallationFiles, logins: Mapping[str, RestoredLogin]) -> None:
        """Name the variables that would hide a restored file from the services, or that were not restored."""
        saved_secret = self._saved.setting("service_secret")
        if saved_secret and saved_secret not in placed.service_secrets():
            warn(
                f"The services would not get the backup's service secret. Correct TIDINGS_SERVICE_SECRET in "
                f"{path_of(SETTINGS, self._folder)} before you start."
            )
        names = [
            name
            for schema, login in logins.items()
            if not login.is_in_folder
            for name in (url_file(schema), direct_url_file(schema))
        ]
        variables = [f"TIDINGS_{name.upper()}" for name in names]
        if hiding := [variable for variable in variables if placed.variables().get(variable)]:
            warn(
                f"Remove {', '.join(hiding)} from {path_of(SETTINGS, self._folder)} before you start. "
                "Otherwise the services use the old database."
            )

    def _show_old_servers(self, placed: InstallationFiles) -> None:
        addresses = {name: placed.setting(name) or "" for name in _SHARED_SERVERS}
        old = {
            name: without_login(url)
            for name, url in addresses.items()
            if url
            and not _is_own_database(name, url)
            and (url == self._saved.setting(name) or not self._saved.contents)
        }
        if not old:
            return
        out("\nThese addresses are the same as in the old installation:", style="yellow")
        table([(f"  {name}", address) for name, address in old.items()])
        if old.keys() - {"outbox_database_url"}:
            out(
                "That is fine if they now lead to new, empty servers, as in a new installation with "
                "Compose. The services refuse the servers of the old installation. To keep those, stop the "
                "old installation, and run `tidings take-over`."
            )
        if "outbox_database_url" in old:
            out("If this is only a copy, turn off its outbox relay: it would send your application's rows.")
        out("")


def _show_shared_login(placed: InstallationFiles, login: RestoredLogin) -> None:
    place = without_login(login.url)
    out(f"All schemas belong to the role {login.role}. Tidings must use that role at {place}.")
    for name in ("database_url", "database_direct_url", BROKER_FILE):
        url = placed.setting(name) or ""
        if is_postgres(url) and url != login.url:
            warn(
                f"Your {name.upper()} is another URL, for {without_login(url)}. Correct it before you start, "
                "unless it leads to the restored database with that role."
            )


def _is_own_database(setting: str, value: str) -> bool:
    """Whether a setting names the installation's database, and so is outdated after a restore."""
    return setting in _DATABASE_URLS or (setting == BROKER_FILE and is_postgres(value))


def _without_database_urls(files: InstallationFiles) -> bytes:
    """The settings, with comments instead of the old database's URLs: variables win over the new files."""
    lines = []
    for variable, value, line in files.entries():
        is_outdated = _is_own_database(variable.removeprefix("TIDINGS_").lower(), value)
        lines.append(
            f"# {variable} is in the secrets folder since the restore.\n".encode() if is_outdated else line
        )
    return b"".join(lines)


def _is_example(variables: Mapping[str, str]) -> bool:
    """Whether the example's addresses are still empty or made up, so that nothing can be delivered."""
    values = [variables[name] for name in _EXAMPLE_SETTINGS if variables.get(name)]
    return "TIDINGS_PUBLIC_URL" in variables and all(
        value.rstrip(">").endswith(".example.com") for value in values
    )


def _write_file(path: Path, content: bytes) -> None:
    make_private_folder(path.parent)
    with private_file(path) as file:
        file.write(content)
