"""The gateway has a real email service behind it."""

from gateway.email_service import *  # noqa: F403 - its fixtures
