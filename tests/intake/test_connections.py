"""Connections of programs: logins, TLS, and what is accepted before an email arrives."""

import asyncio
import gc
import re
import shutil
import smtplib
import ssl
import tracemalloc
from base64 import b64encode
from pathlib import Path

import pytest

from client.remote import Reply, problem
from intake.conftest import KEY, LIMITS, NO_SENDERS, Intake, OpenIntake, accepted, new_email, trusting
from support.certificates import Certificates
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.kit.settings import SettingsError


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> Certificates:
    return Certificates(tmp_path_factory.mktemp("certificates"))


def failing(smtp: smtplib.SMTP, key: str = "not a key") -> tuple[int, bytes]:
    with pytest.raises(smtplib.SMTPResponseException) as raised:
        smtp.login("any name", key)
    return raised.value.smtp_code, raised.value.smtp_error


LOGIN = b"EHLO x\r\nAUTH PLAIN " + b64encode(f"\0any\0{KEY}".encode()) + b"\r\n"
ENVELOPE = b"MAIL FROM:<a@example.com>\r\nRCPT TO:<ada@example.com>\r\nDATA\r\n"


async def replies_to(intake: Intake, commands: bytes) -> list[str]:
    """Send everything and close the sending half, as netcat does. Returns the replies after that to EHLO."""
    intake.remote.replies(LIMITS, NO_SENDERS, accepted())
    reader, writer = await asyncio.open_connection("127.0.0.1", intake.port)
    writer.write(commands)
    writer.write_eof()
    lines = (await reader.read()).decode().splitlines()
    writer.close()
    await writer.wait_closed()
    return lines[lines.index("250 HELP") + 1 :]


async def test_comments_in_an_address_are_limited(intake: Intake) -> None:
    """The refusal names the limit, and the connection stays usable."""
    commands = (b"MAIL FROM:<a%s@example.com>\r\n" % (b"(b)" * count) for count in (21, 20))
    _, refused, taken, _ = await replies_to(intake, LOGIN + b"".join(commands) + b"QUIT\r\n")
    assert (refused, taken[:3]) == ("501 5.5.4 An address can have up to 20 comments", "250")


async def test_login(intake: Intake) -> None:
    """PLAIN and LOGIN accept an API key. A program without a login can send nothing."""

    def talk(smtp: smtplib.SMTP) -> list[int]:
        smtp.ehlo()
        codes = [smtp.docmd("MAIL", "FROM:<a@example.com>")[0], smtp.docmd("RCPT", "TO:<a@example.com>")[0]]
        smtp.user, smtp.password = "any name", KEY
        smtp.auth("LOGIN", smtp.auth_login)
        return [*codes, smtp.docmd("DATA")[0], smtp.docmd("MAIL", "FROM:<a@example.com> AUTH=<>")[0]]

    assert await intake.talk(talk, LIMITS, login=False) == [530, 530, 503, 250]
    assert intake.remote.asked[0].headers["authorization"] == f"Bearer {KEY}"


async def test_rejected_login(intake: Intake) -> None:
    """An invalid key is rejected. After three attempts, of which Python makes two each time, it hangs up."""

    def talk(smtp: smtplib.SMTP) -> int:
        code, _ = failing(smtp)
        with pytest.raises(smtplib.SMTPServerDisconnected):
            smtp.login("any name", "not a key")
        return code

    assert await intake.talk(talk, problem(401, "unauthenticated"), login=False) == 535


async def test_login_while_the_gateway_is_down(intake: Intake) -> None:
    """The program is told to try again, not that its key is wrong."""
    reply = problem(503, "database_unavailable")
    assert (await intake.talk(failing, reply, login=False))[0] == 454


async def test_tls(open_intake: OpenIntake, certificates: Certificates, tmp_path: Path) -> None:
    """STARTTLS and TLS from the start work. A renewed certificate is used for the next connection."""
    file = tmp_path / "certificate.pem"
    shutil.copy(certificates.file("self_signed"), file)
    context = trusting(certificates.authority)
    async with open_intake(certificate_file=str(file), key_file=str(file)) as intake:
        intake.remote.replies(LIMITS)

        def starttls() -> int:
            with smtplib.SMTP("localhost", intake.port, timeout=TIMEOUT) as smtp:
                smtp.starttls(context=context)
                assert smtp.docmd("STARTTLS")[0] == 503
                return smtp.login("any name", KEY)[0]

        def implicit() -> int:
            with smtplib.SMTP_SSL("localhost", intake.tls_port, timeout=TIMEOUT, context=context) as smtp:
                assert smtp.docmd("STARTTLS")[0] == 503
                return smtp.login("any name", KEY)[0]

        for connect in (starttls, implicit):
            with pytest.raises(ssl.SSLCertVerificationError):
                await asyncio.to_thread(connect)
        shutil.copy(certificates.file("good"), file)
        assert [await asyncio.to_thread(connect) for connect in (starttls, implicit)] == [235, 235]


async def test_proxy_protocol(open_intake: OpenIntake, certificates: Certificates) -> None:
    """Behind a proxy, programs need TLS for the login, and connections without a PROXY header end."""
    file = str(certificates.file("good"))
    async with open_intake(certificate_file=file, key_file=file, proxy_protocol=True) as intake:
        for header, expected in (
            (b"PROXY TCP4 192.0.2.7 192.0.2.1 40000 587\r\n", b"538"),
            (b"EHLO x\r\n", b""),
        ):
            reader, writer = await asyncio.open_connection("127.0.0.1", intake.port)
            writer.write(header)
            if expected:
                assert (await reader.readline()).startswith(b"220")
                writer.write(b"EHLO x\r\nAUTH PLAIN\r\nQUIT\r\n")
            lines = (await reader.read()).splitlines()
            assert any(line.startswith(expected) for line in lines) == bool(expected)
            writer.close()


async def test_unusable_certificate(open_intake: OpenIntake, tmp_path: Path) -> None:
    """The service does not start without the certificate that its settings name."""
    with pytest.raises(SettingsError, match="TIDINGS_INTAKE_CERTIFICATE_FILE"):
        async with open_intake(certificate_file=str(tmp_path / "none"), key_file=str(tmp_path / "none")):
            pass
    with pytest.raises(SettingsError, match="TIDINGS_INTAKE_KEY_FILE"):
        async with open_intake(certificate_file="only one"):
            pass


async def test_recipients(intake: Intake) -> None:
    """An invalid address is rejected alone, a repeated one counts once, and more than 100 must be split."""
    recipients = [f"user{number}@example.com" for number in range(101)]

    def talk(smtp: smtplib.SMTP) -> dict[str, tuple[int, bytes]]:
        smtp.sendmail("a@example.com", [*recipients[:2], "nobody"], new_email().as_bytes())
        return smtp.sendmail("a@example.com", [*recipients, recipients[0].upper()], new_email().as_bytes())

    refused = await intake.talk(talk, NO_SENDERS, accepted(2), NO_SENDERS, accepted(100))
    assert {address: code for address, (code, _) in refused.items()} == {recipients[100]: 452}
    assert [len(one.body["notifications"]) for one in intake.remote.asked if one.body] == [2, 100]


@pytest.mark.parametrize(
    ("name", "enforced", "last"),
    [("notifications", True, 452), ("day", True, 452), ("day", False, 250), ("recipient", True, 250)],
)
async def test_recipients_within_the_limits(intake: Intake, name: str, last: int, *, enforced: bool) -> None:
    """Recipients that could never fit into a limit of the API key are left for another email."""

    def talk(smtp: smtplib.SMTP) -> list[int]:
        smtp.login("any name", KEY)
        smtp.mail("a@example.com")
        return [smtp.rcpt(f"user{number}@example.com")[0] for number in range(3)]

    limits = Reply({"enforced": enforced, "limits": [{"name": name, "per": "key", "quota": 2, "window": 60}]})
    assert await intake.talk(talk, limits, login=False) == [250, 250, last]


async def test_too_large_email(intake: Intake) -> None:
    """An announced size is rejected at once, and a surprising one after the email. Both say 552."""

    def talk(smtp: smtplib.SMTP) -> tuple[int, int, int]:
        smtp.ehlo()
        announced = smtp.docmd("MAIL", f"FROM:<a@example.com> SIZE={2**30}")[0]
        smtp.mail("a@example.com")
        smtp.rcpt("ada@example.com")
        surprising = smtp.data(b"Subject: x\r\n\r\n" + b"x" * (21 * 1024 * 1024))[0]
        return announced, surprising, smtp.noop()[0]

    assert await intake.talk(talk, Reply()) == (552, 552, 250)


async def test_login_questions(intake: Intake) -> None:
    """LOGIN asks the usual questions, also if the name comes with the command."""
    name, password = (f"334 {b64encode(word).decode()}" for word in (b"Username:", b"Password:"))
    replies = await replies_to(intake, b"EHLO x\r\nAUTH LOGIN\r\n*\r\nauth login YQ==\r\n*\r\nQUIT\r\n")
    assert [line for line in replies if line.startswith("334")] == [name, password]


@pytest.mark.parametrize(
    ("sent", "meant"),
    [
        (b"..a\r\n..\r\n...b", ".a\n.\n..b"),
        (b"example\n..com\n..\n.../run.sh\r\n..c", "example\n.com\n.\n../run.sh\n.c"),
        (b"a\n./run.sh\n../up\n.\nQUIT\r\n..c", "a\n./run.sh\n../up\n.\nQUIT\n.c"),
    ],
    ids=["CRLF", "added after LF", "not added after LF"],
)
async def test_dots_at_the_start_of_lines(intake: Intake, sent: bytes, meant: str) -> None:
    """Only the dots that the program added are removed. A dot between bare LFs does not end the email."""
    email = b"From: a@example.com\r\nSubject: x\r\n\r\n" + sent
    await replies_to(intake, LOGIN + ENVELOPE + email + b"\r\n.\r\nQUIT\r\n")
    text = intake.remote.asked[-1].body["defaults"]["content"]["email"]["text"]
    assert text.splitlines() == meant.splitlines()


@pytest.mark.parametrize(
    ("end", "codes"), [(b".\r\nQUIT\r\n", ["250", "221"]), (b".\r\n", ["250", "421"]), (b"", ["354", "421"])]
)
async def test_half_closed_connection(intake: Intake, end: bytes, codes: list[str]) -> None:
    """A program that closes its sending half gets all replies. Only a complete email is sent."""
    replies = await replies_to(intake, LOGIN + ENVELOPE + new_email().as_bytes() + end)
    assert [line[:3] for line in replies[-2:]] == codes
    assert any(one.body for one in intake.remote.asked) == bool(end)


async def test_invalid_commands(intake: Intake) -> None:
    """Invalid commands are permanent errors, and each reply has an enhanced status code of its class."""
    malformed = "501|553"  # depending on the error that this Python's parser of addresses raises
    expected = {
        b"MAIL FROM:<": malformed,
        b"MAIL FROM:<a@": malformed,
        b"RCPT TO:<ada@example.com>": "503",
        b"MAIL FROM:<a@example.com> UNKNOWN=1": "555",
        b"MAIL FROM:<a@example.com>": "250",
        b"RCPT TO:<": malformed,
        b"VRFY \xff@@": "502",
        b"WHAT": "500",
        b"RSET": "250",
        b"BDAT 6 LAST\r\nNOOP": "502",
    }
    _, *replies = await replies_to(intake, LOGIN + b"\r\n".join(expected) + b"\r\n")
    for codes, line in zip(expected.values(), replies, strict=True):
        assert re.match(codes, line)
    assert all(re.match(r"(\d)\d\d \1\.\d\.\d+ [A-Z]", line) for line in replies), replies


async def test_overlong_login_answer(intake: Intake) -> None:
    """The reply is the permanent error of RFC 4954, and the connection ends."""
    replies = await replies_to(intake, b"EHLO x\r\nAUTH LOGIN\r\n" + b"A" * 66_000 + b"\r\n")
    assert replies[-1].startswith("500 5.5.6")


@pytest.mark.parametrize(
    ("header", "answer"),
    [
        ({}, problem(413, "too_large")),
        ({}, problem(503, "database_unavailable")),
        ({"X_Tidings_Priority": "unknown"}, Reply()),
    ],
    ids=["rejected", "later", "unreadable"],
)
async def test_rejected_email_is_freed(intake: Intake, header: dict[str, str], answer: Reply) -> None:
    """No copy of an email that was not accepted waits for the garbage collector."""
    email = new_email(**header)
    email.add_attachment(bytes(500_000), "application", "pdf", filename="large.pdf")
    raw = email.as_bytes()
    gc.disable()
    tracemalloc.start()
    try:
        with pytest.raises(smtplib.SMTPDataError) as raised:
            await intake.send(raw, answer=answer)
        del raised
        intake.remote.asked.clear()
        # The thread that has read the email may still be ending its work.
        await eventually(lambda: not large_copies())
    finally:
        tracemalloc.stop()
        gc.enable()


def large_copies() -> list[str]:
    """The places that hold half a megabyte. The gateway keeps its own copy."""
    large = [str(one) for one in tracemalloc.take_snapshot().traces if one.size >= 500_000]
    return [place for place in large if "litestar" not in place]
