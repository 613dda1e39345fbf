"""Each field and parameter of the API has a description, and each stored description has a field."""

import json
import re
import tomllib
from collections import Counter

from docs.markdown import ROOT
from docs.openapi_page import PAGE

FOLDER = ROOT / "src" / "tidings" / "contracts" / "descriptions"
_NOTES = re.compile(r"(^|; )(default |only `true`).*")
"""What the description of the API adds automatically."""


def described():
    """Each field and parameter as its kind, its type or operation and its name, with its description."""
    document = json.loads(PAGE.read_text("utf-8"))
    fields = {
        ("field", owner, name): field.get("description", "")
        for owner, schema in document["components"]["schemas"].items()
        for name, field in schema.get("properties", {}).items()
    }
    parameters = {
        ("parameter", operation["operationId"], one["name"]): one.get("description", "")
        for item in (*document["paths"].values(), *document["webhooks"].values())
        for operation in item.values()
        for one in operation.get("parameters", ())
    }
    return fields | parameters


def entries():
    """The same triple for each entry of the files, once for each type or operation of its section."""
    return [
        ("parameter" if file.stem == "parameters" else "field", owner, name)
        for file in sorted(FOLDER.glob("*.toml"))
        for owners, section in tomllib.loads(file.read_text("utf-8")).items()
        for owner in owners.split()
        for name in section
    ]


def listed(triples):
    return "\n".join(f"{kind} {owner}.{name}" for kind, owner, name in triples)


def test_every_field_and_parameter_has_a_description():
    """A default or the name itself does not count."""
    missing = [
        (kind, owner, name)
        for (kind, owner, name), text in described().items()
        if _NOTES.sub("", text).lower().removeprefix("the ") in {"", name.replace("_", " ")}
    ]
    assert not missing, f"Describe these in {FOLDER}, and run `make reference`:\n{listed(missing)}"


def test_every_stored_description_has_a_field():
    """An entry in `shared` needs a field that no other section describes."""
    known, stored = described().keys(), set(entries())
    shared = {(kind, "shared", name) for kind, _, name in known - stored}
    unused = sorted(stored - known - shared)
    assert not unused, f"These entries in {FOLDER} match nothing in docs/openapi.json:\n{listed(unused)}"


def test_no_field_is_described_twice():
    """Otherwise the order of the files would decide."""
    twice = [entry for entry, count in Counter(entries()).items() if count > 1]
    assert not twice, f"These are in several sections in {FOLDER}:\n{listed(twice)}"
