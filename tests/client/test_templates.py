"""Reading templates: versions are cached, and the newest version stays up to date."""

import asyncio
from time import monotonic

import pytest

from client.remote import Remote, Reply, problem
from support.polling import eventually
from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.client.internal.templates import TemplatesClient
from tidings.contracts.templates import CompiledTemplate

DOWN = problem(503, "database_unavailable")
NOT_MODIFIED = Reply(b"", 304)


def template(version: int, *, archived: bool = False) -> Reply:
    return Reply(
        {
            "id": "welcome",
            "version": version,
            "archived": archived,
            "default_locale": "en",
            "category": "transactional",
            "forms": {"en": {"push": {"title": "Hello {{ name }}"}}},
            "variables": {"push": ["name"]},
        },
        headers={"ETag": f'"{version}"'},
    )


@pytest.fixture
def templates(http: ServiceHttp) -> TemplatesClient:
    return TemplatesClient(http)


def version_of(found: CompiledTemplate | None) -> int:
    assert found is not None
    return found.version


async def test_template_version_is_cached(templates: TemplatesClient, remote: Remote) -> None:
    """A version never changes, so it is cached, whichever request returned it."""
    remote.replies(template(3))
    assert [version_of(await templates.version("welcome", 3)) for _ in range(3)] == [3, 3, 3]
    remote.replies(template(4))
    await templates.newest("welcome")
    assert version_of(await templates.version("welcome", 4)) == 4
    assert [(asked.path, asked.query) for asked in remote.asked] == [
        ("/templates/welcome/compiled", {"version": "3"}),
        ("/templates/welcome/compiled", {}),
    ]


async def test_newest_template_is_cached_for_a_second(templates: TemplatesClient, remote: Remote) -> None:
    """A new version is used after a second at most, for one request a second."""
    remote.replies(template(1))
    started = monotonic()
    for _ in range(100):
        assert version_of(await templates.newest("welcome")) == 1
    assert len(remote.asked) <= 1 + (monotonic() - started)
    remote.replies(template(2))

    async def new_version_is_seen() -> bool:
        return version_of(await templates.newest("welcome")) == 2

    await eventually(new_version_is_seen)


async def test_newest_template_without_the_cache(templates: TemplatesClient, remote: Remote) -> None:
    """`fresh` always reads the newest version. If the service is down, this is an error."""
    remote.replies(template(1))
    await templates.newest("welcome")
    remote.replies(template(2))
    assert version_of(await templates.newest("welcome", fresh=True)) == 2
    remote.replies(DOWN)
    with pytest.raises(RemoteUnavailable):
        await templates.newest("welcome", fresh=True)
    assert version_of(await templates.newest("welcome")) == 2


async def test_unchanged_template_is_not_read_again(templates: TemplatesClient, remote: Remote) -> None:
    """Further requests contain the last `ETag`, and 304 means that there is no new version."""
    remote.replies(template(1), NOT_MODIFIED)
    first = await templates.newest("welcome")

    async def asked_again() -> bool:
        assert await templates.newest("welcome") is first
        return len(remote.asked) > 1

    await eventually(asked_again)
    tags = [asked.headers.get("if-none-match") for asked in remote.asked]
    assert tags[:2] == [None, '"1"']


async def test_archived_template(templates: TemplatesClient, remote: Remote) -> None:
    """The newest version of an archived template is returned, and the caller decides."""
    remote.replies(template(1, archived=True))
    newest = await templates.newest("welcome")
    assert newest is not None
    assert newest.archived


async def test_simultaneous_reads_of_a_template_share_a_request(
    templates: TemplatesClient, remote: Remote
) -> None:
    """Simultaneous callers without a cached version share one response, even if one of them is cancelled."""
    remote.replies(Reply(template(1).body, seconds=0.1))
    callers = [asyncio.create_task(templates.newest("welcome")) for _ in range(20)]
    await eventually(lambda: bool(remote.asked))
    callers[0].cancel()
    assert {version_of(await caller) for caller in callers[1:]} == {1}
    assert len(remote.asked) == 1


async def test_slow_template_response_is_not_shared(templates: TemplatesClient, remote: Remote) -> None:
    """A call that starts a second after a slow one sends its own request, whose response is kept."""
    remote.replies(Reply(template(1).body, seconds=1.5), template(2))
    callers: list[asyncio.Task[CompiledTemplate | None]] = []

    async def asked_anew() -> bool:
        callers.append(asyncio.create_task(templates.newest("welcome")))
        return len(remote.asked) > 1

    await eventually(asked_anew)
    versions = [version_of(await caller) for caller in callers]
    assert (versions[0], versions[-1]) == (1, 2)
    assert version_of(await templates.newest("welcome")) == 2


async def test_cached_template_is_used_during_an_outage(templates: TemplatesClient, remote: Remote) -> None:
    """While the service is down, the last known version is used. Without one, the call fails."""
    remote.replies(template(1))
    await templates.newest("welcome")
    remote.replies(DOWN)

    async def asked_in_vain() -> bool:
        assert version_of(await templates.newest("welcome")) == 1
        return len(remote.asked) > 1

    await eventually(asked_in_vain)
    with pytest.raises(RemoteUnavailable):
        await templates.newest("other")
    with pytest.raises(RemoteUnavailable):
        await templates.version("welcome", 7)


async def test_unknown_template_is_not_cached(templates: TemplatesClient, remote: Remote) -> None:
    """An unknown template or version is requested again next time, because it may exist then."""
    remote.replies(problem(404, "unknown_template"))
    assert await templates.newest("welcome") is None
    remote.replies(problem(404, "unknown_version"))
    assert await templates.version("welcome", 9) is None
    remote.replies(template(9))
    assert version_of(await templates.version("welcome", 9)) == 9


@pytest.mark.parametrize("name", ["", "..", "../health/live", "a/b", "a?version=1", "Ünïcode", "a" * 101])
async def test_invalid_template_id_sends_no_request(
    templates: TemplatesClient, remote: Remote, name: str
) -> None:
    """A caller's template id never becomes another path of the template service."""
    assert await templates.newest(name) is None
    assert await templates.version(name, 1) is None
    assert remote.asked == []


async def test_missing_scope_is_an_error(templates: TemplatesClient, remote: Remote) -> None:
    """A missing scope does not mean that the template does not exist."""
    remote.replies(problem(403, "missing_scope"))
    with pytest.raises(RemoteProblem):
        await templates.newest("welcome")
