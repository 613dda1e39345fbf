"""A push from a fresh checkout goes by the hashes that the server keeps of the last push."""

from collections.abc import Awaitable, Callable
from hashlib import sha256
from pathlib import Path
from uuid import UUID

import pytest
from msgspec import json
from msgspec.structs import replace

from cli import test_templates_sync
from cli.test_templates_sync import _email, _numbers, _pull, _push, _write
from tidings.cli.templates.files.content import files_of
from tidings.cli.templates.files.folder import Folder
from tidings.cli.templates.sync.hashes import hash_of
from tidings.client.api.authoring import AuthoringClient
from tidings.contracts.codes import Channel, Reached
from tidings.contracts.notifications import Fallback
from tidings.contracts.templates import TemplateContent

pytestmark = pytest.mark.expensive

http = test_templates_sync.http
authoring = test_templates_sync.authoring
template_id = test_templates_sync.template_id


@pytest.fixture
def from_ci(
    authoring: AuthoringClient, template_id: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> Callable[..., Awaitable[str]]:
    """Pushes a template and its partial from a fresh checkout, without errors; returns the warnings."""

    async def push(subject: str, foot: str = "One", *, force: bool = False) -> str:
        folder = tmp_path / str(next(_numbers))
        _write(folder, template_id, _with_foot(template_id, subject))
        Folder(folder).write(f"partials/{template_id}.html", foot)
        capsys.readouterr()
        for _ in range(2):  # a job may be repeated in the same checkout
            assert (await _push(authoring, folder, force=force)).faults == []
        return capsys.readouterr().err

    return push


def _with_foot(template_id: str, subject: str) -> TemplateContent:
    return _email(subject, html=f'<p>Hello</p>{{% include "{template_id}" %}}')


async def _live(authoring: AuthoringClient, template_id: str) -> tuple[str, str]:
    """The subject of the newest version, and the partial that it was published with."""
    compiled = await authoring.compiled(template_id)
    return compiled.forms["en"].email.subject, compiled.partials[template_id]


async def test_unchanged_files_keep_an_edit(authoring: AuthoringClient, template_id: str, from_ci) -> None:
    """A fresh checkout keeps an edit on the server and says so, unless the push is forced."""
    assert await from_ci("Recipt") == ""
    await authoring.publish(template_id, _with_foot(template_id, "Receipt"))
    assert "the server has a newer edit" in await from_ci("Recipt")
    assert await _live(authoring, template_id) == ("Receipt", "One")
    await from_ci("Recipt", force=True)
    assert await _live(authoring, template_id) == ("Recipt", "One")


async def test_edit_from_a_working_copy_stays(
    authoring: AuthoringClient, template_id: str, from_ci, tmp_path: Path
) -> None:
    """A colleague's pull and push is an edit too. Once CI has pushed the same files, it can revert them."""
    await from_ci("Recipt")
    await _pull(authoring, tmp_path / "colleague", template_id)
    _write(tmp_path / "colleague", template_id, _with_foot(template_id, "Receipt"))
    assert (await _push(authoring, tmp_path / "colleague", template_id)).faults == []
    assert "the server has a newer edit" in await from_ci("Recipt")
    assert await _live(authoring, template_id) == ("Receipt", "One")
    assert [await from_ci("Receipt"), await from_ci("Recipt")] == ["", ""]
    assert await _live(authoring, template_id) == ("Recipt", "One")


async def test_edit_after_a_working_copy_stays(
    authoring: AuthoringClient, template_id: str, from_ci, tmp_path: Path
) -> None:
    """Files that a working copy has already pushed do not overwrite a later edit when CI pushes them."""
    await from_ci("First")
    await _pull(authoring, tmp_path / "developer", template_id)
    _write(tmp_path / "developer", template_id, _with_foot(template_id, "Recipt"))
    assert (await _push(authoring, tmp_path / "developer", template_id)).faults == []
    await authoring.publish(template_id, _with_foot(template_id, "Receipt"))
    assert "the server has a newer edit" in await from_ci("Recipt")
    assert await _live(authoring, template_id) == ("Receipt", "One")


async def test_changes_on_both_sides(authoring: AuthoringClient, template_id: str, from_ci) -> None:
    """Changed files are published, with a warning only if they overwrite an edit."""
    await from_ci("First")
    assert await from_ci("Second") == ""
    await authoring.publish(template_id, _with_foot(template_id, "Theirs"))
    warnings = await from_ci("Third")
    assert "overwrite the server's edit" in warnings
    assert "subject: Theirs" in warnings
    assert await _live(authoring, template_id) == ("Third", "One")


async def test_overwritten_edits_are_counted(
    authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """The result names each template whose edit was overwritten, for the command's last line."""
    for subject in ("First", "Second"):
        _write(tmp_path / subject, template_id, _email(subject))
    assert (await _push(authoring, tmp_path / "First")).overwritten == []
    await authoring.publish(template_id, _email("Theirs"))
    assert (await _push(authoring, tmp_path / "Second")).overwritten == [template_id]


async def test_archived_template(
    authoring: AuthoringClient, template_id: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """It is not called new, and the error says how to restore it."""
    await authoring.publish(template_id, _email())
    await authoring.archive(template_id)
    _write(tmp_path, template_id, _email())
    [fault] = (await _push(authoring, tmp_path)).faults
    assert "is archived, so it was not pushed. Restore it" in str(fault)
    assert "is new" not in capsys.readouterr().out


@pytest.mark.parametrize(("author", "is_warned"), [("Ada", True), (str(UUID(int=1)), False)])
async def test_first_push(
    authoring: AuthoringClient, template_id: str, from_ci, *, author: str, is_warned: bool
) -> None:
    """Without a hash the files win. The push warns if that replaces a colleague's version, not a key's."""
    await authoring.put_partial(template_id, "One")
    await authoring.publish(template_id, _with_foot(template_id, "Receipt"), published_by=author)
    assert (f"was last published by {author}" in await from_ci("Recipt")) is is_warned
    assert await _live(authoring, template_id) == ("Recipt", "One")


async def test_revert_in_git(authoring: AuthoringClient, template_id: str, from_ci) -> None:
    """Earlier files are published again, also after files that needed no new version."""
    await from_ci("First")
    await authoring.publish(template_id, _with_foot(template_id, "Pulled"))
    assert [await from_ci("Pulled"), await from_ci("First")] == ["", ""]
    assert await _live(authoring, template_id) == ("First", "One")


async def test_changed_partial_keeps_an_edit(authoring: AuthoringClient, template_id: str, from_ci) -> None:
    """The edited template gets the new partial, and keeps its text."""
    await from_ci("Recipt")
    await authoring.publish(template_id, _with_foot(template_id, "Receipt"))
    await from_ci("Recipt", "Two")
    assert await _live(authoring, template_id) == ("Receipt", "Two")


async def test_edited_partial_stays(authoring: AuthoringClient, template_id: str, from_ci) -> None:
    """A partial that was edited on the server stays, and its templates get no new version."""
    await from_ci("Hello")
    await authoring.put_partial(template_id, "Theirs")
    await authoring.publish(template_id, _with_foot(template_id, "Hello"))
    assert "the server has a newer edit" in await from_ci("Hello")
    assert (await authoring.partial(template_id)).value.source == "Theirs"
    assert (await authoring.template(template_id)).value.version == 2


async def test_push_keeps_a_draft(authoring: AuthoringClient, template_id: str, from_ci) -> None:
    """A colleague's draft stays, and a push that changes the template names it."""
    await from_ci("First")
    await authoring.save_draft(template_id, _email("Draft"))
    assert await from_ci("First") == ""
    assert "has a draft on the server" in await from_ci("Second")
    assert (await authoring.draft(template_id)).value.content["en"].email.subject == "Draft"


async def test_undoing_a_pulled_edit(authoring: AuthoringClient, template_id: str, tmp_path: Path) -> None:
    """A working copy that has pulled an edit can go back to the files of the last push."""
    _write(tmp_path, template_id, _email("Ours"))
    await _push(authoring, tmp_path)
    await authoring.publish(template_id, _email("Theirs"))
    await _pull(authoring, tmp_path, template_id)
    _write(tmp_path, template_id, _email("Ours"))
    assert (await _push(authoring, tmp_path, template_id)).done == 1


@pytest.mark.parametrize(("unless", "line"), [("displayed", ""), ("reached", "  unless: reached\n")])
def test_hash_of_a_fallback_never_changes(unless: str, line: str) -> None:
    """A fallback has the hash that servers already keep for it, whatever the default of `unless` is."""
    files = files_of(replace(_email(), fallback=Fallback(channel=Channel.SMS, unless=Reached(unless))))
    kept = files | {
        "template.yaml": f"default_locale: en\ncategory: general\nfallback:\n  channel: sms\n{line}"
    }

    assert f"unless: {unless}" in files["template.yaml"]
    assert hash_of(files) == sha256(json.encode(kept, order="sorted")).hexdigest()[:32]


def test_hash_of_files_never_changes() -> None:
    """Servers keep these hashes, so another one would let the next push overwrite all edits."""
    assert hash_of(files_of(_email()))[:16] == "9b18be13ed1566e7"
