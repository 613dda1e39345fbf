"""Changes the schemas of an OpenAPI description, so that generated clients have the right types."""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
from litestar.openapi.spec import OpenAPIType, Schema
from litestar.plugins import OpenAPISchemaPlugin
from litestar.typing import FieldDefinition

from tidings.kit.http.api_page.shapes import without_null
from tidings.kit.http.patterns import LINE_END

_HINTS = ("shown_first", "undescribed", "needs_one_of", "also_takes")
_SENT = re.compile(r"New[A-Z]")


class StructSchemas(OpenAPISchemaPlugin):
    """A Litestar plugin that corrects the OpenAPI schemas of msgspec structs.

    Litestar marks a field with a default as optional. Responses always contain such fields, unless the struct
    omits defaults, so the plugin marks them as required there.

    A struct can adjust its schema with class attributes. `shown_first` lists the fields to put first, and
    `undescribed` those to hide. `needs_one_of` lists groups of fields, each of which needs at least one field
    set; a tuple in a group names fields that only count together. `also_takes` adds a type to a field's
    union, for input that the API parses outside of the struct.
    """

    def is_plugin_supported_field(self, field_definition: FieldDefinition) -> bool:
        """Whether this plugin adjusts the type's OpenAPI schema.

        It does for structs in responses, and for structs with schema options, such as the order of their
        fields.
        """
        if field_definition.is_union or not field_definition.is_subclass_of(msgspec.Struct):
            return False
        kind = field_definition.annotation
        return _is_response(kind) or any(hasattr(kind, hint) for hint in _HINTS)

    def to_openapi_schema(
        self,
        field_definition: FieldDefinition,
        schema_creator: Any,  # noqa: ANN401 - Litestar does not export its type
    ) -> Schema:
        """Build a struct's OpenAPI schema with Litestar, then adjust its required fields, order and types.

        Fields that the struct lists in `undescribed` are removed.
        """
        theirs: Any = next(
            plugin
            for plugin in schema_creator.plugins
            if plugin is not self and schema_creator.plugin_supports_field(plugin, field_definition)
        )
        schema: Schema = theirs.to_openapi_schema(field_definition, schema_creator)
        kind = field_definition.annotation
        if _is_response(kind):
            schema.required = sorted({*(schema.required or ()), *always_present_fields(kind)})
        hidden = getattr(kind, "undescribed", ())
        fields = {name: one for name, one in (schema.properties or {}).items() if name not in hidden}
        for name, further in getattr(kind, "also_takes", {}).items():
            union: Any = fields[name]
            kinds = union.one_of if len(union.one_of) > 1 else union.one_of[0].one_of  # `UnsetType` nests it
            kinds.insert(-1, schema_creator.for_field_definition(FieldDefinition.from_annotation(further)))
        first = {name: fields[name] for name in getattr(kind, "shown_first", ()) if name in fields}
        schema.properties = {**first, **fields}
        if needed := [_require_one_of(names, fields) for names in getattr(kind, "needs_one_of", ())]:
            # If OpenAPI Generator skips all parts, it wraps each optional field in a type of its own.
            schema.all_of = [Schema(description="It needs one option of each following group"), *needed]
        return schema


def _require_one_of(options: Sequence[str | tuple[str, ...]], fields: Mapping[str, Any]) -> Schema:
    """Build a JSON Schema that requires the fields of at least one option to be present and not null."""

    def not_null(name: str) -> Schema:
        kinds = [one for one in fields[name].one_of if getattr(one, "type", None) != OpenAPIType.NULL]
        return Schema(one_of=kinds)

    def require_fields(option: str | tuple[str, ...]) -> Schema:
        names = [option] if isinstance(option, str) else list(option)
        return Schema(
            type=OpenAPIType.OBJECT, properties={one: not_null(one) for one in names}, required=names
        )

    # OpenAPI Generator would require all these fields in Java and Go. It skips a part of `allOf` that has a
    # limit and no type.
    return Schema(any_of=[require_fields(one) for one in options], min_properties=1)


def _is_response(kind: type[msgspec.Struct]) -> bool:
    """Whether a struct is part of a response: those of requests reject unknown fields."""
    return not kind.__struct_config__.forbid_unknown_fields


def always_present_fields(kind: type[msgspec.Struct]) -> list[str]:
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


def fix_for_generators(node: Any) -> Any:  # noqa: ANN401 - any JSON
    """Rewrite the schemas in an OpenAPI document, recursively, to forms that client generators understand."""
    if isinstance(node, list):
        return [fix_for_generators(item) for item in node]
    if not isinstance(node, dict):
        return node
    return {
        name: fix_for_generators(value) for name, value in _fix_schema(_fix_nullable_bodies(node)).items()
    }


def _fix_nullable_bodies(node: dict[str, Any]) -> dict[str, Any]:
    match node:
        # A handler that can respond with 304 returns None for that status, not for 200.
        case {"responses": {"200": {"content": dict(contents)} as found, "304": _} as responses}:
            return {
                **node,
                "responses": {**responses, "200": {**found, "content": _without_null_schemas(contents)}},
            }
        # If a body may be null, it is optional.
        case {"content": dict(contents), "required": True}:
            optional = any({"type": "null"} in one["schema"].get("oneOf", ()) for one in contents.values())
            return {**node, "content": _without_null_schemas(contents), "required": not optional}
    return node


def _without_null_schemas(contents: Mapping[str, Any]) -> dict[str, Any]:
    return {kind: {**one, "schema": without_null(one["schema"])} for kind, one in contents.items()}


def _fix_schema(node: dict[str, Any]) -> dict[str, Any]:
    match node:
        # For a `tuple[X, ...]` with limits, Litestar 2.25 describes the items as "one of X and anything". No
        # X matches that, because each X is both.
        case {"items": {"oneOf": [dict(item), {} as anything]}} if not anything:
            node = {**node, "items": item}
        # For an optional field that cannot be null, Litestar lists a single type.
        case {"oneOf": [dict(only)]}:
            node = {**only, **{name: value for name, value in node.items() if name != "oneOf"}}
        # Generators skip an operation with a flag that can only be true, or compare the flag with a text.
        case {"enum": [True, None], **rest}:
            node = _append_to_description(rest, "only `true` is allowed")
        # This format replaces that of the types.
        case {"oneOf": [{"format": _, **kind}, *others], "format": _}:
            node = {**node, "oneOf": [kind, *others]}
    match node:
        case {"$ref": str(ref)}:
            prefix, _, name = ref.rpartition("/")
            return {**node, "$ref": f"{prefix}/{client_name(name)}"}
        # in Go, this would be pointers to anything
        case {"additionalProperties": {} as anything} if not anything:
            return {**node, "additionalProperties": True}
        case {"pattern": str(pattern)} if pattern.endswith(LINE_END):
            return {**node, "pattern": pattern.removesuffix(LINE_END) + "$"}
        case {"type": "object", "properties": dict(members)}:
            required = node.get("required", ())
            fields = {
                name: one if name in required else _move_default_to_description(one)
                for name, one in members.items()
            }
            # This default belongs to a field of this type. Clients in Go do not compile with it.
            return {name: value for name, value in node.items() if name != "default"} | {"properties": fields}
    return node


def _move_default_to_description(member: Any) -> Any:  # noqa: ANN401 - any JSON
    """Describe the default in words: openapi-typescript treats a field with the keyword as required."""
    match member:
        case {"default": default, **rest}:
            return _append_to_description(rest, f"default {json.dumps(default)}")
    return member


def _append_to_description(schema: Mapping[Any, Any], note: str) -> dict[str, Any]:
    return {**schema, "description": f"{schema['description']}; {note}" if "description" in schema else note}
