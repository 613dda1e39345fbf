"""The console asks which values of a column mean no, before it imports people into a list."""

from uuid import uuid4

from playwright.async_api import expect

from console.test_imports import answer, choose, opt_outs_at

NONE = "None of these means no"


def table_of(header: str, *rows: str) -> tuple[bytes, list[str]]:
    """A table with a new address before each row, and those addresses."""
    addresses = [f"{uuid4().hex}@example.com" for _ in rows]
    return "\n".join(
        [f"Email,{header}", *map("{},{}".format, addresses, rows, strict=True)]
    ).encode(), addresses


async def test_columns_that_can_sort_people(page, check, stack):
    """Import waits until the writer has said of each such column which values mean no, or that none does."""
    content, addresses = table_of(
        "Membership,Cancel date,Region,Status",
        "Gold,,North,active",
        "<b>Left</b>,,North,active",
        "Gold,4.3.2026,South,active",
        "Gold,,South,gekündigt",
        "Gold,,North,Probe",
    )
    await page.set_viewport_size({"width": 360, "height": 740})
    await page.goto("/import-people")
    await choose(page, "members.csv", content)
    await page.get_by_role("heading", name="4 questions before you import").wait_for()
    await expect(page.get_by_role("group", name="“Membership”")).to_contain_text("“Gold” 4 lines")
    await check()
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    await answer(page, "“Membership”", "<b>Left</b>")
    await answer(page, "“Cancel date”", "A date")
    await answer(page, "“Status”", "gekündigt")
    await page.get_by_role("button", name="Use these answers").click()
    await page.get_by_role("heading", name="1 question before you import").wait_for()
    await expect(page.get_by_role("button", name="Import")).to_be_disabled()
    await answer(page, "“Region”", NONE)
    await page.get_by_role("button", name="Use this answer").click()
    region = page.locator("#columns").get_by_role("row", name="Region")
    await expect(region.get_by_role("listitem")).to_have_text(["“North”: 3 lines", "“South”: 2 lines"])
    await check()
    await page.get_by_role("button", name="Import 5 users").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    assert [await opt_outs_at(stack, one) for one in addresses] == [[], [None], [None], [None], []]


async def test_stray_notes_beside_yes_and_no(page, stack):
    """The page asks what the column means, and then what its other values mean."""
    content, addresses = table_of("Weekly digest", "yes", "no", "No thanks", "ask Sue")
    await page.goto("/import-people")
    await choose(page, "readers.csv", content)
    await answer(page, "“Weekly digest”", "wants marketing messages")
    await page.get_by_role("button", name="Use this answer").click()
    await answer(page, "“Weekly digest”", "No thanks")
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_role("button", name="Import 4 users").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    assert [await opt_outs_at(stack, one) for one in addresses] == [[], ["marketing"], ["marketing"], []]


async def test_changing_an_answer(page):
    """The question comes back. Enter in a field keeps the answer, and another file does not get it."""
    await page.goto("/import-people")
    await choose(page, "first.csv", table_of("Plan", "Gold", "Ended")[0])
    await answer(page, "“Plan”", NONE)
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_role("button", name="Change the answer for Plan").click()
    await answer(page, "“Plan”", "Ended")
    await page.get_by_role("button", name="Use this answer").click()
    await expect(page.locator("#answered")).to_contain_text("Plan: “Ended”")
    await page.get_by_label("Name of the list").fill("Members")
    await page.locator("#answered").evaluate("one => one.className = 'earlier'")
    await page.get_by_label("Name of the list").press("Enter")
    await expect(page.locator("#answered:not(.earlier)")).to_contain_text("Plan: “Ended”")
    await choose(page, "second.csv", table_of("Plan", "Gold", "Ended")[0])
    await page.get_by_role("heading", name="1 question before you import").wait_for()


async def test_column_that_becomes_the_name(page):
    """Its answer is dropped, and the remark in it is a new question."""
    await page.goto("/import-people")
    await choose(page, "shop.csv", table_of("Klient", "Ada", "Bo (nie)")[0])
    await answer(page, "“Klient”", "Bo (nie)")
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_role("button", name="Import 2 users").wait_for()
    await page.get_by_label("Read Klient as").select_option("name")
    await expect(page.get_by_role("group", name="Remarks in names")).to_contain_text("“(nie)” 1 line")
    await expect(page.locator("#answered")).to_have_count(0)


async def test_no_list_needs_no_answers(plain_page):
    """The questions are for lists. A list that is chosen only at the last step brings them back."""
    page = plain_page
    content, _ = table_of("Plan", "Gold", "Ended")

    async def go_on(target: str, button: str) -> None:
        await page.get_by_label("Add the users to").select_option(target)
        await choose(page, "accounts.csv", content)
        await page.get_by_role("button", name=button).click()

    await page.goto("/import-people")
    await choose(page, "accounts.csv", content)
    await page.get_by_role("button", name="Check file").click()
    await go_on("No list", "Check again")
    await go_on("A new list", "Import 2 users")
    await expect(page.get_by_role("heading", name="1 question before you import")).to_be_visible()
