"""Variables as form fields: the fields for a schema, typed values, and errors."""

import pytest

from tidings.console.variables.fields import fields_of
from tidings.console.variables.reading import values_of
from tidings.console.variables.shapes import shape_of
from tidings.console.variables.typed import typed_of, with_row, without_row
from tidings.contracts.codes import Channel
from tidings.contracts.templates import Template
from tidings.kit.ids import now

ORDER = {
    "type": "object",
    "required": ["name", "items", "gift"],
    "properties": {
        "gift": {"type": "boolean"},
        "name": {"type": "string"},
        "carrier": {"enum": ["DHL", 3]},
        "note": {"anyOf": [{"type": "string"}, {"type": "null"}]},
        "items": {"type": "array", "items": {"$ref": "#/$defs/item"}},
        "tree": {"$ref": "#/$defs/tree"},
        "either": {"oneOf": [{"type": "string"}, {"type": "number"}]},
    },
    "$defs": {
        "item": {
            "type": "object",
            "required": ["price"],
            "properties": {"price": {"type": "number"}, "title": {"type": "string"}},
        },
        "tree": {"type": "object", "properties": {"below": {"$ref": "#/$defs/tree"}}},
    },
}


def shape(schema=ORDER, values=None, **fields):
    """The form fields for the channel email."""
    known = {"default_locale": "en", "content": {}, "category": "general", "created_at": now()}
    known |= {"variables": {Channel.EMAIL: []}, "state": "published"} | fields
    template = Template(id="order", version=1, schema=schema, **known)
    return shape_of(template, Channel.EMAIL, values or {})


@pytest.mark.parametrize(
    "values",
    [
        {"name": "Ada", "items": [], "gift": False},
        {"name": "two\nlines", "items": [{"price": 4.5, "title": "Tea"}, {"price": 2}], "gift": True},
        {
            "name": "",
            "items": [{"price": 1e21, "title": ""}],
            "gift": True,
            "carrier": 3,
            "either": [1, None],
        },
        {"name": "Ada", "items": "none", "gift": "maybe", "unknown": {"a": [1]}, "tree": {"below": {}}},
    ],
)
def test_unchanged_form_keeps_all_values(values):
    """An unchanged form returns the same values, even those that do not match the schema."""
    order = shape()
    read, faults = values_of(order, dict(typed_of(order, values)))
    assert faults.keys() <= {"$.variables.gift"}
    assert read == values


def test_invalid_values_are_reported_with_their_field():
    """Invalid values are reported by field, and invalid JSON by line and column."""
    order = shape()
    typed = dict(typed_of(order, {"name": "Ada", "items": [{"price": 1}], "gift": True}))
    typed |= {"$.variables.items[0].price": "1,5", "$.variables.either#json": '{\n  "a":\n}'}
    _, faults = values_of(order, typed)
    assert faults.keys() == {"$.variables.items[0].price", "$.variables.either"}
    assert "line 3, column 1" in faults["$.variables.either"]
    fields = {field.path: field for field in fields_of(order, typed, faults)}
    assert fields["$.variables.either"].fault == faults["$.variables.either"]
    assert fields["$.variables.items"].fields[0].fields[0].fault == "Enter a number, such as 12.5"


def test_adding_and_removing_rows():
    """A row is added at the end. If one is removed, the rows below it move up."""
    order = shape()
    typed = dict(typed_of(order, {"name": "Ada", "gift": True, "items": [{"price": n} for n in range(3)]}))
    fewer = without_row(typed, "$.variables.items[1]")
    assert values_of(order, fewer)[0]["items"] == [{"price": 0}, {"price": 2}]
    more = with_row(fewer, "$.variables.items") | {"$.variables.items[2].price": "7"}
    assert values_of(order, more)[0]["items"] == [{"price": 0}, {"price": 2}, {"price": 7}]
    assert without_row(typed, "$.variables.items[9]") == typed


def test_fields_without_a_schema():
    """Each variable in the template has a field of the type that its value or the sample has."""
    found = shape(
        None,
        {"count": 3},
        variables={Channel.EMAIL: ["count", "user", "title"]},
        sample={"user": {"name": "Ada"}, "vip": True},
    )
    kinds = {name: str(member.kind) for name, member in found.members.items()}
    assert kinds == {"count": "number", "user": "group", "title": "text", "vip": "truth"}
    assert [name for name, member in found.members.items() if not member.required] == ["vip"]


def test_hidden_secrets_stay_unless_they_are_typed():
    """Dots stand for an existing value of any type. A deleted value has to be typed again."""
    secret = {"writeOnly": True}
    properties = {"pin": {"type": "integer"} | secret, "code": {"type": "string"} | secret}
    coded = shape({"type": "object", "required": ["pin", "code"], "properties": properties})
    typed = dict(typed_of(coded, {"pin": "••••••", "code": None}))
    assert values_of(coded, typed) == ({"pin": "••••••"}, {"$.variables.code": "This field is required"})
    assert values_of(coded, typed | {"$.variables.code": "4711"})[0] == {"pin": "••••••", "code": "4711"}
