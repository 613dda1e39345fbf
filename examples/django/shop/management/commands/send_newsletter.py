"""The command `manage.py send_newsletter`."""

from django.core.management.base import BaseCommand, CommandParser
from django.utils.text import slugify
from shop.newsletters import NEWSLETTERS

from tidings_client import tidings


class Command(BaseCommand):
    """Safe to run again: an issue with the same subject is sent once."""

    help = "Send an issue of a newsletter to its subscribers, and print the id of the broadcast."

    def add_arguments(self, parser: CommandParser) -> None:
        """Take the newsletter and the content of the issue."""
        parser.add_argument("newsletter", choices=NEWSLETTERS)
        parser.add_argument("subject")
        parser.add_argument("text")

    def handle(self, newsletter: str, subject: str, text: str, **_: object) -> str:
        """Start the broadcast. Its category is that of the list."""
        broadcast = tidings.send_broadcast(
            newsletter,
            request_id=f"{newsletter}-{slugify(subject, allow_unicode=True)}",
            subject=subject,
            text=text + "\n\nUnsubscribe: {{ unsubscribe_url }}",
        )
        return str(broadcast.id)
