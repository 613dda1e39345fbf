"""Reads the promises of an OpenAPI description, for tests that check them."""

import re
from dataclasses import dataclass
from typing import Any

METHODS = ("get", "put", "post", "patch", "delete")


@dataclass(frozen=True)
class Operation:
    """An operation. `spec` is its description."""

    method: str
    path: str
    spec: dict[str, Any]
    security: list[dict[str, list[str]]]

    def __str__(self):
        return f"{self.method} {self.path}"

    @property
    def needs_credential(self):
        """Whether the operation needs a credential."""
        return {} not in self.security

    @property
    def scopes(self):
        """The scopes of which the operation needs one, the usual one first."""
        return [scope for needed in self.security for scopes in needed.values() for scope in scopes]

    @property
    def names_in_path(self):
        """The parameters of the path, the outermost first."""
        return re.findall(r"{(\w+)}", self.path)

    @property
    def creates_what_it_names(self):
        """Whether a request for an unknown id creates it."""
        return self.method == "PUT" and self.path.endswith("}") and "201" in self.spec["responses"]

    @property
    def statuses_of_success(self):
        """The statuses of a successful response."""
        return {status for status in self.spec["responses"] if status.startswith("2")}

    def ignores_missing(self, position):
        """Whether it is not an error if the id at this position of the path is valid but unknown."""
        cases = self.spec["responses"]["404"]["description"].split(", or ")
        return "This is not a valid id" in cases[min(position, len(cases) - 1)]

    @property
    def is_list(self):
        """Whether the operation returns pages."""
        return self.parameter("cursor") is not None

    @property
    def newest_first(self):
        """Whether a list is sorted newest first, and not by id."""
        return "newest first" in f"{self.spec['summary']} {self.spec['description']}"

    def parameter(self, name):
        """The schema of a parameter, if there is one with this name."""
        return next((one["schema"] for one in self.spec.get("parameters", []) if one["name"] == name), None)

    def codes(self, status):
        """The codes that problems of a status may have, in the order of the description."""
        sentences = self.spec["responses"].get(str(status), {}).get("description", "").split(". ")
        lists = [one.partition(":")[0] for one in sentences if one.startswith("`")]
        return [code for one in lists for code in re.findall(r"`(\w+)`", one)]

    def bodies(self):
        """All example bodies, with their media types."""
        contents = self.spec.get("requestBody", {}).get("content", {})
        return [
            (media_type, body) for media_type, content in contents.items() for body in examples_of(content)
        ]


def operations_in(document):
    """Every operation, in the order of the description."""
    return [
        Operation(method.upper(), path, item[method], item[method].get("security", document["security"]))
        for path, item in document["paths"].items()
        for method in METHODS
        if method in item
    ]


def examples_of(content):
    """The examples of a body. Some requests have them in the schema."""
    named = [example["value"] for example in content.get("examples", {}).values()]
    return named or content["schema"].get("examples", [])


def parts_of(node, place=""):
    """All objects in a description with their position, except for examples."""
    if isinstance(node, dict):
        yield place, node
    entries = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
    for name, value in entries:
        if name not in {"examples", "value"}:
            yield from parts_of(value, f"{place}/{name}")
