"""The API's advice about a file, with the controls of the page instead of parameters."""

import re
from typing import Final, NamedTuple

from tidings.console.imports.meanings import MEANINGS
from tidings.contracts.users.imports import NOT_IMPORTED

_KEY: Final = re.compile(r"add column=(attributes\.[^=]+)=")
_ADVICE: Final = {
    r"([Rr])ename it to attributes\.\S+": r"\1ead it as an attribute",
    r"([Rr])ename it to": r"\1ead it as",
    r"The file has no header.*": "No column has a known name. Choose what they contain under “Read as”",
    r"add column=[^=]+=external_id": "read it as the external id",
    r"add column=[^=]+=confirmed": "read it as “Address is confirmed”",
    r"add column=[^=]+=attribute": "read it as an attribute",
    r"add column=[^=]+=category\.([\w.-]*\w)": r"read it as “Wants \1”",
    r"add column=[^=]+=ignore": "choose “Do not import” for it",
    r"add column=[^=]+=(\w*subscri\w+(?: status)?)": r"read it as \1",
    r"Name one, such as with column=\S+": "Choose one under “Read as”",
    r"Send users as .* If this JSON file": "Save users as CSV. If this JSON file",
    r"Add (?=means=)": "Choose ",
    r"add (?=means=)": "choose ",
    r"import it with (?=means=)": "choose ",
    # This is about another file, so it must not lead to the control for this one.
    r"import that file with means=unsubscribes": "import that file afterwards, as people who unsubscribed",
    r"ignore the column with this cell": "choose “Do not import” for the column with this cell",
    **{f"means={means}": f"“{words.label}”" for means, words in MEANINGS.items()},
    r"add category=<id>": "choose the “Category”",
    r"and category=<id>": "and the “Category”",
    r"own category=<id>": "own “Category”",
    r"import with empty_cells=clear": "choose “Clear stored values”",
    r", or import it with confirmed=false| with confirmed=true, or(?= with)": "",
    r"Remove one of them": "Choose “Do not import” for one of them",
    r"give its encoding: .*1252": "choose its encoding",
    r"([Ii])mport it with date_order=.*": "Choose the order under “Dates”",
    r"Otherwise, import it with decimal_mark=.*": "You can change that under “Numbers”",
    r"Import it with decimal_mark=.*": "Choose the decimal mark under “Numbers”",
    r"give its country, such as phone_country=GB": "choose its country under “Phone country”",
    r"Send an \.xlsx file with Content-Type: \S+ Save other kinds": "Its format is not supported. Save it",
    NOT_IMPORTED: "The file is only read up to this line",
}
_CONTROLS: Final = {
    **{f"“{words.label}”": f"means-{means}" for means, words in MEANINGS.items()},
    "“Category”": "category",
    "“Clear stored values”": "empty_cells",
    "“Dates”": "date_order",
    "“Numbers”": "decimal_mark",
    "“Phone country”": "phone_country",
    "choose its encoding": "encoding",
    **dict.fromkeys(("“Read as”", "“Do not import”", "Read it as", "read it as"), "columns"),
}
"""The words that lead to a control, with its id."""
_CONTROL: Final = re.compile(f"({'|'.join(_CONTROLS)})")


class MessagePart(NamedTuple):
    """A part of a message. `control` is the id of the control that it names, or empty."""

    text: str
    control: str


def find_keys(message: str) -> list[str]:
    """The keys in a column of JSON that a message asks to correct, such as `attributes.newsletter`."""
    return _KEY.findall(message)


def reword(message: str) -> list[MessagePart]:
    """A message of the API, for a person who uses the page."""
    for pattern, words in _ADVICE.items():
        message = re.sub(pattern, words, message)
    return [MessagePart(text, _CONTROLS.get(text, "")) for text in _CONTROL.split(message) if text]
