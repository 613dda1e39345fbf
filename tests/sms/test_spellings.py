"""Numbers, senders and links, as people write them and as networks carry them."""

from uuid import uuid4

import pytest
from msgspec import structs

from support.sms_providers import GATEWAYS, SECRET
from tidings.client.internal.links import PREFERENCES, preferences_path, read_link, with_inert_links
from tidings.contracts.codes import Channel
from tidings.contracts.senders import NewSender
from tidings.delivery.providers_file import providers_in_order, simulator_concerns
from tidings.kit.formats.gsm import with_cheap_characters
from tidings.kit.formats.phone_numbers import is_phone, normal_phone

PHONE = "+447400123456"


@pytest.mark.parametrize("text", ["+43 664 1234567 mob", "+1 202 555 CALL", f"{PHONE} x12", f"{PHONE} моб"])
def test_letters_never_become_digits(text):
    """A number with letters is rejected, and the message says why."""
    with pytest.raises(ValueError, match="letters"):
        normal_phone(text)


@pytest.mark.parametrize(
    "text", ["0044 7400 123456", "(+44) 7400 123456", f"tel:{PHONE}", f"\u202a{PHONE}\u202c"]
)
def test_spellings_are_recognised_as_phones(text):
    """A text alone is recognised as a number in the same spellings as the field `phone` accepts."""
    assert (is_phone(text), normal_phone(text)) == (True, PHONE)


@pytest.mark.parametrize(
    ("name", "valid"),
    [("Shop & Sons International", False), ("Müller", False), ("My Shop", True), ("pool-0123456789ab", True)],
)
def test_sender_names_are_checked(name, valid):
    """A name that phones cannot show is rejected when it is stored."""
    sender = NewSender(address="shop@example.com", name="Shop", sms={"default": name})
    assert (not list(sender.faults())) is valid


def test_quotation_mark_after_a_link_is_replaced():
    """A closing mark is not a part of the link, but a mark within the link is."""
    assert with_cheap_characters("“https://a.example/x”, ok") == '"https://a.example/x", ok'
    assert with_cheap_characters("https://a.example/l\u2019eau") == "https://a.example/l\u2019eau"


def test_links_in_text_messages_have_no_underscore():
    """Links avoid the underscore, which some networks change. Both spellings open the same user."""
    for user_id in (uuid4() for _ in range(50)):
        path = preferences_path(SECRET, user_id, channel=Channel.SMS, address=PHONE)
        token = path.rpartition("/")[2]
        assert "_" not in path
        assert {
            read_link([SECRET], PREFERENCES, one).user_id for one in (token, token.replace("%5F", "_"))
        } == {user_id}
        assert with_inert_links(path) == f"/{PREFERENCES}/{'x' * len(token)}"


def test_own_gateway_is_not_a_simulator():
    """A gateway without https in your own network causes no warning in production, but the simulator does."""
    assert simulator_concerns(providers_in_order(GATEWAYS)) == {}
    simulated = structs.replace(GATEWAYS["kannel"], url="http://simulator:8025/sms/gateway")
    assert "simulator" in simulator_concerns(providers_in_order({"main": simulated}))
