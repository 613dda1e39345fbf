"""The application to install for django-allauth."""

from django.apps import AppConfig, apps
from django.core.exceptions import ImproperlyConfigured
from django.db.models import Model

from tidings_client.django.accounts.users import identify


class AccountsConfig(AppConfig):
    """Connects allauth's signals to `identify`."""

    name = "tidings_client.django.accounts"
    label = "tidings_accounts"  # many sites have their own application `accounts`
    verbose_name = "Tidings accounts"

    def ready(self) -> None:
        """Connect the signals.

        Raises:
            ImproperlyConfigured: the site does not use django-allauth.
        """
        if not apps.is_installed("allauth.account"):
            raise ImproperlyConfigured(
                f"{self.name} needs django-allauth. Install it, and add allauth.account to INSTALLED_APPS"
            )
        from allauth.account import signals  # noqa: PLC0415 - only after the check

        signals.user_signed_up.connect(_identify_user)
        signals.email_changed.connect(_identify_user)
        signals.email_confirmed.connect(_identify_owner)
        signals.email_removed.connect(_identify_owner)


def _identify_user(user: Model, **_: object) -> None:
    identify(user)


def _identify_owner(email_address: Model, **_: object) -> None:
    identify(email_address.user)
