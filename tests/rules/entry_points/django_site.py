"""A Django site. It reads an email and its backend from each line, sends it, and writes the result."""

import json
import sys

import django
from django.conf import settings
from django.core.mail import EmailMessage
from django.core.management import call_command
from django.utils.module_loading import import_string

from tidings_client import Refused


def send(backend: str, email: dict) -> None:
    """Send an email as applications do."""
    message = EmailMessage(
        email["subject"], email["text"], email["from"], email["to"], cc=email["cc"], bcc=email["bcc"]
    )
    for name, text in email["files"].items():
        message.attach(name, text, "text/plain")
    message.tidings = email["options"]
    assert import_string(f"tidings_client.django.{backend}")().send_messages([message]) == 1


if __name__ == "__main__":
    settings.configure(
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        INSTALLED_APPS=["tidings_client.django"],
    )
    django.setup()
    call_command("migrate", verbosity=0)
    for line in sys.stdin:
        result = {}
        try:
            send(**json.loads(line))
        except Refused as refusal:
            result["refused"] = str(refusal)
        sys.stdout.write(json.dumps(result) + "\n")
        sys.stdout.flush()
