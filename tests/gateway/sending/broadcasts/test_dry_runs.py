"""Complete dry runs, which count an audience in the background."""

from collections.abc import AsyncIterator
from uuid import UUID

import asyncpg
import pytest

from gateway.conftest import Gateway
from gateway.sending.broadcasts.conftest import NEWS, Audience, Caster, add_newsletter, people
from support.polling import eventually
from support.world import World

pytestmark = pytest.mark.expensive

PATH = "/v1/broadcasts/dry-runs"
EMAIL = {"channel": "email", "content": NEWS}


@pytest.fixture
async def hold(admin: asyncpg.Connection) -> AsyncIterator[None]:
    """New dry runs look as if a gateway had claimed them and died."""
    await admin.execute(
        """
        delete from broadcast_dry_runs;
        create function hold_dry_run() returns trigger language plpgsql as
            'begin new.due_at = now() + interval ''1 hour''; return new; end';
        create trigger held before insert on broadcast_dry_runs for each row execute function hold_dry_run()
        """
    )
    yield
    await admin.execute("drop function hold_dry_run cascade; delete from broadcast_dry_runs")


async def start(http: Gateway, audience: Audience, **asked: object) -> dict:
    response = await http.post(PATH, json={"audience": audience.id, "notification": EMAIL, **asked})
    assert response.status_code == 202, response.text
    return response.json()


async def ended(http: Gateway, admin: asyncpg.Connection, dry_run: dict) -> dict:
    """The dry run at its end, after a lease has run out."""
    statement = "update broadcast_dry_runs set due_at = now() where id = $1 and status = 'running'"
    await admin.execute(statement, UUID(dry_run["id"]))
    found = {}

    async def has_ended() -> bool:
        await http.run("broadcast_dry_run")
        found.update((await http.get(f"{PATH}/{dry_run['id']}")).json())
        return found["status"] != "running"

    await eventually(has_ended)
    return found


async def test_same_result_as_quick_dry_run(
    caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection
):
    """A complete dry run has the numbers and warnings of a quick one, and is deleted when it expires."""
    await add_newsletter(
        world, f"all-{audience.id}", {"email": {"subject": "Hi", "text": "{{ person.plan }}"}}
    )
    await audience.fill(
        *people(1, attributes={"group": audience.id, "plan": "pro"}), *people(2), {"name": "None"}
    )
    asked = {
        "notification": {"channel": "email", "template_id": f"all-{audience.id}"},
        "warm_up": {"limit": 2},
    }
    started = await start(caster.http, audience, **asked)
    assert (started["status"], started["counted"], started["plan"]["exact"]) == ("running", 0, False)
    found = await ended(caster.http, admin, started)
    quick = await caster.http.post("/v1/broadcasts/dry-run", json={"audience": audience.id, **asked})
    assert (found["status"], found["counted"], found["plan"]) == ("finished", 4, quick.json())
    assert found["plan"]["lacking"] == {"plan": 2}
    assert "missing_value" in {one["code"] for one in found["plan"]["warnings"]}

    await admin.execute("update broadcast_dry_runs set due_at = now() where id = $1", UUID(found["id"]))

    async def is_gone() -> bool:
        return (await caster.http.get(f"{PATH}/{found['id']}")).json().get("code") == "unknown_dry_run"

    await eventually(is_gone)


@pytest.mark.usefixtures("hold")
async def test_continues_after_a_kill(caster: Caster, audience: Audience, admin: asyncpg.Connection):
    """After a lease has run out, counting continues from the stored place with the stored numbers."""
    first, *_ = sorted(await audience.join(*people(3)))
    started = await start(caster.http, audience)
    await admin.execute(
        """
        update broadcast_dry_runs
        set tally = jsonb_set(tally, '{query,after}', to_jsonb($2::text)) || '{"reachable": 1000}'
        where id = $1
        """,
        *(UUID(started["id"]), first),
    )
    assert (await ended(caster.http, admin, started))["plan"]["recipients"] == 1002


@pytest.mark.usefixtures("hold")
async def test_limit_and_failure(caster: Caster, audience: Audience, world: World, admin: asyncpg.Connection):
    """A key runs five dry runs at a time, and one fails if its audience is deleted."""
    first, *_ = [await start(caster.http, audience) for _ in range(5)]
    refused = await caster.http.post(PATH, json={"audience": audience.id, "notification": EMAIL})
    assert (refused.status_code, refused.json()["code"]) == (409, "too_many_dry_runs")
    assert (await world.users.http.delete(f"/audiences/{audience.id}")).is_success
    found = await ended(caster.http, admin, first)
    assert (found["status"], audience.id in found["status_because"]) == ("failed", True)
    refused = await caster.http.post(PATH, json={"audience": audience.id, "notification": EMAIL})
    assert refused.json()["code"] == "unknown_audience"
