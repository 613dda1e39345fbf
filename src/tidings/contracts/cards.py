"""The parts that all contents with a title, a body, a link and buttons have in common.

The fields of buttons are named `actions[<n>].title` and `actions[<n>].link`, counted from 0.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Annotated, Any, Protocol, Self

from msgspec import Meta, json, structs

from tidings.contracts.base import Incoming, Line, RenderedMessage

LineOrNumber = Annotated[Line, Meta(extra={"spelling": "id"})]
"""A text for which a whole number means its digits, as for an id."""


class _Button(Protocol):
    @property
    def title(self) -> str: ...
    @property
    def link(self) -> str | None: ...


class _Card(_Button, Protocol):
    @property
    def body(self) -> str: ...
    @property
    def actions(self) -> Sequence[_Button]: ...


class InlineCard(Incoming, frozen=True, kw_only=True, omit_defaults=True):
    """Base of a request's own content with a title and a body."""

    title: Annotated[str, Meta(min_length=1, max_length=2_000, examples=["Your order is on its way"])]
    body: Annotated[str, Meta(max_length=10_000)] = ""

    @classmethod
    def saying(cls, text: str) -> Self:
        """A message with this text in every field."""
        return cls(title=text, body=text)


class RenderedCard(RenderedMessage, frozen=True, kw_only=True):
    """Base of rendered content with a title and a body."""

    title: str
    body: str = ""

    @classmethod
    def saying(cls, text: str) -> Self:
        """A message with this text in every field."""
        return cls(title=text, body=text)

    @property
    def size(self) -> int:
        """The size in bytes, as JSON."""
        return len(json.encode(self))

    def with_old(self, old: Self, hidden: str) -> Self:
        """The same content, with the `old` values where this one only has `hidden`."""
        new = {name: text for name, text in (("title", self.title), ("body", self.body)) if text != hidden}
        return structs.replace(self if len(new) > 1 else old, **new)


def button_field(number: int, part: str) -> str:
    """The name of a button's field."""
    return f"actions[{number}].{part}"


def card_fields(card: _Card, others: Mapping[str, str | None] | None = None) -> dict[str, str]:
    """The text of each field that is set, including the channel's `others`."""
    fields = {
        "title": card.title,
        "body": card.body,
        "link": card.link,
        **(others or {}),
        **{button_field(number, "title"): action.title for number, action in enumerate(card.actions)},
        **{button_field(number, "link"): action.link for number, action in enumerate(card.actions)},
    }
    return {name: text for name, text in fields.items() if text is not None}


def buttons_with(
    actions: Sequence[Any],
    texts: Mapping[str, str],
    link: Callable[[str | None], str | None] = lambda one: one,
) -> list[Any]:
    """Copies of the buttons with these texts in their fields. `link` tidies each link."""
    return [
        structs.replace(
            action,
            title=texts[button_field(number, "title")],
            link=link(texts.get(button_field(number, "link"))),
        )
        for number, action in enumerate(actions)
    ]


def links_of(card: _Card) -> Iterator[tuple[str, str]]:
    """The links that are set, by field."""
    if card.link:
        yield "link", card.link
    for number, action in enumerate(card.actions):
        if action.link:
            yield button_field(number, "link"), action.link


def untitled_buttons(card: _Card) -> Iterator[tuple[str, str]]:
    """Buttons without a title: the field and a message."""
    for number, action in enumerate(card.actions):
        if not action.title.strip():
            yield f".{button_field(number, 'title')}", "has a button without a title"


def is_fixed(source: str) -> bool:
    """Whether the source of a field renders to the same text for all recipients."""
    return "{{" not in source and "{%" not in source
