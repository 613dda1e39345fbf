"""Address headers and charsets: any header is read, and a correct one as its writer meant it."""

from base64 import b64encode
from email.headerregistry import Address
from email.utils import formataddr

from hypothesis import given
from hypothesis import strategies as st

from support.damaged_emails import CHARSETS
from tidings.contracts.email import MAX_NAME_CHARS
from tidings.intake.mime.addresses import mailboxes
from tidings.intake.mime.charsets import decoded, header_text, text_of

NAMES = st.text("aZ é山\"\\,;:<>()@.[]'", max_size=20).map(lambda name: " ".join(name.split()))
ADDRESSES = st.builds(
    "{}@{}".format,
    st.sampled_from(["a", "a.b", "a+b", "o'hara", "a=b", "_"]),
    st.sampled_from(["example.com", "a-b.example.org"]),
)
WRITERS = st.sampled_from(
    [
        lambda name, address: formataddr((name, address)),
        lambda name, address: str(Address(name, addr_spec=address)),
    ]
)
PIECES = st.sampled_from(
    [*' ,;:<>()"\\@.[]\t\0é', "Ada", "root", "=?utf-8?q?", "?=", "=0A", "@[::1]", "a" * 300]
)


@given(st.lists(st.tuples(NAMES, ADDRESSES), max_size=5), WRITERS, st.sampled_from(["{}", "Team: {};"]))
def test_correct_header_is_read_as_written(people, write, group):
    """The standard library writes the header, with quotes or encoded words."""
    header = group.format(", ".join(write(*one) for one in people))
    assert [(one.name, one.address) for one in mailboxes(header)] == people


@given(st.lists(PIECES | ADDRESSES, max_size=20).map("".join))
def test_any_header_gives_mailboxes_that_can_be_written(header):
    """Names fit on a line, and a public mailbox is read back with the same address."""
    for one in mailboxes(header):
        assert len(one.name) <= MAX_NAME_CHARS
        assert not set(one.name) & set("\r\n\0")
        if one.public:
            assert [again.address for again in mailboxes(str(one))] == [one.address]


BYTES = st.lists(
    st.binary(max_size=4)
    | st.sampled_from([b"+2D0-", b"\x1b$B", b"\x1b$(D", b"\x1b(I", b"\x0e", b"~{", b"\\u"]),
    max_size=8,
).map(b"".join)


@given(BYTES, CHARSETS | st.text(max_size=8))
def test_any_bytes_become_valid_text(data, charset):
    """Whatever the charset, the text can be written in UTF-8."""
    word = f"=?{charset}?b?{b64encode(data).decode()}?="
    for text in (text_of(data, charset), header_text(data, charset), decoded(word)):
        assert text.encode().decode() == text


@given(
    st.text("aZ -山田", min_size=1, max_size=12),
    st.sampled_from(["utf-8", "utf-7", "utf-16", "iso-2022-jp", "euc-jp", "shift_jis", "gbk", "big5"]),
    st.integers(0, 12),
)
def test_text_in_two_encoded_words(text, charset, cut):
    """The words may be split anywhere, also inside a character."""
    data = text.encode(charset)
    words = [f"=?{charset}?B?{b64encode(piece).decode()}?=" for piece in (data[:cut], data[cut:])]
    assert decoded("\r\n ".join(words)) == text
