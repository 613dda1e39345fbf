"""Templates as files: written files can be read back, and errors name their file and line."""

from collections.abc import Mapping
from pathlib import Path

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tidings.cli.templates.files.content import content_of, files_of
from tidings.cli.templates.files.faults import InvalidFiles
from tidings.cli.templates.files.folder import Folder
from tidings.cli.templates.files.locations import locate_path
from tidings.contracts.codes import WhenAmbiguous
from tidings.contracts.templates import TemplateContent

# Files have Unix line ends, so other ones are kept out of what has to come back unchanged.
CHARACTERS = st.characters(exclude_categories=["Cs"], exclude_characters="\r")
TEXT = st.text(CHARACTERS, max_size=40)
LINE = st.text(st.characters(exclude_categories=["Cs"]), max_size=20)
FILLED = st.text(st.characters(exclude_categories=["Cs"]), min_size=1, max_size=20)
JSON = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**53), 2**53)
    | st.floats(allow_nan=False, allow_infinity=False)
    | LINE,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(LINE, inner, max_size=3),
    max_leaves=8,
)


def _mapping(**fields: st.SearchStrategy[object]) -> st.SearchStrategy[dict[str, object]]:
    return st.fixed_dictionaries(fields)


EMAIL = st.one_of(
    _mapping(subject=FILLED, preheader=st.none() | LINE, mjml=TEXT, text=st.none() | TEXT),
    _mapping(subject=FILLED, preheader=st.none() | LINE, html=TEXT, text=st.none() | TEXT),
    _mapping(subject=FILLED, preheader=st.none() | LINE, text=TEXT),
)
ACTION = _mapping(id=st.sampled_from(["a", "open-it"]), title=FILLED, link=st.none() | LINE)
PUSH = _mapping(
    title=FILLED,
    body=LINE,
    image=st.none() | LINE,
    link=st.none() | LINE,
    actions=st.lists(ACTION, max_size=3),
    data=st.dictionaries(LINE, LINE, max_size=3),
)
CHAT = _mapping(title=FILLED, fields=st.lists(_mapping(name=FILLED, value=LINE), min_size=1, max_size=2))
LOCAL = _mapping(email=EMAIL) | _mapping(push=PUSH) | _mapping(chat=CHAT) | _mapping(email=EMAIL, push=PUSH)
CONTENT = _mapping(
    default_locale=st.sampled_from(["en", "no", "pt-BR"]),
    category=st.sampled_from(["transactional", "off", "0"]),
    when_ambiguous=st.sampled_from(WhenAmbiguous),
    schema=st.none() | st.dictionaries(LINE, JSON, max_size=3),
    sample=st.dictionaries(LINE, JSON, max_size=3),
    content=st.dictionaries(st.sampled_from(["en", "no", "pt-BR", "zh-Hant-TW"]), LOCAL, min_size=1),
).map(lambda data: msgspec.convert(data, TemplateContent))


@given(CONTENT)
def test_templates_survive_a_round_trip_through_files(content: TemplateContent) -> None:
    """Any template comes back from its files as it was, and its files from the template byte for byte."""
    files = files_of(content)
    again = content_of({name: text.encode().decode() for name, text in files.items()})
    assert again == content
    assert files_of(again) == files


def test_other_line_ends_become_unix_ones(tmp_path: Path) -> None:
    """Other line ends do not change the content of a file."""
    (tmp_path / "hello").mkdir()
    (tmp_path / "hello" / "template.yaml").write_bytes(b"category: general\r\n")
    (tmp_path / "hello" / "email.en.txt").write_bytes(b"---\r\nsubject: Hello\r\n---\r\nOne\r\nTwo\rThree")
    contents = Folder(tmp_path).read()
    assert contents.faults == []
    email = contents.templates["hello"].content["en"].email
    assert email is not None
    assert (email.subject, email.text) == ("Hello", "One\nTwo\nThree")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_byte_order_mark_is_ignored(tmp_path: Path, encoding: str) -> None:
    """Notepad and PowerShell begin files with one, and Windows puts files of its own beside them."""
    texts = {
        "hello/template.yaml": "category: general\n",
        "hello/email.en.html": "--- \nsubject: Grüße\n---\t\n<p>{% include 'foot' %}",
        "hello/email.en.txt": "Grüße",
        "partials/foot.html": "<p>Köln</p>",
    }
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(text.encode(encoding))
    for name in ("hello/Thumbs.db", "partials/desktop.ini", "partials/foot.html~"):
        (tmp_path / name).write_bytes(b"\xff")
    contents = Folder(tmp_path).read()
    assert (contents.faults, contents.partials) == ([], {"foot": "<p>Köln</p>"})
    email = contents.templates["hello"].content["en"].email
    assert email is not None
    assert (email.subject, email.html, email.text) == ("Grüße", "<p>{% include 'foot' %}", "Grüße")


@pytest.mark.parametrize(
    ("word", "meant"),
    [("True", True), ("TRUE", True), ("yes", True), ("False", False), ("no", False), ("maybe", "maybe")],
)
def test_flags_of_a_schema_take_other_spellings(word: str, meant: object) -> None:
    """`writeOnly: True` is a boolean at any depth. Where a text fits, the same word stays text."""
    about = """
category: security
schema:
  additionalProperties: WORD
  properties:
    default: {allOf: [{writeOnly: WORD}]}
    answer: {title: WORD, enum: [WORD, {writeOnly: WORD}]}
sample: {writeOnly: WORD}
""".replace("WORD", word)
    content = content_of({"template.yaml": about, "push.en.yaml": f"title: {word}"})
    assert content.schema == {
        "additionalProperties": meant,
        "properties": {
            "default": {"allOf": [{"writeOnly": meant}]},
            "answer": {"title": word, "enum": [word, {"writeOnly": word}]},
        },
    }
    assert (content.sample, content.content["en"].push.title) == ({"writeOnly": word}, word)


ABOUT = "category: general\n"
FAULTY: list[tuple[Mapping[str, str], str]] = [
    ({}, "template.yaml: is missing"),
    ({"template.yaml": ABOUT}, "template.yaml: has no content"),
    (
        {"template.yaml": "category: a\ncolour: red\n"},
        "template.yaml:2: Object contains unknown field `colour`",
    ),
    ({"template.yaml": "sample:\n  a: 1\n  a: 2\n"}, "template.yaml:3: `a` occurs twice"),
    (
        {"template.yaml": "category: News letter\n"},
        "template.yaml:1: category: Expected `str` of at most 100",
    ),
    ({"template.yaml": "category: [a\n"}, "template.yaml:2: "),
    ({"template.yaml": ABOUT, "email.en.mjml": "<mjml>"}, "email.en.mjml:1: must begin with front matter"),
    ({"template.yaml": ABOUT, "email.en.html": "---\n---\n<p>"}, "missing required field `subject`"),
    ({"template.yaml": ABOUT, "email.en.html": "---\nsubject: a\ncc: b\n---\n"}, "can only contain"),
    ({"template.yaml": ABOUT, "email.en.html": "---\nsubject: {{ a }}\n---\n"}, "email.en.html:2: a key"),
    ({"template.yaml": ABOUT, "email.en.html": "---\nsubject: No #{{ a }}\n---\n"}, "would be lost"),
    ({"template.yaml": ABOUT, "email.en.html": "", "email.en.mjml": ""}, "Keep only one of them"),
    ({"template.yaml": ABOUT, "push.en.yaml": "body: a\n"}, "push.en.yaml:1: Object missing"),
    ({"template.yaml": ABOUT, "push.en.yaml": "title: a\nbody: 5\n"}, "push.en.yaml:2: body: Expected `str`"),
    ({"template.yaml": "category:\u00a0a\n\nsample: {}\n"}, "template.yaml:1: it has a no-break space"),
    ({"template.yaml": "category: a\nsample:\u00a0{}\n"}, "template.yaml:2: it has a no-break space"),
    ({"email.en.txt": "---\nsubject:\u00a0a\n---\n"}, "email.en.txt:2: it has a no-break space"),
    (
        {"email.en.txt": "---\nsubject:\u00a0a\npreheader: b\n---\n"},
        "email.en.txt:2: it has a no-break space",
    ),
    ({"template.yaml": ABOUT, "push.e_n.yaml": "title: a\n"}, "push.e_n.yaml: `e_n` is not a locale"),
]


@pytest.mark.parametrize(("files", "words"), FAULTY)
def test_file_errors_name_the_line(files: Mapping[str, str], words: str) -> None:
    """The error for an invalid file names the line and what to do."""
    with pytest.raises(InvalidFiles) as faulty:
        content_of(files)
    assert words in str(faulty.value)


def test_badge_as_a_number() -> None:
    """A badge needs no quotes."""
    content = content_of({"template.yaml": ABOUT, "push.en.yaml": "title: a\nbadge: 1\n"})
    assert content.content["en"].push.badge == "1"


def test_invalid_files_are_named(tmp_path: Path) -> None:
    """A misspelt name, a duplicate partial and bytes that are not text are errors of their files."""
    (tmp_path / "hello").mkdir()
    (tmp_path / "partials").mkdir()
    (tmp_path / "Hello World").mkdir()
    (tmp_path / ".git").mkdir()
    (tmp_path / "hello" / "email.en.mjlm").write_text("")
    (tmp_path / "hello" / "README.md").write_text("")
    (tmp_path / "hello" / "template.yaml").write_bytes(b"\xff")
    (tmp_path / "partials" / "foot.html").write_text("")
    (tmp_path / "partials" / "foot.mjml").write_text("")
    (tmp_path / "partials" / "foot.txt").write_text("")
    faults = {fault.path: fault.message for fault in Folder(tmp_path).read().faults}
    assert set(faults) == {
        *("hello/email.en.mjlm", "hello/template.yaml", "partials/foot.mjml", "partials/foot.txt"),
        *("Hello World", "Hello World/template.yaml"),
    }


PLACED = {
    "template.yaml": "category: general\nschema:\n  type: object\n",
    "email.en.html": "---\nsubject: a\npreheader: b\n---\n<p>\n",
    "email.en.txt": "text\n",
    "push.en.yaml": "title: a\nactions:\n- id: a\n  title: b\ndata:\n  k: v\n",
}


@pytest.mark.parametrize(
    ("path", "line", "place"),
    [
        ("$.content.en.email.html", 1, ("email.en.html", 5)),
        ("$.content.en.email.preheader", 1, ("email.en.html", 3)),
        ("$.content.en.email.text", 1, ("email.en.txt", 1)),
        ("$.content.en.push.actions[0].title", None, ("push.en.yaml", 4)),
        ("$.content.en.push.data.k", None, ("push.en.yaml", 6)),
        ("$.schema.type", None, ("template.yaml", 3)),
        ("$.content.de", None, ("template.yaml", None)),
    ],
)
def test_server_errors_are_mapped_to_files(
    path: str, line: int | None, place: tuple[str, int | None]
) -> None:
    """Faults that a server finds in a template are shown at their place in the files."""
    assert locate_path(PLACED, path, line) == place
