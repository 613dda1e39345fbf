"""API keys that are created through the API, so that they are in the audit log."""

from gateway.access.credentials.conftest import *  # noqa: F403 - its fixtures
