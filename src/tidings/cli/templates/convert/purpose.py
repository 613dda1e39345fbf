"""Adds the category and the secrets to a converted template, because the providers' exports have neither."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import msgspec

from tidings.cli.templates.convert.exports import Export
from tidings.cli.templates.files.faults import FileFault, InvalidFiles
from tidings.contracts.templates import ALWAYS_REQUIRED, GENERAL_CATEGORY, TemplateContent
from tidings.contracts.users.consent import SECURITY
from tidings.kit.errors import Unprocessable
from tidings.rendering import TemplateReader
from tidings.rendering.lint.contact_fields import POSTAL_ADDRESS_PARTS
from tidings.rendering.lint.source import PROVIDED
from tidings.rendering.schemas.marks import dotted, is_within, schema_marking
from tidings.rendering.syntax.expressions import ITEM, VALUE, Path
from tidings.templates.compiling.rules import compile_checked


@dataclass(frozen=True, slots=True)
class Chosen:
    """The category and the names of secret variables that the options give."""

    category: str | None = None
    secrets: tuple[str, ...] = ()

    @property
    def is_for_contacts(self) -> bool:
        """Whether it is marketing, or a category of the user's own, as that of a newsletter may be."""
        return self.category not in {*ALWAYS_REQUIRED, GENERAL_CATEGORY, None} and not self.secrets


@dataclass(frozen=True, slots=True)
class Purpose:
    """The purpose of a template.

    `fallbacks` are its variables that the recipient or the sender fills in, and `unfilled` are the others.
    `required` are the secrets that every request must have.
    """

    category: str | None
    secrets: list[Path]
    required: list[Path]
    fallbacks: dict[str, Path]
    unfilled: list[str]
    address_parts: list[str]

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
        if self.category is None:
            yield (
                f"Category: none. Add it to {folder}/template.yaml. For a newsletter, delete {folder} "
                "and convert it again with --category, which also fills in its contact fields."
            )
        if self.secrets:
            yield f"Secret variables: {', '.join(map(dotted, self.secrets))}. Only the recipient sees them."
            if self.required:
                yield f"Required: {', '.join(map(dotted, self.required))}. Requests without them get a 422."
            if self.category == SECURITY.id:
                yield (
                    "Expiry: none, so a code or link can arrive when it no longer works. Set `expires_after`."
                )
        else:
            yield "Secret variables: none. --secret hides a code or a link, and requires it in each request."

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
    """The purpose of a converted email, including its layout.

    Raises:
        InvalidFiles: the email does not have a chosen secret.
    """
    reader = _build_reader(content, partials)
    used = reader.used_variables()
    paths = reader.value_paths()
    fallbacks = reader.fallbacks()
    secrets = sorted(set(_named_paths(export, chosen.secrets, paths)))
    printed = (path for path in reader.unconditional_paths() & paths if not {ITEM, VALUE} & {*path})
    required = sorted(path for path in printed if is_within(path, secrets))
    unfilled = used.difference(fallbacks, PROVIDED, reader.provided_variables(), POSTAL_ADDRESS_PARTS)
    return Purpose(
        chosen.category, secrets, required, fallbacks, sorted(unfilled), sorted(used & POSTAL_ADDRESS_PARTS)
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
