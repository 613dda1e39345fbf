"""A Django site for release 1.3, which `test_script_effects.py` runs with later clients too.

It sends from the shop of `accounts_site.py`, and prints the file of its client.
"""

import sys

from django.conf import settings
from django.core.mail import EmailMessage

import tidings_client
from tidings_client.django import EmailBackend

HEADERS = {"List-Unsubscribe": "<https://forum.example/mute>", "Message-ID": "<comment-2@forum.example>"}


def send_comment(subject, **options):
    """Cat gets Bo's comment."""
    message = EmailMessage(subject, "Hi", "Bo <shop@mail.example.com>", ["cat@example.com"], headers=HEADERS)
    EmailBackend(**options).send_messages([message])


if __name__ == "__main__":
    sys.stdout.write(tidings_client.__file__)
    settings.configure()
    send_comment("Kept", keep_headers=True)
    send_comment("Plain")
