"""Warnings about broadcasts, and the link to unsubscribe in their own content."""

from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID

import asyncpg
import pytest

from gateway.sending.broadcasts.conftest import Audience, Caster, people
from support.world import World

pytestmark = pytest.mark.expensive

LINK = "{{ unsubscribe_url }}"
NO_LINK = "missing_unsubscribe_link"


def email(category: str | None = "marketing", **bodies: str) -> dict[str, Any]:
    return {
        "content": {"email": {"subject": "News", **bodies}},
        **({"category": category} if category else {}),
    }


async def warnings(caster: Caster, audience: Audience, notification: dict[str, Any]) -> list[tuple[str, str]]:
    """The codes and fields of the warnings, which every response about the same notification must contain."""
    wanted = {"notification": notification, "request_id": audience.id, "confirm_required": True}
    test = {"to": f"{audience.id}@example.com", "notification": {"channel": "email", **notification}}
    responses = [
        await caster.post(audience, dry_run=True, **wanted),
        await caster.http.post("/v1/broadcasts/test", json=test),
        await caster.post(audience, **wanted),
        await caster.post(audience, **wanted),
    ]
    assert [response.status_code for response in responses] == [200, 202, 202, 202]
    first, *others = [response.json().get("warnings", []) for response in responses]
    assert others == [first] * 3
    return [(one["code"], one["field"].removeprefix("$.notification.")) for one in first]


@pytest.mark.parametrize(
    ("notification", "expected"),
    [
        (email(text=LINK), []),
        (email(html=f'<a href="{LINK}">Unsubscribe</a>'), []),
        (email(text=LINK, html="<p>Sale</p>"), [(NO_LINK, "content.email.html")]),
        (email(html=f"<p>Sale</p><!-- {LINK} -->"), [(NO_LINK, "content.email.html")]),
        (email(html=f'<!--[if !mso]><!--><a href="{LINK}">Stop</a><!--<![endif]-->'), []),
        (email(html=f'<style>a{{color:red}}</style><a href="{LINK}">50% or 20%</a>'), []),
        (email("security", text="Change your password"), []),
        (email(None, text=LINK), []),
        (email(html=f'<a href="{LINK}">Stop</a><!-- https://{LINK} -->'), []),
        ({"channel": "push", "content": {"push": {"title": "Sale"}}, "category": "marketing"}, []),
    ],
)
async def test_warnings_about_own_content(
    caster: Caster, audience: Audience, notification: dict[str, Any], expected: list[tuple[str, str]]
):
    """The dry run, the test and the broadcast warn about a missing link."""
    assert await warnings(caster, audience, notification) == expected


@pytest.mark.parametrize(
    ("german", "expected"),
    [
        ("{{ preferences_url }}", []),
        ("Angebot", [(NO_LINK, "template_id")]),
    ],
)
async def test_warnings_about_a_template(
    *, caster: Caster, audience: Audience, world: World, german: str, expected: list
):
    """A template needs the link in each of its languages."""
    texts = {"en": LINK, "de": german}
    content = {locale: {"email": {"subject": "News", "text": text}} for locale, text in texts.items()}
    await world.templates.add("/templates", {"id": audience.id, "category": "marketing", "content": content})
    assert await warnings(caster, audience, {"content": None, "template_id": audience.id}) == expected


async def test_link_in_a_comment_of_a_template(caster: Caster, audience: Audience, world: World):
    """A link in an HTML comment is not visible."""
    content = {"en": {"email": {"subject": "News", "text": LINK, "html": f"<p>Sale</p><!-- {LINK} -->"}}}
    await world.templates.add("/templates", {"id": audience.id, "category": "marketing", "content": content})
    notification = {"content": None, "template_id": audience.id}
    assert await warnings(caster, audience, notification) == [(NO_LINK, "template_id")]


@pytest.mark.parametrize("field", [{}, {"fill_unsubscribe_url": True}])
async def test_link_is_filled_in(caster: Caster, audience: Audience, admin: asyncpg.Connection, field: dict):
    """Workers are asked to fill in the link."""
    await audience.join(*people(1))
    content = {"email": {"subject": "News", "text": LINK}, **field}
    broadcast_id = await caster.send(audience, notification={"content": content})
    await caster.report(await caster.created(broadcast_id, 1))
    stored = """
        select n.message #>> '{content,fill_unsubscribe_url}' from notifications n where broadcast_id = $1
        """
    assert await admin.fetchval(stored, UUID(broadcast_id)) == "true"


async def test_newer_version_of_the_template(caster: Caster, audience: Audience, world: World):
    """A waiting broadcast shows the version that it sends, and warns if a newer one was published."""
    template = {"category": "marketing", "content": {"en": {"email": {"subject": "Nwes", "text": LINK}}}}
    await world.templates.add("/templates", {"id": audience.id, **template})
    tomorrow = (datetime.now(UTC) + timedelta(days=1)).isoformat()
    notification = {"content": None, "template_id": audience.id}
    broadcast_id = await caster.send(audience, notification=notification, send_at=tomorrow)
    assert (await caster.read(broadcast_id))["warnings"] == []
    template["content"]["en"]["email"]["subject"] = "News"
    published = await world.templates.http.put(f"/templates/{audience.id}", json=template)
    assert published.is_success, published.text
    found = await caster.read(broadcast_id)
    assert (found["template_version"], [one["code"] for one in found["warnings"]]) == (
        1,
        ["outdated_template"],
    )
