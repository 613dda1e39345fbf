"""Recognises password resets and address confirmations, by their link to a view of the site."""

import re
from contextlib import suppress
from itertools import islice
from typing import Final
from urllib.parse import unquote

from django.urls import get_script_prefix, resolve
from django.utils import translation

MAX_SEARCHED_CHARS: Final = 100_000
MAX_RESOLVED_LINKS: Final = 20

_VIEWS: Final = frozenset({"PasswordResetConfirmView", "PasswordResetFromKeyView", "ConfirmEmailView"})
"""The views of `django.contrib.auth` and django-allauth. A site may subclass them under any URL name."""
_URL_NAMES: Final = frozenset(
    {"password_reset_confirm", "account_reset_password_from_key", "account_confirm_email"}
)
"""The names that these packages reverse for their links. A site may give them to any view."""
_PATH: Final = re.compile(r"https?://[^\s\"'<>/]{1,255}+(/[^\s\"'<>?#]{20,2000}+)")
_TOKEN: Final = re.compile(r"[\w-]{20}")


def has_reset_link(body: str) -> bool:
    """Whether a text or HTML has a link that resets a password or confirms an address."""
    paths = dict.fromkeys(_PATH.findall(body, 0, MAX_SEARCHED_CHARS))
    return any(map(_leads_to_reset, islice(filter(_TOKEN.search, paths), MAX_RESOLVED_LINKS)))


def _leads_to_reset(written: str) -> bool:
    path = "/" + unquote(written.rstrip(".,;!)]")).removeprefix(get_script_prefix()).lstrip("/")
    # `i18n_patterns` only match the prefix of the active language.
    active = translation.get_language()
    for language in {active, translation.get_language_from_path(path) or active}:
        # Most links are not found. A missing URLconf or a failing converter must not stop the email either.
        with suppress(Exception), translation.override(language):
            match = resolve(path)
            view = getattr(match.func, "view_class", object)
            if match.url_name in _URL_NAMES or any(one.__name__ in _VIEWS for one in view.__mro__):
                return True
    return False
