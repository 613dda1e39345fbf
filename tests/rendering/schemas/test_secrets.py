"""Which values a template's JSON Schema marks as secret."""

from typing import Any

import pytest

from tidings.rendering.schemas.secrets import MAX_PATHS, MAX_VALUES, secret_paths

SECRET = {"writeOnly": True}


def of(**properties: Any) -> dict[str, Any]:
    return {"type": "object", "properties": properties}


@pytest.mark.parametrize(
    ("schema", "variables", "secrets"),
    [
        (None, {"code": "1234"}, []),
        (of(code={"type": "string"}), {"code": "1234"}, []),
        (of(code=SECRET, name={}), {"code": "1234", "name": "Ada"}, [["code"]]),
        (of(code=SECRET), {"code": None}, []),
        (of(user=of(token=SECRET)), {"user": {"token": "t", "name": "Ada"}}, [["user", "token"]]),
        (of(card=SECRET), {"card": {"number": 1, "codes": [7, 8]}},
         [["card", "number"], ["card", "codes", "0"], ["card", "codes", "1"]]),
        (of(links={"items": of(url=SECRET)}), {"links": [{"url": "a"}, {"url": "b"}]},
         [["links", "0", "url"], ["links", "1", "url"]]),
        ({**of(code={"$ref": "#/$defs/code"}), "$defs": {"code": SECRET}}, {"code": "1234"}, [["code"]]),
        ({"allOf": [of(code={"type": "string"}), of(code=SECRET)]}, {"code": "1234"}, [["code"]]),
        ({"patternProperties": {"_token$": SECRET}}, {"a/b~c_token": "t", "name": "Ada"}, [["a/b~c_token"]]),
        ({**of(code=SECRET), "required": ["name"]}, {"code": "1234", "at": "6"}, [["code"], ["at"]]),
    ],
    ids=[
        "no schema", "no mark", "a text", "null", "in an object", "an object", "in a list", "a reference",
        "allOf", "odd names", "variables that do not fit",
    ],
)  # fmt: skip
def test_secret_values_are_found(
    schema: dict[str, Any] | None, variables: dict[str, Any], secrets: list[list[str]]
) -> None:
    """A mark counts wherever JSON Schema applies it to a value; other values stay readable."""
    assert sorted(secret_paths(schema, variables)) == sorted(secrets)


def test_many_values_are_secret_by_variable() -> None:
    """Long lists are not searched value by value: their variable is secret if anything in it may be."""
    codes, names = ["1234"] * (MAX_PATHS + 1), ["Ada"] * MAX_VALUES
    schema = of(codes={"items": SECRET}, names={"items": {"type": "string"}})
    assert secret_paths(schema, {"codes": codes}) == [["codes"]]
    assert secret_paths(schema, {"codes": codes, "names": names}) == [["codes"]]
