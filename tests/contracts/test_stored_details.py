"""The details that earlier releases have stored are still understood."""

from tidings.contracts import stored_details


def test_stored_decisions_are_read():
    """The provider, the version and the sender are read from decisions as release 1.1 has stored them."""
    assert stored_details.read_call("ses: taken") == ("ses", stored_details.TAKEN)
    assert stored_details.read_template_version("welcome, version 3") == "3"
    assert stored_details.read_sender("from shop, hello@example.com") == "shop, hello@example.com"


def test_stored_words_do_not_change():
    """The words that are looked for in stored events are those of release 1.1."""
    assert stored_details.NO_CATEGORY == "There is no category "
    assert stored_details.ADDRESS_OPTED_OUT == (
        "The address has an opt-out, and this account has not confirmed the address"
    )
    assert stored_details.ON_SUPPRESSION_LIST == "The address is on the suppression list: "
    assert stored_details.SENT_AGAIN == "[sent again: "
    assert stored_details.CANNOT_REACH == "it does not reach this address or device"
    assert stored_details.ON_PROVIDERS_LIST == (
        "The provider did not send the email, because the address is on its own suppression list."
    )
