"""The JavaScript module: as an npm package, without a page, and without the element."""

import json
import re
import subprocess
from pathlib import Path

from playwright.async_api import expect

from inbox.browser.shop import PACKAGE, Site
from support.languages import LANGUAGES
from support.npm import NODE
from tidings.inbox.component import MODULE, joined_module

LIST = """async () => {
  const { Inbox } = await import(document.scripts[0].src);
  const inbox = new Inbox({ getToken: async () => (await fetch("/inbox-token")).json() });
  const state = (isThere) => new Promise((resolve) => inbox.subscribe((now) => isThere(now) && resolve(now)));
  inbox.open({ status: "unread" });
  const { items } = await state(({ items }) => items?.length === 1);
  await inbox.change(items[0].id, { read: true });
  const { counts, items: left } = await state(({ counts }) => counts.unread === 0);
  return [items[0].title, counts.unread, left.length];
}"""


async def test_class_without_looks(site: Site) -> None:
    """`Inbox` gives other front ends the list and the numbers."""
    await site.ring()
    page = await site.open()
    assert await page.evaluate(LIST) == ["Order 7", 0, 0]
    await expect(page.get_by_role("dialog")).to_be_hidden()


def test_package_has_no_dependencies(tmp_path: Path) -> None:
    """Servers that render pages can import the package. Browsers get one file with the same exports."""
    package = json.loads((PACKAGE / "package.json").read_text())
    assert not {"dependencies", "peerDependencies", "scripts"} & set(package)
    assert re.findall(rb"^import\b", joined_module(), re.MULTILINE) == []
    (tmp_path / MODULE).write_bytes(joined_module())
    (tmp_path / "package.json").write_text(json.dumps(package))
    command = 'import("./tidings-inbox.js").then((module) => console.log(Object.keys(module).join()))'
    for folder in (PACKAGE, tmp_path):
        done = subprocess.run([NODE, "-e", command], cwd=folder, capture_output=True, text=True, check=True)
        assert done.stdout.split() == ["Inbox,InboxError,TidingsInbox"]


def test_each_language_has_every_text() -> None:
    """Each language has the texts that English has. An application's own texts win, and the others stay."""
    show = "console.log(JSON.stringify([TEXTS, languageOf('ja', { title: 'Own' }).texts]))"
    script = (PACKAGE / "texts.js").read_text("utf-8") + show
    done = subprocess.run(
        [NODE, "--input-type=module"], input=script.encode(), capture_output=True, check=True
    )
    texts, mixed = json.loads(done.stdout)
    names = {tag: {name for name, text in words.items() if text} for tag, words in texts.items()}
    assert names == dict.fromkeys(LANGUAGES, names["en"])
    assert mixed == texts["ja"] | {"title": "Own"}
