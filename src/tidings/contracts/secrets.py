"""Secret values of messages, such as one-time codes: hiding, deleting and restoring them.

`DeliveryMessage.secrets` lists their paths. A deleted secret value is null.
"""

import html
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec
from msgspec import UNSET

from tidings.contracts.base import DOTS
from tidings.contracts.codes import Channel
from tidings.contracts.contents import RENDERED, MessageContent
from tidings.contracts.dead_letters import DeadLetterEdits
from tidings.contracts.messages import DeliveryMessage

HIDDEN: Final = DOTS
"""Replaces a secret value when it is shown."""
VARIABLES: Final = "variables"
CONTENT: Final = "content"

_SHORTEST: Final = 4
"""Shorter values would also match other text by chance."""
WORD: Final = re.compile(r"[\w%=&?/.:+~@-]+")
PUNCTUATION: Final = "&?.:+~@-"
"""Characters that may follow a quoted value without belonging to it."""
_SHORTEST_WORD: Final = 6
_PIECE: Final = 16
"""A word with this many characters of a secret quotes it, even if it was cut or has no digit."""
_QUOTATION: Final = re.compile(r"""(?<!\w)(['"])(?:\\.|(?!\1)[^\\…])*(?:\1|…|\\?\Z)""", re.DOTALL)
"""A text as `repr` writes it, which may be cut."""

Paths = Sequence[Sequence[str]]


def hidden(message: DeliveryMessage, *, deleted: str | None = None) -> DeliveryMessage:
    """The message with hidden secrets. `deleted` replaces values that were deleted."""
    if not message.secrets:
        return message
    paths = variable_paths(message.secrets)
    content = message.content
    if content is not None and is_confidential(message):
        gone = content.on(message.channel) is None
        content = _hidden_content(content, message.channel, HIDDEN if not gone else deleted)
    return msgspec.structs.replace(
        message, variables=hidden_variables(message.variables, paths, deleted=deleted), content=content
    )


def hidden_variables(
    variables: Mapping[str, Any], paths: Paths, *, deleted: str | None = None
) -> dict[str, Any]:
    """Variables with dots for the values at `paths`, which begin with the names of variables."""
    shown = dict(variables)
    for path in paths:
        shown = changed_at(shown, path, lambda value: deleted if value is None else _dots_for(value))
    return shown


def hidden_address(address: str | None) -> str | None:
    """An address with only its domain visible, for showing a notification that contains secrets.

    The whole address would tell whose account the secrets open. A phone number is hidden completely.
    """
    return address and HIDDEN + "".join(address.rpartition("@")[1:] if "@" in address else "")


def hidden_body(body: bytes) -> str:
    """The body of an unreadable message with hidden secrets. A newer release also lists their paths in it."""
    try:
        values = msgspec.json.decode(body)
        secrets = msgspec.convert(values["secrets"], list[list[str]])
    except ValueError, LookupError, TypeError, RecursionError:
        return body.decode(errors="replace")
    for path in secrets:
        values = changed_at(values, path, _dots_for)
    return msgspec.json.encode(values).decode()


def hidden_paths(value: object, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    """The paths of all hidden values."""
    match value:
        case dict():
            for name, one in value.items():
                yield from hidden_paths(one, (*path, name))
        case list():
            for number, one in enumerate(value):
                yield from hidden_paths(one, (*path, str(number)))
        case str() if value == HIDDEN:
            yield path


def deleted(message: DeliveryMessage) -> DeliveryMessage:
    """The message without its secret values. Their paths stay."""
    variables: dict[str, Any] = message.variables
    for path in variable_paths(message.secrets):
        variables = with_value_at(variables, path, None)
    content = message.content
    if content is not None and is_confidential(message):
        content = _hidden_content(content, message.channel, None)
    return msgspec.structs.replace(message, variables=variables, content=content)


def changed_edits(
    edits: DeadLetterEdits, message: DeliveryMessage, change: Callable[[DeliveryMessage], DeliveryMessage]
) -> DeadLetterEdits:
    """The edits of a message after `change`, which gets the message as a replay would send it."""
    values = {name: value for name, value in msgspec.structs.asdict(edits).items() if value is not UNSET}
    changed = change(msgspec.structs.replace(message, **values))
    return msgspec.structs.replace(edits, **{name: getattr(changed, name) for name in values})


def is_confidential(message: DeliveryMessage) -> bool:
    """Whether the content came with the request and is secret as a whole."""
    return any(path[0] == CONTENT for path in message.secrets)


def variable_paths(secrets: Paths) -> list[Sequence[str]]:
    """The paths of secrets within the variables of a message."""
    return [path[1:] for path in secrets if path[0] == VARIABLES]


def deleted_paths(message: DeliveryMessage) -> list[Sequence[str]]:
    """The paths of deleted secrets, whose values are needed to send the message again."""
    values = {VARIABLES: message.variables, CONTENT: msgspec.to_builtins(message.content)}
    return [path for path in message.secrets if value_at(values, path) is None]


def value_at(values: Any, path: Sequence[str]) -> Any:  # noqa: ANN401 - any JSON
    """The value at a path; None if there is none."""
    for step in path:
        if isinstance(values, list) and step.isdecimal() and int(step) < len(values):
            values = values[int(step)]
        else:
            values = values.get(step) if isinstance(values, dict) else None
    return values


def with_value_at(values: Any, path: Sequence[str], value: object) -> Any:  # noqa: ANN401 - any JSON
    """A copy with another value at this path. If there is no such path, nothing changes."""
    return changed_at(values, path, lambda _: value)


def changed_at(values: Any, path: Sequence[str], change: Callable[[Any], Any]) -> Any:  # noqa: ANN401 - any JSON
    """A copy with a changed value at this path. If there is no such path, nothing changes."""
    if not path:
        return change(values)
    step, rest = path[0], path[1:]
    if isinstance(values, dict) and step in values:
        return {**values, step: changed_at(values[step], rest, change)}
    if isinstance(values, list) and step.isdecimal() and int(step) < len(values):
        number = int(step)
        return [*values[:number], changed_at(values[number], rest, change), *values[number + 1 :]]
    return values


def json_path(path: Sequence[str]) -> str:
    """The JSONPath of a secret in a request, such as `$.variables.code`, or `$.content` for all of it."""
    if path[0] == CONTENT:
        return f"$.{CONTENT}"
    return "$" + "".join(f"[{step}]" if step.isdecimal() else f".{step}" for step in path)


def without_secrets(detail: str, message: DeliveryMessage) -> str:
    """A text from outside, such as a provider's response, with dots instead of quoted secrets."""
    return without_texts(detail, secret_texts(message)) if message.secrets and detail else detail


def without_texts(detail: str, texts: Iterable[str]) -> str:
    """A text with dots wherever it quotes one of the secret `texts`, or a part of one."""
    secrets = {form for text in texts if len(text) >= _SHORTEST for form in _list_escaped_forms(text)}
    for text in sorted(secrets, key=len, reverse=True):
        detail = detail.replace(text, HIDDEN)

    def checked(found: re.Match[str]) -> str:
        word = found[0].rstrip(PUNCTUATION)
        hides = any(piece in text for piece in split_into_pieces(word) for text in secrets)
        return HIDDEN + found[0][len(word) :] if hides else found[0]

    return WORD.sub(checked, detail)


def without_quotations(error: str) -> str:
    """An error of rendering with dots for the values that it quotes."""
    return _QUOTATION.sub(HIDDEN, error)


def without_quoted_values(error: str, message: DeliveryMessage) -> str:
    """An error of rendering without the values that it quotes, if the message has secrets.

    A template can change a secret in any way, so comparing the error with the secrets is not enough.
    """
    return without_secrets(without_quotations(error), message) if message.secrets else error


def _list_escaped_forms(text: str) -> set[str]:
    """A text as a request can contain it: unchanged or escaped for HTML, and each of these in JSON."""
    forms = {text, html.escape(text), html.escape(text, quote=False)}
    return forms | {json.dumps(one, ensure_ascii=only)[1:-1] for one in forms for only in (True, False)}


def split_into_pieces(word: str) -> list[str]:
    """The parts of a word that are not in a secret by chance."""
    if len(word) >= _PIECE:
        return [word[start : start + _PIECE] for start in range(len(word) - _PIECE + 1)]
    return [word] if len(word) >= _SHORTEST_WORD and any(map(str.isdigit, word)) else []


def without_secret_characters(characters: str, message: DeliveryMessage) -> str:
    """Only the characters that are in none of the message's secrets."""
    secret = "".join(secret_texts(message)).casefold()
    return "".join(one for one in characters if one.casefold() not in secret)


def secret_texts(message: DeliveryMessage) -> Iterator[str]:
    """Each secret value of a message, as text."""
    values = {VARIABLES: message.variables, CONTENT: msgspec.to_builtins(message.content)}
    for path in message.secrets:
        yield from texts_in(value_at(values, path))


def texts_in(value: object) -> Iterator[str]:
    """Each text and each number in a JSON value."""
    match value:
        case dict() | list():
            for one in value.values() if isinstance(value, dict) else value:
                yield from texts_in(one)
        case str():
            yield value
        case int() | float() if not isinstance(value, bool):
            yield str(value)


def _dots_for(value: object) -> object:
    """The same structure with dots for each single value, so that templates find the expected names."""
    match value:
        case dict():
            return {name: _dots_for(one) for name, one in value.items()}
        case list():
            return [_dots_for(one) for one in value]
        case None:
            return None
    return HIDDEN


def with_old_words(content: MessageContent, old: MessageContent) -> MessageContent:
    """New content in which hidden values are replaced with those of the old content."""
    new = {
        channel: part.with_old(old.on(channel), HIDDEN)
        for channel in Channel
        if (part := content.on(channel)) and old.on(channel)
    }
    return msgspec.structs.replace(content, **new)


def _hidden_content(content: MessageContent, channel: Channel, dots: str | None) -> MessageContent:
    shown = {channel: None if dots is None else RENDERED[channel].saying(dots)}
    return msgspec.structs.replace(content, **dict.fromkeys(Channel) | shown)
