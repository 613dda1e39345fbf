"""The command `manage.py create_newsletters`."""

from django.core.management.base import BaseCommand
from shop.newsletters import NEWSLETTERS

from tidings_client import tidings


class Command(BaseCommand):
    """Safe to run with each deployment."""

    help = "Create a list in Tidings for each newsletter."

    def handle(self, **_: object) -> None:
        """Give each list its own category, so that a customer can leave one and keep the other."""
        for newsletter, name in NEWSLETTERS.items():
            tidings.put_audience(newsletter, name, category=newsletter)
