"""A Django site for release 1.0, which `test_script_effects.py` runs with the client of any release.

It prints the file of its client, and the result of the checks that a deployment would run.
"""

import json
import sys

import django
from django.conf import settings
from django.core.mail import send_mail
from django.core.management import call_command
from django.core.management.base import SystemCheckError

import tidings_client

BACKEND = "tidings_client.django.EmailBackend"


def set_up_site():
    has_mailers = django.VERSION >= (6, 1)
    settings.configure(
        **({"MAILERS": {"default": {"BACKEND": BACKEND}}} if has_mailers else {"EMAIL_BACKEND": BACKEND}),
        SECRET_KEY="of a test",
        ROOT_URLCONF="django.contrib.auth.urls",
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes", "tidings_client.django"],
        TEMPLATES=[
            {
                "BACKEND": "django.template.backends.django.DjangoTemplates",
                "DIRS": [f"{django.__path__[0]}/contrib/admin/templates"],
                "APP_DIRS": True,
            }
        ],
    )
    django.setup()
    call_command("migrate", verbosity=0)


def run_checks():
    try:
        call_command("check", "--fail-level", "WARNING", stdout=sys.stderr)
    except SystemCheckError as error:
        sys.stderr.write(str(error))
        return "fail"
    return "pass"


def send_emails():
    """Ann gets a receipt, and resets her password."""
    from django.contrib.auth.forms import PasswordResetForm  # noqa: PLC0415 - it needs the settings

    send_mail("Receipt", "Thank you", None, ["ann@example.com"])
    django.contrib.auth.get_user_model().objects.create_user("ann", "ann@example.com", "forgotten")
    form = PasswordResetForm({"email": "ann@example.com"})
    assert form.is_valid()
    form.save(domain_override="shop.example")


if __name__ == "__main__":
    set_up_site()
    checks = run_checks()
    send_emails()
    json.dump({"client": tidings_client.__file__, "checks": checks}, sys.stdout)
