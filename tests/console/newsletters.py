"""A template for the tests of broadcasts."""

from support.stack import Stack
from tidings.client.sdk import Tidings
from tidings.contracts.templates import TemplateContent

GREETING = "greeting-to-all"
"""The ready-made `welcome` in the category `marketing`, because a broadcast cannot be in `general`."""


async def publish_greeting(stack: Stack) -> None:
    """Publish that template. Repeating it changes nothing."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        welcome = (await tidings.authoring.template("welcome")).value
        fields = {name: getattr(welcome, name) for name in ("content", "schema", "sample")}
        await tidings.authoring.publish(GREETING, TemplateContent(category="marketing", **fields))
