"""Hooks of MkDocs that turn the Markdown of the repository into the website."""

import json
import posixpath
import re
import textwrap
import tomllib
from collections.abc import Iterable, Iterator
from html import escape, unescape
from itertools import cycle
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure import StructureItem
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Navigation, Section
from mkdocs.structure.pages import Page
from mkdocs.utils import get_relative_url

ROOT = Path(__file__).parents[2]
MERMAID = "assets/mermaid.js"
# The site's colours apply only to this theme and look. Others are unreadable on a dark page.
DIAGRAM_SETTINGS = """---
config:
  theme: default
  look: classic
  flowchart: { minNodeWidth: 0, wrappingWidth: 200 }
  state: { minNodeWidth: 0 }
---
"""
ADDED = {
    "quick-start.md": "README.md",
    **{name: name for name in ("ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md")},
    # As text, so that a browser shows them instead of saving them.
    **{f"{name}.txt": name for name in ("LICENSE", "compose.yaml")},
    "assets/icon.svg": "src/tidings/console/layout/icon.svg",
    "assets/site.css": "scripts/site/site.css",
    MERMAID: "scripts/site/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js",
}
"""The files of the site that are not in docs/, with their paths in the repository."""
BOOSTS = {
    "sending.md": 1.15,
    "reference": 0.65,
    "reference/settings.md": 0.85,
    "reference/plugins.md": 0.15,
    "reference/api": 0.6,
    "reference/api/types.md": 0.15,
    "errors.md": 0.75,
    "non-goals.md": 0.75,
    "design": 0.45,
    "contributing": 0.5,
    "ARCHITECTURE.md": 0.65,
    "CONTRIBUTING.md": 0.5,
    "CHANGELOG.md": 0.3,
}
"""The weight of a page or folder in the search, if it is not 1."""
PHONE_CHARACTERS = 44

_BLOCK = r"^```[^\n]*\n(?:(?!```)[^\n]*\n)*```\n"
_TITLE = re.compile(r' title="([^"]+)"')
_TABS = re.compile(rf'(?:(?=```[^\n]* title="){_BLOCK}\n*){{2,}}', re.MULTILINE)
_PICTURE = re.compile(r"<picture>.*?</picture>", re.DOTALL)
_LINK = re.compile(
    rf"{_BLOCK}|(?P<text>\[[^\]]*\])\((?P<path>[^)\s:#]+)(?P<anchor>#[^)\s]*)?\)", re.MULTILINE
)


def on_config(config: MkDocsConfig) -> None:
    """Give headings the anchors that they have on GitHub."""
    config.mdx_configs["toc"]["slugify"] = lambda title, _: re.sub(r"[^\w\- ]", "", title.lower()).replace(
        " ", "-"
    )


def on_files(files: Files, config: MkDocsConfig) -> None:
    for name, path in ADDED.items():
        files.append(File.generated(config, name, abs_src_path=str(ROOT / path)))


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    name = page.file.src_uri
    page.meta["search"] = {"boost": BOOSTS.get(name) or BOOSTS.get(posixpath.dirname(name), 1)}
    if name == "quick-start.md":
        # The first page of the site has the README's title and picture.
        markdown = re.sub(r"(?m)^!\[.*\n", "", markdown.replace("# Tidings", "# Quick start", 1), count=1)
    text = _PICTURE.sub(_picture, f"{markdown}\n")
    text = _LINK.sub(lambda link: _link(link, page.file, files, config.extra["source_url"]), text)
    text = re.sub(r"(?m)^( *```.*) skip-test(?: smoke=\S+)?", r"\1", text)
    # In a table, GitHub needs a backslash before `|` even in code. MkDocs would show it.
    text = re.sub(
        r"(?m)^\|.*", lambda row: re.sub("`[^`]*`", lambda c: c[0].replace("\\|", "|"), row[0]), text
    )
    return _TABS.sub(lambda group: "".join(map(_tab, re.findall(_BLOCK, group[0], re.MULTILINE))), text)


def on_page_content(html: str, page: Page, **_: object) -> str:
    """Mark diagrams and wide tables for site.css, and load Mermaid on the pages with diagrams."""
    html = re.sub(r"(?s)<table>.*?</table>", lambda table: _stackable(table[0]), html)
    diagram = rf'<div class="diagram" data-search-exclude>\1{DIAGRAM_SETTINGS}\2</div>'
    html = re.sub(r'(?s)(<pre class="mermaid"><code>)(.*?</pre>)', diagram, html)
    # Otherwise the theme would get Mermaid from another host.
    script = f'<script src="{get_relative_url(MERMAID, page.url)}"></script>'
    return html + script if 'class="mermaid"' in html else html


def on_nav(nav: Navigation, config: MkDocsConfig, **_: object) -> None:
    config.extra["navigation"] = nav


def on_post_build(config: MkDocsConfig) -> None:
    _replace_ranking(Path(config.site_dir))
    _write_llms_txt(config)


def _replace_ranking(site: Path) -> None:
    """Append search.js and its words to the theme's search worker."""
    [worker] = site.glob("assets/javascripts/workers/search.*.min.js")
    synonyms, keywords, search = (
        Path(__file__).with_name(one).read_text("utf-8")
        for one in ("synonyms.toml", "keywords.toml", "search.js")
    )
    by_location = {
        f"{page}/" if anchor == "top" else f"{page}/#{anchor}": phrases
        for page, sections in tomllib.loads(keywords).items()
        for anchor, phrases in sections.items()
    }
    index = json.loads((site / "search" / "search_index.json").read_bytes())
    if unknown := by_location.keys() - {section["location"] for section in index["docs"]}:
        raise PluginError(f"keywords.toml names sections that do not exist: {', '.join(sorted(unknown))}")
    added = f"""
const SYNONYMS = {json.dumps(tomllib.loads(synonyms))};
const KEYWORDS = {json.dumps(by_location)};
{search}"""
    worker.write_bytes(worker.read_bytes() + added.encode())


def _write_llms_txt(config: MkDocsConfig) -> None:
    """Write llms.txt (https://llmstxt.org), and the Markdown of the pages to which it links."""
    lines = [f"# {config.site_name}", "", f"> {config.site_description}"]
    for section in config.extra["navigation"]:
        lines += ["", f"## {section.title}", ""]
        for page in _pages(section.children):
            Path(config.site_dir, page.file.src_uri).write_text(page.markdown or "", "utf-8")
            lines.append(f"- [{page.title}]({config.site_url or ''}{page.file.src_uri})")
    Path(config.site_dir, "llms.txt").write_text("\n".join(lines) + "\n", "utf-8")


def _pages(items: Iterable[StructureItem]) -> Iterator[Page]:
    for item in items:
        if isinstance(item, Section):
            yield from _pages(item.children)
        elif isinstance(item, Page):
            yield item


def _stackable(table: str) -> str:
    """A table whose cells name their columns, if it is too wide for a phone."""
    heads = [_text(head) for head in re.findall(r"(?s)<th\b[^>]*>(.*?)</th>", table)]
    cells = heads + [_text(cell) for cell in re.findall(r"(?s)<td\b[^>]*>(.*?)</td>", table)]
    # Text wraps, but only between words, and should keep a few of them in a line.
    widths = [max(min(len(cell), 18), *map(len, cell.split() or [""])) for cell in cells]
    if sum(max(widths[column :: len(heads)]) + 3 for column in range(len(heads))) <= PHONE_CHARACTERS:
        return table
    labels = cycle(heads)
    labelled = re.sub(r"<td\b", lambda _: f'<td data-label="{escape(next(labels))}"', table)
    return labelled.replace("<table>", "<table data-stacked>")


def _text(html: str) -> str:
    return unescape(re.sub(r"<[^>]*>", "", html))


def _picture(picture: re.Match[str]) -> str:
    """A picture with a dark variant as two images, which follow the site's switch."""
    found = dict(re.findall(r'(\w+)="([^"]*)"', picture[0]))
    return f"![{found['alt']}]({found['src']}#only-light)![{found['alt']}]({found['srcset']}#only-dark)"


def _tab(block: str) -> str:
    before, title, after = _TITLE.split(block, maxsplit=1)
    return f'=== "{title}"\n\n{textwrap.indent(before + after, "    ")}\n'


def _link(link: re.Match[str], source: File, files: Files, source_url: str) -> str:
    """A link within the repository as one that works on the site."""
    if not link["path"]:
        return link[0]
    here = ADDED.get(source.src_uri, f"docs/{source.src_uri}")
    path = posixpath.normpath(posixpath.join(posixpath.dirname(here), link["path"]))
    if not (ROOT / path).exists():
        return link[0]  # MkDocs reports it
    name = next((name for name, added in ADDED.items() if added == path), path.removeprefix("docs/"))
    anchor = link["anchor"] or ""
    if target := files.get_file_from_path(name) or files.get_file_from_path(f"{name}/README.md"):
        relative = posixpath.relpath(target.src_uri, posixpath.dirname(source.src_uri) or ".")
        return f"{link['text']}({relative}{anchor})"
    return f"{link['text']}({source_url}/{path}{anchor})" if source_url else link["text"][1:-1]
