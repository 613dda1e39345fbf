"""Markdown files in a folder of templates."""

import pytest

from support.commands import run_command
from tidings.cli.templates.files.content import content_of, files_of
from tidings.cli.templates.files.folder import Folder

HEAD = "---\nsubject: Tea\n---\n"


@pytest.fixture
def folder(tmp_path):
    folder = Folder(tmp_path)
    folder.write("tea/template.yaml", "category: general\nsample: {order: tea}")
    return folder


def test_markdown_files_are_written_and_read():
    """The file with the front matter is `email.<locale>.md`, and a plain text can stand beside it."""
    files = {"email.en.md": f"{HEAD}# Tea\n\n---\n", "email.en.txt": "Tea"}
    content = content_of(files | {"template.yaml": "category: general"})
    assert content.content["en"].email.markdown == "# Tea\n\n---\n"
    assert files.items() <= files_of(content).items()


def test_other_markdown_files_are_left_alone(folder):
    """A README is not an email, and neither is Markdown beside the HTML that was made from it."""
    for name in ("README.md", "email.my notes.md", "email.en.md", "email.en.html"):
        folder.write(f"tea/{name}", f"{HEAD}Tea")
    assert folder.read(()).faults == []
    assert folder.texts("tea").keys() == {"template.yaml", "email.en.html"}


@pytest.mark.parametrize("mistake", ["{{ order|nope }}", "{% for one in order %}{{ one.a.b }}{% endfor %}"])
async def test_lint_names_the_line(folder, mistake):
    """Errors from compiling and from rendering point to the line in the file."""
    folder.write("tea/email.en.md", f"{HEAD}# Tea\n\n- {mistake}\n")
    code, shown = await run_command("templates", "lint", "--folder", str(folder.root))
    assert code == 1
    assert "email.en.md:6" in shown
    assert "1 error" in shown
