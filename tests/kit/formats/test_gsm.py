"""The length of text messages."""

import pytest

from tidings.kit.formats.gsm import encoded, length_of, with_cheap_characters


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("a" * 160, 1),
        ("a" * 161, 2),
        ("a" * 306, 2),
        ("a" * 307, 3),
        ("€" * 80, 1),
        ("€" * 81, 2),
        ("€" * 153, 3),  # no € is split, so each part contains 76
        ("ж" * 70, 1),
        ("ж" * 71, 2),
        ("😀" * 35, 1),
        ("😀" * 36, 2),
        ("😀" * 67, 3),
        ("", 1),
    ],
)
def test_parts(text, parts):
    """The limits of both encodings, with characters that need two places."""
    assert length_of(text).parts == parts


def test_costly_characters():
    """Characters outside the GSM alphabet are listed once, in their order."""
    length = length_of("Ça va bien\u2019 ê\u2019" + "a" * 60)
    assert (length.costly, str(length)) == ("\u2019ê", "2 parts, because of `\u2019ê`")


@pytest.mark.parametrize(
    ("text", "sent"),
    [
        ("\u201cIt\u2019s here\u201d \u2013 ready\u2026", '"It\'s here" - ready...'),
        ("10\u00a0000\u202f€", "10 000 €"),
        ("Θέλω\u2019 φως", "Θέλω\u2019 φως"),  # Greek gains nothing
        ("https://example.com/a\u2013b", "https://example.com/a\u2013b"),  # another address
        ("www.example.com/a\u2013b", "www.example.com/a\u2013b"),
        ("WWW.example.com?q=a\u2013b", "WWW.example.com?q=a\u2013b"),
        ("shop://orders/a\u2013b", "shop://orders/a\u2013b"),
        ("\u201cexample.com/a\u2013b\u201d", "\u201cexample.com/a\u2013b\u201d"),
        ("\u201cexample.com/a\u201d \u2013 9.50/day\u20137 days", '"example.com/a" - 9.50/day-7 days'),
    ],
)
def test_cheap_characters(text, sent):
    """Typographic characters are replaced if this makes the message cheaper, but never in links."""
    assert with_cheap_characters(text) == sent


@pytest.mark.parametrize(
    ("text", "code"),
    [
        # https://www.3gpp.org/dynareport/23038.htm, section 6.2.1
        ("@Δ Ξ", "00 10 20 1a"),
        ("ÆÉ¤¿à", "1c 1f 24 60 7f"),
        ("€[]{}", "1b65 1b3c 1b3e 1b28 1b29"),
        ("\f^\\~|", "1b0a 1b14 1b2f 1b3d 1b40"),
        ("€ж", "20ac 0436"),
        ("😀", "d83d de00"),
    ],
)
def test_encoding_of_text(text, code):
    """A text is encoded with the GSM alphabet, or as UTF-16 if it contains another character."""
    assert encoded(text) == bytes.fromhex(code)
