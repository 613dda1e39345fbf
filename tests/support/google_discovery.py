"""Google's own descriptions of its APIs, from its Python package."""

import json
from functools import cache

from googleapiclient.discovery_cache import get_static_doc

_TYPES = {
    "string": str,
    "boolean": bool,
    "integer": int,
    "number": int | float,
    "object": dict,
    "array": list,
}


@cache
def read_description(api):
    return json.loads(get_static_doc(api, "v1"))


def find_faults(api, name, value):
    """The places at which a value does not fit the API's schema with this name."""
    return list(_find_faults(read_description(api)["schemas"], {"$ref": name}, value, name))


def _find_faults(schemas, schema, value, place):
    schema = schemas.get(schema.get("$ref"), schema)
    if not isinstance(value, _TYPES.get(schema["type"], object)):
        yield f"{place} is not of the type {schema['type']}"
    elif "enum" in schema and value not in schema["enum"]:
        yield f"{place} is not one of {schema['enum']}"
    elif schema["type"] == "array":
        for index, one in enumerate(value):
            yield from _find_faults(schemas, schema["items"], one, f"{place}[{index}]")
    elif schema["type"] == "object":
        for name, one in value.items():
            inner = schema.get("properties", {}).get(_in_camel_case(name), schema.get("additionalProperties"))
            if inner is None or inner.get("readOnly"):
                yield f"{place}.{name} cannot be set"
            else:
                yield from _find_faults(schemas, inner, one, f"{place}.{name}")


def _in_camel_case(name):
    """Google's JSON accepts both `collapse_key` and `collapseKey`."""
    first, *others = name.split("_")
    return first + "".join(map(str.capitalize, others))
