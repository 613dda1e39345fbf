"""Converts a template to form fields and back."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from typing import Any, Final, cast

import msgspec
from msgspec import inspect

from tidings.console.layout.submitting import Rejection
from tidings.console.layout.words import OTHERS
from tidings.contracts.base import LONGEST_HTML, Incoming, given
from tidings.contracts.codes import Channel, WhenAmbiguous
from tidings.contracts.contents import SOURCE, LocalContent
from tidings.contracts.email import PAGE_FIELDS, EmailContent
from tidings.contracts.expiry import ExpiresAfter
from tidings.contracts.notifications import Fallback
from tidings.contracts.templates import Template, TemplateContent
from tidings.kit.errors import FieldFault
from tidings.kit.http.service import MAX_BODY_BYTES
from tidings.rendering.faults import split_line_number

Fields = Mapping[str, str]
"""`sample`, `en.email.subject` and so on: a name has two dots where it is about a language."""

CHANNEL_FIELDS: Final = ("channels", "fallback", "fallback_after", "fallback_unless")
EXPIRY_FIELDS: Final = ("expires_after", "expires_unit")
SETTINGS: Final = (
    *("default_locale", "category", "when_ambiguous", "schema", "sample"),
    *CHANNEL_FIELDS,
    *EXPIRY_FIELDS,
)
EMAIL: Final = ("subject", "preheader", "form", "source", "text")
ACTIONS: Final = "actions"
MORE: Final = "more"
"""The field for everything else, as JSON: buttons, and settings for developers."""

_VARIABLE = re.compile(r"\$\.variables\.(\w+)")
_PAGE = re.compile(
    r"(?:\ufeff|\s|<\?[^<>]*+>|<!--(?:[^-]|-(?!->))*-->)*+<(mjml|!doctype|html)\b", re.IGNORECASE | re.DOTALL
)
"""The beginning of a source that is a whole page. It shows whether the source is HTML or MJML."""
_IN_LANGUAGE = re.compile(r"\$(?:\.source)?\.content\.([\w-]+)(?:\.([a-z]+)(?:\.(\w+))?)?")
_IN_BUTTON = re.compile(rf"\.{ACTIONS}\[(\d)\]\.(title|link)$")

_USUAL_FALLBACK: Final = Fallback(channel=next(iter(Channel)))
_USUAL_UNIT: Final = "minutes"

BUTTON_PARTS: Final = ("title", "link")
"""Buttons with only these parts have fields of their own. Other buttons are written as JSON."""


@dataclass(frozen=True, slots=True)
class SourceFault:
    """An error in a field and its line, or a `variable` without a value."""

    field: str
    message: str
    line: int | None = None
    variable: str = ""
    code: str | None = None


class UnreadableFields(ValueError):
    """The fields are not a valid template."""

    def __init__(self, *faults: SourceFault) -> None:
        super().__init__("; ".join(fault.message for fault in faults))
        self.faults: Sequence[SourceFault] = faults


def fields_of(template: Template | TemplateContent) -> dict[str, str]:
    """The text of each field. Each language has all fields, including empty ones."""
    fields = {
        "default_locale": template.default_locale,
        "category": template.category or "",
        "when_ambiguous": template.when_ambiguous.value,
        "schema": "" if template.schema is None else pretty(template.schema),
        "sample": pretty(template.sample) if template.sample else "",
        **channel_fields(template),
        **_expiry_fields(template),
    }
    first = template.default_locale
    for locale in sorted(template.content, key=lambda one: (one != first, one)):
        local = template.content[locale]
        fields |= {f"{locale}.email.{name}": text for name, text in _email_fields(local.email).items()}
        for channel in OTHERS:
            written = _build_channel_fields(channel, local.on(channel))
            fields |= {f"{locale}.{channel}.{name}": text for name, text in written.items()}
    return fields


def with_all_fields(fields: Fields) -> dict[str, str]:
    """The fields of a form, with an empty text for each that is missing."""
    parts = [f"email.{name}" for name in EMAIL]
    parts += [f"{channel}.{name}" for channel in OTHERS for name in _build_channel_fields(channel, None)]
    locales = locales_in(fields) or [fields.get("default_locale") or "en"]
    names = [*SETTINGS, *(f"{locale}.{part}" for locale in locales for part in parts)]
    return dict.fromkeys(names, "") | dict(fields)


def locales_in(fields: Fields) -> list[str]:
    """The languages in the form, the default one first."""
    first = fields.get("default_locale")
    found = {name.partition(".")[0] for name in fields if is_of_language(name)}
    return sorted(found, key=lambda one: (one != first, one))


def is_of_language(name: str) -> bool:
    """Whether a field belongs to one language."""
    return not name.startswith("$") and len(name.split(".")) == len(("en", "email", "subject"))


def content_of(fields: Fields) -> TemplateContent:
    """The template in the form. Languages without any text are left out.

    Raises:
        UnreadableFields: a field contains invalid JSON, or a text is too long. The template service checks
            everything else.
    """
    faults = [
        SourceFault(name, f"This text has {len(text):,} characters. The limit is {LONGEST_HTML:,}")
        for name, text in fields.items()
        if name.endswith((".email.source", ".email.text")) and len(text) > LONGEST_HTML
    ]
    when_ambiguous = fields.get("when_ambiguous") or WhenAmbiguous.RETRY
    if when_ambiguous not in set(WhenAmbiguous):
        faults.append(SourceFault("when_ambiguous", "Choose one of the options"))
    settings: dict[str, Any] = {}
    for name in ("schema", "sample"):
        with _collect_faults(faults):
            if (value := _parse_json_object(name, fields.get(name, ""))) is not None:
                settings[name] = value
    with _collect_faults(faults):
        settings |= channels_in(fields)
    with _collect_faults(faults):
        settings |= _expiry_in(fields)
    content: dict[str, LocalContent] = {}
    for locale in locales_in(fields):
        parts: dict[str, Any] = {"email": _read_email_content(fields, f"{locale}.email.")}
        with _collect_faults(faults):
            parts |= {
                channel: _read_channel_content(channel, fields, f"{locale}.{channel}.") for channel in OTHERS
            }
        if any(parts.values()):
            content[locale] = LocalContent(**parts)
    if faults:
        raise UnreadableFields(*faults)
    whole = TemplateContent(
        default_locale=fields.get("default_locale") or "en",
        content=content,
        category=fields.get("category", "").strip() or None,
        when_ambiguous=WhenAmbiguous(when_ambiguous),
        **settings,
    )
    size = len(msgspec.json.encode(whole))
    if size > MAX_BODY_BYTES:
        megabytes = f"{size / 1024**2:.1f} MB. The limit is {MAX_BODY_BYTES // 1024**2} MB"
        raise UnreadableFields(SourceFault("", f"All languages together have {megabytes}"))
    return whole


@contextmanager
def _collect_faults(faults: list[SourceFault]) -> Iterator[None]:
    """Add the errors of the block to `faults`."""
    try:
        yield
    except UnreadableFields as found:
        faults += found.faults


def faults_in(rejection: Rejection) -> list[SourceFault]:
    """Errors from the template service, by form field."""
    if not rejection.errors:
        return [SourceFault("", rejection.detail)]
    return [_at_field(error) for error in rejection.errors]


def _at_field(error: FieldFault) -> SourceFault:
    line, text = split_line_number(error.message)
    field = field_at(error.field)
    variable = _VARIABLE.match(error.field)
    if not field:  # otherwise the message follows the name of the field, and may begin with a name itself
        text = text[:1].upper() + text[1:]
    return SourceFault(field, text, line, variable[1] if variable else "", error.code)


def field_at(path: str) -> str:
    """The form field for a JSONPath of the API; empty if there is none."""
    found = _IN_LANGUAGE.match(path)
    if found is None:
        name = path.removeprefix("$.").removeprefix("source.").partition(".")[0].partition("[")[0]
        return "sample" if name == "variables" else name if name in {*SETTINGS, "source"} else ""
    locale, channel, part = found.groups()
    if channel in OTHERS:
        if buttons_of(channel) and (button := _IN_BUTTON.search(path)):
            return f"{locale}.{channel}.{button_field(int(button[1]), button[2])}"
        names = OTHERS[Channel(channel)].fields
        other = MORE if part in in_json(channel) else next(iter(names))
        return f"{locale}.{channel}.{part if part in names else other}"
    return f"{locale}.email.{'source' if part in PAGE_FIELDS else part or 'subject'}"


def _email_fields(email: EmailContent | None) -> dict[str, str]:
    if email is None:
        return dict.fromkeys(EMAIL, "") | {"form": "html"}
    sources = email.fields()
    form = next((name for name in PAGE_FIELDS if name in sources), "html")
    return {
        "subject": email.subject,
        "preheader": email.preheader or "",
        "form": form,
        "source": sources.get(form, ""),
        "text": email.text or "",
    }


def _read_email_content(fields: Fields, prefix: str) -> EmailContent | None:
    subject, preheader, form, source, text = (fields.get(prefix + name, "") for name in EMAIL)
    if not any(part.strip() for part in (subject, preheader, source, text)):
        return None
    if page := _PAGE.match(source):
        form = "mjml" if page[1].lower() == "mjml" else "html"
    return EmailContent(
        subject=subject,
        preheader=preheader or None,
        html=source if source and form not in {"mjml", "markdown"} else None,
        mjml=source if source and form == "mjml" else None,
        markdown=source if source and form == "markdown" else None,
        text=text or None,
    )


def in_json(channel: str) -> list[str]:
    """The parts of a channel's content that have no field of their own."""
    own = {*OTHERS[Channel(channel)].fields, *([ACTIONS] if buttons_of(channel) else [])}
    return [name for name in SOURCE[Channel(channel)].__struct_encode_fields__ if name not in own]


def _build_channel_fields(channel: Channel, part: Incoming | None) -> dict[str, str]:
    """The content for a channel that has no HTML."""
    written = {} if part is None else cast("dict[str, Any]", given(part))
    more = {name: value for name, value in written.items() if name in in_json(channel)}
    texts = {name: written.get(name) or "" for name in OTHERS[channel].fields}
    return texts | button_texts(channel, written.get(ACTIONS, ())) | {MORE: pretty(more) if more else ""}


def _read_channel_content(channel: Channel, fields: Fields, prefix: str) -> Incoming | None:
    names = OTHERS[channel].fields
    kind = SOURCE[channel]
    typed: dict[str, Any] = {name: text for name in names if (text := fields.get(prefix + name, "")).strip()}
    if buttons := buttons_in(channel, fields, prefix):
        typed[ACTIONS] = buttons
    extra = _parse_json_object(prefix + MORE, fields.get(prefix + MORE, "")) or {}
    if not typed and not extra:
        return None
    known = in_json(channel)
    if unknown := sorted(extra.keys() - set(known)):
        message = f"Unknown fields: {', '.join(unknown)}. You can use {', '.join(known)}"
        raise UnreadableFields(SourceFault(prefix + MORE, message))
    required = [field.name for field in msgspec.structs.fields(kind) if field.required]
    try:
        parts = msgspec.convert({**extra, **dict.fromkeys(required, "-")}, kind)
    except msgspec.ValidationError as error:
        raise UnreadableFields(SourceFault(prefix + MORE, str(error))) from error
    # The template service reports what is missing.
    return cast("Incoming", msgspec.structs.replace(parts, **(dict.fromkeys(required, "") | typed)))


def _parse_json_object(field: str, text: str) -> dict[str, Any] | None:
    """The JSON object in a field; None if the field is empty."""
    if not text.strip():
        return None
    try:
        value = json.loads(text, parse_constant=_reject_json_constant)
    except json.JSONDecodeError as error:
        raise UnreadableFields(SourceFault(field, f"This is not JSON: {error.msg}", error.lineno)) from error
    except (ValueError, RecursionError) as error:
        raise UnreadableFields(SourceFault(field, f"This is not JSON: {error}")) from error
    if not isinstance(value, dict):
        raise UnreadableFields(SourceFault(field, "This must be an object: { … }"))
    return value


def _reject_json_constant(word: str) -> None:
    raise ValueError(f"{word} is not a number")


def pretty(value: object) -> str:
    """A value as readable JSON."""
    return json.dumps(json.loads(msgspec.json.encode(value)), indent=2, sort_keys=True, ensure_ascii=False)


def channel_fields(template: Template | TemplateContent) -> dict[str, str]:
    """The text of each field for the channels. Without a fallback, its other fields have their defaults."""
    fallback = template.fallback or _USUAL_FALLBACK
    return {
        "channels": ", ".join(template.channels),
        "fallback": fallback.channel.value if template.fallback else "",
        "fallback_after": str(fallback.after_seconds),
        "fallback_unless": fallback.unless.value,
    }


def channels_in(fields: Mapping[str, str]) -> dict[str, Any]:
    """`channels` and `fallback` for the API.

    Raises:
        UnreadableFields: a field cannot be read.
    """
    try:
        channels = [Channel(name) for name in fields.get("channels", "").lower().replace(",", " ").split()]
    except ValueError as error:
        message = f"Enter some of these, with commas: {', '.join(Channel)}"
        raise UnreadableFields(SourceFault("channels", message)) from error
    if not fields.get("fallback"):
        return {"channels": channels, "fallback": None}
    typed = {
        "channel": fields["fallback"],
        "after_seconds": fields.get("fallback_after", "").strip() or _USUAL_FALLBACK.after_seconds,
        "unless": fields.get("fallback_unless") or _USUAL_FALLBACK.unless,
    }
    try:
        return {"channels": channels, "fallback": msgspec.convert(typed, Fallback, strict=False)}
    except msgspec.ValidationError as error:
        message = "Enter a whole number from 10 to 604800, which is a week"
        raise UnreadableFields(SourceFault("fallback_after", message)) from error


def _expiry_fields(template: Template | TemplateContent) -> dict[str, str]:
    """The text of each field for the expiry. Without an expiry, the amount is empty."""
    amounts = template.expires_after.amounts if template.expires_after else {}
    unit, amount = next(iter(amounts.items()), (_USUAL_UNIT, ""))
    return {"expires_after": str(amount), "expires_unit": unit}


def _expiry_in(fields: Fields) -> dict[str, ExpiresAfter | None]:
    """`expires_after` for the API.

    Raises:
        UnreadableFields: the amount is neither a number nor a name.
    """
    unit = fields.get("expires_unit") or _USUAL_UNIT
    amount = fields.get("expires_after", "").strip()
    if not amount:
        return {"expires_after": None}
    try:
        typed = {unit: int(amount) if amount.isdecimal() else amount}
        return {"expires_after": msgspec.convert(typed, ExpiresAfter)}
    except (msgspec.ValidationError, ValueError) as error:
        message = "Enter a whole number above 0, or the name of a variable"
        raise UnreadableFields(SourceFault("expires_after", message)) from error


def button_field(index: int, part: str) -> str:
    """The name of the field for `actions[index].part`."""
    return f"button_{index + 1}_{part}"


@cache
def buttons_of(channel: str) -> Sequence[Mapping[str, str]]:
    """For each button that the channel can have, the names of its fields."""
    actions = _inspect_button_type(channel)
    most = actions[1] if actions else 0
    return [{part: button_field(index, part) for part in BUTTON_PARTS} for index in range(most)]


def button_texts(channel: str, actions: Sequence[Mapping[str, str]]) -> dict[str, str]:
    """The text of each field, including empty ones."""
    return {
        name: actions[index][part] if index < len(actions) else ""
        for index, names in enumerate(buttons_of(channel))
        for part, name in names.items()
    }


def buttons_in(channel: str, fields: Mapping[str, str], prefix: str) -> list[Any]:
    """The buttons that were typed.

    Raises:
        UnreadableFields: a button has only a title or only a link.
    """
    actions = _inspect_button_type(channel)
    buttons = []
    for names in buttons_of(channel):
        typed = {
            part: text for part, name in names.items() if (text := fields.get(prefix + name, "")).strip()
        }
        if actions and typed:
            if missing := next((part for part in BUTTON_PARTS if part not in typed), None):
                message = f"Enter the {missing} of this button"
                raise UnreadableFields(SourceFault(prefix + names[missing], message))
            buttons.append(actions[0](**typed))
    return buttons


@cache
def _inspect_button_type(channel: str) -> tuple[type[Any], int] | None:
    """The type of the channel's buttons, and how many it can have; None if they are written as JSON."""
    source = inspect.type_info(SOURCE[Channel(channel)])
    for field in getattr(source, "fields", ()):
        match field.type:
            case inspect.ListType(item_type=inspect.StructType(cls=kind), max_length=int(most)) if (
                field.name == ACTIONS and kind.__struct_fields__ == BUTTON_PARTS
            ):
                return kind, most
    return None
