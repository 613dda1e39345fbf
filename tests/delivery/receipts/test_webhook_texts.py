"""Texts in the JSON of providers' webhooks."""

from tidings.delivery.receipts.webhook import decode_json_array


def test_half_an_emoji_in_a_report_is_replaced():
    """A provider has cut a text inside an emoji. Its report and the others are still read."""
    assert decode_json_array(rb'["Rejected: \ud83d", "Delivered"]', str) == ["Rejected: \ufffd", "Delivered"]
