"""For any request, valid or not, the response matches the OpenAPI description."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Any

import httpx
import msgspec
import pytest
import schemathesis
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis.strategies import booleans
from schemathesis.checks import not_a_server_error
from schemathesis.core.result import Ok
from schemathesis.specs.openapi.checks import (
    content_type_conformance,
    response_headers_conformance,
    response_schema_conformance,
    status_code_conformance,
)

from support.ports import free_port
from support.serving import FEW_OR_MANY_CASES, serving
from support.timeouts import TIMEOUT
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings

pytestmark = pytest.mark.expensive

Operation = schemathesis.APIOperation[Any, Any, Any, Any]

KNOWN = "known"

CHECKS = [
    not_a_server_error,
    status_code_conformance,
    content_type_conformance,
    response_headers_conformance,
    response_schema_conformance,
]


@pytest.fixture(scope="module")
async def url(templates_settings: TemplatesSettings, service_database) -> AsyncIterator[str]:
    """The service on its own port, with a database that only generated requests change."""
    own = msgspec.structs.replace(templates_settings, database_url=await service_database("templates"))
    async with open_app(own, background=False) as app, serving(app, free_port()) as url:
        yield url


async def stock(url: str, token: str) -> None:
    """Create data, so that half of the requests find something."""
    content = {
        "category": "general",
        "content": {"en": {"email": {"subject": "s", "text": "{% include 'known' %}"}}},
    }
    headers = {"Authorization": f"Bearer {token}"}
    async with httpx.AsyncClient(base_url=url, headers=headers, timeout=TIMEOUT) as http:
        for method, path, body in (
            ("PUT", f"/partials/{KNOWN}", {"source": "piece"}),
            ("POST", "/templates", {"id": KNOWN, **content}),
            ("PUT", f"/templates/{KNOWN}/draft", content),
        ):
            answer = await http.request(method, path, json=body)
            assert answer.status_code == 201, answer.text


@FEW_OR_MANY_CASES
async def test_generated_requests_get_documented_responses(
    url: str, service_token: Callable[..., str], cases: int
) -> None:
    """No generated request leads to a 5xx or to an undocumented response."""
    await stock(url, service_token("templates"))
    headers = {"Authorization": f"Bearer {service_token('templates')}"}
    await asyncio.to_thread(try_everything, f"{url}/schema/openapi.json", headers, cases)


def try_everything(schema_url: str, headers: dict[str, str], cases: int) -> None:
    for result in schemathesis.openapi.from_url(schema_url).get_all_operations():
        assert isinstance(result, Ok), result
        operation = result.ok()
        if operation.path.startswith(("/templates", "/partials")):
            try_operation(operation, headers, cases)


def try_operation(operation: Operation, headers: dict[str, str], cases: int) -> None:
    @settings(
        max_examples=cases,
        deadline=None,
        phases=[Phase.explicit, Phase.generate],
        suppress_health_check=list(HealthCheck),
    )
    @given(case=operation.as_strategy(), known=booleans())
    def try_one(case: schemathesis.Case[Any], *, known: bool) -> None:
        if known:
            case.path_parameters = dict.fromkeys(case.path_parameters, KNOWN)
        case.call_and_validate(headers=headers, checks=CHECKS)

    try_one()
