"""`tidings init database`: a role and a schema for each service that stores data."""

import hmac
import secrets
from base64 import b64encode
from hashlib import pbkdf2_hmac, sha256
from importlib.resources import files
from pathlib import Path
from urllib.parse import unquote, urlsplit

import asyncpg
import click
import msgspec

from tidings.cli.errors import CannotContinue
from tidings.cli.home import generate_secret
from tidings.cli.init.folder import SecretsFolder, folder_option
from tidings.cli.options import SecretOption, run_async
from tidings.cli.output import table
from tidings.cli.ports import STORING
from tidings.cli.setup.database import connected
from tidings.cli.setup.roles import (
    address_of,
    check_database_url,
    check_login,
    database_name,
    is_postgres,
    with_login,
    without_login,
)
from tidings.kit.postgres.urls import connect as open_connection
from tidings.kit.postgres.urls import is_verified

BROKER = "broker"
"""The broker's schema, if PostgreSQL is used instead of RabbitMQ."""
BROKER_FILE = "broker_url"
ITERATIONS = 4096
"""PostgreSQL's default, and the minimum in RFC 7677, section 4."""
SALT_BYTES = 16

PASSWORD_LETTERS = 32
NEEDS_PLAIN_PASSWORDS = "only supports being given plaintext passwords"
"""Neon's error for a verifier, at the commit: https://neon.com/docs/manage/roles#manage-roles-with-sql"""
SUPABASE_POOLER = ".pooler.supabase.com"
"""These hosts serve many projects, so their logins are `<role>.<project>`."""


@click.command()
@folder_option
@click.option(
    "--database",
    cls=SecretOption,
    envvar="TIDINGS_ADMIN_DATABASE_URL",
    metavar="URL",
    required=True,
    help="Address of the database, postgresql://…, with a user who can create roles and schemas. With --sql, "
    "it needs no login. You can also set TIDINGS_ADMIN_DATABASE_URL or TIDINGS_ADMIN_DATABASE_URL_FILE.",
)
@click.option("--broker", is_flag=True, help="Also prepare PostgreSQL as the broker, instead of RabbitMQ.")
@click.option("--sql", is_flag=True, help="Only print the SQL, for an administrator to run.")
@click.option(
    "--prefix",
    default="tidings",
    show_default=True,
    metavar="NAME",
    help="Prefix for the names of the roles. A second installation on the same server needs another.",
)
@click.option(
    "--new-passwords", is_flag=True, help="Give the roles new passwords. Restart the services afterwards."
)
@click.option(
    "--plain-passwords",
    is_flag=True,
    help="Send the roles' passwords instead of their hashes, as Neon needs it. With --sql, they are printed.",
)
@run_async
async def database(
    *,
    root: Path,
    database: str,
    broker: bool,
    sql: bool,
    prefix: str,
    new_passwords: bool,
    plain_passwords: bool,
) -> None:
    """Create a database role and a schema for each service.

    The services are gateway, users, templates and inbox. Each role can only access its own schema. The
    database URLs for the services are written to the folder. The command changes nothing that Tidings did not
    create. It sends hashes of the passwords, so a password policy, such as that of Cloud SQL, does not apply.
    """
    setup = DatabaseInit(
        SecretsFolder(root), database, prefix=prefix, broker=broker, new_passwords=new_passwords
    )
    if sql:
        setup.print_sql(plain=plain_passwords)
    else:
        await setup.apply(plain=plain_passwords)
        setup.show()


class _Login(msgspec.Struct, frozen=True, kw_only=True):
    """A service's database role: the values for `roles.sql`, and the URL for the service.

    `is_known`: the folder has its password from before; `is_new`: it is to get another one.
    """

    schema: str
    role: str
    password: str | None
    verifier: str | None
    is_known: bool
    is_new: bool
    file: str
    url: str


class DatabaseInit:
    """Creates the roles and schemas in the database of an administrator's `url`.

    Their passwords are in `folder`; missing ones are generated.
    """

    def __init__(
        self, folder: SecretsFolder, url: str, *, prefix: str, broker: bool, new_passwords: bool
    ) -> None:
        self._folder = folder
        self._url = url
        check_database_url(url, "--database")
        self._database = database_name(url)
        self._project = project_suffix(url)
        folder.make()
        # `deploy/server/deploy` asks for the broker each time, also after a move to RabbitMQ.
        self._has_moved = broker and (folder.read(BROKER_FILE) or "").startswith(("amqp://", "amqps://"))
        self._logins = [
            self._prepare_login(schema, f"{prefix}_{schema}", new=new_passwords)
            for schema in (*STORING, *((BROKER,) if broker and not self._has_moved else ()))
        ]

    async def apply(self, *, plain: bool) -> None:
        """Create missing roles and schemas, and write the URLs.

        Without `plain`, only a server that needs them and has proven its identity gets the passwords.
        """
        async with connected(self._url) as connection:
            try:
                await self._create_roles(connection, plain=plain)
            except asyncpg.InsufficientPrivilegeError as error:
                raise CannotContinue(self._without_rights(error)) from error
            except asyncpg.PostgresError as error:
                raise CannotContinue(str(error)) from error
        for login in self._logins:
            await self._check_password(login)

    async def _create_roles(self, connection: asyncpg.Connection, *, plain: bool) -> None:
        setup = self._encode_setup(plain=plain)
        try:
            async with connection.transaction():
                await connection.execute("select set_config('tidings.setup', $1, true)", setup)
                await connection.execute(_read_roles_script())
                self._write_url_files()  # before the commit: every password in use is in its file
        except asyncpg.PostgresError as error:
            if plain or NEEDS_PLAIN_PASSWORDS not in str(error):
                raise
            if not is_verified(connection):
                raise CannotContinue(
                    "This server accepts no hashed passwords, and its certificate was not verified. Run the "
                    "same command with sslmode=verify-full in the URL, or with --plain-passwords if you "
                    "trust the network."
                ) from error
            await self._create_roles(connection, plain=True)

    def print_sql(self, *, plain: bool) -> None:
        """Write the URLs, and print the statements for an administrator."""
        self._write_url_files()
        setup = self._encode_setup(plain=plain).replace("'", "''")
        form = "in plain text: keep them secret" if plain else "their SCRAM verifiers"
        click.echo(
            f"-- For the database {self._database!r}. The passwords are in {self._folder.root}; these are "
            f"{form}.\nbegin;\nset local tidings.setup = '{setup}';\n\n{_read_roles_script()}\ncommit;"
        )

    def show(self) -> None:
        """Print the file and the role of each service."""
        rows = [
            (
                str(self._folder.root / login.file),
                "kept" if login.is_known and not login.is_new else "created",
                f"TIDINGS_{login.file.upper()}_FILE",
                f"{login.schema}: the role {login.role}",
            )
            for login in self._logins
        ]
        table(rows)
        if self._has_moved:
            file = self._folder.root / BROKER_FILE
            click.echo(f"\n{file} leads to RabbitMQ and is kept. To use PostgreSQL as the broker, delete it.")
        self._show_other_servers()

    def _show_other_servers(self) -> None:
        """Name the files that lead to another database, such as those of a backup from another machine."""
        here = address_of(self._url)
        names = (*(f"{schema}_database_url" for schema in STORING), BROKER_FILE)
        kept = {name: self._folder.read(name) or "" for name in names}
        others = {name: url for name, url in kept.items() if is_postgres(url) and address_of(url) != here}
        if not others:
            return
        broker = " with --broker" if BROKER_FILE in others else ""
        click.echo(
            "\nThese files lead to another database than --database, and services will use that one:\n"
        )
        table([(str(self._folder.root / name), without_login(url)) for name, url in others.items()])
        click.echo(
            "\nIf you have restored a backup or moved Tidings, delete these files and run this again"
            f"{broker}. If it is a pooler for the same database, this is fine."
        )

    def _prepare_login(self, schema: str, role: str, *, new: bool) -> _Login:
        file = url_file(schema)
        kept = self._folder.read(file)
        url = kept or with_login(self._url, role + self._project, generate_secret(PASSWORD_LETTERS))
        if not is_postgres(url):
            raise CannotContinue(
                f"{self._folder.root / file} is not an address of PostgreSQL. Delete the file, or leave out "
                "--broker if you use RabbitMQ."
            )
        check_login(url, str(self._folder.root / file))
        role = unquote(urlsplit(url).username or "")
        if not role:
            raise CannotContinue(f"{self._folder.root / file} is not a URL with a role. Restore the file.")
        if kept and new:
            url = with_login(url, role, generate_secret(PASSWORD_LETTERS))
        password = unquote(urlsplit(url).password or "") or None
        try:
            verifier = scram_verifier(password) if password else None
        except ValueError as error:
            raise CannotContinue(
                f"The password in {self._folder.root / file} cannot be used: {error}"
            ) from None
        return _Login(
            schema=schema,
            role=role.removesuffix(project_suffix(url)),
            password=password,
            verifier=verifier,
            is_known=kept is not None,
            is_new=new,
            file=file,
            url=url,
        )

    def _encode_setup(self, *, plain: bool) -> str:
        logins = [
            {name: getattr(login, name) for name in ("schema", "role", "is_known", "is_new", "file")}
            | {"password": login.password if plain else login.verifier}
            for login in self._logins
        ]
        return msgspec.json.encode({"database": self._database, "logins": logins}).decode()

    def _write_url_files(self) -> None:
        for login in self._logins:
            if login.is_new:
                self._folder.replace(login.file, login.url)
            elif self._folder.read(login.file) != login.url and not self._folder.add(login.file, login.url):
                raise CannotContinue(
                    f"Another process has just written {self._folder.root / login.file}. Run this again."
                )

    async def _check_password(self, login: _Login) -> None:
        """Check that the role still has the password in the folder."""
        if login.password is None:
            return
        url = with_login(self._url, login.role + self._project, login.password)
        try:
            connection = await open_connection(url, writable=False)
        except asyncpg.InvalidPasswordError:
            file = self._folder.root / login.file
            raise CannotContinue(
                f"PostgreSQL refuses the password of {login.role} that is in {file}. Write the right one "
                "there, or give all roles new ones with --new-passwords."
            ) from None
        except OSError, asyncpg.PostgresError:
            return  # the role may only log in from the services' machines
        await connection.close()

    def _without_rights(self, error: asyncpg.PostgresError) -> str:
        return (
            f"The user of --database {without_login(self._url)} may not do this: {error}. It has to be a "
            "superuser, or one who may create roles (ALTER ROLE … CREATEROLE) and schemas (GRANT CREATE ON "
            "DATABASE … TO …). Or let --sql show the statements, and an administrator run them. Or skip "
            "this command, and use one role for all services (docs/backing-services.md#one-role)."
        )


def url_file(schema: str) -> str:
    """The name of the file with the URL for a schema."""
    return BROKER_FILE if schema == BROKER else f"{schema}_database_url"


def project_suffix(url: str) -> str:
    """The text after the role in each login at the host of `url`."""
    parts = urlsplit(url)
    if not (parts.hostname or "").endswith(SUPABASE_POOLER):
        return ""
    _, dot, project = unquote(parts.username or "").rpartition(".")
    if not dot:
        raise CannotContinue(f"{without_login(url)} needs a login with your project: postgres.<project>")
    return dot + project


def _read_roles_script() -> str:
    return files(__package__).joinpath("roles.sql").read_text(encoding="utf-8")


def scram_verifier(password: str) -> str:
    """The SCRAM-SHA-256 verifier (RFC 5802, section 3; RFC 7677) of an ASCII password.

    PostgreSQL stores it instead of the password, which therefore never reaches the log. Other characters
    would have to be normalised first (RFC 4013).

    Raises:
        ValueError: the password contains such characters.
    """
    if not (password.isascii() and password.isprintable()):
        raise ValueError("it has letters beyond ASCII")
    salt = secrets.token_bytes(SALT_BYTES)
    salted = pbkdf2_hmac("sha256", password.encode(), salt, ITERATIONS)
    stored_key = sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
    server_key = hmac.digest(salted, b"Server Key", "sha256")
    salt_text, stored, server = (b64encode(part).decode() for part in (salt, stored_key, server_key))
    return f"SCRAM-SHA-256${ITERATIONS}:{salt_text}${stored}:{server}"
