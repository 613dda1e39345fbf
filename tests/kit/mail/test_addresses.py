"""The validation of email addresses."""

import pytest
from email_validator import EmailNotValidError, validate_email
from hypothesis import given
from hypothesis import strategies as st

from tidings.kit.mail.addresses import normal_email


@pytest.mark.parametrize(
    ("address", "normal"),
    [
        ("Ada@EXAMPLE.com", "Ada@example.com"),
        ("ada@b\u00dccher.example.com", "ada@b\u00fccher.example.com"),
        ("delivered@simulator.tidings.test", "delivered@simulator.tidings.test"),
        ("bounced+7@Simulator.Tidings.test", "bounced+7@simulator.tidings.test"),
    ],
)
def test_normal_form_of_address(address: str, normal: str) -> None:
    """A domain's case and Unicode form make no difference. Sandbox addresses are valid."""
    assert normal_email(address) == normal


@pytest.mark.parametrize(
    "address",
    ["ada", "ada@", "@example.com", "a b@example.com", "ada@example.test", "ada@x.simulator.tidings.test"],
)
def test_invalid_address_is_rejected(address: str) -> None:
    """The error shows a valid example. Reserved domains are also rejected."""
    with pytest.raises(ValueError, match=r"ada@example\.com"):
        normal_email(address)


@given(
    st.text("a1._+-A", max_size=70) | st.sampled_from(["postmaster", "Postmaster"]),
    st.lists(
        st.sampled_from(["example", "COM", "a" * 30, "xn--bcher-kva", "xn--", "1", "-", ""]), max_size=9
    ),
)
def test_remembered_domains_change_no_result(local, labels):
    """Each address gets the result that the library gives for the whole address."""
    address = f"{local}@{'.'.join(labels)}"
    try:
        expected = validate_email(address, check_deliverability=False).normalized
    except EmailNotValidError:
        with pytest.raises(ValueError, match="An example is"):
            normal_email(address)
    else:
        assert normal_email(address) == expected
