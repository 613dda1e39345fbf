"""`tidings templates …` as a person types it."""

import json
import shutil
from pathlib import Path

import pytest

from support.commands import run_command
from support.stack import Stack

pytestmark = pytest.mark.journey

SAMPLE = "sample: {name: Ada}\n"
GENERAL = "category: general\n"
ABOUT = SAMPLE + GENERAL
HELLO = "---\nsubject: 'Hello {{ name }}'\n---\n<p>Hello {{ name }}</p>\n"


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A folder with a template of its own."""
    folder = tmp_path / "templates"
    _write(folder, "hello/template.yaml", ABOUT)
    _write(folder, "hello/email.en.html", HELLO)
    return folder


def _write(folder: Path, path: str, text: str) -> None:
    target = folder / path
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_text(text)


async def _run(*arguments: str) -> tuple[int, str]:
    return await run_command("templates", *arguments)


async def test_push_dry_run_and_diff(stack: Stack, folder: Path) -> None:
    """A dry run and `diff` show the change and make none; a push makes it, and the next one nothing."""
    where = ("--folder", str(folder), "--home", str(stack.home))
    code, shown = await _run("push", *where, "--dry-run")
    assert code == 0
    assert "+<p>Hello {{ name }}</p>" in shown
    code, shown = await _run("diff", *where)
    assert code == 1
    assert "hello is new" in shown
    code, shown = await _run("push", *where)
    assert code == 0
    assert "hello: published as version 1" in shown
    assert await _run("push", *where) == (0, "0 changed, 0 errors\n")
    _write(folder, "hello/email.en.html", HELLO.replace("<p>Hello", "<p>Hi"))
    _, shown = await _run("diff", *where)
    assert "-<p>Hello {{ name }}</p>\n+<p>Hi {{ name }}</p>" in shown


async def test_template_errors_name_the_file(stack: Stack, folder: Path) -> None:
    """Errors are printed with the file and line to correct, also in partials, and the exit code is 1."""
    _write(folder, "broken/template.yaml", GENERAL)
    _write(folder, "broken/email.en.txt", "---\nsubject: Hello\n---\nOne\n{% endif %}\n")
    _write(folder, "partials/foot.html", "<p>\n{{ }}\n")
    _write(folder, "partials/note.html", "\n\n{{ name|uper }}\n")
    _write(folder, "noted/template.yaml", GENERAL)
    _write(folder, "noted/email.en.txt", "---\nsubject: Hello\n---\n{% include 'note' %}\n")
    for arguments in (("lint",), ("push", "--home", str(stack.home))):
        code, shown = await _run(*arguments, "--folder", str(folder))
        assert code == 1
        assert "broken/email.en.txt:5: " in shown
        assert "partials/foot.html:2: " in shown
        assert f"{folder}/partials/note.html:3: filter uper is unknown" in shown


async def test_mjml_errors_name_the_line(folder: Path) -> None:
    """An error in MJML is found in the template or the layout, on the line where it was written."""
    _write(
        folder,
        "partials/page.mjml",
        "<mjml><mj-body>\n\n\n{% block all %}{% endblock %}\n</mj-body></mjml>\n",
    )
    _write(folder, "hello/template.yaml", GENERAL)
    mjml = "---\nsubject: Hello\n---\n{% extends 'page' %}\n{% block all %}\n<mj-foo/>\n{% endblock %}\n"
    _write(folder, "hello/email.en.mjml", mjml)
    (folder / "hello" / "email.en.html").unlink()
    unknown = "is not a supported element"
    code, shown = await _run("lint", "--folder", str(folder))
    assert (code, f"{folder}/hello/email.en.mjml:6: mj-foo {unknown}" in shown) == (1, True), shown
    _write(
        folder,
        "partials/page.mjml",
        "<mjml><mj-body>\n{% block all %}{% endblock %}\n\n<mj-bar/></mj-body></mjml>\n",
    )
    _write(folder, "hello/email.en.mjml", mjml.replace("<mj-foo/>", ""))
    code, shown = await _run("lint", "--folder", str(folder))
    assert (code, f"{folder}/partials/page.mjml:4: mj-bar {unknown}" in shown) == (1, True), shown


async def test_lint_warns(folder: Path) -> None:
    """Probable mistakes are printed as warnings, and are not faults."""
    _write(folder, "hello/template.yaml", f"{SAMPLE}category: marketing\n")
    _write(folder, "hello/push.de.yaml", "title: Hallo\n")
    _write(folder, "hello/push.en.yaml", "title: Hello\n")
    _write(folder, "due/template.yaml", GENERAL)  # without a sample
    _write(folder, "due/push.en.yaml", "title: Due\nbody: '{{ due|date(\"dddd\") }}'\n")
    _write(folder, "hi/template.yaml", GENERAL)
    _write(folder, "hi/push.en.yaml", "title: Hi\nbody: 'Hi {{ person.name }}'\n")
    code, shown = await _run("lint", "--folder", str(folder))
    assert code == 0
    assert "due/push.en.yaml:2: the body (en) has the date pattern dddd: dddd is not a weekday" in shown
    assert "hi/push.en.yaml:2: the body (en) fails for users without `person.name`" in shown
    assert "missing_unsubscribe_link" in shown
    assert "hello/template.yaml: the email is missing in de" in shown


async def test_lint_expects_no_unsubscribe_link_in_own_category(folder: Path) -> None:
    """Without a server, `lint` cannot know whether recipients can turn a category of your own off."""
    _write(folder, "hello/template.yaml", f"{SAMPLE}category: invoices\n")
    code, shown = await _run("lint", "hello", "--folder", str(folder))
    assert code == 0
    assert "missing_unsubscribe_link" not in shown


@pytest.mark.parametrize("category", ["security", "transactional"])
async def test_lint_warns_about_secrets(folder: Path, category: str) -> None:
    """A reset link without an expiry gets a warning. A receipt with a secret link must not expire."""
    schema = "schema: {properties: {link: {writeOnly: true}}}\n"
    _write(folder, "reset/template.yaml", f"category: {category}\n{schema}")
    _write(folder, "reset/email.en.txt", "---\nsubject: Reset\n---\n{{ link }}\n")
    code, shown = await _run("lint", "reset", "--folder", str(folder))
    assert code == 0
    assert ("(missing_expiry)" in shown) == (category == "security")


@pytest.mark.parametrize("command", [["lint"], ["render", "--file"]])
async def test_template_without_a_category(folder: Path, command: list[str]) -> None:
    """The error names the file, and lists the usual categories."""
    _write(folder, "hello/template.yaml", SAMPLE)
    code, shown = await _run(*command, "hello", "--folder", str(folder))
    assert code == 1
    assert "hello/template.yaml: has no category" in shown
    assert "`transactional`" in shown


async def test_lint_names_times_without_a_zone(folder: Path) -> None:
    """The errors name the line in the email and in the partial."""
    _write(folder, "partials/clock.html", "<p>\n{{ at|time }}</p>")
    _write(folder, "hello/email.en.html", '---\nsubject: Hi\n---\n{% include "clock" %}\n{{ at|datetime }}')
    code, shown = await _run("lint", "hello", "--folder", str(folder))
    assert code == 1
    assert "hello/email.en.html:5: a time of day needs a time zone" in shown
    assert "partials/clock.html:2: a time of day needs a time zone" in shown


async def test_lint_warns_about_the_manner(folder: Path) -> None:
    """The warning names the line of a sound with a variable."""
    _write(folder, "taxi/template.yaml", GENERAL)
    _write(folder, "taxi/push.en.yaml", "title: Taxi\nmanner: {sound: '{{ tone }}'}\n")
    code, shown = await _run("lint", "taxi", "--folder", str(folder))
    assert code == 0
    assert "taxi/push.en.yaml:2: `manner.sound` (en) cannot contain variables" in shown


async def test_render_files(tmp_path: Path, folder: Path) -> None:
    """Files are rendered without a server, with the sample and with values given."""
    where = ("--file", "--folder", str(folder))
    code, shown = await _run("render", "hello", *where, "--show", "html")
    assert code == 0
    assert "<p>Hello Ada</p>" in shown
    code, shown = await _run("render", "hello", *where, "--var", "name=Bob", "--show", "subject")
    assert (code, shown.splitlines()[-1]) == (0, "Hello Bob")
    output = tmp_path / "output"
    await _run("render", "hello", *where, "--output", str(output))
    assert sorted(path.name for path in output.iterdir()) == ["hello.en.html", "hello.en.txt"]


async def test_render_published_template(stack: Stack) -> None:
    """A published template is rendered in the language asked for."""
    arguments = ("render", "welcome", "--locale", "pt-BR", "--var", "name=Bia", "--home", str(stack.home))
    code, shown = await _run(*arguments, "--show", "push")
    assert code == 0
    assert json.loads(shown)["title"] == "Boas-vindas, Bia"
    code, shown = await _run(*arguments, "--version", "99")
    assert code == 1
    assert "unknown_version" in shown


async def test_missing_folders_templates_and_servers_are_reported(
    stack: Stack, tmp_path: Path, folder: Path
) -> None:
    """A folder, a template or a server that is not there is named."""
    code, shown = await _run("push", "--folder", str(tmp_path / "none"), "--home", str(stack.home))
    assert (code, "There is no folder" in shown) == (1, True)
    code, shown = await _run("push", "nobody", "--folder", str(folder), "--home", str(stack.home))
    assert (code, "There is no template nobody" in shown) == (1, True)
    code, shown = await _run("pull", "nobody", "--folder", str(folder), "--home", str(stack.home))
    assert (code, "published no template nobody" in shown) == (1, True)
    shutil.rmtree(folder)
    code, shown = await _run("render", "welcome", "--draft", "--file")
    assert (code, "Use only one of" in shown) == (2, True)
