"""A Django site in the process of the tests, which works with every supported version of Django."""

import asyncio
import tempfile
from collections.abc import Callable
from functools import cache
from pathlib import Path

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connections

HAS_MAILERS = django.VERSION >= (6, 1)


def mail_settings(backend: str = "tidings_client.django.EmailBackend") -> dict[str, object]:
    return {"MAILERS": {"default": {"BACKEND": backend}}} if HAS_MAILERS else {"EMAIL_BACKEND": backend}


@cache
def set_up_site() -> None:
    """A site with django-allauth and Django's own pages for passwords. A process can have only one."""
    settings.configure(
        **mail_settings(),
        SECRET_KEY="of a test",
        ALLOWED_HOSTS=["testserver"],
        ROOT_URLCONF="clients.site_urls",
        DATABASES={
            "default": {
                "ENGINE": "django.db.backends.sqlite3",
                "NAME": Path(tempfile.mkdtemp()) / "site.sqlite3",
            }
        },
        INSTALLED_APPS=[
            "django.contrib.admin",
            "django.contrib.auth",
            "django.contrib.contenttypes",
            "django.contrib.messages",
            "django.contrib.sessions",
            "allauth",
            "allauth.account",
            "tidings_client.django",
        ],
        MIDDLEWARE=[
            "django.contrib.sessions.middleware.SessionMiddleware",
            "django.contrib.auth.middleware.AuthenticationMiddleware",
            "django.contrib.messages.middleware.MessageMiddleware",
            "allauth.account.middleware.AccountMiddleware",
        ],
        TEMPLATES=[
            {
                "BACKEND": "django.template.backends.django.DjangoTemplates",
                "APP_DIRS": True,
                "OPTIONS": {
                    "context_processors": [
                        "django.template.context_processors.request",
                        "django.contrib.auth.context_processors.auth",
                        "django.contrib.messages.context_processors.messages",
                    ]
                },
            }
        ],
    )
    django.setup()
    call_command("migrate", verbosity=0)
    connections.close_all()


def waiting_emails():
    """The rows of the outbox."""
    from tidings_client.django.models import WaitingEmail  # noqa: PLC0415 - only once Django is set up

    return WaitingEmail.objects


async def in_django(work: Callable[[], object]) -> object:
    """Run code in a thread, as the site does."""

    def done() -> object:
        try:
            return work()
        finally:
            connections.close_all()

    return await asyncio.to_thread(done)
