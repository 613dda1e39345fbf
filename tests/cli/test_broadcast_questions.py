"""The questions that `tidings broadcasts` asks at a terminal."""

from datetime import timedelta
from uuid import uuid4

import pytest

from cli.terminal import at_terminal, run_at_terminal
from support.stack import Stack
from tidings.client import Tidings
from tidings.contracts.audiences import NewAudience
from tidings.contracts.broadcasts import Broadcast
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import TemplateContent
from tidings.kit.ids import now

pytestmark = pytest.mark.journey


async def start(stack: Stack, tidings: Tidings, answers: str, *words: str) -> Broadcast:
    """Schedule a broadcast to a new audience for tomorrow."""
    audience = f"asked-{uuid4().hex[:8]}"
    await tidings.audiences.put(audience, NewAudience(name="Asked"))
    tomorrow = (now() + timedelta(days=1)).isoformat()
    await at_terminal(
        stack, answers, "broadcasts", "start", "--audience", audience, "--send-at", tomorrow, *words
    )
    return await anext(one async for one in tidings.broadcasts.find() if one.audience == audience)


async def test_question_about_the_category(stack: Stack) -> None:
    """Own text without a category is sent as `marketing` if the person accepts the suggestion."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        started = await start(stack, tidings, "\ny\n", "--subject", "News", "--text", "All is well.")
        await tidings.broadcasts.stop(started.id)
    assert started.notification.category == "marketing"


async def test_newest_version_needs_an_option(stack: Stack) -> None:
    """Resuming does not ask about a newer version of the template. It warns, and names the version."""
    template_id = f"asked-{uuid4().hex[:8]}"

    def saying(subject: str) -> TemplateContent:
        return TemplateContent(content={"en": LocalContent(email=EmailContent(subject=subject, text="Hi"))})

    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.authoring.publish(template_id, saying("Nwes"))
        started = await start(stack, tidings, "y\n", "--template", template_id)
        await tidings.broadcasts.pause(started.id)
        await tidings.authoring.publish(template_id, saying("News"))
        words = ("broadcasts", "resume", str(started.id))
        code, output, screen = await run_at_terminal("\n", *words, "--home", str(stack.home))
        assert (code, "(version 1)" in output, "(outdated_template)" in screen) == (0, True, True), screen
        await tidings.broadcasts.pause(started.id)
        assert "(version 2)" in await at_terminal(stack, "", *words, "--newest-template")
        await tidings.broadcasts.stop(started.id)


async def test_question_about_one_off_recipients(stack: Stack) -> None:
    """One-off recipients are left out if the person accepts the suggestion."""
    domain = f"{uuid4().hex}.example.com"
    receipt = {
        "request_id": domain,
        "to": f"buyer@{domain}",
        "content": {"email": {"subject": "A", "text": "B"}},
    }
    (await stack.http.post(f"{stack.gateway}/v1/notifications", json=receipt)).raise_for_status()
    audience = {"name": "Asked", "filter": {"field": "domain", "is": domain}}
    (await stack.http.put(f"{stack.gateway}/v1/audiences/{domain}", json=audience)).raise_for_status()
    words = ("--audience", domain, "--category", "marketing", "--subject", "News", "--text", "Hi", "--json")
    assert '"skip_one_off": true' in await at_terminal(stack, "\ny\n", "broadcasts", "start", *words)
