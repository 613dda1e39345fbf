"""The rules that hold on every channel and in every way to send. Each exception says why it is one."""

import json
import re
from datetime import UTC, datetime, timedelta
from functools import partial

import pytest

from rules import readers
from rules.cell import SENT, Cell
from rules.channels import TRAITS
from rules.readers import assert_hidden, containing
from rules.system import NotSent
from rules.table import Case, holds_everywhere
from rules.ways import SINGLE, WAYS
from support.polling import eventually
from tidings.contracts.channels import CHANNELS

pytestmark = pytest.mark.journey

NO_PROVIDER = {one: "it has no provider" for one, traits in TRAITS.items() if not traits.refusal}
NO_ADDRESS = {one: "it reaches people by their id" for one, traits in TRAITS.items() if not traits.address}
NO_SENDER = {one: "it shows no sender" for one, traits in TRAITS.items() if not traits.shows_sender}
NO_NOTIFICATION = {"template test": "it is sent at once, and no notification is stored"}
NO_PREFERENCES = {"template test": "it goes to an address, whatever its owner prefers"}
BROADCASTS = ("broadcast", "broadcast test")
ONE_A_DAY = [{"most": 1, "per": "day"}]


async def arrives_once(cell: Cell, address: str | None = None) -> dict:
    """The only message at an address. It must contain the cell's text."""
    arrived = await cell.arrived(address)
    assert [cell.text in one for one in arrived] == [True], arrived
    return json.loads(arrived[0])


async def is_stopped(cell: Cell, *reasons: str) -> None:
    """Send, and expect that nothing arrives, for one of these reasons."""
    assert await cell.outcome() in reasons
    assert await cell.arrived() == []


async def suppress(cell: Cell, address: str | None = None) -> None:
    """Put the person's first address on the suppression list, or another one."""
    entry = {cell.traits.field: address or cell.address, "reason": "manual"}
    await cell.system.call("POST", "/v1/suppressions", entry)


def in_turn(cell: Cell, choices: list[dict]) -> dict:
    """One of the choices. The cells take turns, so that each channel meets every choice in several ways."""
    return choices[(list(TRAITS).index(cell.channel) + WAYS.index(cell.way)) % len(choices)]


# These two tests read every table, so they are cheapest as the first ones.
async def test_export_and_erasure(system):
    """The export has a person's data. Erasure stops a waiting notification, and no table keeps the data."""

    async def is_exported_and_erased(cell):
        if cell.traits.refusal:
            async with cell.refused_by_provider():
                await is_stopped(cell, "content_refused")
        assert await cell.outcome() == SENT
        _, export = await system.ask("GET", f"/v1/users/{cell.user_id}/export")
        assert [one for one in cell.personal_data if one not in export and one != cell.secret_address] == []
        assert {one["notification_id"] for one in json.loads(export)["contents"]} == set(cell.ids)
        async with cell.workers_paused():
            await cell.send()
            await system.call("DELETE", f"/v1/users/{cell.user_id}")
        assert await cell.ending() in {"unknown_user", "user_erased", "cancelled"}
        if cell.address:
            await arrives_once(cell)
            assert_hidden(await readers.callbacks(cell), cell.address)
        # The content of a broadcast is the same for everyone, so it stays.
        shared = {cell.word, cell.code} if cell.way.name == "broadcast" else set()
        kept = []

        def is_erased(tables):
            kept[:] = containing(tables, set(cell.personal_data) - shared)
            return not kept

        try:
            await system.tables.wait_for(is_erased)
        finally:
            assert not kept, kept

    await holds_everywhere(
        system, Case("erased", is_exported_and_erased, NO_NOTIFICATION), by_address=True, key="hooked"
    )


async def test_secret_addresses(system):
    """An address that is a secret is in no reader, trace, table or cache, even if a provider quotes it."""
    secrets, workers = [], set()

    async def stays_hidden(cell):
        secrets.append(cell.secret_address)
        workers.add(cell.channel)
        async with cell.refused_by_provider():
            await is_stopped(cell, "content_refused")
        assert_hidden(await readers.everything(cell), cell.secret_address)
        assert await cell.outcome() == SENT
        if cell.way is SINGLE:
            await suppress(cell)
            assert_hidden(await readers.everything(cell) | await readers.person(cell), cell.secret_address)

    def is_traced():
        return workers <= {span.service.removeprefix("tidings-") for span in system.traces.spans}

    def is_in_no_table(tables):
        assert_hidden(tables, *secrets)
        return True

    no_secret = {
        one: "its addresses are no secret" for one, traits in TRAITS.items() if not traits.secret_part
    }
    async with system.recording() as commands:
        await holds_everywhere(system, Case("hidden", stays_hidden, no_secret), key="hooked")
    await system.tables.wait_for(is_in_no_table)
    await eventually(is_traced)
    assert commands
    assert_hidden({"Redis": "".join(commands), "traces": system.traces.exported.decode("latin-1")}, *secrets)


async def test_secrets(system):
    """A secret arrives unchanged, and only its recipient can read it, even if a provider quotes it."""

    async def arrives_and_stays_hidden(cell):
        if cell.way.name in BROADCASTS:
            await is_stopped(cell, "invalid_request")  # they take no secrets
            return
        assert await cell.outcome() == SENT
        await arrives_once(cell)
        # A replay has used up its secret. With own content, its dead letter quotes one.
        if cell.traits.refusal and cell.id and not cell.own_content and cell.way.name != "replay":
            assert_hidden(await readers.records(cell), cell.code)
            async with cell.refused_by_provider():
                assert await cell.outcome() == "content_refused"
        assert_hidden(await readers.everything(cell), cell.code)

    no_mark = {"SMTP": "an email cannot mark a secret", "digest": "secrets are never held back"}
    no_content = dict.fromkeys(("template test", "followers"), "it sends a template")
    no_content |= {(one, "replay"): "own content cannot fail without a provider" for one in NO_PROVIDER}
    await holds_everywhere(
        system,
        Case("variable", arrives_and_stays_hidden, no_mark),
        Case("confidential", arrives_and_stays_hidden, no_mark | no_content, own_content=True),
        secret=True,
        key="hooked",
    )


async def test_limited_keys(system):
    """The bakery's key sends as the bakery. It cannot send the bank's notifications, not even again."""

    async def is_rejected(cell):
        cell.key = "bakery"
        await is_stopped(cell, "sender_not_allowed")

    async def comes_from_the_bakery(cell):
        assert await cell.outcome() == SENT
        assert "Bakery" in (await arrives_once(cell))["from"]

    await holds_everywhere(
        system,
        Case("other sender", is_rejected, category="bank-news"),
        Case("own sender", comes_from_the_bakery, NO_SENDER, key="bakery"),
    )


async def test_test_keys(system):
    """A test key reaches no one and uses no one's cap. It can neither read nor change live notifications."""

    async def reaches_no_one(cell):
        await cell.prefer(frequency_caps=ONE_A_DAY)
        await is_stopped(cell, SENT)
        cell.key = "live"
        assert await cell.outcome(SINGLE) == SENT

    async def is_out_of_reach(cell):
        assert await cell.outcome() == SENT
        assert_hidden(await readers.api(cell, "test"), cell.word, '"sandbox":false')
        changes = [f"/notifications/{cell.id}/{action}" for action in ("cancel", "repeat")]
        changes += [f"{path}/{'replay' if 'dead-letters' in path else 'pause'}" for path in cell.paths]
        for path in changes:
            assert (await system.ask("POST", f"/v1{path}", {}, "test"))[0] == 404, path

    await holds_everywhere(
        system,
        Case("live person", reaches_no_one, key="test"),
        Case("live data", is_out_of_reach, NO_NOTIFICATION),
    )


async def test_opt_outs_and_suppressions(system):
    """Nothing arrives that a person has turned off, or at an address on the suppression list."""

    async def is_turned_off(cell):
        off = {cell.channel: False}
        choices = [off, {"categories": {"bank-news": off}}, {"categories": {"sender:bank": off}}]
        await cell.prefer(**in_turn(cell, choices))
        await is_stopped(cell, "channel_switched_off", "category_switched_off")

    async def is_suppressed(cell):
        await suppress(cell)
        # If a person can have several addresses, the suppressed ones are left out.
        missing = CHANNELS[cell.channel].address.missing
        await is_stopped(cell, "address_suppressed" if cell.traits.is_named else missing)

    await holds_everywhere(
        system,
        Case("opt-out", is_turned_off, NO_PREFERENCES, category="bank-news"),
        Case("suppression", is_suppressed, NO_ADDRESS),
    )


async def test_mutes_and_actors(system):
    """Nothing arrives about a topic that a person has muted, or about their own action."""

    async def is_muted(cell):
        project = cell.topic.removesuffix("issue:1")
        mutes = [{"topic": cell.topic}, {"topic": project, "channel": cell.channel}]
        mutes += [{"topic": project, "category": cell.category}]
        await system.call("POST", f"/v1/users/{cell.user_id}/mutes", {"add": [in_turn(cell, mutes)]})
        left_out = ["muted"] if cell.way.name == "followers" else []  # named users have a record
        await is_stopped(cell, "topic_muted", *left_out)

    async def is_left_out(cell):
        cell.options = {"actor": cell.external_id}
        await is_stopped(cell, "actor")

    no_topic = dict.fromkeys(("template test", "SMTP"), "it has no `topic`")
    no_actor = dict.fromkeys((*no_topic, *BROADCASTS, "schedule"), "it has no `actor`")
    no_actor |= dict.fromkeys(("repeat", "replay", "digest"), "the actor has no notification to begin with")
    await holds_everywhere(
        system, Case("muted", is_muted, no_topic, has_topic=True), Case("actor", is_left_out, no_actor)
    )


async def test_values_that_do_not_fit(system):
    """A value that the template cannot show is refused in the response, and makes no dead letter."""

    async def is_refused(cell):
        cell.variables["word"] = None
        assert await cell.outcome() == "missing_variable"
        assert cell.ids == []

    unless = dict.fromkeys(("repeat", "replay"), "it sends the values of its original")
    unless |= {"SMTP": "it has no variables"}
    await holds_everywhere(system, Case("null", is_refused, unless))


async def test_unsubscribe_links(system):
    """A link stops its category on the channel and at the address that got it. Only the recipient has it."""
    link = re.compile(r"/unsubscribe/[\w%-]+")

    async def stops_the_next(cell):
        assert await cell.outcome() == SENT
        (path,) = set(link.findall(json.dumps(await arrives_once(cell))))
        if cell.way is SINGLE:
            places = await readers.everything(cell)
            assert_hidden(places, path[:50])
            for shown in set(link.findall(places["/v1/notifications/{id}/content"])):
                assert "or a copy" in (await system.ask("POST", shown))[1]
        if cell.traits.is_named:
            await cell.move_to(new := cell.new_address())
            assert new not in (await system.ask("GET", path))[1]
        assert "You have unsubscribed" in (await system.ask("POST", path))[1]
        assert await cell.outcome(SINGLE) == "category_switched_off"
        if cell.traits.is_named:
            cell.user_id = (await system.call("POST", "/v1/users", {cell.traits.field: cell.address}))["id"]
            assert await cell.outcome(SINGLE) == "category_switched_off"

    unless = NO_NOTIFICATION | {"SMTP": "it sends no template"}
    await holds_everywhere(system, Case("link", stops_the_next, unless), category="offers", key="hooked")


async def test_expiry(system):
    """A notification that expires while it waits is not sent. An expired one is not sent again."""
    tomorrow = datetime.now(UTC) + timedelta(days=1)
    expired = "jsonb_build_object('expires_at', now())"

    async def is_not_sent(cell):
        if cell.way.name == "outbox":  # its rows wait in the application's table
            cell.options = {"expires_at": (tomorrow - timedelta(days=2)).isoformat()}
            await is_stopped(cell, "expired", "already_expired")
            return
        if is_new := not cell.ids:
            cell.options = cell.options | {"send_at": (tomorrow - timedelta(hours=1)).isoformat()}
            await cell.send()
        for change in (
            f"notifications set message = message || {expired}, dispatch_at = dispatch_at - interval '1 day'",
            f"dead_letters set edits = edits || {expired}",
        ):
            await system.database.execute(f"update gateway.{change} where user_id = $1", cell.user_id)
        assert (await cell.ending() if is_new else await cell.outcome()) in {"expired", "already_expired"}
        assert await cell.arrived() == []

    unless = dict.fromkeys(("schedule", *BROADCASTS, "template test", "SMTP"), "it has no `expires_at`")
    unless["digest"] = "a notification that expires is never held back"
    options = {"expires_at": tomorrow.isoformat()}
    await holds_everywhere(system, Case("expired", is_not_sent, unless, options=options))


async def test_cancelling(system):
    """A notification that is cancelled while it waits for a worker does not arrive."""

    async def is_not_sent(cell):
        async with cell.workers_paused():
            await cell.send()
            await cell.post(f"/v1/notifications/{cell.id}/cancel")
        assert await cell.ending() == "cancelled"
        # The worker takes this one after the cancelled one, from the same queue.
        cell.variables["code"] += "-later"
        cell.options = {"priority": (await cell.notification())["priority"]}
        assert await cell.outcome(SINGLE) == SENT
        await arrives_once(cell)

    await holds_everywhere(system, Case("cancelled", is_not_sent, NO_NOTIFICATION))


async def test_caps(system):
    """With one a day, a rejected message does not count: the second arrives, the third does not."""

    async def counts_what_was_sent(cell):
        await cell.prefer(frequency_caps=ONE_A_DAY)
        if cell.traits.refusal:
            async with cell.refused_by_provider():
                await is_stopped(cell, "content_refused")
        assert [await cell.outcome(), await cell.outcome()] == [SENT, "frequency_capped"]
        await arrives_once(cell)

    await holds_everywhere(system, Case("capped", counts_what_was_sent, NO_PREFERENCES))


async def test_metric_of_accepted_notifications(system):
    """Each way to send raises `tidings_accepted_total` by the notifications that it stores."""
    cells = []

    async def read_counter():
        _, metrics = await system.ask("GET", "/metrics")
        return sum(map(float, re.findall(r"^tidings_accepted_total\S* (\S+)", metrics, re.MULTILINE)))

    async def is_sent(cell):
        cells.append(cell)
        assert await cell.outcome() == SENT

    before = await read_counter()
    await holds_everywhere(system, Case("counted", is_sent, NO_NOTIFICATION))
    stored = "select count(*) from gateway.notifications where user_id = any($1)"
    count = await system.database.fetchval(stored, [cell.user_id for cell in cells])
    assert await read_counter() - before == count


async def test_dry_runs(system):
    """A dry run sends and counts nothing, and names the outcome that the same request then has."""
    groups_of_broadcasts = {
        "category_switched_off": "opted_out",
        "address_suppressed": "suppressed",
    } | {one.address.missing: "no_address" for one in CHANNELS.values() if one.address}

    async def agrees(cell, after=None):
        if after:
            await after(cell)
        try:
            expected = await cell.way.dry_run(cell)
        except NotSent as refusal:
            expected = refusal.args[0]
        real = await cell.outcome()
        assert expected == (groups_of_broadcasts.get(real, real) if cell.way.name == "broadcast" else real)
        assert len(await cell.arrived()) == (expected == SENT)

    def preferring(**preferences):
        return partial(agrees, after=lambda cell: cell.prefer(**preferences))

    unless = {way.name: "it has no dry run" for way in WAYS if not way.dry_run}
    unless["replay"] = "the dry run of a replay job only counts dead letters"
    no_caps = {"broadcast": "only workers count caps, when it is a person's turn"}
    await holds_everywhere(
        system,
        Case("sent", preferring(frequency_caps=ONE_A_DAY), unless),
        Case("capped", preferring(frequency_caps=[{"most": 0, "per": "day"}]), unless | no_caps),
        Case("opted out", preferring(categories={"news": dict.fromkeys(TRAITS, False)}), unless),
        Case("suppressed", partial(agrees, after=suppress), unless | NO_ADDRESS),
        Case("no address", partial(agrees, after=lambda cell: cell.move_to(None)), unless | NO_ADDRESS),
        Case("other sender", agrees, unless, key="bakery", category="bank-news"),
        Case("unknown category", agrees, unless, own_content=True, category="newz"),
        Case("missing variable", agrees, unless, variables={"code": "1"}),
    )


async def test_address_of_record(system):
    """If a person moves while it waits, a notification goes to the address in its request, or the new one."""

    async def arrives_and_is_recorded(cell):
        new = cell.new_address()
        used, unused = (cell.address, new) if cell.by_address else (new, cell.address)
        if cell.way.name == "schedule":
            used, unused = new, cell.address
        async with cell.workers_paused():
            await cell.send()
            await cell.move_to(new)
            await suppress(cell, unused)
        assert await cell.ending() == SENT
        await arrives_once(cell, used)
        assert await cell.arrived(unused) == []
        await cell.move_to(cell.new_address())
        recorded = (await cell.notification())["recipient"]
        assert recorded["external_id"] == cell.external_id
        assert recorded.get("address") == (used if cell.traits.is_named else None)
        for name, shown in (await readers.records(cell)).items():
            assert all(one.lstrip("+") in shown for one in recorded.values() if one), name

    async def is_still_suppressed(cell):
        async with cell.workers_paused():
            await cell.send()
            await cell.move_to(cell.new_address())
            await suppress(cell)
        assert await cell.ending() == "address_suppressed"
        assert await cell.arrived() == []

    unless = NO_NOTIFICATION | NO_ADDRESS
    named = unless | {"broadcast": "it names an audience", "followers": "it names a topic"}
    named |= {one: "a request names its user" for one, traits in TRAITS.items() if not traits.is_named}
    await holds_everywhere(
        system,
        Case("address", arrives_and_is_recorded, named, by_address=True),
        Case("user", arrives_and_is_recorded, unless | {"SMTP": "it names an address"}),
        Case("suppressed", is_still_suppressed, named | {"schedule": "it follows the user"}, by_address=True),
        key="hooked",
    )


async def test_shared_addresses(system):
    """An address that two accounts have confirmed chooses neither of them on another channel."""

    async def is_refused(cell):
        other = next(one for one in TRAITS.values() if one.is_named and one is not cell.traits)
        cell.to = other.address(next(system.numbers))
        for name in (cell.external_id, f"other-{cell.external_id}"):
            await system.call(
                "POST", "/v1/users/identify", {"external_id": name, other.field: cell.to, "confirmed": True}
            )
        if cell.way.dry_run:
            assert await cell.way.dry_run(cell) == "shared_address"
        await is_stopped(cell, "shared_address")

    unless = {"broadcast": "it names an audience", "followers": "it names a topic"}
    unless |= dict.fromkeys(("repeat", "replay"), "it goes to the user of the original")
    unless |= dict.fromkeys(("SMTP", "template test"), "it only sends to the address that it names")
    await holds_everywhere(system, Case("shared", is_refused, unless))


async def test_order_of_keys(system):
    """A loop over an object shows its keys in the order of the request, also in `/content`."""

    async def keeps_the_order(cell):
        assert await cell.outcome() == SENT
        shown = await cell.arrived()
        if cell.id:
            shown.append((await system.ask("GET", f"/v1/notifications/{cell.id}/content"))[1])
        expected = "Subtotal=10 Tax=1 Total=11 Total=2 Tax=0"
        assert [expected in one for one in shown] == [True] * (1 + bool(cell.id)), shown

    rows = [{"Subtotal": 10, "Tax": 1, "Total": 11}, {"Total": 2, "Tax": 0}]
    unless = {"SMTP": "it has no variables", "outbox": "the application's column sorts the keys"}
    await holds_everywhere(system, Case("order", keeps_the_order, unless), category="invoices", rows=rows)
