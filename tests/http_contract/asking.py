"""Sends requests to the operations in a service's description."""

import json
import re
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any
from urllib.parse import quote, unquote, urlencode

import aiohttp
import jsonschema_rs
from yarl import URL

from http_contract.descriptions import Operation, operations_in

EVERYTHING = frozenset({"*"})
NOBODYS = "01990c3e-0000-7000-8000-000000000000"
"""A valid id that does not exist."""


@dataclass(frozen=True)
class Response:
    """The response to a request for `path`."""

    path: str
    status_code: int
    headers: Mapping[str, str]
    text: str

    def json(self):
        """The decoded body."""
        return json.loads(self.text)


@dataclass(frozen=True)
class Api:
    """A description, and the address of its service.

    `grant` creates a credential with the given scopes. `ids` contains an existing id for each parameter in a
    path.
    """

    http: aiohttp.ClientSession
    """Not httpx, which would need as much CPU time for the thousands of requests as the services."""
    url: str
    document: dict[str, Any]
    grant: Callable[[Collection[str]], Awaitable[str]]
    ids: dict[str, str]

    @cached_property
    def operations(self):
        """All operations that need a credential. The open ones are about the service itself."""
        return [one for one in operations_in(self.document) if one.needs_credential]

    @cached_property
    def _validators(self):
        return {}

    def validate(self, schema, value):
        """Fail unless `value` matches a schema of the description. Most operations share the same few."""
        key = json.dumps(schema)
        if key not in self._validators:
            whole = schema | {"components": self.document["components"]}
            self._validators[key] = jsonschema_rs.validator_for(whole)
        self._validators[key].validate(value)

    def made_by(self, operation):
        """The name that the id of what an operation creates has in a path, where it stands in one."""
        if operation.creates_what_it_names:
            others = [one for one in self.operations if one.path == operation.path and one.method != "PUT"]
            return operation.names_in_path[-1] if others else None
        if operation.method != "POST" or "200" in operation.spec["responses"]:
            return None
        below = [one.path.removeprefix(f"{operation.path}/") for one in self.operations]
        named = (rest.strip("{}") for rest in below if re.fullmatch(r"{\w+}", rest))
        return next(named, None)

    async def ask(self, operation: Operation, scopes, *, ids=None, body=None, **query):
        """Send the request that the description shows, with a credential unless `scopes` is None.

        Ids in the path that are missing in `ids` are unknown ones. Only the beginning of a stream is read.
        """
        path = operation.path
        for name in operation.names_in_path:
            path = path.replace(f"{{{name}}}", (ids or {}).get(name, NOBODYS))
        headers = {} if scopes is None else {"Authorization": f"Bearer {await self.grant(scopes)}"}
        content = None
        if body or operation.bodies():
            headers["Content-Type"], shown = body or operation.bodies()[0]
            content = shown if isinstance(shown, str) else json.dumps(shown)
        for parameter in operation.spec.get("parameters", []):
            if (parameter["name"], parameter["in"], parameter.get("required")) == ("topic", "query", True):
                query.setdefault("topic", "post:1")
        url = URL(f"{self.url}{quote(path, safe='/%')}?{urlencode(query)}", encoded=True)
        async with self.http.request(operation.method, url, headers=headers, data=content) as answer:
            is_endless = operation.method != "HEAD" and answer.content_type == "text/event-stream"
            text = "" if is_endless else (await answer.read()).decode(errors="replace")
        return Response(unquote(path), answer.status, answer.headers, text)
