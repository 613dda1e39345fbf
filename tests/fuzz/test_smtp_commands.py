"""Conversations with a running intake: each command gets one reply, and an email ends only at its dot."""

import asyncio
import re
from base64 import b64decode, b64encode

import pytest
from hypothesis import given
from hypothesis import strategies as st

from client.remote import running_server
from intake.conftest import KEY, LIMITS, NO_SENDERS, OWN_KEY, Intake, accepted, own_key
from support.ports import free_port
from tidings.intake.app import open_app
from tidings.intake.settings import IntakeSettings

LOGIN = [b"EHLO x", b"AUTH PLAIN " + b64encode(f"\0any\0{KEY}".encode())]
MAIL, RCPT = b"MAIL FROM:<a@example.com>", b"RCPT TO:<ada@example.com>"
REPLY = re.compile(rb"(?:\d{3}-[^\r\n]{0,506}\r\n)*(\d{3}) [^\r\n]{0,506}\r\n")

VERBS = st.sampled_from(
    [MAIL, RCPT, b"MAIL FROM:", b"mail from: <", b"RCPT TO:", b"rcpt to:<", b"DATA x", b"AUTH ", b"STARTTLS"]
) | st.sampled_from([b"EHLO ", b"HELO ", b"RSET ", b"NOOP ", b"VRFY ", b"HELP ", b"EXPN "])
PIECES = st.sampled_from(
    [
        *(bytes([one]) for one in b' <>@"\\(),:;.[]=\t\r\0\xff'),
        *(
            b"a",
            b"a@example.com",
            b" SIZE=",
            b" BODY=",
            b" SMTPUTF8",
            b" AUTH=<>",
            b"=?utf-8?q?=0A?=",
            b"=?a?b?A?=",
        ),
        *("é".encode(), "²".encode(), b"9" * 600, b"(" * 600, b"a" * 5_000),
    ]
)
COMMANDS = st.builds(lambda verb, pieces: verb + b"".join(pieces), VERBS, st.lists(PIECES, max_size=6))
SHORT_LINES = st.sampled_from([b"", b".", b"..", b".a", b"a.", b"QUIT", b"a\r.\r"])
# Hypothesis warns if a strategy has a long `repr`, so these lines are built when they are drawn.
LONG_LINES = st.sampled_from([(b".", 70_000), (b"a", 65_533)]).map(lambda pair: pair[0] * pair[1])


@pytest.fixture(scope="module")
async def intake():
    async with running_server() as remotes:
        remote = remotes.fresh()
        remote.fixed |= {OWN_KEY: own_key(), "/v1/limits": LIMITS, "/v1/senders": NO_SENDERS}
        remote.replies(accepted())
        settings = IntakeSettings(
            port=0, gateway_url=remote.url, smtp_port=free_port(), smtp_tls_port=free_port()
        )
        async with open_app(settings) as app:
            yield Intake(settings.smtp_port, settings.smtp_tls_port, remote, app)


async def codes_for(intake, lines):
    """The codes of the replies to the lines, which are sent together after a login."""
    intake.remote.asked.clear()
    reader, writer = await asyncio.open_connection("127.0.0.1", intake.port)
    writer.write(b"\r\n".join([*LOGIN, *lines, b"QUIT", b""]))
    replies = await reader.read()
    writer.close()
    await writer.wait_closed()
    assert REPLY.sub(b"", replies) == b""
    return [int(code) for code in REPLY.findall(replies)][1 + len(LOGIN) :]


@given(commands=st.lists(COMMANDS | st.just(MAIL), max_size=4))
async def test_each_command_gets_one_reply(intake, commands):
    """No command is an error of ours, which would make the program try again."""
    *codes, last = await codes_for(intake, commands)
    assert (len(codes), last) == (len(commands), 221)
    assert 451 not in codes


@given(lines=st.lists(SHORT_LINES | LONG_LINES, max_size=5), is_file=st.booleans())
async def test_email_arrives_as_it_was_sent(intake, lines, is_file):
    """Only the added dots are removed, also at the start of the email, and no line is read as a command."""
    head = [b"From: a@example.com", b"Content-Type: image/png", b"Content-Transfer-Encoding: binary", b""]
    sent = [b"." * line.startswith(b".") + line for line in [*head * is_file, *lines]]
    assert await codes_for(intake, [MAIL, RCPT, b"DATA", *sent, b"."]) == [250, 250, 354, 250, 221]
    defaults, meant = intake.remote.asked[-1].body["defaults"], b"".join(line + b"\r\n" for line in lines)
    if is_file:
        assert b64decode(defaults["email"]["attachments"][0]["content"]) == meant
    else:
        assert defaults["content"]["email"]["text"].split() == meant.decode().split()
