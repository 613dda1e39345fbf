"""Finds the placeholders that converting leaves in a template, and that recipients would see."""

import re
from collections.abc import Iterator
from typing import Final

from tidings.cli.templates.convert.exports import Export
from tidings.cli.templates.files.faults import FileFault
from tidings.rendering.lint.contact_fields import fallback_for
from tidings.rendering.lint.merge_tags import MAX_NAMED

_SUBSTITUTION: Final = re.compile(r"(?<![\w%/-])(?!(?<=<)%asm_)([-%])([A-Za-z]\w{1,40}+)\1(?![\w%-])")
"""A word between two signs, apart from SendGrid's `<%asm_…%>`, which is converted."""
_LEGACY: Final = (
    "is a legacy template of SendGrid, so its placeholders cannot be recognised, and are sent unchanged. "
    "Replace each one, such as -name- or <%body%>, with a variable, such as {{ name }}"
)


def legacy_warnings(export: Export) -> Iterator[FileFault]:
    """Warnings about the placeholders of SendGrid's legacy templates, such as `-name-` or `%first_name%`."""
    if export.is_legacy:
        yield FileFault(str(export.path), _LEGACY)
        return
    for source in filter(None, (export.subject, *export.forms.values())):
        tags = dict.fromkeys(found[0] for found in _SUBSTITUTION.finditer(source.text) if _is_name(found))
        if tags:
            message = (
                f"has {', '.join([*tags][:MAX_NAMED])}, which recipients see unchanged. If these are "
                "placeholders of a legacy template of SendGrid, replace each one with a variable, such as "
                "{{ name }}"
            )
            yield FileFault(str(source.path), message)


def _is_name(found: re.Match[str]) -> bool:
    """Whether a word between two signs is a placeholder. Between dashes, it may be prose, as in `-or-`."""
    sign, word = found.groups()
    is_attribute = found.string.endswith(('="', "='"), 0, found.start())
    return sign == "%" or is_attribute or "_" in word or fallback_for(word) is not None
