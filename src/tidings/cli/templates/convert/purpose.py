"""Chooses the category and the secrets of a converted template, which the providers' exports do not have."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

import msgspec

from tidings.cli.templates.convert.exports import Export
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.contracts.templates import ALWAYS_REQUIRED, DEFAULT_CATEGORY, TemplateContent
from tidings.kit.errors import Unprocessable
from tidings.rendering import PREFERENCE_LINKS, TemplateReader
from tidings.rendering.handlebars.translation import newsletter_service_of
from tidings.rendering.lint.contact_fields import POSTAL_ADDRESS_PARTS
from tidings.rendering.lint.receipts import is_receipt
from tidings.rendering.lint.secret_names import is_for_signing_in, likely_secrets
from tidings.rendering.lint.source import PROVIDED
from tidings.rendering.schemas.marks import dotted, is_within, schema_marking
from tidings.rendering.syntax.expressions import ITEM, VALUE, Path
from tidings.templates.compiling.rules import compile_checked

_AUDIENCES: Final = {
    "security": "Users who have unsubscribed still get it",
    "transactional": "Users who have unsubscribed still get it",
    "marketing": "Users who have unsubscribed from marketing do not get it",
    DEFAULT_CATEGORY: (
        "Users who have only unsubscribed from marketing still get it, and users who have turned off "
        f"{DEFAULT_CATEGORY} or all optional emails do not"
    ),
}
_UNKNOWN: Final = "because the command could not tell what it is for"


@dataclass(frozen=True, slots=True)
class Chosen:
    """The category and the names of secret variables that the options give."""

    category: str | None = None
    secrets: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Purpose:
    """The purpose of a template. `reason` explains its category.

    `fallbacks` are its variables that the recipient or the sender fills in, and `unfilled` are the others.
    `required` are the secrets that every request must have.
    """

    category: str
    reason: str
    secrets: list[Path]
    required: list[Path]
    fallbacks: dict[str, Path]
    unfilled: list[str]
    address_parts: list[str]

    @property
    def is_unknown(self) -> bool:
        """Whether the category is only the default."""
        return self.reason == _UNKNOWN

    @property
    def is_for_contacts(self) -> bool:
        """Whether it is marketing, or in a category of the user's own, as a newsletter may be."""
        return self.category not in {*ALWAYS_REQUIRED, DEFAULT_CATEGORY} and not self.secrets

    def applied_to(self, content: TemplateContent) -> TemplateContent:
        """The content with the category and the secrets.

        Contact fields leave the sample, so that no form offers one example name for all recipients. Required
        secrets get an example, because the sample must match the schema.
        """
        sample = {name: value for name, value in content.sample.items() if name not in self.fallbacks}
        for path in self.required:
            sample = _with_example(sample, path)
        schema = schema_marking(self.secrets, self.required) or None
        return msgspec.structs.replace(content, category=self.category, schema=schema, sample=sample)

    def describe_settings(self, folder: str) -> Iterator[str]:
        """Sentences about the category and the secrets, and how to change them in the template's `folder`."""
        audience = f" {_AUDIENCES[self.category]}." if self.category in _AUDIENCES else ""
        yield f"Category: {self.category}, {self.reason}.{audience}"
        if self.secrets:
            yield f"Secret variables: {', '.join(map(dotted, self.secrets))}. Only the recipient sees them."
            if self.required:
                yield f"Required: {', '.join(map(dotted, self.required))}. Requests without them get a 422."
            yield "Expiry: none, so a code or link can arrive when it no longer works. Set `expires_after`."
        else:
            yield "Secret variables: none, so everyone who may read notifications sees all values."
        if self.is_unknown:
            yield f"If it is one of these, delete {folder} and convert it again:"
            yield "  a newsletter or an offer: --category marketing"
            yield "  a password reset, a code or an invitation: --category security (hides links and codes)"
            yield "  a receipt that everyone must get: --category transactional"
        else:
            yield f"To change this, delete {folder} and convert it again with --category or --secret."

    def describe_fields(self) -> Iterator[str]:
        """Sentences about where the values of the variables come from."""
        if self.fallbacks:
            pairs = ", ".join(f"{name} from {dotted(path)}" for name, path in sorted(self.fallbacks.items()))
            yield f"Filled in unless a request has them: {pairs}. To change this, edit their `default`."
        if self.unfilled:
            yield (
                f"Nothing fills in: {', '.join(self.unfilled)}. Send them with each request or broadcast, or "
                "replace them with your text."
            )


def purpose_of(
    export: Export, content: TemplateContent, partials: Mapping[str, str], chosen: Chosen
) -> Purpose:
    """The purpose of a converted email, including its layout. The values in `chosen` take precedence.

    Raises:
        InvalidFiles: the email does not have a chosen secret.
    """
    reader = _build_reader(content, partials)
    email = content.content[content.default_locale].email
    subject = email.subject.lower() if email else ""
    title = subject if is_for_signing_in(subject) else export.id
    used = reader.used_variables()
    has_link = bool(used & PREFERENCE_LINKS)
    service = newsletter_service_of("\n".join(source.text for source in export.forms.values()))
    category = chosen.category
    # SendGrid's editor puts an unsubscribe link into every design, so resets often have one too.
    is_advertising = category == "marketing" if category else has_link or service is not None
    paths = reader.value_paths()
    fallbacks = reader.fallbacks()
    linked = {path for path in reader.linked_paths() if path[0] not in {*fallbacks, *PROVIDED}}
    likely = likely_secrets(title, paths, clear_only=is_advertising, linked=linked)
    secrets = sorted({*likely, *_named_paths(export, chosen.secrets, paths)})
    if category:
        reason = "as you have chosen"
    elif secrets or (is_for_signing_in(title) and not has_link):
        category, reason = "security", "because it seems to let someone in"
    elif has_link:
        category, reason = "marketing", "because it has a link to unsubscribe"
    elif service:
        category, reason = "marketing", f"because it has tags of {service}"
    elif is_receipt(export.id):
        category, reason = "transactional", "because it seems to be about a payment"
    else:
        category, reason = DEFAULT_CATEGORY, _UNKNOWN
    required = list[Path]()
    if category == "security":
        secrets = sorted({*secrets, *likely_secrets(title, paths, signs_in=True, linked=linked)})
        printed = (path for path in reader.unconditional_paths() & paths if not {ITEM, VALUE} & {*path})
        required = sorted(path for path in printed if is_within(path, secrets))
    unfilled = used.difference(fallbacks, PROVIDED, reader.provided_variables(), POSTAL_ADDRESS_PARTS)
    return Purpose(
        category, reason, secrets, required, fallbacks, sorted(unfilled), sorted(used & POSTAL_ADDRESS_PARTS)
    )


def _with_example(sample: object, path: Path) -> dict[str, Any]:
    """The sample with an example at a path, unless it has a text there."""
    values = sample if isinstance(sample, dict) else {}
    name, value = path[0], values.get(path[0])
    if path[1:]:
        return values | {name: _with_example(value, path[1:])}
    example = "https://example.com" if name.lower().endswith(("link", "url")) else "123456"
    return values | {name: value if value and isinstance(value, str) else example}


def _named_paths(export: Export, names: tuple[str, ...], paths: set[Path]) -> list[Path]:
    """The paths of the variables that `--secret` names, also of objects and lists."""
    known = {dotted(path[:length]): path[:length] for path in paths for length in range(1, len(path) + 1)}
    if unknown := [name for name in names if name not in known]:
        raise InvalidFiles(FileFault(str(export.path), f"has no variable {', '.join(unknown)} for --secret"))
    return [known[name] for name in names]


def _build_reader(content: TemplateContent, partials: Mapping[str, str]) -> TemplateReader:
    try:
        compiled = compile_checked(content, partials)
    except Unprocessable:  # the command reports this once the files are written
        return TemplateReader(content.content)
    return TemplateReader(compiled.forms, compiled.partials)
