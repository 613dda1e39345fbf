"""Generate docs/presentation/index.html from the screenshots and figures of a run of `tidings demo`.

With `make up` running in this folder: `.venv/bin/python tests/docs/presentation/make.py --help`.
"""

import asyncio
import os
import sys
from pathlib import Path
from typing import Any

import click
import minijinja
import msgspec
from playwright.async_api import async_playwright

sys.path.insert(0, str(Path(__file__).parents[2]))

from docs.presentation.camera import Camera
from docs.presentation.proofs import cost_of, loss_of
from push.browser.chromium import chromium
from tidings.cli.home import DEFAULT_HOME, Home
from tidings.cli.ready_file import read_ready
from tidings.lab.demo.app import play
from tidings.lab.demo.narrator import StoryRecord, written

HERE = Path(__file__).parent
PAGE = HERE.parents[2] / "docs" / "presentation" / "index.html"
ICON = HERE.parents[2] / "src" / "tidings" / "console" / "layout" / "icon.svg"
JsonFile = click.Path(path_type=Path, dir_okay=False, exists=True)


@click.command()
@click.option("--home", type=click.Path(path_type=Path), default=DEFAULT_HOME, show_default=True)
@click.option("--newsletter", "readers", default=3_000, show_default=True, help="Number of recipients.")
@click.option(
    "--proof", type=JsonFile, help="Output of `tidings prove --json`. Without it, the slide is left out."
)
@click.option(
    "--comparison", type=JsonFile, help="Output of `benchmarks/comparison.py --json`, in the same way."
)
def make(*, home: Path, readers: int, proof: Path | None, comparison: Path | None) -> None:
    """Run the demo on the `tidings up` of a folder, and write the slides."""
    record, pictures = asyncio.run(photograph(home, readers))
    page = slides(
        record,
        pictures=pictures,
        loss=loss_of(msgspec.json.decode(proof.read_bytes())) if proof else None,
        cost=cost_of(msgspec.json.decode(comparison.read_bytes())) if comparison else None,
    )
    PAGE.write_text(page, "utf-8")
    click.echo(f"\n{PAGE} has {page.count('<section')} slides and {len(page) / 1e6:.1f} MB.")


async def photograph(home: Path, readers: int) -> tuple[StoryRecord, dict[str, str]]:
    """Run the demo and take screenshots."""
    ready = read_ready(Home(home))
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--disable-gpu"])
        camera = await Camera.open(browser, ready)
        record = await play(ready, readers, camera.look)
        await browser.close()
    return record, camera.pictures


def slides(record: StoryRecord, **shown: Any) -> str:
    """Render the page. The figures of a scene are available under the scene's name."""
    figures = {scene.name: scene.figures for scene in record.scenes}
    environment = minijinja.Environment(
        loader=lambda name: (HERE / name).read_text("utf-8"),
        auto_escape_callback=lambda _: "html",
        undefined_behavior="strict",
        filters={"written": written},
    )
    return environment.render_template(
        "slides.html",
        css=(HERE / "slides.css").read_text("utf-8"),
        js=(HERE / "slides.js").read_text("utf-8"),
        icon=ICON.read_text("utf-8"),
        machine=f"{os.process_cpu_count()} cores that everything shared",
        **figures,
        **shown,
    )


if __name__ == "__main__":
    make()
