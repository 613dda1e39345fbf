"""Searching subjects, and the subjects of emails that no worker has rendered."""

from datetime import timedelta
from uuid import uuid4

import pytest

from gateway.conftest import TEST_API_KEY
from gateway.keys import add_key
from tidings.contracts.secrets import HIDDEN
from tidings.kit.ids import now

SECRET = {"type": "object", "properties": {"code": {"type": "string", "writeOnly": True}}}


@pytest.fixture
def waiting(gateway, person, new_body):
    """Schedules an email, and returns it as the API shows it."""

    async def schedule(**changed):
        body = new_body(user_id=person, send_at=(now() + timedelta(days=2)).isoformat(), **changed)
        answer = await gateway.post("/v1/notifications", json=body)
        assert answer.status_code == 202, answer.text
        read = (await gateway.get(f"/v1/notifications/{answer.json()['id']}")).json()
        listed = (await gateway.get("/v1/notifications", params={"user_id": person})).json()["notifications"]
        assert {one["id"]: one["expected_subject"] for one in listed}[read["id"]] == read["expected_subject"]
        return read

    return schedule


async def found(gateway, text, *, headers=None, **more):
    """The ids in the first response."""
    answer = await gateway.post("/v1/notifications/search", json={"text": text, **more}, headers=headers)
    assert answer.status_code == 200, answer.text
    return [one["id"] for one in answer.json()["notifications"]]


async def test_words_of_subjects(gateway, waiting, admin, person):
    """All words must be in the subject, in any order, case and accents. Test keys find no live subjects."""
    word, ids = uuid4().hex, []
    for subject in ("Größe für JOSÉ (100%)", "Заказ 4711 for José"):
        ids.append((await waiting())["id"])
        await admin.execute(
            "insert into events (notification_id, attempt, status, at, trace) select $1, attempt, 'retrying',"
            " now(), jsonb_build_array(jsonb_build_array('subject', 'passed', $2::text))"
            " from generate_series(1, 3) as attempt",
            ids[-1],
            f"{subject} {word}",
        )
    cases = {"jose": ids[::-1], "FUR größe": ids[:1], "(100%)": ids[:1], "471 заказ": ids[1:], ".*": []}
    for text, expected in (cases | {"passed": [], "größe 4711": [], "\\ [": []}).items():
        assert await found(gateway, f"{text} {word}", limit=2) == expected, text
        assert await found(gateway, text, filter={"user_id": person}) == expected, text
    for pasted in ('"für {}"', "Re: AW: für {}", "„FWD:für {}“", "WG: ' für {} '"):
        assert await found(gateway, pasted.format(word)) == ids[:1], pasted
    assert await found(gateway, 'Re: ""', filter={"user_id": person}) == []
    assert await found(gateway, word, headers={"Authorization": f"Bearer {TEST_API_KEY}"}) == []
    first = (await gateway.post("/v1/notifications/search", json={"text": word, "limit": 1})).json()
    assert await found(gateway, word, cursor=first["next_cursor"]) == ids[:1]


@pytest.mark.parametrize(
    ("body", "code"),
    [
        ({"text": " "}, "invalid_request"),
        ({"text": "a\0"}, "invalid_request"),
        ({"text": "a", "cursor": "next"}, "bad_cursor"),
        ({"text": "a", "filter": {"since": "2020-01-01T00:00:00"}}, "naive_time"),
    ],
)
async def test_invalid_searches(gateway, body, code):
    """The error says what is wrong."""
    assert (await gateway.post("/v1/notifications/search", json=body)).json()["code"] == code


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("Order {{order.number}} for {{ name }}", "Order 7 for Ada"),
        ("{{ code }} is your code", f"{HIDDEN} is your code"),
        ("Hello {{ person.name }}, {{ code | upper }}", "Hello …, …"),
        ("{% if code == 'a' %}Yes{% else %}No{% endif %}", None),
        ("{{ name | upper }}", None),
    ],
)
async def test_expected_subject_of_a_template(world, waiting, source, expected):
    """Plain variables are filled in, secrets are hidden, and nothing else is guessed."""
    name, content = f"expected-{uuid4()}", {"en": {"email": {"subject": source, "text": "Hi"}}}
    await world.templates.add(
        "/templates", {"id": name, "category": "general", "content": content, "schema": SECRET}
    )
    one = await waiting(template_id=name, variables={"name": "Ada", "code": "482916", "order": {"number": 7}})
    assert (one["subject"], one["expected_subject"]) == (None, expected)


async def test_expected_subject_in_security(gateway, world, waiting, admin):
    """Only the key that sent it and keys with `content:read` see it, with a template and without one."""
    email = {"subject": "{{ code }} is your code", "text": "Enter it"}
    template = f"code-{uuid4()}"
    await world.templates.add(
        "/templates", {"id": template, "category": "security", "content": {"en": {"email": email}}}
    )
    own = {"content": {"email": email | {"subject": "4711 is your code"}}, "category": "security"}
    for one in (
        await waiting(template_id=template, variables={"code": "4711"}),
        await waiting(**own, template_id=None, variables={}, confidential=False),
    ):
        for scopes, expected in (([], HIDDEN), (["content:read"], "4711 is your code")):
            headers = {"Authorization": f"Bearer {await add_key(admin, 'notifications:read', *scopes)}"}
            read = await gateway.get(f"/v1/notifications/{one['id']}", headers=headers)
            assert read.json()["expected_subject"] == expected


@pytest.mark.parametrize(("category", "is_shown"), [("news", True), ("security", False), (None, False)])
async def test_stored_subject_by_category(gateway, waiting, admin, category, is_shown):
    """The worker's category decides who reads and finds a subject. An unknown one hides it."""
    word, notification_id = uuid4().hex, (await waiting())["id"]
    await admin.execute(
        "insert into events (notification_id, attempt, status, at, trace) values ($1, 1, 'retrying', now(),"
        " jsonb_build_array(jsonb_build_array('subject', 'passed', $2::text)))",
        notification_id,
        word,
    )
    labels = category and f"0 {category} default other "
    await admin.execute("update notifications set result_labels = $2 where id = $1", notification_id, labels)
    headers = {"Authorization": f"Bearer {await add_key(admin, 'notifications:read')}"}
    read = await gateway.get(f"/v1/notifications/{notification_id}", headers=headers)
    assert read.json()["subject"] == (word if is_shown else HIDDEN)
    assert await found(gateway, word, headers=headers) == [notification_id] * is_shown
    assert await found(gateway, word) == [notification_id]


async def test_expected_subject_of_own_content(waiting):
    """The subject of the request is shown, unless it is confidential."""
    own = {
        "template_id": None,
        "variables": None,
        "category": "general",
        "content": {"email": {"subject": "{{ a }}", "text": "Hi"}},
    }
    assert (await waiting(**own))["expected_subject"] == "{{ a }}"
    assert (await waiting(**own, confidential=True))["expected_subject"] == HIDDEN
