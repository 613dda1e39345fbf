"""The same intention has the same result through every entry point. Each test compares what arrives."""

import json
import re
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest

from rules.entry_points.calls import FOLLOWERS, Refused
from rules.entry_points.senders import EMAIL_ENTRY_POINTS, open_entry_points
from rules.entry_points.visit import Table

pytestmark = pytest.mark.journey

TEXT = {"subject": "A note", "text": "Hello"}
NOTE = {"category": "transactional", **TEXT}
FILE = {"attachments": [{"filename": "terms.txt", "content": b"Our terms"}]}
TEMPLATES = {
    "greeting": "{{ greeting | default('Hello') }} {{ name | default('you') }}",
    "count": "{{ n }} is {% if n > 100 %}large{% elif n %}small{% else %}nothing{% endif %}, "
    "{{ 'item' if n == 1 else 'items' }}, twice {{ (n * 2) | int }}",
    "values": "{{ 'on' if on else 'off' }} {{ tags | length }} {{ order.total + 1 }} "
    "{{ code }} {{ note is none }}",
}
UNSUBSCRIBE = re.compile(r"http://[^\s\"<>\\]+/unsubscribe/[^\s\"<>\\]+")
DOUBLES = ("Python's double", "TypeScript's double")
ONLY_VALID_TYPES = {"tidings.client": "its types have no such field or value"}
KNOWS_NO_USERS = dict.fromkeys(DOUBLES, "a double does not check whether users exist")


@pytest.fixture(scope="module")
async def table(system, tmp_path_factory):
    for name, text in TEMPLATES.items():
        content = {"en": {"email": {"subject": "A note", "text": text}}}
        await system.call(
            "POST", "/v1/templates", {"id": name, "category": "transactional", "content": content}
        )
    async with open_entry_points(system, tmp_path_factory.mktemp("entry_points")) as entry_points:
        yield Table(system, entry_points)


# Recipients


@pytest.mark.parametrize("form", ["{}", "Ada Lovelace <{}>", "upper"])
async def test_an_address_is_the_stored_user(table, form):
    """An address reaches the account that has confirmed it, however it is written."""

    async def check(visit):
        user_id = await visit.store(visit.ada, confirmed=True)
        await visit.send(to=visit.ada.upper() if form == "upper" else form.format(visit.ada), **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"]}
        found = await visit.system.call("GET", f"/v1/notifications?user_id={user_id}")
        assert len(found["notifications"]) == 1

    await table.holds(check)


@pytest.mark.parametrize(
    "naming",
    [
        pytest.param(lambda own, _: {"to": {"external_id": str(own)}}, id="own id"),
        pytest.param(lambda own, _: {"to": {"external_id": own}}, id="own id as a number"),
        pytest.param(lambda own, _: {"to": own}, id="bare number"),
        pytest.param(lambda own, _: {"to": [own]}, id="number in a list"),
        pytest.param(lambda own, _: {"to": [str(own)]}, id="text in a list"),
        pytest.param(lambda _, ours: {"to": ours}, id="our id"),
        pytest.param(lambda own, ours: {"to": [ours, {"external_id": own}]}, id="both ids"),
    ],
)
async def test_an_id_is_enough(table, naming):
    """Each form of an id reaches the stored user once."""

    async def check(visit):
        user_id = await visit.store(visit.ada)
        await visit.send(**naming(visit.own_id(visit.ada), user_id), **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"]}

    await table.holds(check)


async def test_an_unknown_id(table):
    """An id that no one has is refused."""

    async def check(visit):
        assert await visit.is_refused(to={"external_id": visit.own_id(visit.ada)}, **NOTE)

    await table.holds(check, KNOWS_NO_USERS)


async def test_several_addresses(table):
    """Each address of a list gets one email, even if it is named twice."""

    async def check(visit):
        await visit.send(to=[visit.ada, visit.bo, visit.ada.upper()], **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"], "bo": ["Hello"]}

    await table.holds(check)


async def test_an_address_before_the_own_id(table):
    """A guest who confirms her address as an account is one user, and erasure leaves no address."""

    async def check(visit):
        await visit.send(to=visit.ada, **NOTE)
        await visit.notifications()
        await visit.store(visit.ada, confirmed=True)
        path = f"/v1/users/{visit.own_id(visit.ada)}"
        assert len((await visit.system.call("GET", f"{path}/export"))["notifications"]) == 1
        await visit.system.call("DELETE", path)
        assert (await visit.system.call("GET", f"/v1/users?email={visit.ada}"))["users"] == []

    await table.holds(check)


async def test_details_change_the_user(table):
    """An own id with another address moves the user there."""

    async def check(visit):
        user_id = await visit.store(visit.ada)
        await visit.send(to={"external_id": visit.own_id(visit.ada), "email": visit.bo}, **NOTE)
        assert await visit.arrived() == {"bo": ["Hello"]}
        assert (await visit.system.call("GET", f"/v1/users/{user_id}"))["email"] == visit.bo

    await table.holds(check)


async def test_the_first_recipient_is_suppressed(table):
    """A dead mailbox does not stop the others in a list."""

    async def check(visit):
        await visit.system.call("POST", "/v1/suppressions", {"email": visit.ada, "reason": "manual"})
        await visit.send(to=[visit.ada, visit.bo], **NOTE)
        assert await visit.arrived() == {"bo": ["Hello"]}

    await table.holds(check)


# Followers and null


async def test_followers(table):
    """The followers get an event, except its actor."""

    async def check(visit):
        await visit.follow(visit.ada, visit.bo)
        await visit.send(to=FOLLOWERS, topic=visit.topic, actor=visit.own_id(visit.bo), **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"]}

    await table.holds(check)


async def test_a_lost_recipient(table):
    """A topic without a recipient is refused, and does not mean the followers."""

    async def check(visit):
        await visit.follow(visit.ada)
        assert await visit.is_refused(topic=visit.topic, **NOTE)
        with suppress(Refused):
            await visit.send_many({}, topic=visit.topic, **NOTE)
        assert await visit.arrived() == {}

    await table.holds(check)


@pytest.mark.parametrize("nothing", [None, "", {}, {"external_id": None}, [None]], ids=repr)
async def test_a_failed_look_up(table, nothing):
    """A recipient without a value is refused, and never means the followers."""

    async def check(visit):
        await visit.follow(visit.ada)
        assert await visit.is_refused(to=nothing, topic=visit.topic, **NOTE)

    await table.holds(check, ONLY_VALID_TYPES if nothing in ("", [None]) else None)


async def test_an_empty_list(table):
    """An empty list of recipients does not mean the followers."""

    async def check(visit):
        await visit.follow(visit.ada)
        with suppress(Refused):
            await visit.send(to=[], topic=visit.topic, **NOTE)
        assert await visit.arrived() == {}

    await table.holds(check)


@pytest.mark.parametrize("place", ["item", "defaults"])
async def test_a_failed_look_up_in_a_batch(table, place):
    """In a batch, too, a recipient without a value never means the followers."""

    async def check(visit):
        await visit.follow(visit.ada)
        item, defaults = ({"to": None}, {}) if place == "item" else ({}, {"to": None})
        with suppress(Refused):
            await visit.send_many(item | {"topic": visit.topic}, **defaults, **NOTE)
        assert await visit.arrived() == {}

    await table.holds(check)


@pytest.mark.parametrize("name", ["to", "user_id"])
async def test_a_failed_look_up_beside_default_followers(table, name):
    """An item whose recipient has no value does not go to the followers in the defaults."""

    async def check(visit):
        await visit.follow(visit.ada)
        with suppress(Refused):
            await visit.send_many({name: None}, to=FOLLOWERS, topic=visit.topic, **NOTE)
        assert await visit.arrived() == {}

    await table.holds(check)


async def test_followers_beside_a_default_recipient(table):
    """An item that asks for the followers does not go to the recipient in the defaults."""

    async def check(visit):
        await visit.follow(visit.ada)
        await visit.send_many({"to": FOLLOWERS}, {}, to=visit.bo, topic=visit.topic, **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"], "bo": ["Hello"]}

    await table.holds(check)


# Copies


def shown(email) -> str:
    """Everything that the reader of an email can see."""
    return json.dumps([email["headers"], email["text"], email["html"]])


async def test_copies(table):
    """Everyone gets the email once, with its file, and no one else sees a blind copy."""

    async def check(visit):
        await visit.send(to=visit.ada, email={"cc": [visit.bo], "bcc": [visit.cy, visit.dan], **FILE}, **NOTE)
        assert await visit.arrived("files") == {name: [["terms.txt"]] for name in ("ada", "bo", "cy", "dan")}
        for name, (email,) in (await visit.emails()).items():
            assert visit.bo in shown(email)
            assert all(one not in shown(email) for one in (visit.cy, visit.dan) if not one.startswith(name))

    await table.holds(check)


async def test_a_copy_does_not_act_for_the_recipient(table):
    """No link in a copy unsubscribes the main recipient."""

    async def check(visit):
        await visit.send(to=visit.ada, email={"bcc": [visit.bo]}, category="general", **TEXT)
        emails = await visit.emails()
        (own,), (copy,) = emails["ada"], emails["bo"]
        assert UNSUBSCRIBE.search(shown(own))
        for link in set(UNSUBSCRIBE.findall(shown(copy))):
            async with visit.system.http.post(link, data={"List-Unsubscribe": "One-Click"}):
                pass
        await visit.send(to=visit.ada, category="general", **TEXT)
        assert (await visit.arrived())["ada"] == ["Hello", "Hello"]

    await table.holds(check)


async def test_a_copy_beside_a_dead_mailbox(table):
    """A copy for a suppressed recipient is only sent from an email program. Otherwise a step names it."""

    async def check(visit):
        await visit.system.call("POST", "/v1/suppressions", {"email": visit.ada, "reason": "manual"})
        await visit.send(to=visit.ada, email={"cc": [visit.bo]}, **NOTE)
        if visit.entry_point_name in EMAIL_ENTRY_POINTS:
            assert await visit.arrived() == {"bo": ["Hello"]}
        else:
            assert await visit.arrived() == {}
            (row,) = await visit.notifications()
            found = await visit.system.call("GET", f"/v1/notifications/{row['id']}")
            assert "cc[0]" in [step.get("target") for step in found["timeline"]], found["timeline"]

    await table.holds(check, {"dry run": "it expects that nothing is sent, so there is no timeline"})


async def test_a_mistyped_copy(table):
    """A mistyped copy is never silently the end of the email: the others get it, or the call is refused."""

    async def check(visit):
        options = {"to": [visit.ada, visit.bo], "email": {"cc": ["cy@@example"]}, **NOTE}
        if visit.entry_point_name in EMAIL_ENTRY_POINTS:
            await visit.send(**options)
            assert await visit.arrived() == {"ada": ["Hello"], "bo": ["Hello"]}
        else:
            assert await visit.is_refused(**options | {"to": visit.ada})

    await table.holds(check, dict.fromkeys(DOUBLES, "a double does not check addresses"))


# Defaults and overrides


async def test_a_sender(table):
    """The email comes from the sender that the caller names, also beside other email options."""

    async def check(visit):
        await visit.send(to=visit.ada, sender="bakery", **NOTE)
        assert await visit.arrived("sender") == {"ada": ["bakery"]}

    await table.holds(check)


async def test_a_common_sender_beside_own_files(table):
    """The sender of a batch applies to an item with a file of its own."""

    async def check(visit):
        await visit.send_many({"to": visit.ada, "email": FILE}, {"to": visit.bo}, sender="bakery", **NOTE)
        assert await visit.arrived("sender") == {"ada": ["bakery"], "bo": ["bakery"]}
        assert await visit.arrived("files") == {"ada": [["terms.txt"]], "bo": [[]]}

    await table.holds(check)


async def test_own_senders_beside_a_common_file(table):
    """The file of a batch applies to an item with a sender of its own."""

    async def check(visit):
        await visit.send_many(
            {"to": visit.ada, "sender": "bank"}, {"to": visit.bo, "sender": "bakery"}, email=FILE, **NOTE
        )
        assert await visit.arrived("sender") == {"ada": ["bank"], "bo": ["bakery"]}
        assert await visit.arrived("files") == {"ada": [["terms.txt"]], "bo": [["terms.txt"]]}

    await table.holds(check)


async def test_null_removes_a_default(table):
    """An item with null gets neither the file nor the variables of the batch."""

    async def check(visit):
        items = {"to": visit.ada, "email": None}, {"to": visit.bo, "variables": None}, {"to": visit.cy}
        await visit.send_many(*items, email=FILE, template="greeting", variables={"name": "all"})
        assert await visit.arrived("files") == {"ada": [[]], "bo": [["terms.txt"]], "cy": [["terms.txt"]]}
        assert await visit.arrived() == {"ada": ["Hello all"], "bo": ["Hello you"], "cy": ["Hello all"]}

    await table.holds(check)


async def test_the_usual_value_overrides_a_default(table):
    """An item that says `normal` or null is not `bulk`, although the batch is."""

    async def check(visit):
        items = {"to": visit.ada, "priority": "normal"}, {"to": visit.bo, "priority": None}, {"to": visit.cy}
        await visit.send_many(*items, priority="bulk", **NOTE)
        priorities = {
            row["name"]: (await visit.system.call("GET", f"/v1/notifications/{row['id']}"))["priority"]
            for row in await visit.notifications()
        }
        assert priorities == {"ada": "normal", "bo": "normal", "cy": "bulk"}

    await table.holds(check)


async def test_own_text_replaces_common_html(table):
    """An item with its own text does not arrive with the HTML of the batch."""

    async def check(visit):
        await visit.send_many({"to": visit.ada, **NOTE}, subject="For all", text="Common", html="<p>Common")
        (email,) = (await visit.emails())["ada"]
        assert "Common" not in shown(email)

    await table.holds(check)


async def test_own_text_replaces_the_default_content(table):
    """The email in a default `content` is replaced whole, so an item needs its own subject."""

    async def check(visit):
        content = {"email": {"subject": "For all", "text": "Common", "html": "<p>Common"}}
        with suppress(Refused):
            await visit.send_many({"to": visit.bo, "text": "Hello"}, content=content, category="general")
        await visit.send_many({"to": visit.ada, **NOTE}, content=content)
        assert await visit.arrived() == {"ada": ["Hello"]}
        assert "Common" not in shown((await visit.emails())["ada"][0])

    await table.holds(check, {"tidings.client": "its types have no email without a subject"})


async def test_variables_are_merged(table):
    """Variables are merged by name, and an item's own content replaces the template."""

    async def check(visit):
        items = {"to": visit.ada, "variables": {"name": "Ada"}}, {"to": visit.bo}, {"to": visit.cy, **NOTE}
        await visit.send_many(*items, template="greeting", variables={"greeting": "Hi", "name": "all"})
        assert await visit.arrived() == {"ada": ["Hi Ada"], "bo": ["Hi all"], "cy": ["Hello"]}

    await table.holds(check)


@pytest.mark.parametrize(
    "bad", [{"to": None}, {"email": {"replyTo": "a@example.com"}}, {"variables": {"name": "\0"}}], ids=repr
)
async def test_one_bad_item(table, bad):
    """A bad item fails the others only with `all_or_nothing`."""

    async def check(visit):
        with suppress(Refused):
            await visit.send_many({"to": visit.ada} | bad, {"to": visit.bo}, template="greeting")
        assert await visit.arrived() == (
            {} if visit.entry_point_name == "all_or_nothing" else {"bo": ["Hello you"]}
        )

    await table.holds(check, ONLY_VALID_TYPES if "email" in bad else None)


@pytest.mark.parametrize(
    "mistake",
    [{"email": {"replyTo": "a@example.com"}}, {"to": {"externalId": "7"}}, {"priority": "high"}],
    ids=repr,
)
async def test_a_misspelt_field(table, mistake):
    """A misspelt field or value is refused, and not ignored."""

    async def check(visit):
        assert await visit.is_refused(**{"to": visit.ada, "template": "greeting"} | mistake)

    await table.holds(check, ONLY_VALID_TYPES)


async def test_no_content(table):
    """A notification without a template and without content is refused."""

    async def check(visit):
        assert await visit.is_refused(to=visit.ada, topic=visit.topic)

    await table.holds(check)


# Categories and times


async def test_content_without_a_category(table):
    """It is refused. Entry points that replace a mail server send it in a required category."""

    async def check(visit):
        if visit.entry_point_name in EMAIL_ENTRY_POINTS:
            await visit.send(to=visit.ada, **TEXT)
            (email,) = (await visit.emails())["ada"]
            assert not UNSUBSCRIBE.search(shown(email))
        else:
            assert "`security` (password" in await visit.refusal(to=visit.ada, **TEXT)

    await table.holds(check)


async def test_a_template_with_its_own_category(table):
    """The category changes nothing."""

    async def check(visit):
        await visit.send(to=visit.ada, template="greeting", category="transactional")
        assert await visit.arrived() == {"ada": ["Hello you"]}

    await table.holds(check)


async def test_a_misspelt_category(table):
    """It is refused with its name, because it would skip the opt-outs of the real one."""

    async def check(visit):
        assert "no category marketting" in await visit.refusal(to=visit.ada, category="marketting", **TEXT)

    await table.holds(check, dict.fromkeys(DOUBLES, "a double does not know your categories"))


async def test_a_local_time_without_a_zone(table):
    """It is refused, and does not count as UTC."""

    async def check(visit):
        tomorrow = f"{datetime.now(UTC) + timedelta(days=1):%Y-%m-%d}T09:00:00"
        assert "no time zone" in await visit.refusal(to=visit.ada, send_at_local=tomorrow, **NOTE)

    await table.holds(check, KNOWS_NO_USERS | {"SMTP": "it cannot schedule"})


# Repeats


async def test_a_dedupe_key_applies_to_each_user(table):
    """A second user with the same key gets the email, and the first one does not get it again."""

    async def check(visit):
        for to in (visit.ada, visit.bo, visit.ada):
            await visit.send(to=to, dedupe_key=visit.key, **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"], "bo": ["Hello"]}

    await table.holds(check, {"SMTP": "it has no header for it"})


async def test_a_repeat(table):
    """A call that is repeated with its key is sent once, and one without a key twice."""

    async def check(visit):
        for _ in range(2):
            await visit.send(to=[visit.ada, visit.bo], request_id=visit.key, **NOTE)
            await visit.send(to=visit.cy, **NOTE)
        assert await visit.arrived() == {"ada": ["Hello"], "bo": ["Hello"], "cy": ["Hello", "Hello"]}

    await table.holds(check)


async def test_a_repeat_through_another_entry_point(table):
    """A key also holds if the repeat comes over HTTP."""

    async def check(visit):
        await visit.store(visit.ada)
        own_id, variables = visit.own_id(visit.ada), {"name": "Ada"}
        await visit.send(
            to={"external_id": own_id}, template="greeting", variables=variables, request_id=visit.key
        )
        repeat = {"to": {"external_id": str(own_id)}, "template_id": "greeting", "variables": variables}
        await visit.system.call("POST", "/v1/notifications", repeat | {"request_id": visit.key})
        assert await visit.arrived() == {"ada": ["Hello Ada"]}

    await table.holds(check)


async def test_a_reminder_moves(table):
    """Only the last request with a `replace_key` arrives, and only once."""

    async def check(visit):
        reminder = {"to": [visit.ada, visit.bo], "replace_key": visit.key, "subject": "Your table"}
        reminder["category"] = "transactional"
        tomorrow = (datetime.now(UTC) + timedelta(days=1)).isoformat()
        await visit.send(**reminder, text="Tomorrow", send_at=tomorrow)
        for _ in range(2):
            await visit.send(**reminder, text="Now")
        assert await visit.arrived() == {"ada": ["Now"], "bo": ["Now"]}

    unless = {"SMTP": "it cannot schedule", "dry run": "it sends only what would be sent now"}
    await table.holds(check, unless)


# Values


@pytest.mark.parametrize(
    ("number", "text"),
    [
        (Decimal(5), "5 is small, items, twice 10"),
        (Decimal(1), "1 is small, item, twice 2"),
        (Decimal("0.00"), "0.00 is nothing, items, twice 0"),
        (Decimal("19.90"), "19.90 is small, items, twice 39"),
        (Decimal(2**63 + 1), f"{2**63 + 1} is large, items, twice {2**64 + 2}"),
    ],
    ids=lambda one: str(one) if isinstance(one, Decimal) else "",
)
async def test_numbers(table, number, text):
    """A `Decimal` or `BigInt` compares and counts as a number, and keeps its digits."""

    async def check(visit):
        await visit.send(to=visit.ada, template="count", variables={"n": number})
        assert await visit.arrived() == {"ada": [text]}

    await table.holds(check)


async def test_every_kind_of_value(table):
    """Each kind of JSON value reaches the template, and a code stays a text."""

    async def check(visit):
        values = {"on": False, "tags": ["a", "b"], "order": {"total": 1.5}, "code": "007", "note": None}
        await visit.send(to=visit.ada, template="values", variables=values)
        assert await visit.arrived() == {"ada": ["off 2 2.5 007 True"]}

    await table.holds(check)


async def test_half_an_emoji(table):
    """A text that was cut inside an emoji arrives with a replacement character."""

    async def check(visit):
        await visit.send(to=visit.ada, **NOTE | {"text": "Cut \ud83d"})
        assert await visit.arrived() == {"ada": ["Cut \ufffd"]}

    await table.holds(check)


# Secrets


@pytest.mark.parametrize(
    ("options", "is_hidden"),
    [
        ({"category": "transactional", "confidential": True}, True),
        ({"category": "security"}, True),
        ({"category": "security", "confidential": False}, False),
    ],
    ids=repr,
)
async def test_confidential(table, options, is_hidden):
    """Only the recipient can read a confidential email, which is the default in `security`."""

    async def check(visit):
        secret = f"reset-{visit.key}"
        await visit.send(to=visit.ada, subject="Your link", text=secret, **options)
        assert await visit.arrived() == {"ada": [secret]}
        (row,) = await visit.notifications()
        paths = [f"/v1/notifications/{row['id']}{more}" for more in ("", "/content", "/explain")]
        pages = [(await visit.system.ask("GET", path))[1] for path in paths]
        assert (secret not in "".join(pages)) is is_hidden

    await table.holds(check)
