"""A person at a browser, who clicks on positions. So an element that covers another one gets the click."""

import json
from typing import Any

from selenium.common import WebDriverException

from browsers.drivers import Firefox, WebKit
from support.polling import eventually

_FIND = """(selector, text) => [document, document.querySelector("tidings-inbox")?.shadowRoot]
  .flatMap((root) => [...root?.querySelectorAll(selector) ?? []])
  .filter((one) => one.checkVisibility() && one.textContent.includes(text))"""
_TEXTS = f"(selector) => ({_FIND})(selector, '').map((one) => one.textContent.trim())"
_POSITION = f"""async (selector, text) => {{
  const [element] = ({_FIND})(selector, text);
  if (!element || ({_FIND})('[aria-busy="true"]', "").length > 0) return null;
  element.scrollIntoView({{ block: "center", behavior: "instant" }});
  const centre = async () => {{
    await new Promise(requestAnimationFrame);
    const {{ x, y, width, height }} = element.getClientRects()[0] ?? {{}};
    return {{ x: Math.round(x + width / 2), y: Math.round(y + height / 2) }};
  }};
  const [before, now] = [await centre(), await centre()];
  return before.x === now.x && before.y === now.y ? now : null;
}}"""


class Visitor:
    """Finds visible elements by a selector and a part of their text, in the page and in its bell."""

    def __init__(self, driver: Firefox | WebKit) -> None:
        self.driver = driver

    async def run(self, function: str, *arguments: object) -> Any:
        """Call a function of JavaScript in the page."""
        call = f"({function})(...{json.dumps(arguments)})"
        text = await self.driver.evaluate(f"(async () => JSON.stringify(await {call} ?? null))()")
        return json.loads(text)

    async def texts(self, selector: str) -> list[str]:
        return await self.run(_TEXTS, selector)

    async def sees(self, selector: str, text: str = "") -> None:
        """Wait for an element."""

        async def is_shown() -> bool:
            return any(text in one for one in await self.texts(selector))

        await eventually(is_shown)

    async def click(self, selector: str, text: str = "", *, times: int = 1) -> None:
        """Wait until an element is there and stands still, and click on its centre."""
        position = None

        async def stands_still() -> bool:
            nonlocal position
            position = await self.run(_POSITION, selector, text)
            return position is not None

        await eventually(stands_still)
        press = [{"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0}]
        actions = [{"type": "pointerMove", "duration": 0, **position}, *press * times]
        await self.driver.perform({"type": "pointer", "id": "mouse", "actions": actions})

    async def follow(self, selector: str, text: str = "") -> str:
        """Click on an element, and wait for the page that it opens. Returns the path of that page."""
        await self.run("() => { window.isLeft = true; }")
        await self.click(selector, text)
        await eventually(self._has_loaded)
        return await self.run("() => location.pathname")

    async def go_back(self) -> None:
        """Return to the page before, and wait until it has loaded."""
        await self.run("() => { window.isLeft = true; setTimeout(() => history.back()); }")
        await eventually(self._has_loaded)

    async def _has_loaded(self) -> bool:
        try:
            return await self.run("() => !window.isLeft && document.readyState === 'complete'")
        except WebDriverException:  # the old page ended while the script ran
            return False

    async def type(self, selector: str, text: str) -> None:
        """Click into a field, and press the keys for a text."""
        await self.click(selector)
        actions = [{"type": kind, "value": key} for key in text for kind in ("keyDown", "keyUp")]
        await self.driver.perform({"type": "key", "id": "keyboard", "actions": actions})
