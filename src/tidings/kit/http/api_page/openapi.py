"""Reads an OpenAPI 3.1 description for the page."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from tidings.kit.http.api_page.shapes import Part, Schema, anchor_of, describe_type, limits_of, without_null
from tidings.kit.security.auth import RECIPIENT, SERVICE, SESSION

_PARAMETER = re.compile(r"\{(\w+)(?::\w+)?\}")

Described = Mapping[str, Any]

METHODS = ("post", "get", "put", "patch", "delete")
LONGEST_EXAMPLE = 4_000
"""Characters of an example. Longer ones are cut."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Field:
    """A parameter, or a field of an object."""

    name: str
    where: str
    required: bool
    shape: list[Part]
    limits: list[str]
    description: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Sample:
    """An example body on the API reference page. It has a title if there are several."""

    title: str
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class BodyShape:
    """The body of a request or response in one media type. `fields` are those of an object."""

    media_type: str
    shape: list[Part]
    fields: list[Field]
    samples: list[Sample]


@dataclass(frozen=True, slots=True, kw_only=True)
class ResponseShape:
    """A response of an operation. The description of an error names its codes."""

    status: str
    description: str
    contents: list[BodyShape]

    @property
    def succeeds(self) -> bool:
        return self.status.startswith("2")


@dataclass(frozen=True, slots=True, kw_only=True)
class Operation:
    """An operation: one method of one path."""

    anchor: str
    method: str
    path: str
    tag: str
    summary: str
    description: str
    scopes: list[str]
    parameters: list[Field]
    bodies: list[BodyShape]
    answers: list[ResponseShape]
    commands: list[Sample]
    """The call with curl: one for each example of the body that has a title, or else one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NamedType:
    """A named type that bodies refer to."""

    anchor: str
    name: str
    description: str
    values: list[str]
    fields: list[Field]


def operations_in(document: Described) -> Iterator[Operation]:
    """Every operation, in the order of the description, except those for services only."""
    schemas = document.get("components", {}).get("schemas", {})
    for path, item in document["paths"].items():
        for method in METHODS:
            if method in item:
                security = item[method].get("security", document.get("security", []))
                if not any(SERVICE in one for one in security):
                    yield _parse_operation(method, path, item[method], schemas, security)


def named_types_in(document: Described) -> list[NamedType]:
    """Every named type, by name."""
    schemas = document.get("components", {}).get("schemas", {})
    return [
        NamedType(
            anchor=anchor_of(name),
            name=name,
            description=schema.get("description", ""),
            values=[str(value) for value in schema.get("enum", [])],
            fields=_parse_object_fields(schema),
        )
        for name, schema in sorted(schemas.items())
    ]


def _parse_operation(
    method: str,
    path: str,
    operation: Described,
    schemas: Described,
    security: Sequence[Mapping[str, list[str]]],
) -> Operation:
    bodies = _parse_bodies(operation.get("requestBody", {}).get("content", {}), schemas)
    parameters = operation.get("parameters", [])
    curl = partial(
        curl_of,
        method.upper(),
        path,
        credential=_credential_variable(security),
        query=_example_query(parameters),
    )
    return Operation(
        anchor=operation["operationId"],
        method=method.upper(),
        path=path,
        tag=(operation.get("tags") or ["other"])[0],
        summary=operation.get("summary") or path,
        description=operation.get("description", ""),
        scopes=sorted({scope for needed in security for scopes in needed.values() for scope in scopes}),
        parameters=[_parse_parameter(one) for one in parameters],
        bodies=bodies,
        answers=[
            _parse_response(status, one, schemas) for status, one in sorted(operation["responses"].items())
        ],
        commands=[Sample(title=title, text=curl(body=body)) for title, body in _bodies_to_send(bodies)],
    )


def _bodies_to_send(bodies: Sequence[BodyShape]) -> list[tuple[str, tuple[str, str] | None]]:
    """The example request bodies to show, with their titles. Only the first may lack a title."""
    samples = next(((body.media_type, body.samples) for body in bodies if body.samples), None)
    if samples is None:
        return [("", None)]
    media_type, (first, *others) = samples
    shown = [first, *(other for other in others if other.title)]
    return [(one.title, (media_type, one.text)) for one in shown]


def _credential_variable(security: Sequence[Mapping[str, list[str]]]) -> str | None:
    if not security or {} in security:
        return None
    tokens = (f"{scheme.upper()}_TOKEN" for scheme in (SESSION, RECIPIENT) if scheme in security[0])
    return next(tokens, "TIDINGS_API_KEY")


def _example_query(parameters: Sequence[Described]) -> dict[str, str]:
    needed = (one for one in parameters if one["in"] == "query" and ("example" in one or one.get("required")))
    return {one["name"]: one.get("example", f"${one['name'].upper()}") for one in needed}


def _parse_parameter(parameter: Described) -> Field:
    schema = without_null(parameter.get("schema", {}))
    return _parse_field(
        parameter["name"], schema, where=parameter["in"], required=parameter.get("required", False)
    )


def _parse_field(name: str, schema: Schema, *, where: str = "", required: bool) -> Field:
    return Field(
        name=name,
        where=where,
        required=required,
        shape=describe_type(schema),
        limits=limits_of(schema),
        description=schema.get("description", ""),
    )


def _parse_object_fields(schema: Schema) -> list[Field]:
    required = schema.get("required", ())
    members = schema.get("properties", {}).items()
    return [_parse_field(name, member, required=name in required) for name, member in members]


def _parse_response(status: str, response: Described, schemas: Described) -> ResponseShape:
    contents = _parse_bodies(response.get("content", {}), schemas)
    return ResponseShape(status=status, description=response.get("description", ""), contents=contents)


def _parse_bodies(contents: Described, schemas: Described) -> list[BodyShape]:
    return [_parse_body(media_type, one, schemas) for media_type, one in contents.items()]


def _parse_body(media_type: str, content: Described, schemas: Described) -> BodyShape:
    schema = content.get("schema", {})
    shape = describe_type(schema)
    referred = schemas.get(shape[0].text, {}) if len(shape) == 1 and shape[0].anchor else schema
    return BodyShape(
        media_type=media_type,
        shape=shape,
        fields=_parse_object_fields(referred),
        samples=[*_parse_examples(content, schema)],
    )


def _parse_examples(content: Described, schema: Schema) -> Iterator[Sample]:
    for named in content.get("examples", {}).values():
        yield Sample(title=named.get("summary", ""), text=_format_example(named.get("value")))
    if not content.get("examples"):
        yield from (Sample(title="", text=_format_example(value)) for value in schema.get("examples", []))


def _format_example(value: object) -> str:
    text = value if isinstance(value, str) else json.dumps(value, indent=2, ensure_ascii=False)
    return text if len(text) <= LONGEST_EXAMPLE else f"{text[:LONGEST_EXAMPLE]}\n…"


def curl_of(
    method: str, path: str, *, credential: str | None, query: Mapping[str, str], body: tuple[str, str] | None
) -> str:
    """The request as a curl command. Values that readers must replace are shell variables such as `$USER_ID`.

    `credential` is the variable with the credential. `query` contains the parameters that are needed; `body`
    is a media type and an example.
    """
    url = "$TIDINGS_URL" + _PARAMETER.sub(lambda found: f"${found[1].upper()}", path)
    if query:
        url += "?" + "&".join(f"{name}={value}" for name, value in query.items())
    lines = ["curl" + ("" if method == "GET" else f" -X {method}") + f' "{url}"']
    if credential:
        lines.append(f'-H "Authorization: Bearer ${credential}"')
    if body is not None:
        media_type, example = body
        lines += [f"-H 'Content-Type: {media_type}'", f"--data-binary {_shell_quote(example)}"]
    return " \\\n  ".join(lines)


def _shell_quote(text: str) -> str:
    """In single quotes for a shell, where only a single quote has a meaning."""
    return "'" + text.replace("'", "'\\''") + "'"
