"""`tidings init templates`: stores the ready-made templates."""

import os
from collections.abc import Callable
from functools import partial
from pathlib import Path

import click

from tidings.cli.home import Home
from tidings.cli.installation.addresses import own_url
from tidings.cli.installation.serve_defaults import with_serve_defaults
from tidings.cli.options import SecretOption, gateway_options, run_async
from tidings.cli.output import table
from tidings.cli.processes.entry_point import exit_on_wrong_settings
from tidings.cli.repeating import CALL_SECONDS, open_repeating_session
from tidings.cli.setup.templates import store_ready_made
from tidings.cli.target import explained, find_target
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import ServiceHttp
from tidings.kit.secrets_folder import FOLDER_VARIABLE
from tidings.kit.security.auth import ServiceTokens
from tidings.kit.settings import read_setting


@click.command()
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
@exit_on_wrong_settings()
@run_async
async def templates(
    *, home: Path, url: str | None, api_key: str | None, templates_url: str | None, service_secret: str | None
) -> None:
    """Store the ready-made templates.

    Existing templates do not change. The command uses the gateway. If you give neither its address nor an API
    key, it uses the template service in TIDINGS_TEMPLATES_URL with TIDINGS_SERVICE_SECRET, if both are set.
    With TIDINGS_SECRETS_FOLDER, it finds both by itself.
    """
    if os.environ.get(FOLDER_VARIABLE) and not (url or api_key):
        templates_url = templates_url or own_url("templates", with_serve_defaults(os.environ))
        service_secret = service_secret or read_setting("service_secret", os.environ, is_secret=True)
    if templates_url and service_secret and not (url or api_key):
        await _store_templates(
            templates_url, "", partial(ServiceTokens("cli", service_secret).sign, "templates")
        )
    else:
        target = find_target(Home(home), url, api_key)
        await _store_templates(target.url, "/v1", lambda: target.api_key)


async def _store_templates(url: str, prefix: str, credential: Callable[[], str]) -> None:
    with explained(url):
        async with open_repeating_session() as session:
            http = ServiceHttp(session, url, credential, seconds=CALL_SECONDS)
            stored = await store_ready_made(AuthoringClient(http, prefix=prefix))
    table([(template_id, "created" if is_new else "kept") for template_id, is_new in stored.items()])
