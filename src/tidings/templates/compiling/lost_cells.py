"""Finds versions whose tables lack cells. Releases before 2.0 dropped those that had no column.

Such a version is not repaired automatically, because its cells can need values that callers do not send.
"""

import re
from collections.abc import Mapping
from html import unescape
from typing import Final

from tidings.contracts.contents import LocalContent, LocalForms
from tidings.templates.compiling.content import prepared_source
from tidings.templates.compiling.expansion import Expansion, ExpansionError
from tidings.templates.compiling.markdown.translation import EndTagError, MarkdownError, translate_markdown

_TABLE: Final = re.compile(r"<thead\b(?:(?!<thead\b|</table>).)*+</table>", re.DOTALL)
_MARKUP_OR_SPACE: Final = re.compile(r"<[^<>]*+>|&lt;/?br *+/?&gt;|\s++", re.IGNORECASE)
"""A stored version can have `<br>` as text, where a new one has a line break."""


def has_lost_cells(
    content: Mapping[str, LocalContent], forms: Mapping[str, LocalForms], partials: Mapping[str, str]
) -> bool:
    """Whether the stored `forms` lack a table as the Markdown in `content` has it."""
    expansion = Expansion({name: prepared_source(source, markup=True) for name, source in partials.items()})
    for locale, local in content.items():
        stored = forms[locale].email
        if not (stored and local.email and local.email.markdown):
            continue
        try:
            html = expansion.expand(translate_markdown(prepared_source(local.email.markdown, markup=False)))
        except EndTagError:  # there is no translation to compare with
            continue
        except MarkdownError, ExpansionError:
            return True
        shown = _strip_markup(stored.html or "")
        if any(_strip_markup(table) not in shown for table in _TABLE.findall(html)):
            return True
    return False


def _strip_markup(html: str) -> str:
    return unescape(_MARKUP_OR_SPACE.sub("", html))
