import pytest

from tidings.rendering import check_schema, check_variables

ORDER = {
    "type": "object",
    "required": ["name", "items"],
    "properties": {
        "name": {"type": "string", "maxLength": 5},
        "email": {"type": "string", "format": "email"},
        "items": {"type": "array", "items": {"type": "object", "required": ["price"]}},
    },
    "additionalProperties": False,
}


def test_variables_that_fit_have_no_faults() -> None:
    """Variables that the schema allows have no faults."""
    assert check_variables(ORDER, {"name": "Ada", "items": [{"price": 1}]}) == []


def test_every_variable_at_fault_is_named_by_its_path() -> None:
    """All faults are told at once: what is missing, what is too much, and what is of the wrong kind."""
    variables = {"name": "Augusta", "email": "nobody", "items": [{"price": 1}, {}], "extra": 1}
    assert {fault.path: fault.message for fault in check_variables(ORDER, variables)} == {
        "$.variables.name": "the value is longer than 5 characters",
        "$.variables.email": 'the value is not a "email"',
        "$.variables.items[1].price": "it is required",
        "$.variables.extra": "the schema does not allow it",
    }


def test_messages_never_repeat_a_value() -> None:
    """A secret that does not fit stays secret."""
    faults = check_variables({"properties": {"code": {"type": "integer"}}}, {"code": "s3cret"})
    assert [fault.message for fault in faults] == ['the value is not of type "integer"']


@pytest.mark.parametrize(
    ("pattern", "text", "matches"),
    [
        ("^.+$", "one two", True),
        ("^.+$", "one\rtwo", False),
        (r"^[\s\S]+$", "one\r\ntwo", True),
        (r"\bé", "école", False),
        (r"^\d$", "٣", False),
        (r"^[\]a]+$", "a]", True),
        ("(?s)^.+$", "one\ntwo", True),
        ("(?is)^a.b$", "A\nB", True),
        (r"^\(?s\d\)?$", "s٣", False),
    ],
)
def test_patterns_follow_ecma_262(pattern: str, text: str, matches: bool) -> None:
    """JSON Schema prescribes that. In addition, `(?s)` lets a dot match a line break."""
    faults = check_variables({"properties": {"note": {"pattern": pattern}}}, {"note": text})
    assert (faults == []) == matches


WORDS = {"properties": {"v": {"items": {"type": "string"}}}}


def test_faults_are_counted_to_an_end() -> None:
    """A list that is wrong throughout gives a bounded answer."""
    assert len(check_variables(WORDS, {"v": [True] * 10_000})) == 50


def test_a_fault_far_down_a_long_list_is_named() -> None:
    """Of thousands of values, the one at fault is found."""
    variables = {"v": ["a"] * 20_000 + [True] + ["b"] * 7_000, "w": [2] * 30_000}
    assert [fault.path for fault in check_variables(WORDS, variables)] == ["$.variables.v[20000]"]


def test_a_fault_of_a_long_list_as_a_whole() -> None:
    """Faults of a whole list are not reported for a part of it."""
    (fault,) = check_variables({"properties": {"v": {"minItems": 100_000}}}, {"v": [True] * 10_000})
    assert fault.message == "they do not match the schema, but are too many to say where"


@pytest.mark.parametrize(
    ("schema", "path", "words"),
    [
        ({"type": "text"}, "$.schema.type", "it is not JSON Schema: "),
        ({"properties": {"a": {"minimum": "x"}}}, "$.schema.properties.a.minimum", "it is not JSON Schema: "),
        ({"$ref": "https://example.com/s"}, "$.schema", "a $ref cannot point to another document"),
        ({"$ref": "file:///etc/passwd"}, "$.schema", "a $ref cannot point to another document"),
        (
            {"$ref": "#/$defs/absent"},
            "$.schema",
            "it is not JSON Schema: Pointer '/$defs/absent' does not exist",
        ),
        ({"$schema": "http://json-schema.org/draft-07/schema#"}, "$.schema.$schema", "`$schema` must be "),
        ({"title": "x" * 100_000}, "$.schema", "the schema is longer than 100,000 bytes"),
        ({"pattern": "(?=look)"}, "$.schema.pattern", "it is not JSON Schema: "),
    ],
)
def test_schema_that_cannot_be_used_is_refused(schema: dict[str, object], path: str, words: str) -> None:
    """A schema must be draft 2020-12 and whole in itself; nothing is fetched for it."""
    (fault,) = check_schema(schema)
    assert fault.path == path
    assert fault.message.startswith(words)


def nested(depth: int) -> dict[str, object]:
    value: dict[str, object] = {}
    for _ in range(depth):
        value = {"not": value}
    return value


@pytest.mark.parametrize("depth", [300, 900, 5_000])
def test_deeply_nested_variables_are_refused(depth: int) -> None:
    """A schema bomb, or a bomb of values, is a fault and not a crash."""
    assert [fault.message for fault in check_schema(nested(depth))] == ["the schema is nested too deeply"]
    assert [fault.message for fault in check_variables(ORDER, nested(depth))] == [
        "they have more than 255 levels, so they cannot be checked"
    ]


def test_schema_may_refer_to_itself() -> None:
    """A schema with definitions of its own is good."""
    schema = {"$defs": {"node": {"properties": {"next": {"$ref": "#/$defs/node"}}}}, "$ref": "#/$defs/node"}
    assert check_schema(schema) == []
    assert check_variables(schema, {"next": {"next": {}}}) == []


@pytest.mark.parametrize(
    ("level", "last"),
    [
        (lambda n: {"allOf": [{"$ref": f"#/$defs/d{n + 1}"}] * 2}, {}),
        (lambda n: {"anyOf": [{"properties": {"a": {"$ref": f"#/$defs/d{n + 1}"}}}] * 2}, {}),
        (lambda n: {"items": {"$ref": f"#/$defs/d{n + 1}"}, "contains": {"$ref": f"#/$defs/d{n + 1}"}}, {}),
        (lambda n: {"$anchor": f"a{n}", "oneOf": [{"$ref": f"#a{n + 1}"}] * 2}, {"$anchor": "a26"}),
        (
            lambda n: {"$id": f"/a{n}", "if": {"$ref": f"a{n + 1}"}, "then": {"$ref": f"a{n + 1}"}},
            {"$id": "/a26"},
        ),
    ],
)
def test_a_schema_that_multiplies_its_work_is_refused(level, last) -> None:
    """Levels that each refer to the next one twice are refused, whatever refers to them."""
    schema = {"$defs": {f"d{n}": level(n) for n in range(26)} | {"d26": last}, "$ref": "#/$defs/d0"}
    (fault,) = check_schema(schema)
    assert fault.message.startswith("the schema checks a value more than 1,000 times")


def test_a_schema_of_many_parts_is_accepted() -> None:
    """A schema may be long and use its definitions often, as long as few of them are for the same value."""
    money = {"type": "object", "properties": {"amount": {"type": "number"}, "currency": {"enum": ["EUR"]}}}
    countries = {"oneOf": [{"const": f"country {number}"} for number in range(250)]}
    fields = {f"field{number}": {"$ref": "#/$defs/money"} for number in range(500)}
    schema = {
        "$defs": {"money": money, "country": countries},
        "properties": fields | {"c": {"$ref": "#/$defs/country"}},
    }
    assert check_schema(schema) == []
    assert check_variables(schema, {"c": "country 7", "field9": {"amount": 1}}) == []


@pytest.mark.expensive
def test_patterns_that_take_long_to_read_are_refused() -> None:
    """The gateway reads the schema too, and has other things to do."""
    patterns = {f"v{number}": {"pattern": rf"^\p{{L}}{{1,{200 - number}}}-\p{{N}}+$"} for number in range(20)}
    schema = {"properties": patterns}
    (fault,) = check_schema(schema, seconds=0.001)  # a fast machine reads them within the usual limit
    assert fault.message.startswith("its patterns take too long to read")
    assert fault.message.endswith("not in a pattern")


def test_values_that_fit_a_recursive_schema_in_many_ways() -> None:
    """Alternatives that each look at the next level do not multiply with the levels."""
    next_one = {"properties": {"next": {"$ref": "#/$defs/node"}}}
    node = {"type": "object", "anyOf": [next_one | {"required": ["absent"]}, next_one]}
    schema = {"$defs": {"node": node}, "$ref": "#/$defs/node"}
    value: object = 3
    for _ in range(100):
        value = {"next": value}
    assert check_schema(schema) == []
    (fault,) = check_variables(schema, value)
    assert fault.message == "they do not match the schema, but are too many to say where"
