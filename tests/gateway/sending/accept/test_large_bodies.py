"""Large attachments are decoded in slices."""

import asyncio
from base64 import b64encode, encodebytes, urlsafe_b64encode
from secrets import token_bytes

import pytest

from tidings.gateway.sending.accept.reading import decode_files, read_notification
from tidings.kit.errors import Unprocessable


def with_file(content):
    return {"to": "ada@example.com", "email": {"attachments": [{"filename": "a.pdf", "content": content}]}}


@pytest.mark.parametrize("encode", [b64encode, encodebytes, urlsafe_b64encode])
async def test_other_tasks_run_while_an_attachment_is_decoded(encode):
    """The work takes many iterations of the event loop, and gives the same bytes in each spelling."""
    content = token_bytes(2_000_000)
    fields = with_file(encode(content).decode())
    decoding = asyncio.create_task(decode_files([fields]))
    for _ in range(10):
        await asyncio.sleep(0)
    assert not decoding.done()
    await decoding
    assert fields == with_file(content)
    assert read_notification(fields).email.attachments[0].content == content


@pytest.mark.parametrize(
    "content",
    ["A" * (2**18 - 2) + "==AAAA", "A" * 2**19 + "ä!", 7, [0] * 2**19],
    ids=["padding", "alphabet", "number", "list"],
)
async def test_invalid_large_attachment_names_its_field(content):
    """Slices hide no error, not even padding at the end of one."""
    fields = with_file(content)
    await decode_files([None, [], {"email": {"attachments": "a"}}, fields])
    with pytest.raises(Unprocessable, match=r"attachments\[0\].content"):
        read_notification(fields)
