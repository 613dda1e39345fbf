"""Filters compare meanings, and a preview warns about what they cannot read."""

import httpx
import pytest

PEOPLE = {
    "ada": {
        "locale": "iw-IL",
        "time_zone": "Asia/Calcutta",
        "attributes": {"seen": "2026-11-20T23:30:00-08:00", "pets": [], "app": "1.10", "paid": "TRUE"},
    },
    "bob": {
        "locale": "nb",
        "time_zone": "Asia/Kolkata",
        "attributes": {
            "seen": "2026-11-20 12:00:00.5 UTC",
            "pets": ["cat", 2.0],
            "app": "1.1",
            "paid": False,
        },
    },
    "eve": {
        "locale": "no",
        "time_zone": "Europe/Oslo",
        "attributes": {"seen": 1795176000, "pets": "", "sum": 100.0, "paid": "sometimes"},
    },
    "tim": {
        "time_zone": "US/Pacific",
        "attributes": {"seen": "11/20/2026", "pets": "cat, dog", "sum": "1,5"},
    },
}


@pytest.fixture(scope="module", autouse=True)
async def people(users: httpx.AsyncClient) -> None:
    for name, fields in PEOPLE.items():
        assert (await users.put(f"/users/external/{name}", json=fields)).is_success


async def preview(users, condition):
    answer = await users.post("/audiences/preview", json={"filter": condition})
    assert answer.status_code == 200, answer.text
    return answer.json()


@pytest.mark.parametrize(
    ("condition", "matching", "unreadable"),
    [
        ({"field": "locale", "is": "he"}, "ada", None),
        ({"field": "locale", "is": "no"}, "bob eve", None),
        ({"field": "time_zone", "is": "Asia/Calcutta"}, "ada bob", None),
        ({"field": "time_zone", "in": ["America/Los_Angeles", "Europe/Berlin"]}, "tim", None),
        ({"field": "attributes.seen", "more": "2026-11-20"}, "ada", "11/20/2026"),
        ({"field": "attributes.seen", "is": "2026-11-20"}, "bob eve", "11/20/2026"),
        ({"field": "attributes.seen", "less": "2026-11-20T13:00:00.1+01:00"}, "eve", "11/20/2026"),
        ({"field": "attributes.pets", "exists": True}, "bob tim", None),
        ({"field": "attributes.pets", "exists": False}, "ada eve", None),
        ({"field": "attributes.pets", "is": "cat"}, "bob", "cat, dog"),
        ({"field": "attributes.pets", "in": list(range(1_000))}, "bob", None),
        ({"field": "attributes.app", "is": "1.1"}, "bob", "1.10"),
        ({"field": "attributes.sum", "is": 100}, "eve", "1,5"),
        ({"field": "attributes.sum", "more": 1}, "eve", "1,5"),
        ({"field": "attributes.paid", "is": True}, "ada", "sometimes"),
    ],
    ids=lambda value: str(value)[:70],
)
async def test_filters_compare_meanings(users, condition, matching, unreadable):
    """Different spellings of one value match the same filter."""
    found = await preview(users, condition)
    assert sorted(user["external_id"] for user in found["sample"]) == matching.split()
    assert [one["code"] for one in found["warnings"]] == ["unreadable_values"] * bool(unreadable)
    for warning in found["warnings"]:
        assert warning["message"].startswith("1 user has")
        assert f'such as "{unreadable}"' in warning["message"]


@pytest.mark.parametrize(
    ("name", "value", "advice"),
    [
        ("paid", "yes", "Write true"),
        ("seen", "20.11.2026", "year-month-day"),
        ("app", "no", None),
        ("paid", "Sometimes", 'such as "sometimes", because upper and lower case differ'),
        ("paid", "sometimes", None),
    ],
)
async def test_preview_warns_about_values_in_another_spelling(users, name, value, advice):
    """The warning says what to write, but only if users have values of that kind."""
    found = await preview(users, {"field": f"attributes.{name}", "is": value})
    warnings = [(one["code"], str(advice) in one["message"]) for one in found["warnings"]]
    assert warnings == [("compared_as_text", True)] * bool(advice)


async def test_preview_warns_about_unknown_attribute_in_named_audience(users):
    """The warnings of a preview also cover the audiences that its filter names."""
    typo = {"not": {"field": "attributes.Paid", "is": True}}
    await users.put("/audiences/unpaid", json={"name": "Unpaid", "filter": typo})
    (warning,) = (await preview(users, {"all": [{"field": "audience", "is": "unpaid"}]}))["warnings"]
    assert warning == {
        "code": "unknown_attribute",
        "field": "$.filter.all[0]",
        "message": 'No user has a value for the attribute "Paid" (used by the audience unpaid). '
        'Did you mean "paid"?',
    }


async def test_too_deep_chain_of_audiences_is_rejected_when_stored(users):
    """The deepest chain can be counted, and it cannot grow at either end."""

    async def put(number, condition):
        for _ in range(7):
            condition = {"all": [condition]}
        return await users.put(f"/audiences/link-{number}", json={"name": "Link", "filter": condition})

    for number in range(20):
        condition = (
            {"field": "audience", "is": f"link-{number - 1}"} if number else {"field": "locale", "is": "no"}
        )
        assert (await put(number, condition)).status_code == 201
    assert (await users.get("/audiences/link-19/count")).json()["count"] == 2
    for number, named in ((20, "link-19"), (0, "unpaid")):
        await users.put("/audiences/unpaid", json={"name": "Unpaid", "filter": {"field": "has", "is": "sms"}})
        answer = await put(number, {"field": "audience", "is": named})
        assert answer.status_code == 422
        assert "more than 160 levels" in answer.text


async def test_locales_with_and_without_a_script(users, add_user):
    """Phones name the script, and browsers leave it out. A filter finds both, but no other script."""
    for locale in ("zh", "zh-CN", "zh-Hans-CN", "zh-TW", "zh-Hant-TW", "zh-Hans-TW", "zh-HK", "zh-Hant"):
        await add_user(locale=locale)
    for locale, expected in {
        "zh-TW": "zh-Hans-TW zh-Hant-TW zh-TW",
        "zh-Hant-TW": "zh-Hant-TW zh-TW",
        "zh-Hans-TW": "zh-Hans-TW",
        "zh-Hans-CN": "zh-CN zh-Hans-CN",
        "zh-Hant": "zh-HK zh-Hant zh-Hant-TW zh-TW",
        "zh-Hans": "zh zh-CN zh-Hans-CN zh-Hans-TW",
    }.items():
        found = await users.post("/audiences/preview", json={"filter": {"field": "locale", "is": locale}})
        assert sorted(one["locale"] for one in found.json()["sample"]) == expected.split(), locale
