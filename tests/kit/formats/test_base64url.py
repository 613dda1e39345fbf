"""Decoding base64url."""

import pytest

from tidings.kit.formats.base64url import decode_base64url


@pytest.mark.parametrize("validate", [False, True])
@pytest.mark.parametrize("text", ["-_8", "-_8=", "+/8", "+/8="])
def test_both_alphabets_are_decoded(text, validate):
    """Neither causes a warning, and the padding is optional."""
    assert decode_base64url(text, validate=validate) == b"\xfb\xff"


def test_validation_rejects_foreign_characters():
    """Without it, they are ignored."""
    assert decode_base64url("YW.Jj") == b"abc"
    with pytest.raises(ValueError, match="base64"):
        decode_base64url("YW.Jj", validate=True)
