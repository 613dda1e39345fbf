"""`tidings push keys`."""

import click
import msgspec

from tidings.push.providers.webpush.keys import make_vapid_keys


@click.command()
@click.option("--json", "as_json", is_flag=True, help='Print {"public": …, "private": …}.')
def keys(*, as_json: bool) -> None:
    """Create a pair of VAPID keys (RFC 8292).

    They identify you to browsers' push services. Put the private key into TIDINGS_PUSH_VAPID_PRIVATE_KEY or a
    providers file. Put the public key into your pages, or let them fetch it from the push service. If you
    lose the private key, you lose every subscription.
    """
    pair = make_vapid_keys()
    if as_json:
        click.echo(msgspec.json.encode({"public": pair.public, "private": pair.private}))
        return
    click.echo(f"public   {pair.public}")
    click.echo(f"private  {pair.private}")
