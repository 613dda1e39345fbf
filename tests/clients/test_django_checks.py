"""Django names a missing `confidential`, in the log and in a system check that a site can register."""

import subprocess
import sys

import pytest
from django.test import override_settings

from clients.django_site import set_up_site
from support.timeouts import TIMEOUT
from tidings_client.django.checks import check_confidential

OURS = "tidings_client.django.EmailBackend"
SMTP = "django.core.mail.backends.smtp.EmailBackend"
# The warning is logged once, so this site needs a process of its own. Only a setting names the backend.
SITE = f"""
import logging, sys
import django
from django.conf import settings
from django.core.mail import EmailMessage
from django.test import override_settings
from tidings_client.testing import fake_tidings

def send(step, options=None, **changed):
    print(step)
    message = EmailMessage("Passwort", "Hallo", to=["ada@example.com"])
    message.tidings = options
    with override_settings(**changed), fake_tidings():
        message.send()

logging.basicConfig(stream=sys.stdout, format="%(message)s")
mailers = dict(MAILERS=dict(default=dict(BACKEND="{OURS}")))
settings.configure(
    **(mailers if django.VERSION >= (6, 1) else dict(EMAIL_BACKEND="{OURS}")),
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
)
django.setup()
send("confidential", TIDINGS_EMAIL=dict(confidential=True))
send("readable", TIDINGS_EMAIL=dict(confidential=False))
send("silenced", SILENCED_SYSTEM_CHECKS=["tidings.W001"])
send("without accounts", INSTALLED_APPS=[])
send("newsletter", dict(category="marketing"))
send("first")
send("second")
"""


@pytest.mark.filterwarnings("ignore:.*EMAIL_BACKEND")
@pytest.mark.parametrize(
    ("changed", "warns"),
    [
        ({}, True),
        ({"TIDINGS_EMAIL": {"confidential": None}}, True),
        ({"TIDINGS_EMAIL": {"confidential": True}}, False),
        ({"TIDINGS_EMAIL": {"confidential": False}}, False),
        ({"MAILERS": {"default": {"BACKEND": "tidings_client.django.OutboxEmailBackend"}}}, True),
        ({"MAILERS": {"default": {"BACKEND": OURS, "OPTIONS": {"confidential": True}}}}, False),
        ({"MAILERS": {"default": {"BACKEND": SMTP}, "news": {"BACKEND": OURS}}}, False),
    ],
)
def test_system_check(changed, warns):
    """The check warns if Tidings is the default mailer, until `confidential` is true or false."""
    set_up_site()
    with override_settings(**changed):
        found = [one for one in check_confidential() if one.id == "tidings.W001"]
    assert ['"confidential": True' in one.hint for one in found] == [True] * warns


def test_log_line():
    """A site with accounts logs the warning once, for an email without a choice that could be a reset."""
    site = subprocess.run(
        [sys.executable, "-c", SITE], capture_output=True, text=True, timeout=TIMEOUT, check=False
    )
    assert site.returncode == 0, site.stderr
    *quiet, logged, last = site.stdout.splitlines()
    assert quiet == ["confidential", "readable", "silenced", "without accounts", "newsletter", "first"]
    assert '"confidential": True' in logged
    assert last == "second"
