"""Dots in place of the text of a message, and of its quotations in responses."""

import msgspec
import pytest

from tidings.contracts.codes import Channel
from tidings.contracts.contents import MessageContent
from tidings.contracts.email import Attachment, EmailParts, RenderedEmail
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.secrets import HIDDEN
from tidings.contracts.texts import message_without_text, without_quoted_text
from tidings.kit.ids import new_id, now

LINK = "https://shop.example/reset?token=abcdefghijklmnop"
MESSAGE = DeliveryMessage(
    notification_id=new_id(),
    request_id="order-17",
    channel=Channel.EMAIL,
    user_id="ada",
    template_id="reset",
    accepted_at=now(),
    variables={"state": "unavailable", "sms": "Your PIN is 1234", "to": ["ada.lovelace@example.com", 417302]},
    content=MessageContent(
        category="transactional",
        email=RenderedEmail(
            subject="Hello", html=f'<a href="{LINK}">The result of your test is negative</a>'
        ),
    ),
    email=EmailParts(
        headers={"X-Link": LINK},
        unsubscribe_headers={"List-Unsubscribe": f"<{LINK}>"},
        attachments=[Attachment(filename="result.pdf", content_type="application/pdf", url=LINK)],
    ),
)


def test_message_without_text():
    """The subject and the names of variables, headers and files stay. Their values become dots."""
    shown = message_without_text(MESSAGE)
    assert shown.variables == {"state": HIDDEN, "sms": HIDDEN, "to": [HIDDEN, HIDDEN]}
    assert shown.content.email == RenderedEmail(subject="Hello", text=HIDDEN)
    assert (shown.email.headers, shown.email.attachments[0].filename) == ({"X-Link": HIDDEN}, "result.pdf")
    assert b"shop.example" not in msgspec.json.encode(shown)


@pytest.mark.parametrize(
    ("response", "stored"),
    [
        (f"554 5.7.1 {LINK} is listed", "554 5.7.1 # is listed"),
        (f"554 5.7.1 {LINK[:40]}...", "554 5.7.1 #..."),
        ("Spam: result of your test is neg", "Spam: # # # # # #"),
        ("Cannot send 'Your PIN is 1234'", "Cannot send '# # # #'"),
        ("Refused: 417302.", "Refused: #."),
        ("550 <ada.lovelace@example.com> is unavailable", "550 <ada.lovelace@example.com> is unavailable"),
    ],
)
def test_quotations_in_responses(response, stored):
    """Links, codes and phrases of the text become dots. The provider's own words and the address stay."""
    assert without_quoted_text(response, MESSAGE) == stored.replace("#", HIDDEN)
