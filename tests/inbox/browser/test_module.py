"""The JavaScript module: as an npm package, without a page, and without the element."""

import json
import re
import subprocess

from playwright.async_api import expect

from inbox.browser.conftest import NODE, PACKAGE, Site

LIST = """async () => {
  const { Inbox } = await import("/inbox/tidings-inbox.js");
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


def test_package_has_no_dependencies() -> None:
    """The package is one module, which servers that render pages can import, too."""
    package = json.loads((PACKAGE / "package.json").read_text())
    assert not {"dependencies", "peerDependencies", "scripts"} & set(package)
    module = (PACKAGE / package["exports"]["."]["default"]).read_text("utf-8")
    assert re.findall(r"^import\b", module, re.MULTILINE) == []
    command = 'import("./tidings-inbox.js").then((module) => console.log(Object.keys(module).join()))'
    done = subprocess.run([NODE, "-e", command], cwd=PACKAGE, capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["Inbox,InboxError,TidingsInbox"]
