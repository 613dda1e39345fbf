"""The callback endpoints of an API key that is changed or revoked."""

import json
from dataclasses import replace

import pytest

from gateway.notifications.callbacks.conftest import step
from tidings.contracts.codes import Status


@pytest.fixture
async def operator(own_gateway):
    """A client with all scopes."""
    async with own_gateway.caller("*") as caller:
        yield caller.http


async def path_of_key(caller):
    return f"/v1/api-keys/{(await caller.http.get('/v1/api-keys/current')).json()['id']}"


async def test_callbacks_continue_after_a_change(caller, operator, hooks):
    """The endpoint belongs to the key's id, which stays."""
    hook = hooks.new()
    await caller.add(hook)
    changed = await operator.patch(await path_of_key(caller), json={"role": "developer"})
    assert changed.status_code == 200
    await caller.report(step(await caller.send(), Status.SENT))
    await hook.wait_for(1)


async def test_revoking_names_or_disables_endpoints(caller, operator, hooks):
    """An endpoint continues with a warning, until the request is repeated with `stop_work`."""
    hook = hooks.new()
    endpoint = await caller.add(hook)
    before = await caller.send()
    after = await caller.send()
    key = await path_of_key(caller)
    revoked = await operator.delete(key)
    *_, warning = json.loads(revoked.headers["Tidings-Warning"])
    assert (revoked.status_code, warning["code"]) == (204, "work_continues")
    assert endpoint["id"] in warning["message"]
    await caller.report(step(before, Status.SENT))
    await hook.wait_for(1)

    disabled = await operator.delete(key, params={"stop_work": "true"})
    assert disabled.status_code == 204
    # Without Redis, the notification that is at the broker cannot be cancelled.
    (left,) = json.loads(disabled.headers["Tidings-Warning"])
    assert (str(after) in left["message"], left["message"].endswith("Repeat this request")) == (True, True)
    await caller.report(step(after, Status.SENT))
    await replace(caller, http=operator).wait_for(endpoint, delivered=1, missed=1)
    assert len(hook.got) == 1
    entries = (await operator.get("/v1/audit-log", params={"subject": endpoint["id"]})).json()["entries"]
    assert (entries[0]["action"], entries[0]["detail"]) == ("callback_endpoint.changed", {"enabled": False})
