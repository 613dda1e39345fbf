"""`tidings init …`: the commands and their options."""

from pathlib import Path

import click

from tidings.cli.home import Home
from tidings.cli.options import SecretOption, gateway_options

# What a command needs is imported when it runs, so that the others, and --help, do not wait for it.
# ruff: noqa: PLC0415

folder_option = click.option(
    "--folder",
    type=click.Path(path_type=Path, file_okay=False),
    default="secrets",
    show_default=True,
    help="Folder for the secrets. Each has its own file that only the owner can read.",
)


@click.group()
def init() -> None:
    """Set up secrets, database roles and templates.

    You can run each command again. It keeps what exists.
    """


@init.command()
@folder_option
def secrets(*, folder: Path) -> None:
    """Generate any missing secrets.

    These are the service secret, the token for metrics, the first API key, and the private keys for Web Push
    (VAPID) and email (DKIM). The public keys and the DNS record are printed. Services read each secret from
    the file in TIDINGS_<NAME>_FILE.
    """
    from tidings.cli.init.folder import SecretsFolder
    from tidings.cli.init.secrets import init_secrets

    init_secrets(SecretsFolder(folder))


@init.command()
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
def database(
    *, folder: Path, database: str, broker: bool, sql: bool, prefix: str, new_passwords: bool
) -> None:
    """Create a database role and a schema for each service.

    The services are gateway, users, templates and inbox. Each role can only access its own schema. The
    database URLs for the services are written to the folder.
    """
    import asyncio

    from tidings.cli.init.database import DatabaseInit
    from tidings.cli.init.folder import SecretsFolder

    one = DatabaseInit(
        SecretsFolder(folder), database, prefix=prefix, broker=broker, new_passwords=new_passwords
    )
    if sql:
        one.print_sql()
    else:
        asyncio.run(one.apply())


@init.command()
@gateway_options
@click.option(
    "--templates-url", envvar="TIDINGS_TEMPLATES_URL", metavar="URL", help="Address of the template service."
)
@click.option(
    "--service-secret",
    cls=SecretOption,
    envvar="TIDINGS_SERVICE_SECRET",
    metavar="SECRET",
    help="The services' secret. Set TIDINGS_SERVICE_SECRET_FILE instead to keep it out of process lists.",
)
def templates(
    *, home: Path, url: str | None, api_key: str | None, templates_url: str | None, service_secret: str | None
) -> None:
    """Store the ready-made templates.

    Existing templates do not change. The command uses the gateway. If you give neither its address nor an API
    key, it uses the template service in TIDINGS_TEMPLATES_URL with TIDINGS_SERVICE_SECRET, if both are set.
    """
    import asyncio

    from tidings.cli.setup.templates import init_at_service, init_through_gateway
    from tidings.cli.target import find_target

    if templates_url and service_secret and not (url or api_key):
        asyncio.run(init_at_service(templates_url, service_secret))
    else:
        asyncio.run(init_through_gateway(find_target(Home(home), url, api_key)))
