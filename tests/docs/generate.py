"""Writes all generated files in docs/, the clients' READMEs, each `schema.sql` and the version."""

import asyncio

from docs import (
    asyncapi_page,
    audit_actions_page,
    commands_page,
    openapi_page,
    plugins_page,
    providers_page,
    settings_page,
    warnings_page,
)
from docs.api_pages import api_pages
from docs.client_readmes import client_readmes
from docs.release import versioned_files
from docs.schema_files import schema_files
from support.postgres import PostgresNode

if __name__ == "__main__":
    openapi_page.PAGE.write_text(openapi_page.openapi_page(), "utf-8")
    asyncapi_page.PAGE.write_text(asyncapi_page.asyncapi_page(), "utf-8")
    settings_page.PAGE.write_text(settings_page.settings_page(), "utf-8")
    providers_page.PAGE.write_text(providers_page.providers_page(), "utf-8")
    warnings_page.PAGE.write_text(warnings_page.warnings_page(), "utf-8")
    plugins_page.PAGE.write_text(plugins_page.plugins_page(), "utf-8")
    audit_actions_page.PAGE.write_text(audit_actions_page.audit_actions_page(), "utf-8")
    commands_page.PAGE.write_text(commands_page.commands_page(), "utf-8")
    for page, text in (api_pages() | client_readmes() | versioned_files()).items():
        page.write_text(text, "utf-8")
    postgres = PostgresNode()
    try:
        postgres.start()
        for file, text in asyncio.run(schema_files(postgres.admin_dsn)).items():
            file.write_text(text, "utf-8")
    finally:
        postgres.remove()
