"""The services that an installation can do without."""

from typing import Final

OPTIONAL_SERVICES: Final = {"inbox": "DATABASE_URL", "sms": "PROVIDERS_FILE"}
"""`tidings run all` only starts each of these services if this setting exists for it."""
