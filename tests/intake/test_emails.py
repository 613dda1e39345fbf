"""Emails as requests to the API, and its responses as SMTP replies."""

import smtplib
from email.message import EmailMessage

import pytest
from structlog.testing import capture_logs

from client.remote import Reply, problem
from intake.conftest import KEY, NO_SENDERS, OWN_KEY, Intake, accepted, new_email, own_key


async def test_email_becomes_a_batch(intake: Intake) -> None:
    """Every recipient gets a notification of their own. The email keeps its headers and its text."""
    email = new_email(
        Cc="山田 太郎 <taro@example.com>",
        References="<16@shop.example.com>",
        X_Order="17",
        X_Tidings_Category="orders",
        X_Tidings_Priority="critical",
        Received="from somewhere",
    )
    request = await intake.send(email, "ada@example.com", "taro@EXAMPLE.com", "hidden@example.com")
    assert [one["to"] for one in request["notifications"]] == [
        '"Ada" <ada@example.com>',
        '"山田 太郎" <taro@example.com>',
        "hidden@example.com",
    ]
    assert request["all_or_nothing"] is True
    assert request["defaults"] == {
        "channel": "email",
        "category": "orders",
        "priority": "critical",
        "content": {"email": {"subject": "Your order", "text": "On its way\n"}},
        "email": {
            "reply_to": "hello@shop.example.com",
            "from_name": "Shop",
            "from_name_for": "hello@shop.example.com",
            "shown_to": [{"address": "ada@example.com", "name": "Ada"}],
            "shown_cc": [{"address": "taro@example.com", "name": "山田 太郎"}],
            "headers": {
                "References": "<16@shop.example.com> <17@shop.example.com>",
                "X-Order": "17",
                "X-Submitted-From": "Shop <hello@shop.example.com>",
            },
        },
    }
    assert {one.headers["authorization"] for one in intake.remote.asked} == {f"Bearer {KEY}"}


async def test_reply_names_each_warning_once(intake: Intake) -> None:
    """The reply is still 250, and begins with the id. Few programs show it, so the intake logs it too."""
    warning = {"code": "unknown_category", "field": "$.category", "message": "There is no category securty"}
    item = {"id": "01990c3e-5d34-7f6e-8f50-1c3d7d1d2f5a", "status": "accepted", "warnings": [warning]}
    answer = Reply({"accepted": 2, "refused": 0, "items": [item | {"index": n} for n in range(2)]}, 202)

    def send(smtp: smtplib.SMTP) -> tuple[int, bytes]:
        smtp.mail("hello@shop.example.com")
        smtp.rcpt("ada@example.com")
        smtp.rcpt("grace@example.com")
        return smtp.data(new_email(X_Tidings_Category="securty").as_bytes())

    with capture_logs() as lines:
        code, text = await intake.talk(send, NO_SENDERS, answer)
    assert [one["code"] for one in lines if one["event"] == "accepted_with_warning"] == ["unknown_category"]
    assert (code, text.decode().startswith(f"2.0.0 Ok: accepted as {item['id']}")) == (250, True)
    assert text.decode().split(". Warning: ")[1:] == ["There is no category securty (unknown_category)"]


@pytest.mark.parametrize(
    ("headers", "lost"),
    [
        ({f"X_{n}": "a" for n in range(60)}, "12, starting with X-48"),
        ({"X_Long": "a " * 2_000, "Priority": "höchste"}, "2, starting with X-Long"),
        ({"X_Spam_Score": "1", "Received": "by mail.example.com", "X_Order": "1"}, None),
    ],
)
async def test_reply_counts_the_headers_that_are_left_out(intake: Intake, headers, lost) -> None:
    """The email is accepted. Headers that mail servers write cause no warning."""

    def send(smtp: smtplib.SMTP) -> tuple[int, bytes]:
        smtp.mail("hello@shop.example.com")
        smtp.rcpt("ada@example.com")
        return smtp.data(new_email(**headers).as_bytes())

    code, text = await intake.talk(send, NO_SENDERS, accepted())
    assert code == 250
    assert text.decode().endswith(f": {lost} (headers_left_out)") if lost else b"Warning" not in text


async def test_sender_with_the_address_in_from(intake: Intake) -> None:
    """From selects a sender of the API key. Then replies go where the sender says."""
    sender = {"id": "shop", "address": "hello@shop.example.com", "name": "Shop"}
    await intake.talk(lambda smtp: smtp.send_message(new_email()), Reply({"senders": [sender]}), accepted())
    looked_up, sent = intake.remote.asked[-2:]
    assert looked_up.query["address"] == "hello@shop.example.com"
    assert (sent.body["defaults"]["email"]["sender"], "reply_to" in sent.body["defaults"]["email"]) == (
        "shop",
        False,
    )


@pytest.mark.parametrize(
    ("defaults", "headers", "expected"),
    [
        ({}, {}, ("transactional", None)),
        ({"smtp_category": "alerts", "smtp_priority": "bulk"}, {}, ("alerts", "bulk")),
        (
            {"smtp_category": "alerts", "smtp_priority": "bulk"},
            {"X_Tidings_Category": "orders", "X_Tidings_Priority": "normal"},
            ("orders", "normal"),
        ),
    ],
)
async def test_category_and_priority_of_the_key(
    intake: Intake, defaults: dict[str, str], headers: dict[str, str], expected: tuple[str, str | None]
) -> None:
    """The headers of the email decide, then the API key, then the defaults of the intake."""
    intake.remote.fixed[OWN_KEY] = own_key(**defaults)
    sent = (await intake.send(new_email(**headers)))["defaults"]
    assert (sent["category"], sent.get("priority")) == expected


@pytest.mark.parametrize(
    ("by_key", "values", "expected"),
    [
        (False, [], None),
        (False, ["false"], False),
        (False, ["True"], True),
        (False, ["false", "true"], True),
        (True, [], True),
        (True, ["false"], True),
    ],
)
async def test_confidential_emails(intake: Intake, by_key, values, expected) -> None:
    """The API key or a header makes an email confidential, and no header undoes that."""
    intake.remote.fixed[OWN_KEY] = own_key(smtp_confidential=by_key)
    email = new_email()
    for value in values:
        email["X-Tidings-Confidential"] = value
    sent = (await intake.send(email))["defaults"]
    assert sent.get("confidential") is expected
    assert "X-Tidings-Confidential" not in sent["email"]["headers"]


async def test_key_of_an_email_is_stable(intake: Intake) -> None:
    """A program may repeat an email after an upgrade, so its key must not change by accident."""
    (sent,) = (await intake.send(new_email()))["notifications"]
    assert sent["request_id"] == "<17@shop.example.com>/ad372791239569664f1117043fb86182"


async def test_repeated_email_after_a_change_of_senders(intake: Intake) -> None:
    """Only recipients that the first attempt did not reach get the email. A reused key is still an error."""
    message = "The key was used for another request"
    fault = {"field": "$.notifications[0]", "message": message}
    status = {"title": "Error", "status": 422, "code": "idempotency_key_reused", "detail": message}
    reused = Reply(status | {"errors": [fault]}, 422)
    keyed = b"From: hello@shop.example.com\r\nTo: Ada <ada@example.com>\r\nIdempotency-Key: 17\r\n\r\nHi"

    def send(smtp: smtplib.SMTP) -> None:
        to = ["ada@example.com", "grace@example.com"]
        smtp.sendmail("hello@shop.example.com", to, new_email().as_bytes())
        smtp.sendmail("hello@shop.example.com", to[:1], new_email().as_bytes())
        with pytest.raises(smtplib.SMTPDataError, match="used for another request"):
            smtp.sendmail("a@example.com", to[:1], keyed)

    await intake.talk(send, NO_SENDERS, reused, accepted(), NO_SENDERS, reused, NO_SENDERS, reused)
    recipients = [
        [one["to"] for one in asked.body["notifications"]] for asked in intake.remote.asked if asked.body
    ]
    ada, grace = '"Ada" <ada@example.com>', "grace@example.com"
    assert recipients == [[ada, grace], [grace], [ada], [ada]]


async def test_repeated_email_has_the_same_key(intake: Intake) -> None:
    """Date, Received and boundaries may differ. Another text, id or recipient, or no id, is another email."""

    async def key(email: EmailMessage, to: str = "ada@example.com") -> str:
        return str((await intake.send(email, to))["notifications"][0]["request_id"])

    def with_file(**headers: str) -> EmailMessage:
        email = new_email(**headers)
        email.add_attachment(b"%PDF", maintype="application", subtype="pdf", filename="17.pdf")
        return email

    first = await key(with_file(Date="Thu, 24 Dec 2026 00:00:00 +0000"))
    assert (
        await key(with_file(Date="Thu, 24 Dec 2026 00:05:00 +0000", Received="from x"), "ada@EXAMPLE.com")
        == first
    )
    assert await key(with_file(), "grace@example.com") != first
    assert await key(new_email()) != first
    renamed = with_file()
    renamed.replace_header("Message-ID", "<18@shop.example.com>")
    assert await key(renamed) != first
    keyed = [with_file(Idempotency_Key="order-17"), with_file(Idempotency_Key="order-17")]
    keyed[1].replace_header("Message-ID", "<18@shop.example.com>")
    assert await key(keyed[0]) == await key(keyed[1])
    without = [with_file(Date="Thu, 24 Dec 2026 00:00:00 +0000"), with_file(), with_file()]
    for email in without:
        del email["Message-ID"]
    assert await key(without[0]) != await key(without[0])
    for number in (1, 2):
        without[number]["Message-ID"] = f"{number}@shop.example.com"
    assert await key(without[1]) == await key(without[1]) != await key(without[2])


@pytest.mark.parametrize(
    ("answer", "code", "text"),
    [
        (problem(401, "unauthenticated"), 550, b"Log in with another API key"),
        (problem(403, "sender_not_allowed"), 550, b"5.7.1 It is sender_not_allowed"),
        (problem(413, "attachments_too_large"), 552, b"5.3.4"),
        (problem(422, "invalid_request"), 550, b"5.6.0 wrong"),
        (problem(429, "rate_limited"), 451, b"4.7.1 It is rate_limited"),
        (problem(503, "database_unavailable"), 451, b"4.3.0"),
        (Reply(b"not JSON", 202), 451, b"4.3.0"),
    ],
)
async def test_errors_of_the_api(intake: Intake, answer: Reply, code: int, text: bytes) -> None:
    """The program tries again if that can help. Otherwise, the reply says what to do."""
    with pytest.raises(smtplib.SMTPDataError) as raised:
        await intake.send(new_email(), answer=answer)
    assert (raised.value.smtp_code, text in raised.value.smtp_error) == (code, True), raised.value.smtp_error


@pytest.mark.parametrize(
    ("headers", "text"),
    [
        ({"X-Tidings-Priority": "urgent"}, b"critical, normal, bulk"),
        ({"X-Tidings-Category": "two words"}, b"id of a category"),
        ({"X-Tidings-Confidential": "yes"}, b"true or false"),
        ({"X-Tidings-Categroy": "orders"}, b"no header X-Tidings-Categroy"),
        ({"Content-Type": 'multipart/signed; boundary="x"'}, b"Signed and encrypted"),
        ({"Content-Type": "application/pkcs7-mime"}, b"Signed and encrypted"),
    ],
)
async def test_rejected_emails(intake: Intake, headers: dict[str, str], text: bytes) -> None:
    """An email that cannot be sent is rejected with a reason, without a request to the API."""
    raw = "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\nHi\r\n"
    with pytest.raises(smtplib.SMTPDataError) as raised:
        await intake.send(raw.encode())
    assert raised.value.smtp_code == 550
    assert text in raised.value.smtp_error.replace(b"\n5.6.0", b"")


async def test_lines_with_dots_and_of_any_length(intake: Intake) -> None:
    """Dots at the start of lines arrive, and a line may be longer than the standard allows."""
    text = f".\r\n..\r\n.a\r\n{'x' * 200_000}\r\n"

    def talk(smtp: smtplib.SMTP) -> None:
        for raw in (f"\r\n{text}", f"Subject: Dots\r\n\r\n{text}"):
            smtp.sendmail("a@example.com", "ada@example.com", raw)

    await intake.talk(talk, accepted())
    sent = [one.body["defaults"]["content"]["email"] for one in intake.remote.asked if one.body]
    expected = text.replace("\r\n", "\n")
    assert sent == [{"subject": subject, "text": expected} for subject in ("(no subject)", "Dots")]
