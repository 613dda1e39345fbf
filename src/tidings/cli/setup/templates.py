"""The ready-made templates on a server.

Stored partials are never rewritten unasked. A working copy would take that for a colleague's edit, and its
next push would fail.
"""

from importlib.resources import as_file, files

import msgspec

from tidings.cli.templates.files.faults import InvalidFiles
from tidings.cli.templates.files.folder import Contents, Folder
from tidings.client.api.authoring import AuthoringClient
from tidings.client.http import RemoteProblem
from tidings.contracts.templates import NewTemplate


async def store_ready_made(authoring: AuthoringClient) -> dict[str, bool]:
    """Publish missing ready-made templates, with the partials that they need.

    Returns for each id whether the template was stored. Existing ones do not change, even if they were
    edited. May raise all errors of the client.
    """
    ours = ready_made()
    # One after the other, because each concurrent request would open a connection to the database.
    lacking = {template_id: not await authoring.exists(template_id) for template_id in ours.templates}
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


def ready_made() -> Contents:
    """All ready-made templates, with their partials.

    Raises:
        Faulty: the installation is damaged.
    """
    with as_file(files("tidings.templates") / "ready_made") as root:
        contents = Folder(root).read()
    if contents.faults:
        raise InvalidFiles(*contents.faults)
    return contents
