"""The relay on a table that its owner has changed: policies, types, constraints and the isolation level."""

from dataclasses import replace

import pytest
from structlog.testing import capture_logs

from outbox.conftest import ROLE, connect, welcome
from outbox.test_faults import is_sent_once
from support import pgbouncer
from support.world import fresh_address
from tidings.outbox.database import TableUnusable

pytestmark = pytest.mark.expensive

TENANT = "using (reason = current_setting('app.tenant', true))"
RELAY = f"create policy relay on {{}} to {ROLE} using (true)"


async def change(outbox, statements: str) -> None:
    """Run statements in which `{}` is the table."""
    await outbox.sql.execute(statements.replace("{}", outbox.table))


async def problems(relay) -> str:
    """The text of all findings that are not `ok`."""
    findings = (await relay.get("/health/findings")).json()
    return " ".join(one["detail"] for one in findings if one["severity"] != "ok")


@pytest.mark.parametrize(
    ("policies", "may_hide"),
    [
        (f"create policy tenant on {{}} {TENANT}", True),
        (f"{RELAY}; create policy tenant on {{}} as restrictive {TENANT}", True),
        (f"{RELAY}; create policy tenant on {{}} as restrictive for delete {TENANT}", True),
        ("create policy relay on {} for select using (true)", True),
        ("create policy relay on {} with check (true)", True),
        (f"{RELAY} with check (status = 'waiting')", True),
        (f"{RELAY}; create policy tenant on {{}} {TENANT}", False),
        (f"{RELAY}; create policy tenant on {{}} as restrictive to pg_monitor {TENANT}", False),
        (f"{RELAY}; create policy tenant on {{}} as restrictive for insert with check (false)", False),
    ],
)
async def test_policies(outbox, policies, may_hide):
    """The doctor, the health and the alert's metric show each policy that may hide rows from the relay."""
    await change(outbox, f"alter table {{}} enable row level security; {policies}")
    async with outbox.relay() as relay:
        assert ("row-level security" in await problems(relay)) == may_hide
        assert ((await relay.get("/health/ready")).json()["checks"]["table"]["status"] != "pass") == may_hide
        usable = f'tidings_outbox_usable{{table="{outbox.table}"}} {int(not may_hide)}'
        assert usable in (await relay.get("/metrics")).text


@pytest.mark.parametrize(
    ("damage", "words"),
    [
        ("alter table {} alter send_at type timestamp(3)", "`send_at timestamptz`"),
        ("alter table {} alter request type json", "`request jsonb`"),
        ("alter table {} drop counts", "`counts jsonb`"),
        ("alter table {} drop check_at", "`check_at timestamptz`"),
        ("drop index {}_unsent", "no index on (check_at, send_at)"),
        ("insert into {} (request, created_at, send_at) values ('1', now() + '5h', now() + '5h')", "future"),
        (
            "insert into {} (request,created_at,accepted_at,finished_at) values ('1','infinity','now','now')",
            "future",
        ),
    ],
)
async def test_columns_and_times(outbox, damage, words):
    """The doctor names a wrong column, a missing index, and rows that were created in the future."""
    await change(outbox, damage)
    async with outbox.relay() as relay:
        assert words in await problems(relay)


async def test_equivalent_types(outbox, installation):
    """Types that hold the same values work, and are not a finding."""
    types = {"send_at": "timestamptz(6)", "reason": "varchar(200)", "attempts": "bigint"}
    await change(outbox, "alter table {} " + ", ".join(f"alter {name} type {types[name]}" for name in types))
    row = await outbox.add()
    async with outbox.relay() as relay:
        await relay.run("send")
        assert await problems(relay) == ""
    assert await is_sent_once(outbox, installation, row)


async def test_row_from_the_future_is_sent_once(outbox, installation):
    """If `created_at` is ahead, a row whose result was lost still finds its notification."""
    row = await outbox.value(
        "insert into {} (request, created_at) values ($1, now() + '5h') returning id", welcome()
    )
    backup = await outbox.row(row) | {"status": "sending", "attempts": 1}
    await outbox.run("send")
    await installation.expire_keys()
    await outbox.value("truncate {}")
    await outbox.value("insert into {} select * from jsonb_populate_record(null::{}, $1)", backup)
    await outbox.run("send")
    assert await is_sent_once(outbox, installation, row)


@pytest.mark.parametrize(
    "constraint",
    [
        "alter table {} add check (request ?| array['template_id', 'content'])",
        "create unique index on {} (request)",
    ],
)
async def test_constraint_on_the_request(outbox, installation, constraint):
    """A row whose values cannot be removed keeps them and gets its outcome. The others lose their values."""
    await change(outbox, constraint)
    to = fresh_address()
    rows = [
        await outbox.add(
            {"to": to, "category": "general", "content": {"email": {"subject": "Hi", "text": text}}}
        )
        for text in "ab"
    ]
    other = await outbox.add()
    async with outbox.relay() as relay:
        await relay.run("send")
        assert "of the constraint outbox_" in await problems(relay)
    assert all([await is_sent_once(outbox, installation, row) for row in (*rows, other)])
    assert "variables" not in (await outbox.row(other))["request"]


@pytest.mark.parametrize("refused", ["true", "new.status = 'accepted'"], ids=["claim", "result"])
async def test_row_that_refuses_changes(outbox, installation, refused):
    """A row whose trigger fails holds up no others. It is sent once, and the doctor shows no values."""
    first, odd, last = [await outbox.add() for _ in range(3)]
    await change(
        outbox,
        "create function {}_no() returns trigger language plpgsql as $$ begin raise 'sesame'; end $$; "
        f"create trigger no before update of status on {{}} for each row "
        f"when (new.id = '{odd}' and {refused}) execute function {{}}_no()",
    )
    async with outbox.relay() as relay:
        for _ in range(2):
            await relay.run("send")
            await installation.expire_keys()
            await outbox.let_time_pass()
        assert "the error P0001" in (found := await problems(relay))
    assert "sesame" not in found
    assert all([await is_sent_once(outbox, installation, row) for row in (first, last)])
    await change(outbox, "drop trigger no on {}")
    await outbox.run("send")
    assert await is_sent_once(outbox, installation, odd)


@pytest.mark.parametrize(
    ("code", "status"), [("P0001", "accepted"), ("22000", "sending"), ("42000", "sending")]
)
async def test_message_of_a_trigger_is_not_shown(outbox, code, status):
    """The log and the errors have the code of a trigger's error, but not the request in its message."""
    await outbox.add(welcome(variables={"name": "sesame"}))
    await change(
        outbox,
        "create function {}_no() returns trigger language plpgsql as $$ begin "
        f"raise 'cannot change %', old.request using errcode = '{code}'; end $$; "
        f"create trigger no before update on {{}} for each row when (new.status = '{status}') "
        "execute function {}_no()",
    )
    with capture_logs() as lines:
        try:
            await outbox.run("send")
        except TableUnusable as error:
            lines.append({"error": str(error)})
    assert f"the error {code}" in str(lines)
    assert "sesame" not in str(lines)


async def test_refused_response_is_an_error(outbox):
    """A row that stays `sending` would be sent again one day, so the doctor does not only warn."""
    await change(outbox, "alter table {} add check (status <> 'accepted')")
    await outbox.add()
    async with outbox.relay() as relay:
        await relay.run("send")
        findings = (await relay.get("/health/findings")).json()
    assert [one["severity"] for one in findings if "is sent again" in one["detail"]] == ["error"]


async def test_error_ends_when_the_row_allows_the_change(outbox):
    """The doctor's error outlasts the success of other rows, and ends with that of the refused row."""
    row = await outbox.add()
    await change(outbox, f"alter table {{}} add constraint no check (status <> 'accepted' or id <> '{row}')")
    async with outbox.relay() as relay:
        await relay.run("send")
        await outbox.add()
        await relay.run("send")
        assert "has refused a change" in await problems(relay)
        await change(outbox, "alter table {} drop constraint no")
        await outbox.let_time_pass()
        await relay.run("send")
        assert "has refused a change" not in await problems(relay)


async def test_constraint_that_refuses_every_row(outbox):
    """Each claim needs few transactions and one warning. Only so many rows are set aside."""
    await outbox.value("insert into {} (request) select '1' from generate_series(1, 2500)")
    await change(
        outbox,
        f"create sequence {{}}_tries; grant usage on {{}}_tries to {ROLE}; "
        "alter table {} add check (status = 'waiting' or nextval('{}_tries') < 0)",
    )
    async with outbox.relay() as relay:
        with capture_logs() as lines:
            for _ in range(6):
                await relay.run("send")
    assert [one["rows"] for one in lines if one["event"] == "change_refused"] == [500] * 6
    assert await outbox.value("select last_value from {}_tries") < 6 * 50


async def test_run_of_refused_rows(outbox):
    """Many refused rows at the start of a claim do not hold up the rows behind them."""
    await outbox.value("insert into {} (request) select to_jsonb(n) from generate_series(1, 200) as n")
    await change(outbox, "alter table {} add check (status = 'waiting' or request > '40')")
    await outbox.run("send")
    assert await outbox.value("select count(*) from {} where status = 'rejected'") == 160


async def test_backlog_that_cannot_be_sorted(outbox):
    """If a constraint does not allow the ranks in `check_at`, the doctor says so, and old rows go first."""
    await outbox.value("alter table {} add check (check_at >= created_at)")
    await outbox.value(
        "insert into {} (request, send_at) select '1', now() - n * interval '1 ms' "
        "from generate_series(1, 1100) as n"
    )
    async with outbox.relay() as relay:
        await relay.run("send")
        assert "not by its priority" in await problems(relay)
    sent = await outbox.value(
        "select array_agg(send_at order by finished_at, send_at) from {} where status = 'rejected'"
    )
    assert len(sent) == 1100
    assert sent == sorted(sent)


async def test_outcomes_and_deletes_that_are_refused(outbox, installation):
    """A row that refuses its outcome, and one that another table refers to, hold up no others."""
    bounced, referred, other = rows = [await outbox.add() for _ in range(3)]
    await outbox.run("send")
    for row, status in zip(rows, ["bounced", "delivered", "delivered"], strict=True):
        await installation.end(*await installation.notifications(row), status)
    await change(
        outbox, "alter table {} add check (status <> 'bounced'); create table {}_log (row uuid references {})"
    )
    await outbox.value("insert into {}_log values ($1)", referred)
    await outbox.let_time_pass()
    await outbox.run("follow")
    assert await outbox.state(other) == ("delivered", None)
    await outbox.value("update {} set finished_at = finished_at - interval '1 year'")
    await outbox.run("delete")
    assert set(await outbox.value("select array_agg(id) from {}")) == {bounced, referred}


async def test_locked_table_is_not_a_refusal(outbox, installation, other_session):
    """If a migration locks the table during the call, no row is blamed, and values are removed later."""
    row, url = await outbox.add(), outbox.settings.database_url
    installation.front.before_response = lambda: other_session.execute(f"begin; lock {outbox.table}")
    async with outbox.relay(database_url=url + ("&" if "?" in url else "?") + "lock_timeout=200") as relay:
        with pytest.raises(TableUnusable):
            await relay.run("send")
        await other_session.execute("rollback")
        assert await problems(relay) == ""
    await outbox.let_time_pass()
    await outbox.run("send")
    assert await is_sent_once(outbox, installation, row)
    assert "variables" not in (await outbox.row(row))["request"]


async def test_isolation_level(outbox):
    """The relay works at `read committed`, and leaves a pooler's session at the database's default."""
    await change(
        outbox,
        f"alter role {ROLE} set default_transaction_isolation = serializable; "
        "alter table {} add check (current_setting('transaction_isolation') = 'read committed')",
    )
    row, url = await outbox.add(), outbox.settings.database_url
    try:
        with pgbouncer.pgbouncer(url, [ROLE], sessions=1) as port:
            await outbox.run("send", database_url=pgbouncer.through(port, url))
            pooled = replace(outbox, sql=await connect(pgbouncer.through(port, url)))
            assert await pooled.value("show transaction_isolation") == "serializable"
            await pooled.sql.close()
    finally:
        await outbox.value(f"alter role {ROLE} reset default_transaction_isolation")
    assert await outbox.state(row) == ("accepted", None)
