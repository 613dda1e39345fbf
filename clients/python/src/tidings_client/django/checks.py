"""Warns if a site has password resets, and its settings do not say whether emails are `confidential`.

The backends log the warning. The system check is not registered, because it would fail
`manage.py check --fail-level WARNING` on sites that passed it before an update of this package.
"""

import logging
from functools import cache
from typing import Any, Final

from django.conf import settings
from django.core import checks

from tidings_client.options import NewNotification

CHECK_ID: Final = "tidings.W001"

_PROBLEM: Final = "Emails are not `confidential`, so your colleagues can read password reset links in Tidings"
_REMEDY: Final = (
    'Add `"confidential": True` to TIDINGS_EMAIL or to the OPTIONS of the default mailer. False turns this '
    "warning off"
)

_log = logging.getLogger("tidings_client")


def check_confidential(**_: object) -> list[checks.CheckMessage]:
    """A system check that a site can register. It reads only the default mailer, which sends resets."""
    mailers: dict[str, Any] = getattr(settings, "MAILERS", None) or {}
    only_mailer: dict[str, Any] = {"BACKEND": getattr(settings, "EMAIL_BACKEND", "")}
    mailer = mailers.get("default", {}) if mailers else only_mailer
    is_ours = str(mailer.get("BACKEND")).startswith("tidings_client.django.")
    places = (getattr(settings, "TIDINGS_EMAIL", None), mailer.get("OPTIONS"))
    is_chosen = any((options or {}).get("confidential") is not None for options in places)
    if is_ours and not is_chosen and _has_accounts():
        return [checks.Warning(f"{_PROBLEM}.", hint=f"{_REMEDY}.", id=CHECK_ID)]
    return []


def warn_if_readable(email: NewNotification, mailer: str | None) -> None:
    """Log the warning once, if this email has the mailer and the options that a password reset would get."""
    is_like_reset = mailer in {None, "default"} and email.get("category") in {"transactional", "security"}
    is_chosen = email.get("confidential") is not None or CHECK_ID in settings.SILENCED_SYSTEM_CHECKS
    if is_like_reset and not is_chosen and _has_accounts():
        _warn_once()


def _has_accounts() -> bool:
    return any(name.startswith("django.contrib.auth") for name in settings.INSTALLED_APPS)


@cache
def _warn_once() -> None:
    _log.warning("%s. %s (%s)", _PROBLEM, _REMEDY, CHECK_ID)
