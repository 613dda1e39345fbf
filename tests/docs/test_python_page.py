"""The Python reference lists the methods of the client. `cli/test_usage_examples.py` runs its programs."""

from docs.markdown import ROOT
from tidings.client.sdk import Tidings

PAGE = ROOT / "docs" / "reference" / "python-whole-api.md"


def test_client_methods_are_documented() -> None:
    """The page names each part of the client with its public methods, and no others."""
    rows = [
        line.split("`")[1::2]
        for line in PAGE.read_text("utf-8").splitlines()
        if line.startswith("| `tidings.")
    ]
    documented = {part.removeprefix("tidings."): set(methods) for part, *methods in rows}
    assert documented == {
        name: {method for method in vars(kind) if not method.startswith("_")} - {"open"}
        for name, kind in Tidings.__annotations__.items()
    }
