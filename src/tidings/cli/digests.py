"""`tidings digests …`."""

from collections.abc import Sequence

import click

from tidings.cli.options import json_option
from tidings.cli.output import out, print_result, table
from tidings.cli.target import with_client
from tidings.cli.users import find_user_id, user_argument
from tidings.client.sdk import Tidings
from tidings.contracts.digests import Digest, Frequency
from tidings.contracts.users import Category, CategoryChoicePatch, NewCategory, PreferencesPatch

DEFAULT = "default"

category_argument = click.argument("category_id", metavar="CATEGORY")


@click.group()
def digests() -> None:
    """Manage digests, and how often users get them."""


@digests.command("list")
@json_option
@with_client(Tidings)
async def list_(*, as_json: bool, client: Tidings) -> None:
    """List the categories that have a digest."""
    print_result(
        [one async for one in client.categories.find() if one.digest], _show_digests, as_json=as_json
    )


@digests.command()
@category_argument
@click.option("--template", "template_id", required=True, metavar="ID", help="Template of the digest.")
@click.option(
    "--every",
    required=True,
    metavar="TIME",
    help="Time from the first event to the digest, such as 10m or 2h. Or now, hour, day or week.",
)
@click.option("--per-topic", is_flag=True, help="Send a separate digest for each topic.")
@with_client(Tidings)
async def put(*, category_id: str, template_id: str, every: str, per_topic: bool, client: Tidings) -> None:
    """Add or replace the digest of an existing category."""
    digest = Digest(template_id=template_id, every=every, per_topic=per_topic)
    _show_digests([await _replace_digest(client, category_id, digest)])


@digests.command()
@category_argument
@with_client(Tidings)
async def delete(*, category_id: str, client: Tidings) -> None:
    """Delete the digest of a category. Each event is then sent alone."""
    await _replace_digest(client, category_id, None)
    out(f"{category_id} has no digest")


@digests.command()
@category_argument
@user_argument
@click.option(
    "--every",
    type=click.Choice([*(one.value for one in Frequency), DEFAULT]),
    help="The new frequency. `default` is that of the category.",
)
@with_client(Tidings)
async def frequency(*, category_id: str, user: str, every: str | None, client: Tidings) -> None:
    """Show or change how often a user gets a digest.

    USER is an id or an external id.
    """
    user_id = await find_user_id(client, user)
    if every is None:
        preferences = await client.users.preferences(user_id)
    else:
        chosen = CategoryChoicePatch(every=None if every == DEFAULT else Frequency(every))
        patch = PreferencesPatch(categories={category_id: chosen})
        preferences = await client.users.change_preferences(user_id, patch)
    choice = preferences.categories.get(category_id)
    out(choice.every if choice and choice.every else DEFAULT)


async def _replace_digest(client: Tidings, category_id: str, digest: Digest | None) -> Category:
    category = await client.categories.read(category_id)
    return await client.categories.put(category.id, NewCategory(digest=digest))


def _show_digests(categories: Sequence[Category]) -> None:
    rows = [
        (one.id, one.digest.template_id, one.digest.every, "yes" if one.digest.per_topic else "no")
        for one in categories
        if one.digest
    ]
    table([("CATEGORY", "TEMPLATE", "EVERY", "PER TOPIC"), *rows])
