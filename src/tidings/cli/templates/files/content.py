"""Converts a template to the text of files, and back. It does not read or write files."""

from collections.abc import Mapping
from functools import partial
from typing import Any

import msgspec

from tidings.cli.templates.files import front_matter
from tidings.cli.templates.files.faults import FileFault, InvalidFiles, convert, parse
from tidings.cli.templates.files.names import ABOUT, FORMS, forms_of, locale_of, short_channel, short_file
from tidings.cli.templates.files.yaml_text import dump, line_of, read_schema_flags
from tidings.contracts.base import Incoming, Locale, Slug, default_of
from tidings.contracts.codes import Channel, WhenAmbiguous
from tidings.contracts.contents import SHORT, SOURCE, LocalContent
from tidings.contracts.email import PAGE_FIELDS, EmailContent
from tidings.contracts.expiry import ExpiresAfter
from tidings.contracts.notifications import Fallback
from tidings.contracts.templates import TemplateContent
from tidings.contracts.usual_categories import MISSING_CATEGORY


class _About(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    default_locale: str = "en"
    category: Slug | None = None
    when_ambiguous: WhenAmbiguous = WhenAmbiguous.RETRY
    channels: list[Channel] = []
    fallback: Fallback | None = None
    expires_after: ExpiresAfter | None = None
    schema: dict[str, Any] | None = None
    sample: dict[str, Any] = {}

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "schema", read_schema_flags(self.schema))


def files_of(content: TemplateContent) -> dict[str, str]:
    """The files for `content`, by name. The same content results in the same bytes, with Unix line ends.

    Raises:
        Faulty: an email has several sources of its HTML, or no body, which files cannot express.
    """
    files = {ABOUT: dump(_build_about_fields(content))}
    for locale, local in sorted(content.content.items()):
        if local.email:
            files |= _email_files(locale, local.email)
        for channel in SHORT:
            if fields := local.on(channel):
                files[short_file(channel, locale)] = dump(_without_defaults(fields))
    return files


def content_of(files: Mapping[str, str]) -> TemplateContent:
    """The template in the files of one folder.

    Raises:
        Faulty: names every invalid file.
    """
    faults = [] if ABOUT in files else [FileFault(ABOUT, "is missing. Add this file, with the `category`")]
    about: dict[str, Any] = {}
    content: dict[str, dict[str, Any]] = {}
    for name, text in sorted(files.items()):
        try:
            if name == ABOUT:
                about = msgspec.to_builtins(_parse_yaml(name, text, _About))
                if "category" not in about:
                    faults.append(FileFault(ABOUT, f"has no category. {MISSING_CATEGORY}"))
            elif channel := short_channel(name):
                content.setdefault(_parse_locale(name), {})[channel] = _parse_yaml(
                    name, text, SOURCE[channel]
                )
            elif name == _head_file(files, _parse_locale(name)):
                content.setdefault(_parse_locale(name), {})["email"] = _parse_email(
                    files, _parse_locale(name)
                )
        except InvalidFiles as found:
            faults += found.faults
    if not content and not faults:
        message = "has no content beside it. Add email.en.md, email.en.mjml, email.en.txt or push.en.yaml"
        faults.append(FileFault(ABOUT, message))
    if faults:
        raise InvalidFiles(*faults)
    local = {locale: msgspec.to_builtins(LocalContent(**forms)) for locale, forms in content.items()}
    return convert(ABOUT, {**about, "content": local}, TemplateContent, partial(line_of, files[ABOUT]))


def same_meaning(name: str, one: str, other: str, *, alone: bool) -> bool:
    """Whether two texts of the file `name` have the same meaning.

    `alone`: a text form without another form.
    """
    if one == other:
        return True
    try:
        return bool(_parse_file(name, one, alone=alone) == _parse_file(name, other, alone=alone))
    except InvalidFiles:
        return False


def normal_lines(text: str) -> str:
    """The text with Unix line ends, as in all files."""
    return text.replace("\r\n", "\n").replace("\r", "\n")


def _build_about_fields(content: TemplateContent) -> dict[str, Any]:
    """The fields of template.yaml."""
    about: dict[str, Any] = {"default_locale": content.default_locale}
    if content.category:
        about["category"] = content.category
    if content.when_ambiguous is not WhenAmbiguous.RETRY:
        about["when_ambiguous"] = content.when_ambiguous.value
    if content.channels:
        about["channels"] = msgspec.to_builtins(content.channels)
    if content.fallback:
        about["fallback"] = msgspec.to_builtins(
            _without_defaults(content.fallback) | {"unless": content.fallback.unless}
        )
    if content.expires_after:
        about["expires_after"] = content.expires_after.amounts
    if content.schema is not None:
        about["schema"] = _sort_keys(content.schema)
    if content.sample:
        about["sample"] = _sort_keys(content.sample)
    return about


def _parse_locale(name: str) -> str:
    try:
        return msgspec.convert(locale_of(name), Locale)
    except msgspec.ValidationError as error:
        raise InvalidFiles(
            FileFault(name, f"`{locale_of(name)}` is not a locale such as en or pt-BR")
        ) from error


def _head_file(files: Mapping[str, str], locale: str) -> str | None:
    return next(iter(forms_of(files, locale).values()), None)


def _email_files(locale: str, email: EmailContent) -> dict[str, str]:
    fields = email.fields()
    pages = [field for field in PAGE_FIELDS if field in fields]
    texts = {
        f"email.{locale}.{ending}": normal_lines(source)
        for ending, field in FORMS.items()
        if (source := fields.get(field)) is not None
    }
    if not texts or len(pages) > 1:
        what = f"both {' and '.join(pages)}" if texts else "no html, mjml, markdown or text"
        raise InvalidFiles(
            FileFault(f"email.{locale}.html", f"the email has {what}, which files cannot represent")
        )
    head = {"subject": email.subject}
    if email.preheader is not None:
        head["preheader"] = email.preheader
    first = next(iter(texts))
    return {**texts, first: front_matter.join(head, texts[first])}


def _parse_email(files: Mapping[str, str], locale: str) -> EmailContent:
    forms = forms_of(files, locale)
    if "mjml" in forms and "html" in forms:
        raise InvalidFiles(FileFault(forms["html"], f"exists beside {forms['mjml']}. Keep only one of them"))
    first = next(iter(forms.values()))
    head, source = front_matter.split(first, files[first])
    sources = {field: source if name == first else files[name] for field, name in forms.items()}
    return convert(
        first,
        {**head, **sources},
        EmailContent,
        lambda path: front_matter.line_in(files[first], str(path[0]) if path else ""),
    )


def _parse_file(name: str, text: str, *, alone: bool) -> object:
    if name == ABOUT:
        return _parse_yaml(name, text, _About)
    if channel := short_channel(name):
        return _parse_yaml(name, text, SOURCE[channel])
    return front_matter.split(name, text) if alone or not name.endswith(".txt") else text


def _parse_yaml[T: msgspec.Struct](name: str, text: str, kind: type[T]) -> T:
    data = parse(name, text)
    return convert(name, {} if data is None else data, kind, partial(line_of, text))


def _without_defaults(value: Any) -> Any:  # noqa: ANN401 - what JSON holds
    """Structs without the fields that have their default value, as authors write them."""
    if isinstance(value, list):
        return [_without_defaults(item) for item in value]
    if not isinstance(value, msgspec.Struct):
        return _sort_keys(value)
    given = {
        field.encode_name: (getattr(value, field.name), field) for field in msgspec.structs.fields(value)
    }
    return {
        name: _without_defaults(item) for name, (item, field) in given.items() if item != default_of(field)
    }


def _sort_keys(value: Any) -> Any:  # noqa: ANN401 - what JSON holds
    """The value with sorted keys, because servers return keys in another order."""
    if isinstance(value, list):
        return [_sort_keys(item) for item in value]
    if isinstance(value, dict):
        return {key: _sort_keys(value[key]) for key in sorted(value)}
    return value
