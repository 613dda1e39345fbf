"""`tidings users confirm`, which confirms the addresses that release 1.x has stored without `confirmed`."""

import click

from tidings.cli.output import counted, out, table
from tidings.cli.target import with_client
from tidings.client.sdk import Tidings
from tidings.contracts.users.people import UnmergedGuest


@click.command()
@click.option("--all", "is_for_all", is_flag=True, help="Confirm all accounts. This option is required.")
@click.option("--dry-run", is_flag=True, help="Count the accounts and guests, and change nothing.")
@with_client(Tidings)
async def confirm(*, is_for_all: bool, dry_run: bool, client: Tidings) -> None:
    """Confirm the addresses of accounts, and merge their guests.

    This covers the addresses that release 1.x has stored without `confirmed`. Unconfirmed addresses do not
    change. Use this only if your application has verified all these addresses, because a merge cannot be
    undone. After an interruption, run the command again.
    """
    if not is_for_all:
        raise click.UsageError("Add --all to confirm the addresses of all accounts. Try --dry-run first.")
    confirm_page = client.users.confirm_dry_run if dry_run else client.users.confirm
    would = "would be " if dry_run else ""
    confirmed = 0
    merged = 0
    unmerged: list[UnmergedGuest] = []
    cursor = None
    while True:
        page = await confirm_page(cursor=cursor)
        confirmed += page.confirmed
        merged += page.merged
        unmerged += page.unmerged_guests
        totals = f"{counted(confirmed, 'account')} {would}confirmed, {counted(merged, 'guest')} {would}merged"
        cursor = page.next_cursor
        if cursor is None:
            break
        click.echo(f"{totals} so far", err=True)
    out(totals)
    if unmerged:
        table([("UNMERGED GUEST", "REASON"), *((str(guest.id), guest.reason) for guest in unmerged)])
