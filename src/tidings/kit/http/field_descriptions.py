"""Adds the descriptions in `contracts/descriptions` to the fields and parameters of an API description."""

import tomllib
from functools import cache
from pathlib import Path
from typing import Any


@cache
def load_field_descriptions() -> dict[tuple[str, str, str], str]:
    """Load the OpenAPI descriptions of fields and parameters from their TOML files.

    The keys are `("fields", type, name)` and `("parameters", operation, name)`. A description for all types
    or operations has `"shared"` in the middle.
    """
    return {
        ("parameters" if file.stem == "parameters" else "fields", owner, name): text
        for file in (Path(__file__).parents[2] / "contracts" / "descriptions").glob("*.toml")
        for owners, section in tomllib.loads(file.read_text("utf-8")).items()
        for owner in owners.split()
        for name, text in section.items()
    }


def add_field_descriptions(document: dict[str, Any]) -> None:
    """Describe each field and parameter that the code does not describe."""
    for owner, schema in document["components"]["schemas"].items():
        for name, field in schema.get("properties", {}).items():
            _set_missing_description(field, "fields", owner, name)
    for operation in (one for item in document["paths"].values() for one in item.values()):
        for parameter in operation.get("parameters", ()):
            for node in (parameter["schema"], parameter):  # our pages read the schema's description
                _set_missing_description(node, "parameters", operation["operationId"], parameter["name"])


def _set_missing_description(node: dict[str, Any], kind: str, owner: str, name: str) -> None:
    text = load_field_descriptions().get((kind, owner, name)) or load_field_descriptions().get(
        (kind, "shared", name)
    )
    # If a field can be unset, Litestar puts its description into its only alternative.
    if text and not any("description" in one for one in (node, *node.get("oneOf", ()))):
        node["description"] = text
