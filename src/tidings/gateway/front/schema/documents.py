"""The API descriptions of the services as callers of the gateway see them, and all of them as one."""

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from tidings.gateway.access.credentials.recipient_tokens import PREFERENCES
from tidings.gateway.front.inbox.cors import PATH
from tidings.gateway.front.inbox.streams import EVENT_STREAM
from tidings.gateway.front.proxy.services import FORWARDED, INBOX, service_of
from tidings.gateway.front.schema.description import describe_forwarded_path
from tidings.kit.security.auth import RECIPIENT

Document = dict[str, Any]

SERVICES = (*FORWARDED, INBOX)
MISSING = "x-missing-services"
_REFERENCE = re.compile(r'"#/components/schemas/([^"]+)"')

_OF_USER = (
    ("preferences", "get", "readOwnPreferences", "Read your preferences"),
    ("preferences", "patch", "changeOwnPreferences", "Change your preferences"),
    ("choices", "get", "readOwnChoices", "Read your preferences with their names"),
    ("mutes", "get", "listOwnMutes", "List your mutes"),
    ("mutes", "post", "changeOwnMutes", "Mute topics, or unmute them"),
)
"""The operations below `/v1/users/{user_id}` that the gateway also offers below `/v1/inbox`."""
_EVENTS = {
    "description": "Server-sent events, whose data is the response of `GET /v1/inbox/counts`",
    "content": {EVENT_STREAM: {"schema": {"type": "string"}}},
}


def forwarded_part(service: str, document: Document) -> Document:
    """A service's own description, reduced to the paths that the gateway forwards."""
    description = f"The part of the API that the {service} service provides. The whole API is at `/schema`."
    return {
        **document,
        "info": {**document["info"], "description": description},
        "components": _with_recipient_scheme(document["components"]),
        "paths": {
            f"/v1{path}": _with_recipient_token(f"/v1{path}", describe_forwarded_path(service, item))
            for path, item in document["paths"].items()
            if service_of(path) == service
        },
    }


def whole_api(own: Document, parts: Mapping[str, Document]) -> Document:
    """Merge the gateway's `own` OpenAPI document with the `parts` of other services, and name missing ones.

    Services take their types from `contracts`, so a name means the same type in all of them.
    """
    paths = dict(own["paths"])
    schemas = own["components"]["schemas"]
    for part in parts.values():
        paths |= part["paths"]
        schemas = _referenced_schemas(part["paths"], part["components"]["schemas"]) | schemas
    paths |= _added_paths(paths)
    links = ", ".join(f"[{service}](schema/{service})" for service in ("gateway", *parts))
    description = f"Every public operation. The part of each service also has its own page: {links}."
    info = {**own["info"], "title": "Tidings", "description": description}
    missing = [service for service in SERVICES if service not in parts]
    if missing:
        info[MISSING] = missing
        info["description"] += (
            "\n\nThis description is incomplete. It lacks the operations of these services, which are not "
            f"installed or not responding: {', '.join(missing)}."
        )
    components = {**_with_recipient_scheme(own["components"]), "schemas": dict(sorted(schemas.items()))}
    return {**own, "info": info, "paths": paths, "components": components}


def _with_recipient_scheme(components: Document) -> Document:
    """OpenAPI components with the security scheme for the tokens of recipients."""
    text = "The token of one user, from `POST /v1/tokens/inbox`"
    scheme = {"type": "http", "description": text, "scheme": "bearer"}
    return {**components, "securitySchemes": {**components["securitySchemes"], RECIPIENT: scheme}}


def _referenced_schemas(node: object, schemas: Document) -> Document:
    """The schemas that `node` refers to, directly or through others."""
    found: Document = {}
    unread = [node]
    while unread:
        for name in set(_REFERENCE.findall(msgspec.json.encode(unread.pop()).decode())) - found.keys():
            found[name] = schemas[name]
            unread.append(schemas[name])
    return found


def _with_recipient_token(path: str, item: Document) -> Document:
    """Mark the OpenAPI operations of a path below `/v1/inbox` as requiring a recipient's token."""
    if not path.startswith(PATH):
        return item
    return {method: {**operation, "security": [{RECIPIENT: [INBOX]}]} for method, operation in item.items()}


def _added_paths(paths: Document) -> dict[str, Any]:
    """Build the OpenAPI paths that the gateway adds below `/v1/inbox`: count stream, preferences and mutes.

    Their descriptions are derived from the forwarded `paths`.
    """
    added: dict[str, Any] = {}
    if counts := paths.get(f"{PATH}/counts"):
        added[f"{PATH}/stream"] = {"get": _describe_count_stream(counts["get"])}
    for part, method, name, summary in _OF_USER:
        path = f"/v1/users/{{user_id}}/{part}"
        if path in paths:
            own = {
                "operationId": name,
                "summary": summary,
                "description": f"As `{method.upper()} {path}`, for the user of the token.",
                "tags": ["own inbox"],
                "security": [{RECIPIENT: [PREFERENCES]}],
                "parameters": _filter_parameters(paths[path][method], without={"user_id", "by"}),
            }
            added.setdefault(f"{PATH}/{part}", {})[method] = paths[path][method] | own
    return added


def _describe_count_stream(counts: Document) -> Document:
    errors = {status: one for status, one in counts["responses"].items() if status >= "400"}
    return {
        **counts,
        "operationId": "followCounts",
        "summary": "Watch your counts",
        "description": "Sends the counts immediately and after each change, until the token expires.",
        "parameters": _filter_parameters(counts, without={"If-None-Match"}),
        "responses": {"200": _EVENTS, **errors},
    }


def _filter_parameters(operation: Document, *, without: set[str]) -> list[Document]:
    return [one for one in operation["parameters"] if one["name"] not in without]
