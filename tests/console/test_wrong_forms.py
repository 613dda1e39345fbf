"""Forms that are incomplete or damaged."""

import re
from pathlib import Path
from uuid import uuid4

import httpx
import pytest

import tidings.console
from support.timeouts import TIMEOUT
from tidings.console.app import PAGES

PATHS = sorted({path for route in PAGES if "POST" in route.http_methods for path in route.paths})
NAMES = {
    name
    for page in Path(tidings.console.__file__).parent.rglob("*.html")
    for name in re.findall(r'\sname="([\w-]+)"', page.read_text())
} | {"template", "variables", "when_ambiguous", "en.email.subject"}
"""The fields of all forms."""
HALF_A_CHARACTER = '{"a": "\\ud800"}'


@pytest.fixture
async def console(stack):
    """The console, signed in with all permissions."""
    url = stack.ready["console"]["url"]
    async with httpx.AsyncClient(base_url=url, headers={"Origin": url}, timeout=TIMEOUT) as client:
        await client.post("/sign-in", data={"key": stack.ready["api_key"]})
        yield client


@pytest.fixture
async def own(stack):
    """New records for the parameters of paths."""
    name, key = f"bad-{uuid4().hex}", {"Authorization": f"Bearer {stack.ready['api_key']}"}
    async with httpx.AsyncClient(base_url=stack.gateway, headers=key, timeout=TIMEOUT) as api:
        content = {"en": {"email": {"subject": "Hi", "text": "Hi"}}}
        await api.post("/v1/templates", json={"id": name, "category": "general", "content": content})
        await api.put(f"/v1/audiences/{name}", json={"name": name})
        await api.put(f"/v1/categories/{name}", json={"name": name})
        request = {"request_id": name, "channel": "email", "to": f"{name}@example.com", "template_id": name}
        sent = (await api.post("/v1/notifications", json=request)).json()["id"]
        user_id = (await api.get(f"/v1/notifications/{sent}")).json()["user_id"]
    return {"name": name, "notification_id": sent, "user_id": user_id}


async def test_no_form_responds_with_500(console, own):
    """Every form rejects missing fields, and values that no page sends, without an internal error."""

    def parameter(found):
        return own.get(found[1], str(uuid4()) if found[2] == "uuid" else own["name"])

    forms = [{"x": "1"}, *(dict.fromkeys(NAMES, value) for value in ("../x", "a\n\0", HALF_A_CHARACTER))]
    failed = []
    for path in sorted(["/sign-in", *PATHS], key=lambda one: one.endswith(("erase", "delete", "archive"))):
        for form in forms:
            answer = await console.post(re.sub(r"\{(\w+):(\w+)\}", parameter, path), data=form)
            if answer.is_server_error:
                failed.append((path, form.get("key")))
    assert failed == []


@pytest.mark.parametrize(
    ("path", "form"),
    [
        ("/templates/{name}/edit", {}),
        ("/templates/{name}/edit", {"en.email.subject": "Hi", "when_ambiguous": "never"}),
        ("/templates/{name}/edit", {"en.email.subject": "Hi", "en.email.text": "Hi", "tag": "a\nb"}),
        ("/templates/{name}/edit", {"en.email.subject": "Hi", "sample": HALF_A_CHARACTER}),
        ("/previews", {"template": "../x", "variables": "{}"}),
        ("/previews", {"template": "welcome", "variables": HALF_A_CHARACTER}),
        ("/people/{user_id}/preferences", {"was": "pigeon=on"}),
        ("/people/{user_id}/preferences", {"hours_were": "["}),
    ],
)
async def test_form_with_one_bad_value_is_rejected(console, own, path, form):
    """A form that is otherwise valid gets a 4xx."""
    assert (await console.post(path.format_map(own), data=form)).is_client_error
