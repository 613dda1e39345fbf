"""The content that an author wrote, without the fields that the service adds."""

from typing import Any, Final

from msgspec import UNSET

from tidings.contracts.templates import NewVersion, Template, TemplateContent
from tidings.contracts.usual_categories import missing_category_error

_FIELDS: Final = TemplateContent.__struct_fields__


def content_of(template: Template) -> TemplateContent:
    """A template's content, as an author would write it."""
    return _build_content({name: getattr(template, name) for name in _FIELDS})


def complete_content(new: NewVersion, earlier: Template | None) -> TemplateContent:
    """The content of a request, with the fields that it keeps from the `earlier` version or draft.

    Raises:
        Unprocessable: `missing_category`.
    """
    fields = {name: getattr(new, name) for name in _FIELDS}
    content = _build_content(fields | kept_fields(new, earlier))
    if content.category is None:
        raise missing_category_error()
    return content


def kept_fields(new: NewVersion, earlier: Template | None) -> dict[str, Any]:
    """The `earlier` values of the fields that a request leaves out. A fallback goes with its channels."""
    kept = {name: getattr(earlier, name) for name in _FIELDS if earlier and getattr(new, name) is UNSET}
    if new.channels is not UNSET and not new.channels:
        kept.pop("fallback", None)
    return kept


def _build_content(fields: dict[str, Any]) -> TemplateContent:
    return TemplateContent(
        **{name: value for name, value in fields.items() if value is not None and value is not UNSET}
    )
