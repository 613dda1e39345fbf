"""Options that several template commands share."""

from pathlib import Path

import click

folder_option = click.option(
    "--folder",
    type=click.Path(path_type=Path, file_okay=False),
    default="./templates",
    show_default=True,
    help="Folder with the files: a subfolder for each template, and `partials`.",
)
only_argument = click.argument("only", nargs=-1, metavar="[ID]...")
"""The ids of templates. Without ids, a command uses all templates."""
