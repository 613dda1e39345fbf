"""`tidings demo`."""

import asyncio
import json
from pathlib import Path
from typing import Any

import httpx
import pytest

from support.commands import run_command, run_process
from support.stack import Stack
from support.timeouts import TIMEOUT

pytestmark = [pytest.mark.journey, pytest.mark.long]  # the demo takes minutes

READERS = 70


@pytest.fixture(scope="module")
async def plays(stack: Stack, tmp_path_factory: pytest.TempPathFactory) -> list[dict[str, Any]]:
    """The results of two demos on one installation."""
    return [await play(stack, tmp_path_factory.mktemp("play")) for _ in range(2)]


async def play(stack: Stack, folder: Path) -> dict[str, Any]:
    """Run the demo, which must succeed."""
    record = folder / "record.json"
    options = ("--newsletter", str(READERS), "--json", str(record), "--home", str(stack.home))
    code, shown = await run_process(folder, "demo", "--no-pause", *options)
    assert code == 0, shown
    assert "5/5" in shown
    return json.loads(record.read_text())


def figures(play: dict[str, Any], scene: str) -> dict[str, Any]:
    """The figures of a scene."""
    return next(one["figures"] for one in play["scenes"] if one["name"] == scene)


async def test_results_of_the_demo(plays: list[dict[str, Any]]) -> None:
    """Both runs have the same results: everything arrives once, and each question has an answer."""
    for one in plays:
        assert figures(one, "newsletter")["arrived"] == READERS
        orders = figures(one, "outage")
        assert (orders["arrived"], orders["twice"]) == (orders["orders"], 0)
        assert orders["waiting"] > 0
        assert "421" in orders["refusal"]
        mistakes = figures(one, "mistake")
        assert mistakes["replayed"] == mistakes["arrived"]
        assert mistakes["replayed"] == mistakes["render_failed"] + mistakes["recipient_refused"]
        assert figures(one, "question")["answer"].endswith("The user has turned off marketing by email.")


async def test_links_of_the_demo(stack: Stack, plays: list[dict[str, Any]]) -> None:
    """After signing in, every link leads to a page with the promised content."""
    scenes = plays[-1]["scenes"]
    links = {f"{scene['name']} {one['name']}": one["url"] for scene in scenes for one in scene["links"]}
    shown = {
        "sign_up person": "Mia Berger",
        "sign_up email": "Welcome, Mia",
        "newsletter code": "demo-code",
        "newsletter newsletters": "demo-newsletter",
        "outage one": "demo-order",
        "mistake causes": "person.points",
        "mistake template": "demo-order",
        "mistake email": "Your order B-",
        "question search": "mia.berger@demo.example",
        "question notification": "has turned off marketing",
    }
    async with httpx.AsyncClient(
        base_url=stack.ready["console"]["url"], follow_redirects=True, timeout=TIMEOUT
    ) as browser:
        await browser.post("/sign-in", data={"key": stack.ready["api_key"]})
        pages = dict(zip(links, await asyncio.gather(*map(browser.get, links.values())), strict=True))
    assert {name: page.status_code for name, page in pages.items()} == dict.fromkeys(links, 200)
    assert {name for name, text in shown.items() if text not in pages[name].text} == set()


async def test_removing_the_demo(stack: Stack, plays: list[dict[str, Any]]) -> None:
    """`--remove` removes the users and templates of the demo, and no others."""
    assert plays
    people = READERS + 1  # and Noah
    code, shown = await run_process(stack.home.parent, "demo", "--remove", "--home", str(stack.home))
    assert (code, f"Erased {people} users and archived 4 templates" in shown) == (0, True), shown
    code, shown = await run_process(stack.home.parent, "demo", "--remove", "--home", str(stack.home))
    assert (code, "Erased 0 users and archived 0 templates" in shown) == (0, True), shown
    assert (await stack.wait_settled(await stack.accept()))["status"] == "sent"


async def test_demo_with_real_providers(stack: Stack, tmp_path: Path) -> None:
    """If emails would not go to the simulator, the demo does not start."""
    elsewhere = stack.ready["simulator"] | {"smtp": "127.0.0.1:25"}
    (tmp_path / "ready.json").write_text(json.dumps(stack.ready | {"simulator": elsewhere}))
    code, shown = await run_process(tmp_path, "demo", "--no-pause", "--home", str(tmp_path))
    assert (code, "The demo does not start" in shown) == (1, True), shown


async def test_demo_without_an_installation(tmp_path: Path) -> None:
    """The error says how to start one."""
    code, shown = await run_command("demo", "--home", str(tmp_path))
    assert (code, "tidings up" in shown) == (1, True)
