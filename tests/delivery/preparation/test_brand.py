"""The brand in the ready-made layout, if a request has a variable named `sender`."""

from importlib.resources import files
from uuid import uuid4

import pytest

from delivery.outside import emails_to
from tidings.contracts.email import EmailParts

pytestmark = pytest.mark.expensive

PARTIALS = files("tidings.templates") / "ready_made" / "partials"
SHOP = {"name": "Tea Shop", "postal_address": "5 Mill Lane", "color": "#0a7f5a"}
ACME = {"id": "acme", "name": "Acme"}


@pytest.fixture
async def shop(world):
    """The id of a sender, in an installation with the ready-made partials."""
    for name in ("brand.html", "postal-address.html", "email-layout.mjml"):
        body = {"source": (PARTIALS / name).read_text()}
        (await world.templates.http.put(f"/partials/{name.partition('.')[0]}", json=body)).raise_for_status()
    sender = {"address": "tea@mail.example.com", **SHOP}
    (await world.users.http.put("/senders/tea", json=sender)).raise_for_status()
    return "tea"


@pytest.mark.parametrize(
    ("tag", "variables", "shown", "absent"),
    [
        ("sender.name", {"sender": {"name": "Bo"}}, ["Bo sent", *SHOP.values()], []),
        ("sender", {"sender": "Bo"}, ["Bo sent", *SHOP.values()], []),
        ("sender.nick", {"sender": {"nick": "Bo", "postal_address": "1 Elm"}}, ["5 Mill Lane"], ["1 Elm"]),
        ("sender.nick|default('Someone')", {}, ["Someone sent", *SHOP.values()], []),
        ("sender.name", {"sender": ACME}, ["Acme sent", "5 Mill Lane"], ["Tea Shop"]),
        ("sender.name", {"sender": ACME | {"postal_address": "1 Elm"}}, ["1 Elm"], ["5 Mill Lane"]),
    ],
    ids=["a person", "a name", "a person's address", "left out", "a brand", "a brand's address"],
)
async def test_layout_keeps_the_sender(
    world, handler, simulator, address, new_message, *, shop, tag, variables, shown, absent
):
    """The text gets the caller's variable. Only a brand replaces the sender in the layout."""
    content = {"en": {"email": {"subject": "A gift", "markdown": f"{{{{ {tag} }}}} sent you a gift."}}}
    body = {"id": f"brand-{uuid4()}", "category": "general", "content": content}
    template_id = await world.templates.add("/templates", body)
    await handler.deliver(
        new_message(template_id=template_id, variables=variables, email=EmailParts(sender=shop))
    )

    [email] = await emails_to(simulator, address)
    assert [text for text in (*shown, *absent) if text in email["html"]] == shown
    assert ("5 Mill Lane" in email["text"]) == ("5 Mill Lane" in shown)
