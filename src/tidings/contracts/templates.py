"""Requests and responses of the template service: content by version, locale and channel."""

from datetime import datetime
from functools import cached_property
from typing import Annotated, Any, Final, Literal

from msgspec import UNSET, Meta, UnsetType, json

from tidings.contracts.base import Html, Incoming, Locale, Outgoing, Slug
from tidings.contracts.codes import Channel, WhenAmbiguous
from tidings.contracts.contents import LocalContent, LocalForms, RenderWarning, StoredContent
from tidings.contracts.expiry import ExpiresAfter, StoredExpiresAfter
from tidings.contracts.notifications import Fallback

NEWEST_SECONDS = 1.0
"""How long a service may use the newest version that it read. A change is only confirmed after this time, so
that the next request finds the change everywhere."""

GENERAL_CATEGORY: Final = "general"
"""The optional category that exists without being stored."""
ALWAYS_REQUIRED: Final = frozenset({"security", "transactional"})
"""The built-in categories. Only the user service knows whether another category is required."""
MUTE_URL: Final = "mute_url"


Note = Annotated[str, Meta(max_length=2_000, description="Your note on the change, for the history")]
PublishedBy = Annotated[
    str,
    Meta(
        min_length=1,
        max_length=200,
        description="Name of the colleague who published it. The default is the owner of the credential",
        examples=["Ada"],
    ),
]
ChosenChannels = Annotated[
    list[Channel], Meta(max_length=20, description="Channels for requests without a `channel`")
]
ContentByLocale = Annotated[dict[Locale, LocalContent], Meta(min_length=1, max_length=200)]


class StoredFallback(Fallback, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A template's fallback as readers take it."""


class TemplateContent(Incoming, frozen=True, kw_only=True):
    """A template's content for each locale, and the locale to use by default.

    `schema` is a JSON Schema (2020-12) for the variables. `sample` contains values for previews. Include
    partials with `{% include "name" %}` and `{% extends "name" %}`.
    """

    default_locale: Locale = "en"
    content: ContentByLocale
    category: Slug | None = None
    when_ambiguous: WhenAmbiguous = WhenAmbiguous.RETRY
    schema: dict[str, Any] | None = None
    sample: dict[str, Any] = {}
    channels: ChosenChannels = []
    fallback: Fallback | None = None
    expires_after: ExpiresAfter | None = None


class NewVersion(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A template's next version or draft, with a note for its history.

    A field that you leave out stays, and null removes it. Removing `channels` also removes the `fallback`.
    A new template needs a `category`.
    """

    default_locale: Locale | UnsetType | None = UNSET
    content: ContentByLocale
    category: Slug | UnsetType | None = UNSET
    when_ambiguous: WhenAmbiguous | UnsetType | None = UNSET
    schema: dict[str, Any] | UnsetType | None = UNSET
    sample: dict[str, Any] | UnsetType | None = UNSET
    channels: ChosenChannels | UnsetType | None = UNSET
    fallback: Fallback | UnsetType | None = UNSET
    expires_after: ExpiresAfter | UnsetType | None = UNSET
    note: Note | None = None
    published_by: PublishedBy | None = None


class NewTemplate(NewVersion, frozen=True, kw_only=True, omit_defaults=True):
    """A template's first version, or first draft. It needs a `category`."""

    id: Slug


class Publication(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A note for the history of a version."""

    note: Note | None = None
    published_by: PublishedBy | None = None


class Template(Outgoing, frozen=True, kw_only=True):
    """The source of one version of a template. A published version never changes.

    A draft shows the version it would become, and when and by whom it was saved. `variables` lists the
    required variables for each channel: the top-level names in the source and in `expires_after`, except for
    those that Tidings has `provided`. Responses to changes contain `warnings` about the source.
    """

    id: str
    version: int
    state: Literal["draft", "published", "archived"]
    default_locale: str
    # Programs that generate clients would otherwise call its type `TemplateContent`, which there is.
    content: Annotated[dict[str, StoredContent], Meta(title="ContentByLocale")]
    category: str
    schema: dict[str, Any] | None = None
    sample: dict[str, Any] = {}
    variables: dict[Channel, list[str]]
    created_at: datetime
    when_ambiguous: WhenAmbiguous = WhenAmbiguous.RETRY
    channels: list[Channel] = []
    fallback: StoredFallback | None = None
    expires_after: StoredExpiresAfter | UnsetType = UNSET
    provided: list[str] = []
    note: str | None = None
    published_by: str | None = None
    warnings: list[RenderWarning] = []


class CompiledTemplate(Outgoing, frozen=True, kw_only=True, dict=True):
    """A compiled version, which workers render.

    `partials` contains the source of the partials that it includes, as they were when it was published. An
    archived template can still be read by version, because accepted notifications are still sent.
    """

    id: str
    version: int
    archived: bool = False
    default_locale: str
    category: str
    schema: dict[str, Any] | None = None
    variables: dict[Channel, list[str]]
    forms: dict[str, LocalForms]
    partials: dict[str, str] = {}
    when_ambiguous: WhenAmbiguous = WhenAmbiguous.RETRY
    channels: list[Channel] = []
    fallback: StoredFallback | None = None
    expires_after: StoredExpiresAfter | UnsetType = UNSET
    provided: list[str] = []
    """Variables such as `person`, `actor` and `sender` that workers provide, unless a request does.

    They are still in `variables`, as in the versions that builds before 1.0 have stored.
    """
    joins_texts: bool | UnsetType = UNSET

    @cached_property
    def locales(self) -> dict[Channel, tuple[str, ...]]:
        """The locales in which each channel has content."""
        return {one: tuple(tag for tag, local in self.forms.items() if local.on(one)) for one in Channel}

    @cached_property
    def named_links(self) -> frozenset[str]:
        """Which of `unsubscribe_url`, `preferences_url` and a provided `mute_url` the sources name."""
        sources = json.encode((self.forms, self.partials))
        named = [name for name in ("unsubscribe_url", "preferences_url") if name.encode() in sources]
        return frozenset(named).union({MUTE_URL}.intersection(self.provided))


class TemplateSource(Outgoing, frozen=True, kw_only=True):
    """The newest version as it was written, its `ETag`, and the partials that it was published with."""

    template: Template
    etag: str
    partials: dict[str, str]


class TemplateSummary(Outgoing, frozen=True, kw_only=True, omit_defaults=True):
    """A template in a list. `version` is the newest published one, or 0 if there is only a draft.

    `source` is only included if you ask for `sources`.
    """

    id: str
    version: int
    draft: bool
    archived: bool
    category: str
    channels: list[Channel]
    locales: list[str]
    updated_at: datetime
    source: TemplateSource | None = None


class Templates(Outgoing, frozen=True, kw_only=True):
    """A page of templates, sorted by id. `next_cursor` leads to the next page, if there is one."""

    templates: list[TemplateSummary]
    next_cursor: str | None = None


class TemplateVersion(Outgoing, frozen=True, kw_only=True):
    """A version in a template's history."""

    version: int
    created_at: datetime
    note: str | None = None
    published_by: str | None = None


class TemplateVersions(Outgoing, frozen=True, kw_only=True):
    """A page of a template's history, newest first. `next_cursor` leads to the next page, if there is one."""

    versions: list[TemplateVersion]
    next_cursor: str | None = None


class Rollback(Publication, frozen=True, kw_only=True, omit_defaults=True):
    """The version whose content is published again."""

    version: Annotated[int, Meta(ge=1)]


class Duplicate(Incoming, frozen=True, kw_only=True):
    """The id of the copy."""

    id: Slug


class FieldDifference(Outgoing, frozen=True, kw_only=True):
    """The changes to one field, as a unified diff (without file header lines)."""

    field: str
    diff: str


class BreakingChange(Outgoing, frozen=True, kw_only=True):
    """A change that callers or recipients of the older version would notice.

    `field` is a JSONPath into the request, or into the template if a language was removed.
    """

    code: Literal[
        "variable_required", "variable_narrowed", "channel_removed", "language_removed", "schema_changed"
    ]
    field: str
    message: str


class TemplateDifference(Outgoing, frozen=True, kw_only=True):
    """The changes from one version to another, and their effects on callers. `to` is 0 for the draft."""

    id: str
    from_version: int
    to_version: int
    fields: list[FieldDifference]
    breaking: list[BreakingChange] = []
    warnings: list[RenderWarning] | UnsetType = UNSET


class NewPartial(Incoming, frozen=True, kw_only=True):
    """A layout, or a part of one, that templates include by name."""

    source: Html


class Partial(Outgoing, frozen=True, kw_only=True):
    """A partial. Published versions of templates keep the source they were published with."""

    name: str
    source: str
    updated_at: datetime


class Partials(Outgoing, frozen=True, kw_only=True):
    """A page of partials, sorted by name. `next_cursor` leads to the next page, if there is one."""

    partials: list[Partial]
    next_cursor: str | None = None


class RenderRequest(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """Values for a template's variables. The default is its sample, and the newest `version`.

    `source` is rendered instead of the stored template, and is not stored.
    """

    source: TemplateContent | None = None
    version: Annotated[int, Meta(ge=1)] | None = None
    draft: bool = False
    locale: Locale | None = None
    variables: dict[str, Any] | None = None


class TestRequest(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """A rendered template that is sent to one email address. `source` works as in a request to render."""

    source: TemplateContent | None = None
    to: Annotated[str, Meta(max_length=254, examples=["me@example.com"])]
    version: Annotated[int, Meta(ge=1)] | None = None
    draft: bool = False
    locale: Locale | None = None
    variables: dict[str, Any] | None = None


class TestResult(Outgoing, frozen=True, kw_only=True):
    """The provider's response to a test email. `provider` is `none` if none was asked."""

    sent: bool
    provider: str
    detail: str | None = None
