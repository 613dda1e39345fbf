"""A notification goes to the address in its request, and keeps the address that was used."""

from uuid import uuid4

import pytest

from journeys.test_text_messages import british, texts_to
from support.polling import eventually

pytestmark = pytest.mark.journey

CONTENT = {"email": {"subject": "Notice", "text": "Code 417302"}, "sms": {"text": "Code 417302"}}


class Mover:
    """A user whose address on one channel changes from `old` to `new`."""

    def __init__(self, stack, channel):
        self.stack, self.channel, self.id = stack, channel, uuid4().hex
        self.field = {"email": "email", "sms": "phone"}[channel]
        self.old, self.new = (british() if channel == "sms" else f"{uuid4().hex}@example.com" for _ in "12")

    def request(self, address=None, **fields):
        to = {"external_id": self.id} | ({self.field: address} if address else {})
        content = {self.channel: CONTENT[self.channel]}
        return {
            "request_id": uuid4().hex,
            "channel": self.channel,
            "to": to,
            "category": "general",
            "content": content,
            **fields,
        }

    async def post(self, path, body):
        return await self.stack.http.post(f"{self.stack.gateway}/v1/{path}", json=body)

    async def settled(self, path, body):
        answer = await self.post(path, body)
        assert answer.is_success, answer.text
        made = answer.json()
        return await self.stack.wait_settled(made.get("id") or made["notification_id"])

    async def move(self, address):
        url = f"{self.stack.gateway}/v1/users/external/{self.id}"
        return (await self.stack.http.put(url, json={self.field: address})).raise_for_status().json()

    async def arrivals(self):
        """How many messages the old and the new address have."""
        read = self.stack.inbox if self.channel == "email" else lambda to: texts_to(self.stack, to)
        return [len(await read(address)) for address in (self.old, self.new)]


@pytest.fixture(params=["email", "sms"])
def mover(stack, request):
    """A new user."""
    return Mover(stack, request.param)


async def test_each_request_goes_to_its_own_address(mover):
    """A warning reaches the old address, although the same batch gives the user a new one."""
    requests = [mover.request(mover.old), mover.request(mover.new)]
    results = (await mover.post("notifications/batch", {"notifications": requests})).json()["items"]
    ended = [await mover.stack.wait_settled(one["id"]) for one in results]
    assert await mover.arrivals() == [1, 1]
    assert [one["recipient"] for one in ended] == [
        {"address": address, "external_id": mover.id} for address in (mover.old, mover.new)
    ]
    assert {step["address"] for step in ended[0]["timeline"]} == {None, mover.old}


async def test_repeat_must_choose_between_two_addresses(mover):
    """After a change of address, `to_current_address` decides where a repeat goes."""
    first = await mover.settled("notifications", mover.request(mover.old))
    await mover.move(mover.new)
    refused = await mover.post(f"notifications/{first['id']}/repeat", {})
    assert (refused.status_code, refused.json()["code"]) == (409, "address_changed")
    await mover.settled(f"notifications/{first['id']}/repeat", {"to_current_address": False})
    assert await mover.arrivals() == [2, 0]
    await mover.settled(f"notifications/{first['id']}/repeat", {"to_current_address": True})
    assert await mover.arrivals() == [2, 1]


async def test_request_without_an_address_follows_the_user(mover):
    """The record keeps the address that was used, and a repeat goes to the user's new one."""
    await mover.move(mover.old)
    first = await mover.settled("notifications", mover.request())
    await mover.move(mover.new)
    await mover.settled(f"notifications/{first['id']}/repeat", {})
    assert await mover.arrivals() == [1, 1]
    assert (await mover.stack.notification(first["id"]))["recipient"]["address"] == mover.old


async def test_secrets_never_go_to_another_address(mover):
    """A confidential notification is only repeated to the address that it was sent to."""
    await mover.move(mover.old)
    request = mover.request(confidential=True)
    first = await mover.settled("notifications", request)
    await mover.move(mover.new)
    path, again = f"notifications/{first['id']}/repeat", {"content": request["content"]}
    refused = await mover.post(path, again | {"to_current_address": True})
    assert (refused.status_code, refused.json()["code"]) == (422, "secret_address")
    await mover.settled(path, again | {"to_current_address": False})
    assert await mover.arrivals() == [2, 0]


async def test_only_its_sender_redirects_a_template_in_security(mover):
    """Its variable may be a reset link, although the schema does not say so."""
    template_id = f"reset-{uuid4().hex}"
    content = {"en": {"email": {"subject": "Reset", "text": "{{ link }}"}, "sms": {"text": "{{ link }}"}}}
    template = {"id": template_id, "category": "security", "content": content}
    (await mover.post("templates", template)).raise_for_status()
    await mover.move(mover.old)
    request = mover.request(template_id=template_id, variables={"link": "https://example.com/reset"})
    del request["content"], request["category"]
    first = await mover.settled("notifications", request)
    await mover.move(mover.new)
    key = (await mover.post("api-keys", {"name": "support", "role": "operator"})).json()["key"]
    path = f"notifications/{first['id']}/repeat"
    for choice, code in (({}, "address_changed"), ({"to_current_address": True}, "secret_address")):
        refused = await mover.stack.http.post(
            f"{mover.stack.gateway}/v1/{path}", json=choice, headers={"Authorization": f"Bearer {key}"}
        )
        assert refused.json()["code"] == code
    await mover.settled(path, {"to_current_address": True})
    assert await mover.arrivals() == [1, 1]


async def test_recipient_of_secrets_needs_permission_to_read_users(mover):
    """A key that only reads notifications does not learn whose account a code opens."""
    sent = await mover.settled("notifications", mover.request(mover.old, confidential=True))
    key = (await mover.post("api-keys", {"name": "reader", "scopes": ["notifications:read"]})).json()["key"]
    for path in (f"/{sent['id']}", f"?request_id={sent['request_id']}"):
        url = f"{mover.stack.gateway}/v1/notifications{path}"
        text = (await mover.stack.http.get(url, headers={"Authorization": f"Bearer {key}"})).text
        assert sent["id"] in text
        assert mover.old not in text
        assert mover.id not in text
    assert sent["recipient"]["address"] == mover.old


@pytest.mark.parametrize("listed", ["old", "new"])
async def test_suppression_of_the_named_address_counts(mover, listed):
    """The suppression list is checked for the address in the request, not for the user's new one."""
    first = await mover.settled("notifications", mover.request(mover.old))
    await mover.move(mover.new)
    entry = {mover.field: getattr(mover, listed), "reason": "manual"}
    (await mover.post("suppressions", entry)).raise_for_status()
    again = await mover.settled(f"notifications/{first['id']}/repeat", {"to_current_address": False})
    assert (again["reason"] == "address_suppressed") is (listed == "old")


async def test_opt_out_after_the_change_counts(mover):
    """A user who turns off the channel gets nothing at their earlier address either."""
    first = await mover.settled("notifications", mover.request(mover.old))
    user = await mover.move(mover.new)
    url = f"{mover.stack.gateway}/v1/users/{user['id']}/preferences"
    (await mover.stack.http.patch(url, json={mover.channel: False})).raise_for_status()
    again = await mover.settled(f"notifications/{first['id']}/repeat", {"to_current_address": False})
    assert again["reason"] == "channel_switched_off"


async def test_erasure_removes_the_address(mover):
    """After an erasure, a notification contains neither the address nor the external id."""
    sent = await mover.settled("notifications", mover.request(mover.old))
    (await mover.stack.http.delete(f"{mover.stack.gateway}/v1/users/{sent['user_id']}")).raise_for_status()

    async def is_erased():
        return (await mover.stack.notification(sent["id"]))["user_id"] == "erased"

    await eventually(is_erased)
    erased = await mover.stack.notification(sent["id"])
    assert erased["recipient"] is None
    assert mover.old not in str(erased)


async def test_replay_to_a_corrected_address(stack):
    """A dead letter of a mistyped address is replayed to the corrected one. Its content keeps the first."""
    mover = Mover(stack, "email")
    await stack.faults({"provider": "smtp", "smtp_code": 550, "times": 1, "match": mover.old})
    failed = await mover.settled("notifications", mover.request(mover.old))
    await mover.move(mover.new)
    url = f"{stack.gateway}/v1/notifications/{failed['id']}"

    async def letter_id():
        return (await stack.http.get(f"{url}/explain")).json()["dead_letter_id"]

    await eventually(letter_id)
    await mover.settled(f"dead-letters/{await letter_id()}/replay", {"to_current_address": True})
    assert await mover.arrivals() == [0, 1]
    headers = (await stack.http.get(f"{url}/content")).json()["headers"]
    assert [one["value"] for one in headers if one["name"] == "To"] == [mover.old]
