"""What the gateway accepts, a worker can render: tried with generated templates and values."""

from random import Random, getrandbits
from uuid import uuid4

import pytest

from support.generated_templates import generate_source, generate_values
from support.polling import eventually

TEMPLATES = 25
REQUESTS = 8


async def publish(api, source):
    name = f"generated-{uuid4().hex}"
    content = {"en": {"inbox": {"title": "News", "body": source}}}
    response = await api.post("/v1/templates", json={"id": name, "category": "general", "content": content})
    assert response.is_success, (source, response.text)
    return name


async def send(api, template_id, variables, recipient):
    """The path of the notification; None if it is refused."""
    request = {"request_id": uuid4().hex, "template_id": template_id, "variables": variables, "to": recipient}
    response = await api.post("/v1/notifications", json=request | {"channel": "inbox"})
    if not response.is_success:
        assert response.json()["code"] in {"missing_variable", "render_failed"}, response.text
        return None
    return f"/v1/notifications/{response.json()['id']}"


async def outcome_of(api, path):
    """`refused`, or the reason or the state with which the notification ends."""
    if path is None:
        return "refused"

    async def is_settled():
        return (await api.get(path)).json()["settled"]

    await eventually(is_settled)
    found = (await api.get(path)).json()
    return found["reason"] or found["status"]


@pytest.mark.expensive
async def test_accepted_request_is_rendered(installation):
    """A request with a 202 makes no dead letter, and one with all the right values is never refused."""
    api, random = installation.api, Random(getrandbits(32))  # noqa: S311 - test data
    name = uuid4().hex
    recipient = {"external_id": name, "name": "Grace Hopper", "email": f"{name}@example.com"}
    assert (await api.put(f"/v1/users/external/{name}", json=recipient | {"confirmed": True})).is_success
    seen = set()
    for _ in range(TEMPLATES):
        source = generate_source(random)
        template_id = await publish(api, source)
        values = [generate_values(random, mistakes=number % 4) for number in range(REQUESTS)]
        # One at a time, because a request that waits long for a process is accepted without a trial.
        paths = [await send(api, template_id, one, {"external_id": name}) for one in values]
        outcomes = [await outcome_of(api, path) for path in paths]
        for number, outcome in enumerate(outcomes):
            allowed = {"sent", "refused"} if number % 4 else {"sent"}
            assert outcome in allowed, f"{source} with {values[number]}"
        seen.update(outcomes)
    assert seen == {"sent", "refused"}
