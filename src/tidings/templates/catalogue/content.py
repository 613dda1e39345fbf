"""The content that an author wrote, without the fields that the service adds."""

from msgspec import UNSET, structs

from tidings.contracts.templates import NewVersion, Template, TemplateContent


def content_of(template: Template | NewVersion) -> TemplateContent:
    """A template's content, as an author would write it."""
    content = TemplateContent(**{name: getattr(template, name) for name in TemplateContent.__struct_fields__})
    # A stored version that leaves the field out has no expiry. A request that does so keeps it.
    return with_expiry_of(None, content) if isinstance(template, Template) else content


def with_expiry_of(earlier: Template | None, content: TemplateContent) -> TemplateContent:
    """The content with the `expires_after` of the `earlier` version, unless it has that field, even as null.

    Editors and clients that do not know the field would otherwise remove it.
    """
    if content.expires_after is not UNSET:
        return content
    return structs.replace(content, expires_after=(earlier.expires_after or None) if earlier else None)


def with_channels_of(earlier: Template | None, content: TemplateContent) -> TemplateContent:
    """The content with the `channels` and the `fallback` of the `earlier` version, unless it names channels.

    Editors and clients that do not know these fields would otherwise remove them.
    """
    if content.channels is not UNSET or earlier is None:
        return structs.replace(content, channels=content.channels or [], fallback=content.fallback or None)
    fallback = earlier.fallback if content.fallback is UNSET else content.fallback
    return structs.replace(content, channels=earlier.channels, fallback=fallback)
