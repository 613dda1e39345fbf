"""The ready-made templates on a server."""

import asyncio
from collections.abc import Callable
from importlib.resources import as_file, files

import msgspec

from tidings.cli.output import table
from tidings.cli.repeating import CALL_SECONDS, open_repeating_session
from tidings.cli.target import Target, explained
from tidings.cli.templates.files.faults import Faulty
from tidings.cli.templates.files.folder import Contents, Folder
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import RemoteProblem, ServiceHttp
from tidings.contracts.templates import NewTemplate
from tidings.kit.auth import ServiceTokens


async def store_ready_made(authoring: AuthoringClient) -> dict[str, bool]:
    """Publish missing ready-made templates, with the partials that they need.

    Returns for each id whether the template was stored. Existing ones do not change, even if they were
    edited. May raise all errors of the client.
    """
    ours = ready_made()
    known = await asyncio.gather(*(authoring.exists(template_id) for template_id in ours.templates))
    lacking = {template_id: not there for template_id, there in zip(ours.templates, known, strict=True)}
    if not any(lacking.values()):  # a deleted partial stays deleted
        return lacking
    for name, source in ours.partials.items():
        if await authoring.partial(name) is None:
            await authoring.put_partial(name, source)
    for template_id, content in ours.templates.items():
        if lacking[template_id]:
            await create_once(authoring, NewTemplate(id=template_id, **msgspec.structs.asdict(content)))
    return lacking


async def create_once(authoring: AuthoringClient, template: NewTemplate) -> None:
    """Create a template that did not exist a moment ago. A repeated request may find it there."""
    try:
        await authoring.create(template)
    except RemoteProblem as refused:
        if refused.code != "template_exists":
            raise


async def init_through_gateway(target: Target) -> None:
    """Store missing ready-made templates with an API key, and print the result for each.

    Raises:
        CannotContinue: the gateway rejects the request, or is not responding.
    """
    await _init(target.url, "/v1", lambda: target.api_key)


async def init_at_service(url: str, service_secret: str) -> None:
    """Do the same at the template service, which needs no API key."""
    tokens = ServiceTokens("cli", service_secret)
    await _init(url, "", lambda: tokens.sign("templates"))


async def _init(url: str, prefix: str, credential: Callable[[], str]) -> None:
    with explained(url):
        async with open_repeating_session() as session:
            http = ServiceHttp(session, url, credential, seconds=CALL_SECONDS)
            stored = await store_ready_made(AuthoringClient(http, prefix=prefix))
    table([(template_id, "created" if is_new else "kept") for template_id, is_new in stored.items()])


def ready_made() -> Contents:
    """All ready-made templates, with their partials.

    Raises:
        Faulty: the installation is damaged.
    """
    with as_file(files("tidings.templates") / "ready_made") as root:
        contents = Folder(root).read()
    if contents.faults:
        raise Faulty(*contents.faults)
    return contents
