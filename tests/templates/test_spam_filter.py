"""The ready-made emails in Debian's SpamAssassin, with its own rules and without a network."""

import re
import subprocess

import pytest

from support.letters import letter_parcel, written
from support.programs import require_program
from tidings.cli.setup.templates import ready_made
from tidings.cli.templates.local_template import LocalTemplate

pytestmark = pytest.mark.long

USUAL_RULES = {"HTML_MESSAGE", "RCVD_ILLEGAL_IP"}
"""Every email with HTML meets the first. The second is about the example addresses below."""
RECEIVED = (
    b"Received: from out.example.net (out.example.net [192.0.2.7]) by in.example.org with ESMTPS\n"
    b"Received: from [10.0.0.2] (app.example.net [192.0.2.8]) by out.example.net with ESMTPSA\n"
)
"""The way through a relay. Some rules excuse relays with names such as `mx` or `mail`."""


def find_rules(emails, home):
    """The names of the rules that each email meets. SpamAssassin changes the order of the emails."""
    messages = (RECEIVED + written(letter_parcel(one)).replace(b"\r\n", b"\n") for one in emails)
    mailbox = b"".join(b"From shop Thu Jan  1 00:00:00 1970\n" + message + b"\n" for message in messages)
    command = [require_program("spamassassin"), "--local", "--mbox", "--cf=add_header all Rules _TESTS_"]
    done = subprocess.run(command, input=mailbox, capture_output=True, check=True, env={"HOME": str(home)})
    headers = re.findall(r"^X-Spam-Rules:(.*(?:\n\t.*)*)", done.stdout.decode(), re.MULTILINE)
    return [set(re.findall(r"\w+", header)) for header in headers]


def test_ready_made_emails_show_no_sign_of_spam(tmp_path):
    """SpamAssassin finds nothing that their markup causes, in any language."""
    contents = ready_made()
    templates = [LocalTemplate.compile(name, contents) for name in contents.templates]
    emails = [one.render(locale).email for one in templates for locale in one.content.content]
    assert find_rules(emails, tmp_path) == [USUAL_RULES] * len(emails)
