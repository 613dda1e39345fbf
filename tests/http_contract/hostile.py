"""Values that PostgreSQL or Python cannot store, in every place of a request."""

import json

TEXTS = ("a\0b", "\ud800")
MOMENTS = (
    "0001-01-01T00:00:00Z",
    "0001-01-01T00:00:00+14:00",
    "9999-12-31T23:59:59.999999Z",
    "9999-12-31T23:59:59-12:00",
)
NUMBERS = (2**63, -(2**63) - 1, 1e308)


def hostile_queries(operation):
    """Each query parameter with each value that could cause an error."""
    for parameter in operation.spec.get("parameters", []):
        if parameter["in"] == "query":
            schema = json.dumps(parameter["schema"])
            # Nothing must be deleted from the year 1 on, because other tests need the data.
            wrong = ["\0", *(MOMENTS if "date-time" in schema and operation.method == "GET" else ())]
            wrong += [str(2**63), str(-(2**63) - 1)] if "integer" in schema else []
            for value in wrong:
                yield parameter["name"], value


def hostile_bodies(operation, schemas):
    """The first example in JSON with one value replaced, and with each optional text added."""
    for media_type, body in operation.bodies()[:1]:
        if media_type == "application/json" and isinstance(body, dict):
            schema = operation.spec["requestBody"]["content"][media_type]["schema"]
            known = schemas.get(schema.get("$ref", "").rpartition("/")[2], schema).get("properties", {})
            absent = [name for name in known if name not in body and '"string"' in json.dumps(known[name])]
            changes = [(f"$.{name}", body | {name: "a\0b"}) for name in absent]
            for place, changed in (*changes, *_replaced(body, "$")):
                yield place, (media_type, json.dumps(changed))


def _replaced(node, place):
    """The value with one part of it replaced, for each part and each wrong value."""
    if isinstance(node, dict):
        for name, value in node.items():
            yield from (
                (below, node | {name: changed}) for below, changed in _replaced(value, f"{place}.{name}")
            )
        yield f"{place} with a name", node | {"a\0b": "x"}
    elif isinstance(node, list) and node:
        yield from ((below, [changed, *node[1:]]) for below, changed in _replaced(node[0], f"{place}[0]"))
    else:
        yield from ((f"{place} = {wrong!r}", wrong) for wrong in _instead_of(node))


def _instead_of(value):
    if isinstance(value, str):
        return TEXTS + (MOMENTS if value[:2] == "20" and "T" in value else ())
    return NUMBERS if type(value) in (int, float) else ()
