"""A Django site. It reads an email and its backend from each line, sends it, and writes the result."""

import json
import sys

import django
from django.apps import apps
from django.conf import settings
from django.core.mail import EmailMessage
from django.core.management import call_command
from django.utils.module_loading import import_string

from tidings_client import Refused
from tidings_client.errors import Problem


def send(backend: str, email: dict) -> None:
    """Send an email as applications do."""
    message = EmailMessage(
        email["subject"], email["text"], email["from"], email["to"], cc=email["cc"], bcc=email["bcc"]
    )
    for name, text in email["files"].items():
        message.attach(name, text, "text/plain")
    message.tidings = email["options"]
    sent = import_string(f"tidings_client.django.{backend}")().send_messages([message])
    assert sent == 1
    # The outbox keeps a rejected email in its table, with the error.
    rejected = apps.get_model("tidings_outbox.WaitingEmail").objects.filter(problem__gt="")
    problems = [row.problem for row in rejected]
    rejected.delete()
    if problems and not sent.id:
        raise Refused(Problem(code="rejected", detail=problems[0]))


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
