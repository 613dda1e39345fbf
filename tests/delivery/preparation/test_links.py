"""The links that the worker puts into an email."""

from uuid import uuid4

import pytest

from delivery.outside import emails_to
from support.servers import SERVICE_SECRET
from tidings.client.internal.links import UNSUBSCRIBE, read_link
from tidings.contracts.email import EmailParts

pytestmark = pytest.mark.expensive

OWN_ADDRESS = "hello@mail.example.com"


@pytest.mark.parametrize(
    ("category", "fields", "workspace"),
    [
        ("general", {"email": EmailParts(from_name="Acme")}, "acme/"),
        ("general", {"email": EmailParts(from_address="acme@mail.example.com")}, "acme/"),
        ("general", {"variables": {"sender": {"id": "acme", "name": "Acme"}}}, "acme/"),
        ("general", {}, None),
        ("general", {"variables": {"sender": "Bo"}}, None),
        ("general", {"variables": {"sender": {"name": "Bo"}}}, None),
        ("general", {"email": EmailParts(from_name="Shop", from_name_for=OWN_ADDRESS)}, None),
        ("marketing", {"email": EmailParts(from_name="Acme")}, None),
    ],
    ids=["from_name", "from", "brand", "topic alone", "a name", "a person", "name over SMTP", "marketing"],
)
async def test_workspace_of_the_link(
    world, handler, simulator, address, new_message, *, category, fields, workspace
):
    """The link has a workspace only if the email is sent in its name, and not in `marketing`."""
    content = {"en": {"email": {"subject": "News", "text": "{{ unsubscribe_url }}"}}}
    body = {"id": f"links-{uuid4()}", "category": category, "content": content}
    template_id = await world.templates.add("/templates", body)
    await handler.deliver(new_message(template_id=template_id, topic="acme/doc:7", **fields))

    [email] = await emails_to(simulator, address)
    link = read_link([SERVICE_SECRET], UNSUBSCRIBE, email["text"].strip().rpartition("/")[2])
    assert (link.topic, link.is_from_workspace) == (workspace, workspace is not None)
