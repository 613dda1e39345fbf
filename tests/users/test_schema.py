"""The service's OpenAPI description is complete and correct."""

import asyncio
from collections.abc import Callable
from typing import Any

import httpx
import msgspec
import pytest
import schemathesis
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st
from schemathesis import GenerationMode
from schemathesis.checks import not_a_server_error
from schemathesis.core.result import Ok
from schemathesis.schemas import APIOperation
from schemathesis.specs.openapi.checks import (
    content_type_conformance,
    response_schema_conformance,
    status_code_conformance,
)

from support.ports import free_port
from support.serving import FEW_OR_MANY_CASES, service_process
from support.timeouts import TIMEOUT
from tidings.users.settings import UsersSettings

pytestmark = pytest.mark.expensive

CHECKS = [
    not_a_server_error,
    status_code_conformance,
    content_type_conformance,
    response_schema_conformance,
]
OWN_TO_NO_SERVICE = ("/health", "/schema")

Schema = dict[str, Any]
Operation = APIOperation[Any, Any, Any, Any]


@pytest.fixture(scope="module")
async def schema(users: httpx.AsyncClient) -> Schema:
    """The response of `/schema/openapi.json`."""
    document: Schema = (await users.get("/schema/openapi.json")).json()
    return document


async def test_every_path_is_described(schema: Schema) -> None:
    """The description contains all paths, except for the pages for recipients."""
    assert {path for path in schema["paths"] if not path.startswith(OWN_TO_NO_SERVICE)} == {
        "/users",
        "/users/import",
        "/users/import/columns",
        "/users/import/dry-run",
        "/suppressions/import/dry-run",
        "/users/{user_id}/choices",
        "/users/search",
        "/users/identify",
        "/users/erase",
        "/users/confirm",
        "/users/confirm/dry-run",
        "/users/{user_id}/merge",
        "/users/{user_id}/merge/dry-run",
        "/audiences/{audience_id}/subscribe",
        "/audiences/{audience_id}/unsubscribe",
        "/users/external/{external_id}",
        "/users/{user_id}",
        "/users/{user_id}/export",
        "/users/{user_id}/preferences",
        "/users/{user_id}/destinations",
        "/users/{user_id}/destinations/{destination_id}",
        "/users/{user_id}/tokens",
        "/users/{user_id}/tokens/{token_id}",
        "/users/{user_id}/contact",
        "/users/{user_id}/lists",
        "/users/{user_id}/topics",
        "/users/{user_id}/mutes",
        "/topics/{topic}/followers",
        "/contacts",
        "/categories",
        "/categories/{category_id}",
        "/senders",
        "/senders/{sender_id}",
        "/senders/default/brand",
        "/audiences",
        "/audiences/{audience_id}",
        "/audiences/{audience_id}/count",
        "/audiences/{audience_id}/members",
        "/audiences/{audience_id}/members/{user_id}",
        "/audiences/preview",
        "/suppressions",
        "/suppressions/{suppression_id}",
        "/suppressions/import",
        "/suppressions/check",
        "/suppressions/success",
        "/replies",
        "/replies/{reply_id}",
        "/audit-log",
    }


@FEW_OR_MANY_CASES
async def test_generated_requests_get_documented_responses(
    users_settings: UsersSettings, service_token: Callable[..., str], cases: int
) -> None:
    """No generated request leads to a 5xx or to an undocumented response."""
    running = msgspec.structs.replace(users_settings, port=free_port())
    headers = {"Authorization": f"Bearer {service_token('users')}"}
    async with service_process("users", running):
        await asyncio.to_thread(try_everything, f"http://127.0.0.1:{running.port}", headers, cases)


def try_everything(url: str, headers: dict[str, str], cases: int) -> None:
    described = schemathesis.openapi.from_url(f"{url}/schema/openapi.json")
    for result in described.get_all_operations():
        assert isinstance(result, Ok), result
        operation = result.ok()
        if not operation.path.startswith(OWN_TO_NO_SERVICE):
            try_operation(operation, add_person(url, headers), headers, cases)


def try_operation(operation: Operation, person: str, headers: dict[str, str], cases: int) -> None:
    """Send valid and invalid requests, about unknown users and about an existing one."""

    @settings(
        max_examples=cases,
        deadline=None,
        phases=[Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(
        case=operation.as_strategy() | operation.as_strategy(GenerationMode.NEGATIVE),
        known=st.booleans(),
    )
    def send(case: schemathesis.Case[Any], known: bool) -> None:
        if known and "user_id" in (case.path_parameters or {}):
            case.path_parameters["user_id"] = person
        case.call_and_validate(headers=headers, checks=CHECKS)

    send()


def add_person(url: str, headers: dict[str, str]) -> str:
    person = httpx.post(f"{url}/users", json={"name": "Ada"}, headers=headers, timeout=TIMEOUT)
    return str(person.json()["id"])
