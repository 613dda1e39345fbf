"""Changes the schemas of an OpenAPI description, so that generated clients have the right types."""

import json
import re
from collections.abc import Mapping
from typing import Any

import msgspec
from litestar.openapi.spec import Schema
from litestar.plugins import OpenAPISchemaPlugin
from litestar.typing import FieldDefinition

from tidings.kit.http.api_page.shapes import without_null
from tidings.kit.http.patterns import LINE_END

_SENT = re.compile(r"New[A-Z]")


class StructSchemas(OpenAPISchemaPlugin):
    """Completes Litestar's schemas of structs.

    To Litestar, a field with a default is optional. That is right in requests. Responses contain the defaults
    too, unless the struct omits them, so there these fields are required.

    Fields that a struct names in `shown_first` come first.
    """

    def is_plugin_supported_field(self, field_definition: FieldDefinition) -> bool:
        """Whether it is a struct with a schema to complete."""
        return (
            not field_definition.is_union
            and field_definition.is_subclass_of(msgspec.Struct)
            and (
                _is_response(field_definition.annotation)
                or hasattr(field_definition.annotation, "shown_first")
            )
        )

    def to_openapi_schema(
        self,
        field_definition: FieldDefinition,
        schema_creator: Any,  # noqa: ANN401 - Litestar does not export its type
    ) -> Schema:
        """Litestar's schema of the struct, completed."""
        theirs: Any = next(
            plugin
            for plugin in schema_creator.plugins
            if plugin is not self and schema_creator.plugin_supports_field(plugin, field_definition)
        )
        schema: Schema = theirs.to_openapi_schema(field_definition, schema_creator)
        kind = field_definition.annotation
        if _is_response(kind):
            schema.required = sorted({*(schema.required or ()), *always_there(kind)})
        fields = schema.properties or {}
        first = {name: fields[name] for name in getattr(kind, "shown_first", ()) if name in fields}
        schema.properties = {**first, **fields}
        return schema


def _is_response(kind: type[msgspec.Struct]) -> bool:
    """Whether a struct is part of a response: those of requests reject unknown fields."""
    return not kind.__struct_config__.forbid_unknown_fields


def always_there(kind: type[msgspec.Struct]) -> list[str]:
    """The fields that each value of a struct has as JSON."""
    omits = kind.__struct_config__.omit_defaults
    return [
        field.encode_name
        for field in msgspec.structs.fields(kind)
        if field.required or not (omits or field.default is msgspec.UNSET)
    ]


def client_name(schema: str) -> str:
    """The name of a type in generated clients: `NotificationRequest` for our `NewNotification`.

    In Go, `NewNotification` is the function that creates a `Notification`.
    """
    return f"{schema.removeprefix('New')}Request" if _SENT.match(schema) else schema


def corrected(node: Any) -> Any:  # noqa: ANN401 - any JSON
    """A part of a description, with schemas that client generators understand correctly."""
    if isinstance(node, list):
        return [corrected(item) for item in node]
    if not isinstance(node, dict):
        return node
    return {name: corrected(value) for name, value in _schema(_operation(node)).items()}


def _operation(node: dict[str, Any]) -> dict[str, Any]:
    match node:
        # openapi-generator, which most Java and Go clients come from, returns the type of the lowest status.
        # If a request creates something, that is the response to a dry run.
        case {"responses": {"200": dry}} if _have_other_bodies(node["responses"]):
            others = {status: response for status, response in node["responses"].items() if status != "200"}
            return {**node, "responses": {**others, "2XX": dry}}
        # If a body may be null, it is optional.
        case {"content": dict(contents), "required": True}:
            optional = any({"type": "null"} in one["schema"].get("oneOf", ()) for one in contents.values())
            bodies = {kind: {**one, "schema": without_null(one["schema"])} for kind, one in contents.items()}
            return {**node, "content": bodies, "required": not optional}
    return node


def _schema(node: dict[str, Any]) -> dict[str, Any]:
    match node:
        # For a `tuple[X, ...]` with limits, Litestar 2.25 describes the items as "one of X and anything". No
        # X matches that, because each X is both.
        case {"items": {"oneOf": [dict(item), {} as anything]}} if not anything:
            node = {**node, "items": item}
        # For an optional field that cannot be null, Litestar lists a single type.
        case {"oneOf": [dict(only)]}:
            node = {**only, **{name: value for name, value in node.items() if name != "oneOf"}}
        # This format replaces that of the types.
        case {"oneOf": [{"format": _, **kind}, *others], "format": _}:
            node = {**node, "oneOf": [kind, *others]}
    match node:
        case {"$ref": str(ref)}:
            place, _, name = ref.rpartition("/")
            return {**node, "$ref": f"{place}/{client_name(name)}"}
        # in Go, this would be pointers to anything
        case {"additionalProperties": {} as anything} if not anything:
            return {**node, "additionalProperties": True}
        case {"pattern": str(pattern)} if pattern.endswith(LINE_END):
            return {**node, "pattern": pattern.removesuffix(LINE_END) + "$"}
        case {"type": "object", "properties": dict(members)}:
            required = node.get("required", ())
            fields = {name: one if name in required else _optional(one) for name, one in members.items()}
            # This default belongs to a field of this type. Clients in Go do not compile with it.
            return {name: value for name, value in node.items() if name != "default"} | {"properties": fields}
    return node


def _have_other_bodies(responses: Mapping[str, Any]) -> bool:
    """Whether the body of a successful response depends on the status."""
    contents = [
        response.get("content", {}) for status, response in responses.items() if status.startswith("2")
    ]
    kinds = [[body["schema"] for body in content.values()] for content in contents]
    return any(kind != kinds[0] for kind in kinds)


def _optional(member: Any) -> Any:  # noqa: ANN401 - any JSON
    """Describe the default in words: openapi-typescript treats a field with the keyword as required."""
    match member:
        case {"default": default, **rest}:
            note = f"default {json.dumps(default)}"
            return {
                **rest,
                "description": f"{rest['description']}; {note}" if "description" in rest else note,
            }
    return member
