"""The pages in docs/reference/api, from docs/openapi.json."""

import json
import re
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from docs.markdown import ROOT, anchor, table, table_rows

FOLDER = ROOT / "docs" / "reference" / "api"
AREAS = {
    "Notifications": ("notifications", "schedules", "dead letters", "replies"),
    "Users": ("users", "contacts", "devices", "destinations", "preferences", "categories", "suppressions"),
    "Templates": ("templates", "drafts", "versions", "partials", "rendering", "senders"),
    "Broadcasts": ("broadcasts", "audiences", "topics"),
    "Inbox": ("own inbox", "inboxes"),
    "Callbacks": ("callbacks",),
    "Administration": ("api keys", "access tokens", "sessions", "limits", "audit log", "diagnosis", "health"),
}
"""The pages, each with the tags of its routes."""
MAX_VALUES = 6
"""An enumeration with more values is a link."""
LONGEST_EXAMPLE = 400
FIRST_ROUTE = "POST /v1/notifications"

Node = dict[str, Any]

_NOTE = "<!-- `make reference` generates this page. -->"
_INDEX = """\
# HTTP API

These pages list every route with its scope, parameters, fields and errors.
[openapi.json](../../openapi.json) describes the same for programs. `make up` serves it at `/schema`.

```sh
curl "$TIDINGS_URL/v1/notifications?limit=1" -H "Authorization: Bearer $TIDINGS_API_KEY"
```

{areas}
[Types](types.md) lists the fields of responses and of nested objects.
[asyncapi.yaml](../../asyncapi.yaml) describes the messages between the services.

## What all routes share

- Send an [API key or an access token](../../access.md) with the route's scope, unless the route
  names another credential.
- With the header [`Idempotency-Key`](../../sending.md#idempotency), a request is safe to send again.
- Bodies are JSON, unless the route names another format. Many optional fields can also be `null`.
- [Errors](../../errors.md) explains each code. The routes do not list these codes, which most of them have:
  {common}.
"""
_CREDENTIALS = {
    "bearer": "scope {}",
    "recipient": "a user's token with {}",
    "session": "a session token",
}
_LIMITS = {
    "minimum": "at least {:,.15g}",
    "maximum": "at most {:,.15g}",
    "maxLength": "at most {:,} characters",
    "maxItems": "at most {:,} items",
}


def api_pages() -> dict[Path, str]:
    """The content of each page."""
    return _Writer(json.loads((ROOT / "docs" / "openapi.json").read_text("utf-8"))).pages()


class _Writer:
    """Describes each body once, at its first route, and each type to which a page links."""

    def __init__(self, document: Node) -> None:
        self._schemas = document["components"]["schemas"]
        self._events = [item["post"] for item in document["webhooks"].values()]
        self._routes = [
            (f"{method.upper()} {path}", operation)
            for path, item in document["paths"].items()
            for method, operation in item.items()
        ]
        self._routes.sort(key=lambda route: route[0] != FIRST_ROUTE)
        self._codes = {names[0] for names in table_rows(ROOT / "docs" / "errors.md")}
        counts = Counter(code for _, one in self._routes for _, code in self._errors(one))
        self._common = {code for code, count in counts.items() if count > len(self._routes) / 2}
        self._bodies: dict[str, str] = {}
        self._linked: set[str] = set()

    def pages(self) -> dict[Path, str]:
        missing = {one["tags"][0] for _, one in self._routes}.difference(*AREAS.values())
        assert not missing, f"Add these tags to AREAS: {missing}"
        areas = [
            (
                f"[{area}]({area.lower()}.md)",
                ", ".join(f"[{_title(t)}]({area.lower()}.md#{anchor(t)})" for t in tags),
            )
            for area, tags in AREAS.items()
        ]
        common = ", ".join(f"`{code}`" for code in sorted(self._common))
        parts = {area.lower(): list(self._area(area)) for area in AREAS}
        parts["callbacks"] += ["## Events that you receive", self._callbacks()]
        parts["types"] = list(self._types())
        parts["README"] = [_INDEX.format(areas=table(("Page", "Routes"), areas), common=common)]
        return {
            FOLDER / f"{name}.md": "\n\n".join(part.strip() for part in (*page, _NOTE) if part) + "\n"
            for name, page in parts.items()
        }

    def _area(self, area: str) -> Iterator[str]:
        yield f"# API: {area.lower()}"
        yield "The [index](README.md) says what all routes share."
        for tag in AREAS[area]:
            yield f"## {_title(tag)}"
            for route, operation in self._routes:
                if operation["tags"][0] == tag:
                    yield from self._route(f"{area.lower()}.md", route, operation)

    def _route(self, page: str, route: str, operation: Node) -> Iterator[str]:
        yield f"### {operation['summary']}"
        parameters = {one["name"]: one for one in operation.get("parameters", ())}
        key = " It takes an `Idempotency-Key`." if parameters.pop("Idempotency-Key", None) else ""
        yield f"**`{route}`** needs {_credential(operation)}.{key}"
        yield _text(operation.get("description", ""))
        yield self._fields(
            "Parameter",
            [
                (f"`{one['name']}`" + " (header)" * (one["in"] == "header"), one["schema"], one["required"])
                for one in parameters.values()
            ],
        )
        content = operation.get("requestBody", {}).get("content", {})
        if formats := [f"`{kind}`" for kind in content if kind != "application/json"]:
            yield f"The body can be {' or '.join(formats)}."
        if body := content.get("application/json"):
            yield from self._body(body, f"[`{route}`]({page}#{anchor(operation['summary'])})")
        yield "\n".join(self._responses(operation))

    def _body(self, body: Node, here: str) -> Iterator[str]:
        name = _name(body["schema"])
        if not name:
            yield f"The body: {self._type(body['schema'])}."
        elif name in self._bodies:
            yield f"The body is that of {self._bodies[name]}."
        else:
            self._bodies[name] = here
            example = next((one["value"] for one in body.get("examples", {}).values()), None)
            if example and len(json.dumps(example)) <= LONGEST_EXAMPLE:
                lines = (
                    f'  "{key}": {json.dumps(value, ensure_ascii=False)}' for key, value in example.items()
                )
                yield "```json\n{\n" + ",\n".join(lines) + "\n}\n```"
            yield self._object(self._schemas[name])

    def _responses(self, operation: Node) -> Iterator[str]:
        own = [(status, code) for status, code in self._errors(operation) if code not in self._common]
        for status, response in sorted(operation["responses"].items()):
            if status < "400":
                kinds = [
                    self._type(content["schema"]) if kind == "application/json" else f"`{kind}`"
                    for kind, content in response.get("content", {}).items()
                ]
                parts = [" or ".join(kinds), " ".join(_text(response["description"]).split())]
                yield f"- **{status}** {': '.join(filter(None, parts))}"
            elif codes := [f"`{code}`" for its, code in own if its == status]:
                yield f"- **{status}** {', '.join(codes)}"

    def _errors(self, operation: Node) -> list[tuple[str, str]]:
        return [
            (status, code)
            for status, response in operation["responses"].items()
            for code in dict.fromkeys(re.findall(r"`(\w+)`", response["description"]))
            if status >= "400" and code in self._codes
        ]

    def _callbacks(self) -> str:
        bodies = [one["requestBody"]["content"]["application/json"]["schema"] for one in self._events]
        rows = [(one["summary"], self._type(body)) for one, body in zip(self._events, bodies, strict=True)]
        return table(("Event", "Body"), rows)

    def _types(self) -> Iterator[str]:
        written: dict[str, str] = {}
        while waiting := self._linked - written.keys():
            written |= {name: self._object(self._schemas[name]) for name in waiting}
        yield "# API: types"
        yield "The [API](README.md) has these responses and objects."
        for name in sorted(written):
            yield from (f"## {name}", _text(self._schemas[name].get("description", "")), written[name])

    def _object(self, schema: Node) -> str:
        if "enum" in schema:
            return _values(schema["enum"])
        required = schema.get("required", ())
        return self._fields(
            "Field", [(f"`{name}`", one, name in required) for name, one in schema["properties"].items()]
        )

    def _fields(self, kind: str, fields: list[tuple[str, Node, bool]]) -> str:
        rows = []
        for name, schema, is_required in fields:
            written = self._type(schema)
            facts = [written, "required"] if is_required else [written.replace(" or null", "")]
            meaning, _, noted = schema.get("description", "").partition("; default ")
            default = json.loads(noted) if noted else schema.get("default")
            if default not in (None, [], {}, ""):
                facts.append(f"default {_values([default])}")
            rows.append((name, "; ".join(facts), _text(meaning)))
        return table((kind, "Type", "Meaning"), rows)

    def _type(self, schema: Node) -> str:
        limits = [wording.format(schema[name]) for name, wording in _LIMITS.items() if name in schema]
        return self._kind(schema) + (f" ({', '.join(limits)})" if limits else "")

    def _kind(self, schema: Node) -> str:
        if name := _name(schema):
            if 0 < len(values := self._schemas[name].get("enum", ())) <= MAX_VALUES:
                return _values(values)
            self._linked.add(name)
            return f"[{name}](types.md#{anchor(name)})"
        if options := schema.get("oneOf") or schema.get("anyOf") or schema.get("allOf"):
            return " or ".join(dict.fromkeys(map(self._type, options)))
        if "enum" in schema or "const" in schema:
            return _values(schema.get("enum") or [schema["const"]])
        for member, container in (("items", "list"), ("additionalProperties", "map")):
            if isinstance(inner := schema.get(member), dict) and inner:
                return f"{container} of {self._type(inner)}"
        kind = schema.get("format") or schema.get("type", "any value")
        return kind if isinstance(kind, str) else " or ".join(kind)


def _credential(operation: Node) -> str:
    ways = [
        _CREDENTIALS[scheme].format(" and ".join(f"`{scope}`" for scope in scopes))
        for way in operation.get("security", ())
        for scheme, scopes in way.items()
    ]
    return " or ".join(ways) or ("no credential" if "security" in operation else "no scope")


def _name(schema: Node) -> str:
    return schema.get("$ref", "").rpartition("/")[2]


def _title(tag: str) -> str:
    return tag.capitalize().replace("Api", "API")


def _values(values: list[Any]) -> str:
    return ", ".join(f"`{one if isinstance(one, str) else json.dumps(one)}`" for one in values)


def _text(description: str) -> str:
    """A description in which the paths of pages are links."""
    return re.sub(r"(?<![`(/])\bdocs/([\w/-]+\.md(?:#[\w-]+)?)", r"[\1](../../\1)", description)
