"""The README of each client package, put together from sections of the guides."""

import re

from docs.markdown import ROOT, anchor

_FENCE = re.compile(r"(?ms)^```(?P<language>\w*)(?P<info>[^\n]*)\n(?P<text>.*?^```\n)(?P<gap>\n?)")
_LINK = re.compile(r"\[(?P<text>[^\]]*)\]\((?P<target>[^)\s]+)\)")
_ONLY_FOR_THE_MANUAL = re.compile(r"(?m)^(Next, \[|For other writes|\[[^\]]*\]\(\.\./examples/).*\n")
"""Lines that only lead to other pages."""
_NOTICE = "<!-- `make reference` writes this file from the guides in the manual. -->\n"

_SENDING = [
    "sending.md#content-without-a-template",
    "sending.md#attach-a-pdf-to-a-receipt",
    "sending.md#common-fields",
    "sending.md#email-options",
    "sending.md#idempotency",
]
SECTIONS = {
    "python": [
        "python.md",
        "python.md#send",
        *_SENDING,
        "python.md#retries-and-errors",
        "python.md#other-operations",
        "testing.md#unit-tests",
        "django.md",
        "django.md#categories-in-django",
        "django.md#sending-with-the-transaction",
        "django.md#django-allauth",
        "python.md#fastapi-and-asyncio",
        "python.md#receive-callbacks",
    ],
    "ts": [
        "typescript.md",
        "typescript.md#send",
        *_SENDING,
        "typescript.md#react-email",
        "typescript.md#retries-and-errors",
        "typescript.md#other-operations",
        "testing.md#unit-tests",
        "typescript.md#receive-callbacks",
    ],
}
"""By the language of the tabs that stay. A page without an anchor stands for the text below its title."""
READMES = {"python": ROOT / "clients/python/README.md", "ts": ROOT / "clients/typescript/README.md"}


def client_readmes():
    """The text of each README, by its path."""
    return {path: _build_readme(language) for language, path in READMES.items()}


def _build_readme(language):
    sections = {name: _read_section(name) for name in SECTIONS[language]}
    anchors = {name: anchor(title) for name, (title, _) in sections.items()}
    parts = [_NOTICE]
    for name, (title, text) in sections.items():
        heading = f"## {title}" if len(parts) > 1 else "# tidings-client"
        body = _resolve_links(_choose_tabs(text, language), name.partition("#")[0], anchors)
        parts.append(f"{heading}\n\n{body.strip()}\n")
    return re.sub(r"(?m)(?<=[.:`])\n{3,}(?=[A-Z#])", "\n\n", "\n".join(parts))


def _read_section(name):
    """The title of a section, and its text up to the next heading."""
    page, _, wanted = name.partition("#")
    for section in re.split(r"(?m)^## ", (ROOT / "docs" / page).read_text("utf-8").removeprefix("# ")):
        title, _, text = section.partition("\n")
        if wanted in {"", anchor(title)}:
            return title, _ONLY_FOR_THE_MANUAL.sub("", text)
    raise LookupError(f"There is no section {name}")


def _choose_tabs(text, language):
    def choose(block):
        is_other_tab = "title=" in block["info"] and block["language"] != language
        return "" if is_other_tab else f"```{block['language']}\n{block['text']}{block['gap']}"

    return _FENCE.sub(choose, text)


def _resolve_links(text, page, anchors):
    """Links to sections that the README lacks become plain text."""

    def resolve(link):
        target = page + link["target"] if link["target"].startswith("#") else link["target"]
        if target in anchors:
            return f"[{link['text']}](#{anchors[target]})"
        return link[0] if "://" in target else link["text"]

    return _LINK.sub(resolve, text)
