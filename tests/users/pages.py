"""Reads a recipients' page as a browser or a screen reader does."""

from collections import defaultdict
from dataclasses import dataclass, field
from html.parser import HTMLParser

import httpx


@dataclass
class Page:
    """The contents of a page. `switches` maps the name and value of each checkbox to whether it is on.

    `images` maps the address of each image to its text. `submits` are the names and values of the buttons,
    and `options` those of all lists, with whether they are selected. `only_channel` has a button instead of a
    checkbox, which counts as its switch.
    """

    language: str = ""
    direction: str = ""
    words: str = ""
    buttons: int = 0
    submits: list[tuple[str, str]] = field(default_factory=list)
    only_channel: str | None = None
    options: dict[str, bool] = field(default_factory=dict)
    links: list[str] = field(default_factory=list)
    images: dict[str, str] = field(default_factory=dict)
    switches: dict[tuple[str, str], bool] = field(default_factory=dict)
    hidden: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))

    def form(self, **turned: bool) -> dict[str, list[str]]:
        """The form that a browser sends, after some switches were turned (`marketing_email=False`)."""
        wanted = {tuple(name.rsplit("_", 1)): on for name, on in turned.items()}
        sent: dict[str, list[str]] = {**self.hidden, "channel": [], "on": []}
        for (name, value), was_on in self.switches.items():
            kind, _, channel = value.rpartition("/")
            is_on = wanted.get((kind or "channel", channel), was_on)
            if value != self.only_channel:
                sent[name] += [value] * is_on
            elif is_on != was_on:
                button = "channel" if is_on else "was"
                sent[button] = [*sent[button], value]
        return sent


class _Reader(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.page = Page()
        self._inside: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        self._inside.append(tag)
        if tag == "html":
            self.page.language, self.page.direction = given["lang"], given["dir"]
        elif tag == "a":
            self.page.links.append(given["href"])
        elif tag == "img":
            self.page.images[given["src"]] = given["alt"]
        elif tag == "button":
            self._read_button(given)
        elif tag == "option":
            self.page.options[given["value"]] = "selected" in given
        elif tag == "input" and given["type"] == "checkbox":
            self.page.switches[given["name"], given["value"]] = "checked" in given
        elif tag == "input":
            self.page.hidden[given["name"]].append(given["value"])

    def _read_button(self, given: dict[str, str]) -> None:
        self.page.buttons += 1
        if given.get("name") in {"was", "channel"}:
            self.page.only_channel = given["value"]
            self.page.switches["channel", given["value"]] = given["name"] == "was"
        elif "name" in given:
            self.page.submits.append((given["name"], given["value"]))

    def handle_data(self, data: str) -> None:
        if self._inside[-1:] != ["style"]:
            self.page.words += data

    def handle_endtag(self, tag: str) -> None:
        self._inside.append(f"/{tag}")


def page_of(answer: httpx.Response) -> Page:
    """The page in a response."""
    assert answer.headers["content-type"] == "text/html; charset=utf-8", answer.text
    reader = _Reader()
    reader.feed(answer.text)
    reader.page.words = " ".join(reader.page.words.split())
    return reader.page
