"""Django's email backends, for `MAILERS` or `EMAIL_BACKEND` (docs/django.md)."""

from tidings_client.django.backend import EmailBackend
from tidings_client.django.outbox import OutboxEmailBackend
from tidings_client.django.relay import RelayEmailBackend

__all__ = ["EmailBackend", "OutboxEmailBackend", "RelayEmailBackend"]
