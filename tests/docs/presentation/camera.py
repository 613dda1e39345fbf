"""Take screenshots of the console while the demo runs."""

from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence

from playwright.async_api import Browser, Page

from console.conftest import sign_in
from tidings.cli.ready_file import Ready
from tidings.lab.demo.narrator import StoryLink

SIZE = {"width": 1060, "height": 660}
SHARP = 1.6
HEIGHT = 560
"""Maximum height of a screenshot, which leaves out the parts that all pages share."""
PICTURES: Sequence[Mapping[str, str]] = (
    {"notification": "sign_up"},
    {},
    {"providers": "dead"},
    {"one": "back"},
    {"causes": "causes"},
    {"replay": "replay"},
    {"notification": "question"},
)
"""The screenshots for each pause: the name of a link, and the name of the picture."""
TO_WEBP = """async (png) => {
  const image = new Image();
  image.src = `data:image/png;base64,${png}`;
  await image.decode();
  const canvas = document.createElement("canvas");
  [canvas.width, canvas.height] = [image.width, image.height];
  canvas.getContext("2d").drawImage(image, 0, 0);
  return canvas.toDataURL("image/webp", 0.9);
}"""
"""WebP needs a third of the size for the same quality."""


class Camera:
    """Takes screenshots of the story's links. `pictures` contains them as data URLs."""

    def __init__(self, page: Page, darkroom: Page) -> None:
        self.pictures: dict[str, str] = {}
        self._page = page
        self._darkroom = darkroom
        self._pauses: Iterator[Mapping[str, str]] = iter(PICTURES)

    @classmethod
    async def open(cls, browser: Browser, ready: Ready) -> Camera:
        """Open a browser and sign in."""
        context = await browser.new_context(
            base_url=ready.console.url, viewport=SIZE, device_scale_factor=SHARP, color_scheme="light"
        )
        page = await context.new_page()
        await sign_in(page, ready.api_key)
        return cls(page, await context.new_page())

    async def look(self, _then: str, links: Sequence[StoryLink]) -> None:
        """Take the screenshots for this pause."""
        urls = {link.name: link.url for link in links}
        for link, picture in next(self._pauses).items():
            await self._page.goto(urls[link])
            await self._page.wait_for_timeout(1_500)  # frames and live regions
            main = await self._page.locator("main").bounding_box()
            height = min(HEIGHT, main["height"])
            picture_of_it = await self._page.screenshot(clip={**main, "height": height})
            taken = b64encode(picture_of_it).decode()
            self.pictures[picture] = await self._darkroom.evaluate(TO_WEBP, taken)
