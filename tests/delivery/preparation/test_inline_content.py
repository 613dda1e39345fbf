"""Messages with inline content."""

import pytest

from delivery.conftest import NewMessage
from delivery.handler import EmailHandler
from delivery.outside import emails_to
from simulator.running import Simulator
from tidings.contracts.contents import MessageContent
from tidings.contracts.email import RenderedEmail


@pytest.mark.parametrize("asked", [True, False])
async def test_unsubscribe_tag_is_filled_in_on_request(
    handler: EmailHandler, simulator: Simulator, new_message: NewMessage, address: str, *, asked: bool
) -> None:
    """The recipient's link replaces the tag in the HTML and in the generated text. Other tags stay."""
    email = RenderedEmail(subject="News", html='{{ name }} <a href="{{ unsubscribe_url }}">Stop</a>')
    content = MessageContent(category="marketing", email=email, fill_unsubscribe_url=asked)
    await handler.deliver(new_message(content=content))
    (arrived,) = await emails_to(simulator, address)
    link = arrived["html"].split('"')[1]
    assert "/unsubscribe/" in link if asked else link == "{{ unsubscribe_url }}"
    assert arrived["text"].strip() == f"{{{{ name }}}} Stop ({link})"


async def test_unsubscribe_tag_of_required_category_leads_to_preferences(
    handler: EmailHandler, simulator: Simulator, new_message: NewMessage, address: str
) -> None:
    """If recipients cannot turn off the category, the tag becomes the link to their preferences."""
    email = RenderedEmail(subject="Receipt", html='<a href="{{ unsubscribe_url }}">Stop</a>')
    content = MessageContent(category="transactional", email=email, fill_unsubscribe_url=True)
    await handler.deliver(new_message(content=content))
    (arrived,) = await emails_to(simulator, address)
    assert "/preferences/" in arrived["html"]
