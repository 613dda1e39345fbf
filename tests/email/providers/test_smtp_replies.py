"""The owners of SMTP errors, for codes of RFC 5321, RFC 3463 and the IANA registry."""

import pytest

from tidings.contracts.codes import ErrorOwner
from tidings.email.providers.smtp.replies import Stage, blame_for, wait_asked_for
from tidings.email.refusals.causes import Affected

RECIPIENT, CONTENT, CREDENTIAL = ErrorOwner.RECIPIENT, ErrorOwner.CONTENT, ErrorOwner.CREDENTIAL
THROTTLE, OUTAGE = ErrorOwner.THROTTLE, ErrorOwner.OUTAGE


@pytest.mark.parametrize(
    ("code", "text", "owner"),
    [
        # The mailbox or host does not exist, bad syntax, null MX, moved, disabled.
        (550, "5.1.1 The email account that you tried to reach does not exist", RECIPIENT),
        (550, "5.1.2 Bad destination host", RECIPIENT),
        (553, "5.1.3 The recipient address is not a valid RFC 5321 address", RECIPIENT),
        (556, "5.1.10 Recipient address has null MX", RECIPIENT),
        (551, "5.1.6 Mailbox has moved", RECIPIENT),
        (550, "5.2.1 The email account is disabled", RECIPIENT),
        (550, "5.7.13 User account is disabled", RECIPIENT),
        (550, "5.7.17 Mailbox owner has changed", RECIPIENT),
        (550, "5.7.18 Domain owner has changed", RECIPIENT),
        (550, "No such user here", RECIPIENT),
        (550, "5.4.1 Recipient address rejected: Access denied", RECIPIENT),
        (550, "5.0.0 User unknown", RECIPIENT),
        (550, "5.1.0 Address rejected", RECIPIENT),
        (550, "5.1.1 Address rejected: undeliverable: mx said: Relay access denied", RECIPIENT),
        (550, "<ada@example.com>: unknown, see 192.168.1.1", RECIPIENT),
        # The mailbox is full, or gets too much at the moment: retry later.
        (552, "5.2.2 The recipient's inbox is out of storage space", THROTTLE),
        (452, "4.2.2 The email account is over quota", THROTTLE),
        (450, "4.2.1 The user is receiving mail at a rate that prevents delivery", THROTTLE),
        (452, "4.5.3 Too many recipients", THROTTLE),
        (552, "5.5.3 Too many recipients", THROTTLE),
        (552, "Too many recipients", THROTTLE),
        (421, "4.7.28 Our system has detected an unusual rate of mail", THROTTLE),
        (550, "5.4.5 Daily user sending limit exceeded", THROTTLE),
        (550, "5.1.90 You've reached your daily limit for message recipients", THROTTLE),
        (550, "5.2.2 Submission quota exceeded", THROTTLE),
        (554, "5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException", THROTTLE),
        (550, "5.2.121 Recipient's per hour message receive limit exceeded", THROTTLE),
        (432, "4.3.2 Concurrent connections limit exceeded", THROTTLE),
        (454, "Throttling failure: Maximum sending rate exceeded.", THROTTLE),
        # A temporary problem of the recipient's server.
        (421, "4.3.2 Service shutting down", OUTAGE),
        (451, "4.3.0 Local error in processing", OUTAGE),
        (451, "4.7.1 Greylisted, try again later", OUTAGE),
        (450, "4.7.1 Greylisted", THROTTLE),
        (454, "4.7.0 Temporary authentication failure", OUTAGE),
        (451, "Try again", OUTAGE),
        # Our message, our reputation or our mistake: the recipient is not the cause.
        (550, "5.7.1 Message rejected as spam", CONTENT),
        (550, "5.7.1 Message refused", CONTENT),
        (554, "5.6.0 Malformed content", CONTENT),
        (552, "5.3.4 Message too big for system", CONTENT),
        (550, "5.4.7 Delivery expired", CONTENT),
        (501, "5.5.4 Invalid arguments", CONTENT),
        # Our relay, sender, address or login.
        (550, "relay not permitted", CREDENTIAL),
        (550, "5.7.1 <ada@example.com>... Relaying denied", CREDENTIAL),
        (554, "5.7.1 <ada@example.com>: Recipient address rejected: Access denied", CREDENTIAL),
        (550, "5.7.54 SMTP; Unable to relay recipient in non-accepted domain", CREDENTIAL),
        (550, "5.7.60 SMTP; Client does not have permissions to send as this sender", CREDENTIAL),
        (554, "5.7.1 Service unavailable; Client host [10.0.0.2] blocked using a list", CREDENTIAL),
        (550, "5.1.8 Sender address has no MX", CREDENTIAL),
        (450, "4.1.8 <hello@example.com>: Sender address rejected: Domain not found", CREDENTIAL),
        (450, "4.7.1 <app.example.org>: Helo command rejected: Host not found", CREDENTIAL),
        (550, "5.7.26 Unauthenticated email is not accepted", CREDENTIAL),
        (550, "5.7.515 Access denied, sending domain does not meet the required level", CREDENTIAL),
        (550, "5.7.501 Access denied, spam abuse detected", CREDENTIAL),
        (550, "5.7.705 Access denied, tenant has exceeded threshold", CREDENTIAL),
        (550, "5.7.0 Mail Sending denied", CREDENTIAL),
        (430, "4.2.0 STOREDRV; mailbox logon failure", CREDENTIAL),
        (525, "5.7.13 User account disabled", CREDENTIAL),
        (535, "5.7.8 Username and Password not accepted", CREDENTIAL),
        (530, "5.7.0 Authentication required", CREDENTIAL),
        (534, "5.7.9 Application-specific password required", CREDENTIAL),
        (538, "5.7.11 Encryption required", CREDENTIAL),
    ],
)
def test_reply_to_rcpt(code: int, text: str, owner: ErrorOwner) -> None:
    """After RCPT, the enhanced code decides. Without one, a 5yz is about the recipient."""
    assert blame_for(code, text, Stage.RECIPIENT).owner is owner


@pytest.mark.parametrize(
    ("code", "text", "owner"),
    [
        (550, "5.1.1 No such user", RECIPIENT),
        (554, "Transaction failed", CONTENT),
        (552, "5.3.4 Message size exceeds fixed limit", CONTENT),
        (552, "Message exceeds storage allocation", CONTENT),
        (550, "5.7.1 Spam", CONTENT),
        (554, "Message rejected: Sending suspended for this account", CREDENTIAL),
        (554, "Access denied: User `x` is not authorized to perform `ses:SendRawEmail`", CREDENTIAL),
        (550, "5.2.2 Over quota", THROTTLE),
        (451, "4.3.0 Error", OUTAGE),
    ],
)
def test_reply_to_data(code: int, text: str, owner: ErrorOwner) -> None:
    """After DATA, a 5yz without an enhanced code is about the content."""
    assert blame_for(code, text, Stage.BODY).owner is owner


@pytest.mark.parametrize("stage", [Stage.CONNECT, Stage.LOGIN, Stage.MAIL])
@pytest.mark.parametrize(
    ("code", "text", "owner"),
    [
        (554, "5.7.1 Your host is blocked", CREDENTIAL),
        (550, "5.7.13 Account disabled", CREDENTIAL),
        (550, "5.1.8 Sender address rejected", CREDENTIAL),
        (553, "Sender not allowed", CREDENTIAL),
        (421, "4.3.2 Too busy", OUTAGE),
        (451, "4.7.1 Try later", OUTAGE),
    ],
)
def test_reply_before_first_recipient(stage: Stage, code: int, text: str, owner: ErrorOwner) -> None:
    """An error before the first recipient never counts against a recipient."""
    assert blame_for(code, text, stage).owner is owner


@pytest.mark.parametrize(
    "text", ["5.3.4 Message size exceeds fixed limit", "Message size exceeds fixed limit"]
)
def test_rejected_size_at_mail(text: str) -> None:
    """552 after MAIL is about the size that was declared there (RFC 1870)."""
    assert blame_for(552, text, Stage.MAIL).owner is CONTENT


@pytest.mark.parametrize(
    ("code", "text", "affected"),
    [
        (450, "4.2.1 The user is receiving mail at a rate that prevents delivery", Affected.ADDRESS),
        (550, "5.2.1 The user is receiving mail at a rate that prevents delivery", Affected.ADDRESS),
        (550, "5.2.122 Recipient's per hour message receive limit exceeded", Affected.ADDRESS),
        (452, "4.2.2 The email account is over quota", Affected.ADDRESS),
        (552, "5.2.2 The recipient's inbox is out of storage space", Affected.ADDRESS),
        (552, "Mailbox is full", Affected.ADDRESS),
        (450, "4.7.1 Greylisted", Affected.ADDRESS),
        (450, "Mailbox busy", Affected.ADDRESS),
        (450, "4.2.1 Peak SMTP relay limit exceeded for customer", Affected.PROVIDER),
        (550, "5.2.2 Submission quota exceeded", Affected.PROVIDER),
        (452, "4.3.1 Insufficient system storage", Affected.PROVIDER),
        (452, "4.4.5 Mail system congestion", Affected.PROVIDER),
        (452, "4.5.3 Too many recipients", Affected.PROVIDER),
        (450, "4.7.28 Unusual rate of mail from your address", Affected.PROVIDER),
        (421, "4.2.2 Closing", Affected.PROVIDER),
        (421, "4.7.28 Unusual rate", Affected.PROVIDER),
    ],
)
def test_throttle_affects_mailbox_or_provider(code: int, text: str, affected: Affected) -> None:
    """A full mailbox affects every provider. A busy server or a used-up quota affects only one."""
    for stage in (Stage.RECIPIENT, Stage.DATA, Stage.BODY):
        blame = blame_for(code, text, stage)
        assert (blame.owner, blame.affects) == (THROTTLE, affected)
    assert blame_for(code, text, Stage.MAIL).affects is Affected.PROVIDER


SES_DENIED = (
    "Access denied: User `arn:aws:iam::123456789012:user/mail' is not authorized to perform "
    "`ses:SendRawEmail' on resource `arn:aws:ses:eu-west-2:123456789012"
)


@pytest.mark.parametrize(
    ("text", "affected"),
    [
        ("5.1.8 Sender address rejected", Affected.SENDER),
        ("5.7.60 Client does not have permissions to send as this sender", Affected.SENDER),
        ("5.7.750 Client blocked from sending from unregistered domains", Affected.SENDER),
        ("Relaying disallowed as hello@shop.example", Affected.SENDER),
        ("5.7.1 Unconfigured Sending Domain <shop.example>", Affected.SENDER),
        ("5.2.252 SendAsDenied; a@shop.example not allowed to send as b@shop.example", Affected.SENDER),
        ("This domain is not associated with your account", Affected.SENDER),
        (f"{SES_DENIED}:identity/shop.example'", Affected.SENDER),
        (f"{SES_DENIED}:configuration-set/shop'", Affected.PROVIDER),
        ("5.7.502 Access denied, banned sender", Affected.PROVIDER),
        ("5.7.1 Relay access denied", Affected.PROVIDER),
        ("5.7.13 Public folder, authentication required", Affected.ADDRESS),
    ],
)
def test_rejected_sender_differs_from_rejected_account(text: str, affected: Affected) -> None:
    """Other senders can still use a provider that rejects one of them."""
    assert blame_for(550, text, Stage.RECIPIENT).affects is affected


def test_rejected_sender_after_the_body() -> None:
    """Some servers use the codes of logins for senders. During the login, they are about the account."""
    reply = (530, "From/Sender name is not valid")
    assert blame_for(*reply, Stage.BODY).affects is Affected.SENDER
    assert blame_for(535, "5.7.8 Authentication credentials invalid", Stage.BODY).affects is Affected.PROVIDER
    assert blame_for(530, "Authentication required", Stage.MAIL).affects is Affected.PROVIDER


@pytest.mark.parametrize(
    "text", ["5.7.513 Client host blocked by example.com", "5.3.2 System not accepting messages"]
)
def test_other_provider_may_reach_recipient(text: str) -> None:
    """If a provider cannot reach the recipient's server, the next one is tried."""
    assert blame_for(550, text, Stage.RECIPIENT).elsewhere


@pytest.mark.parametrize(
    ("code", "text", "seconds"),
    [
        (450, "4.7.1 Greylisted, try again in 300 seconds", 300),
        (450, "4.7.1 Please try again in 5 minutes.", 300),
        (421, "4.7.0 Too many messages, retry after 120 s", 120),
        (451, "4.7.1 Please wait 2 hours", 7200),
        (450, "try again in 90sec", 90),
        (421, "4.7.0 Try again in 99 hours", 86_400),
        (452, "4.2.2 Mailbox full", 3600),
        (452, "4.2.2 Mailbox full, try again in 10 minutes", 3600),
        (552, "5.2.2 Mailbox full", 3600),
        (550, "5.1.90 You've reached your daily limit for message recipients", 900),
        (450, "4.7.1 Greylisted", None),
        (450, "4.7.1 Try again later, connection 5 of 7", None),
        (550, "5.7.1 Blocked, removed in 24 hours", None),
    ],
)
def test_requested_delay_in_smtp_reply(code: int, text: str, seconds: float | None) -> None:
    """A requested delay is used, up to a day. For a full mailbox, it is at least an hour."""
    assert wait_asked_for(code, text) == seconds


@pytest.mark.parametrize("stage", Stage)
def test_every_smtp_error_has_an_owner(stage: Stage) -> None:
    """A 4yz is never permanent, and a 5yz is never an outage, whatever its text."""
    for text in ("", "no enhanced code", "version 5.1.1.9 of", "2.1.5 odd", "5.1.1", "9.9.9", "4.999.999"):
        transient = {blame_for(code, text, stage).owner for code in range(400, 500)}
        permanent = {blame_for(code, text, stage).owner for code in range(500, 600)}
        assert transient <= {THROTTLE, OUTAGE}
        assert OUTAGE not in permanent
