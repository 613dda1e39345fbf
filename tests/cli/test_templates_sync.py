"""A folder and a server are brought together, through the template service's own API.

Between them is a proxy that compresses what is read, and so makes its entity tags weak.
"""

import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from itertools import count
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from litestar.types import ASGIApp, Message, Receive, Scope, Send

from support.patience import patient
from support.ports import free_port
from support.servers import PATIENCE, SERVICE_SECRET
from support.serving import serving
from tidings.cli.templates.files.content import files_of
from tidings.cli.templates.files.folder import Folder
from tidings.cli.templates.printer import Printer
from tidings.cli.templates.sync.changes import Kind
from tidings.cli.templates.sync.pull import TemplatePull
from tidings.cli.templates.sync.push import Pushed, TemplatePush
from tidings.cli.templates.sync.server import SyncState, read_server
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import ServiceHttp, open_session
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.push import PushContent
from tidings.contracts.templates import NewTemplate, TemplateContent
from tidings.templates.app import open_app
from tidings.templates.settings import TemplatesSettings

pytestmark = pytest.mark.expensive

# These characters have no special meaning in a template.
WORDS = st.text(st.characters(exclude_categories=["Cs", "Cc"], exclude_characters="{}<>&"), max_size=30)
SENTENCE = WORDS.map(lambda words: f"Hello {words}")
SERVER = "http://a.server"

_numbers = count()


@pytest.fixture(scope="module")
async def http(
    service_database: Callable[[str], Awaitable[str]], valkey_url: str, service_token: Callable[..., str]
) -> AsyncIterator[ServiceHttp]:
    """Calls to the template service."""
    wanted = patient(
        TemplatesSettings,
        port=0,
        service_secret=SERVICE_SECRET,
        database_url=await service_database("templates"),
        cache_url=valkey_url,
    )
    async with (
        open_app(wanted, background=False) as app,
        serving(_compressing(app), free_port()) as url,
        open_session() as session,
    ):
        yield ServiceHttp(session, url, lambda: service_token("templates"), seconds=PATIENCE)


def _compressing(app: ASGIApp) -> ASGIApp:
    """The entity tags of a proxy that compresses the responses to GET (RFC 9110, section 8.8.3.3)."""

    async def proxy(scope: Scope, receive: Receive, send: Send) -> None:
        async def send_weak(message: Message) -> None:
            if message["type"] == "http.response.start" and scope["method"] == "GET":
                headers = message["headers"]
                message["headers"] = [
                    (name, b"W/" + value if name.lower() == b"etag" else value) for name, value in headers
                ]
            await send(message)

        await app(scope, receive, send_weak)

    return proxy


@pytest.fixture(scope="module")
def authoring(http: ServiceHttp) -> AuthoringClient:
    return AuthoringClient(http, prefix="")


@pytest.fixture
def template_id() -> str:
    """An id that no test used before."""
    return f"synced-{next(_numbers)}"


def _email(subject: str = "Hello", **fields: str) -> TemplateContent:
    email = EmailContent(subject=subject, **{"text": "Text", **fields})
    return TemplateContent(content={"en": LocalContent(email=email)}, category="general")


def _write(folder: Path, template_id: str, content: TemplateContent) -> None:
    for name, text in files_of(content).items():
        Folder(folder).write(f"{template_id}/{name}", text)


async def _pushing(
    authoring: AuthoringClient, folder: Path, *ids: str, force: bool = False, note: str | None = None
) -> TemplatePush:
    contents = Folder(folder).read(ids)
    server = await read_server(authoring, contents.files, lambda: None)
    return TemplatePush(
        authoring=authoring,
        contents=contents,
        server=server,
        synced=SyncState(folder, SERVER),
        printer=Printer(),
        force=force,
        note=note,
    )


async def _push(authoring: AuthoringClient, folder: Path, *ids: str, force: bool = False) -> Pushed:
    push = await _pushing(authoring, folder, *ids, force=force)
    return await push.run(push.plan())


async def _pull(authoring: AuthoringClient, folder: Path, *ids: str) -> list[str]:
    server = await read_server(authoring, ids, lambda: None)
    return list(TemplatePull(Folder(folder), SyncState(folder, SERVER)).run(server))


def _texts(folder: Path) -> dict[str, bytes]:
    found = (path for path in folder.rglob("*") if path.is_file() and not path.name.startswith("."))
    return {str(path.relative_to(folder)): path.read_bytes() for path in found}


CONTENT = st.builds(
    lambda subject, preheader, text, title, sample: TemplateContent(
        category="general",
        content={
            "en": LocalContent(
                email=EmailContent(subject=subject, preheader=preheader, text=text, html=f"<p>{text}</p>\n"),
                push=PushContent(title=title, data={"a": text}),
            )
        },
        sample=sample,
    ),
    SENTENCE,
    st.none() | SENTENCE,
    SENTENCE,
    SENTENCE,
    st.dictionaries(WORDS, WORDS, max_size=2),
)


@settings(max_examples=15, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(content=CONTENT)
async def test_round_trip(authoring: AuthoringClient, content: TemplateContent) -> None:
    """Pushed files come back byte for byte, and pushing pulled files changes nothing."""
    template_id = f"round-{next(_numbers)}"
    with tempfile.TemporaryDirectory() as first, tempfile.TemporaryDirectory() as second:
        _write(Path(first), template_id, content)
        pushed = await _push(authoring, Path(first))
        assert (pushed.done, pushed.faults) == (1, [])
        await _pull(authoring, Path(second), template_id)
        assert _texts(Path(second)) == _texts(Path(first))
        assert (await _pushing(authoring, Path(second), template_id)).plan() == []


async def test_dry_run_and_push_warn_about_less_protection(authoring, tmp_path, template_id, capsys):
    """Files that replace a template in `security` get the same warning before and after the push."""
    await authoring.publish(template_id, TemplateContent(content=_email().content, category="security"))
    _write(tmp_path, template_id, _email("Another text"))
    push = await _pushing(authoring, tmp_path, template_id)
    (change,) = push.plan()

    (warning,) = push.losses(change)
    await push.run([change])

    assert "the category changes from `security` to `general`" in str(warning)
    assert str(warning) in capsys.readouterr().err


async def test_channels_in_files(authoring: AuthoringClient, template_id: str, tmp_path: Path) -> None:
    """`channels` and `fallback` are pushed and pulled, and a push without them removes them."""
    local = LocalContent(email=EmailContent(subject="Hi", text="Hi"), push=PushContent(title="Hi"))
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    _write(ours, template_id, TemplateContent(content={"en": local}, category="general"))
    about = ours / template_id / "template.yaml"
    about.write_text("category: general\nchannels: [push]\nfallback: {channel: email, after_seconds: 60}\n")
    await _push(authoring, ours)
    await _pull(authoring, theirs, template_id)

    pulled = Folder(theirs).read().templates[template_id]
    assert (pulled.channels, pulled.fallback.after_seconds) == (["push"], 60)
    assert (await _pushing(authoring, ours)).plan() == []

    about.write_text("category: general\n")
    assert (await _push(authoring, ours)).done == 1
    assert (await _pushing(authoring, ours)).plan() == []


async def test_push_removes_what_the_files_lack(authoring, template_id, tmp_path) -> None:
    """The files are the whole template, so a push keeps no schema or sample from the server."""
    fields = {"schema": {"type": "object"}, "sample": {"name": "Ada"}, "when_ambiguous": "give_up"}
    await authoring.create(
        NewTemplate(id=template_id, category="general", content=_email().content, **fields)
    )
    _write(tmp_path, template_id, _email())

    assert (await _push(authoring, tmp_path)).done == 1

    live = (await authoring.template(template_id)).value
    assert (live.schema, live.sample, live.when_ambiguous) == (None, {}, "retry")


async def test_expiry_in_files(authoring: AuthoringClient, template_id: str, tmp_path: Path) -> None:
    """`expires_after` is pushed and pulled, and a push without it removes it."""
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    _write(ours, template_id, _email())
    about = ours / template_id / "template.yaml"
    about.write_text("category: general\nexpires_after: {minutes: 10}\n")
    await _push(authoring, ours)
    await _pull(authoring, theirs, template_id)

    assert Folder(theirs).read().templates[template_id].expires_after.minutes == 10
    assert (await _pushing(authoring, ours)).plan() == []

    about.write_text("category: general\n")
    assert (await _push(authoring, ours)).done == 1
    assert (await _pushing(authoring, ours)).plan() == []


async def test_push_stores_its_note(authoring: AuthoringClient, template_id: str, tmp_path: Path) -> None:
    """The note appears in the history of each published template, also for the first version."""
    for subject in ("First", "Second"):
        _write(tmp_path, template_id, _email(subject))
        push = await _pushing(authoring, tmp_path, note=subject)
        await push.run(push.plan())
    assert [one.note async for one in authoring.versions(template_id)] == ["Second", "First"]


async def test_pull_keeps_equivalent_files(
    authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """A file with comments and a layout of its own stays as it is when the server says the same."""
    _write(tmp_path, template_id, _email())
    about = tmp_path / template_id / "template.yaml"
    about.write_text("# ours\ncategory:   transactional\n")
    await _push(authoring, tmp_path)
    before = _texts(tmp_path)
    assert await _pull(authoring, tmp_path, template_id) == []
    assert _texts(tmp_path) == before


async def test_pull_removes_obsolete_files(
    authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """A language that was dropped on the server is dropped here."""
    await authoring.create(NewTemplate(id=template_id, category="general", content=_email().content))
    _write(tmp_path, template_id, _email())
    Folder(tmp_path).write(f"{template_id}/push.de.yaml", "title: Hallo\n")
    assert await _pull(authoring, tmp_path, template_id) == [f"removed  {template_id}/push.de.yaml"]


async def test_lost_update_is_refused(authoring: AuthoringClient, template_id: str, tmp_path: Path) -> None:
    """A version that was published since the last sync is only overwritten with `--force`."""
    _write(tmp_path, template_id, _email("Ours 1"))
    await _push(authoring, tmp_path)
    await authoring.publish(template_id, _email("Theirs"))
    _write(tmp_path, template_id, _email("Ours 2"))
    (fault,) = (await _push(authoring, tmp_path)).faults
    assert "tidings templates pull" in fault.message
    stored = await authoring.template(template_id)
    assert stored is not None
    assert stored.value.version == 2
    assert (await _push(authoring, tmp_path, force=True)).faults == []
    stored = await authoring.template(template_id)
    assert stored is not None
    assert stored.value.version == 3


async def test_change_during_a_push_is_refused(
    authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """A folder that knows nothing of the server overwrites nothing that came after it looked."""
    await authoring.create(NewTemplate(id=template_id, category="general", content=_email().content))
    _write(tmp_path, template_id, _email("Ours"))
    push = await _pushing(authoring, tmp_path)
    plan = push.plan()
    await authoring.publish(template_id, _email("Theirs"))
    (fault,) = (await push.run(plan)).faults
    assert "tidings templates pull" in fault.message


async def test_partial_republishes_its_templates(
    authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """A changed partial reaches the templates that use it, and pushing again changes nothing."""
    name = f"{template_id}-foot"
    _write(tmp_path, template_id, _email(html=f'<p>Hello</p>{{% include "{name}" %}}'))
    Folder(tmp_path).write(f"partials/{name}.html", "<p>One</p>")
    assert (await _push(authoring, tmp_path)).faults == []
    Folder(tmp_path).write(f"partials/{name}.html", "<p>Two</p>")
    push = await _pushing(authoring, tmp_path)
    plan = push.plan()
    assert [change.kind for change in plan] == [Kind.CHANGED, Kind.OUTDATED]
    assert (await push.run(plan)).faults == []
    compiled = await authoring.compiled(template_id)
    assert compiled is not None
    assert compiled.partials[name] == "<p>Two</p>"
    assert (await _pushing(authoring, tmp_path)).plan() == []


@pytest.mark.parametrize(
    ("name", "text", "line"),
    [
        ("email.en.txt", "---\nsubject: Hi\n---\nOne\n{% if %}", 5),
        ("email.en.txt", "---\nsubject: Hi\n---\n{{ total|currency('euro') }}", None),
        ("push.en.yaml", "body: No title\n", 1),
    ],
)
async def test_faulty_template_stops_the_push(authoring, template_id, tmp_path, *, name, text, line):
    """A file that cannot be read, does not compile or fails with its sample is named, and nothing changes."""
    for one in ("a", "b"):
        _write(tmp_path, f"{template_id}-{one}", _email())
    folder = Folder(tmp_path)
    folder.write(f"partials/{template_id}.html", "Tea")
    folder.write(f"{template_id}-b/template.yaml", "category: general\nsample: {total: 29}\n")
    folder.write(f"{template_id}-b/{name}", text)

    pushed = await _push(authoring, tmp_path)

    assert [(fault.path, fault.line) for fault in pushed.faults] == [(f"{template_id}-b/{name}", line)]
    assert await authoring.template(f"{template_id}-a") is None
    assert await authoring.partial(template_id) is None


async def test_push_checks_with_the_partials_of_both_sides(authoring, template_id, tmp_path):
    """A partial may exist only on the server. A changed one must fit the sample of an unchanged template."""
    await authoring.put_partial(template_id, "{{ order.total }}")
    _write(tmp_path, template_id, _email(html=f'{{% include "{template_id}" %}}'))
    folder = Folder(tmp_path)
    folder.write(f"{template_id}/template.yaml", "category: general\nsample: {order: {total: 29}}\n")
    assert (await _push(authoring, tmp_path)).done == 1

    folder.write(f"partials/{template_id}.html", "{{ order.totl }}")
    pushed = await _push(authoring, tmp_path)

    assert pushed.done == 0
    assert "order.totl" in pushed.faults[0].message


async def test_draft_without_a_version_is_published_over(
    http: ServiceHttp, authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """A template that is only a draft on the server is published from the folder."""
    draft = NewTemplate(id=template_id, category="general", content=_email("Draft").content)
    await http.call("POST", "/templates", params={"draft": "true"}, body=draft)
    _write(tmp_path, template_id, _email("Ready"))
    assert (await _push(authoring, tmp_path)).faults == []
    stored = await authoring.template(template_id)
    assert stored is not None
    assert (stored.value.version, stored.value.state) == (1, "published")


async def test_markdown_is_synchronised(authoring: AuthoringClient, template_id: str, tmp_path: Path) -> None:
    """Markdown is pushed and pulled unchanged, is published again with a changed partial, and is compared."""
    mine, theirs = tmp_path / "mine", tmp_path / "theirs"
    markdown = f'# Hi {{{{ person.city or "you" }}}}  \n\n---\n\n{{% include "{template_id}" %}}\n'
    content = _email(markdown=markdown)
    _write(mine, template_id, content)
    for partial in ("One", "One", "{{ person.plan or 'Two' }}", "{{ person.plan or 'Two' }}"):
        Folder(mine).write(f"partials/{template_id}.html", partial)
        assert (await _push(authoring, mine)).faults == []
    newest = await authoring.compiled(template_id)
    assert (newest.version, "'Two'" in newest.forms["en"].email.html) == (2, True)

    await _pull(authoring, theirs, template_id)
    assert Folder(theirs).texts(template_id) == files_of(content)

    _write(mine, template_id, _email(markdown=f"{markdown}More"))
    await _push(authoring, mine)
    difference = await authoring.compare(template_id, older=2, newer=3)
    assert [one.field for one in difference.fields] == ["content.en.email.markdown"]


async def test_unchanged_macros_are_not_pushed_again(
    authoring: AuthoringClient, template_id: str, tmp_path: Path
) -> None:
    """A version stores an imported partial in the engine's form, which does not count as a change."""
    _write(tmp_path, template_id, _email(html=f'{{% from "{template_id}" import hi %}}{{{{ hi() }}}}'))
    macro = "{% macro hi() %}Hi {{ person.first_name or 'there' }}{% endmacro %}"
    Folder(tmp_path).write(f"partials/{template_id}.html", macro)
    assert [(await _push(authoring, tmp_path)).done for _ in range(2)] == [2, 0]
