"""Importing people in the console."""

import csv
from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.contracts.users import NewUser
from users.test_import_workbooks import as_xlsx


async def choose(page, name: str, content: bytes) -> None:
    file = {"name": name, "mimeType": "application/octet-stream", "buffer": content}
    await page.get_by_label("File", exact=True).set_input_files(file)


async def test_correcting_columns_and_rejected_lines(page, check, stack):
    """A file is corrected before it is stored. Its rejected lines can be corrected and imported too."""
    tag = uuid4().hex[:8]
    lines = ["Name;Adres;Promo opt in", f"Zoë;zoe@{tag}.example;no", f"Bea;bea@{tag}.example;yes"]
    await page.goto("/people")
    await page.get_by_role("link", name="Import users").click()
    await choose(page, f"{tag}.csv", "\r\n".join([*lines, f"=<b>Tim;tim.{tag}.example;yes"]).encode("cp1252"))
    await page.get_by_text("or choose its encoding").wait_for()
    await page.get_by_label("Encoding").select_option("windows-1252")
    await page.get_by_text("'Promo opt in' may contain opt-outs").wait_for()
    await expect(page.get_by_label("Read Adres as")).to_have_value("email")
    await page.get_by_label("Read Promo opt in as").select_option("subscribed")
    await page.get_by_role("button", name="Import 2 users").wait_for()
    await check()
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        at_domain = {"field": "domain", "is": f"{tag}.example"}
        assert (await tidings.audiences.preview(at_domain)).count == 0
        await page.get_by_role("button", name="Import 2 users").click()
        await page.get_by_role("heading", name="Import finished").wait_for()
        await check()
        async with page.expect_download() as download:
            await page.get_by_role("link", name="Download rejected lines").click()
        rejected = (await (await download.value).path()).read_text("utf-8-sig")
        header, row = csv.reader(rejected.splitlines(), delimiter=";")
        assert header == ["Name", "Adres", "Promo opt in", "Rejected line", "Rejected because"]
        assert row[:4] == ["'=<b>Tim", f"tim.{tag}.example", "yes", "4"]

        await page.get_by_role("link", name="Import another file into this list").click()
        await page.wait_for_url("**/import-people?audience=*")
        await choose(page, "rest.csv", rejected.replace(f"tim.{tag}", f"tim@{tag}").encode())
        await page.get_by_label("Read Promo opt in as").select_option("ignore")
        await page.get_by_role("button", name="Import 1 user").click()
        await page.get_by_role("link", name="Send a broadcast to these users").click()
        await page.wait_for_url(f"**/broadcasts/new?audience={tag}-*")
        people = [one async for one in tidings.audiences.members(page.url.rpartition("=")[2])]
    assert sorted((one.name, one.attributes) for one in people) == [("=<b>Tim", {}), ("Bea", {}), ("Zoë", {})]


async def test_local_phone_numbers(page):
    """Local numbers are counted as left out, until their country is chosen."""
    await page.goto("/import-people")
    await choose(page, "local.csv", f"Email;Phone\n{uuid4().hex}@example.com;0171 2345678".encode())
    await page.get_by_text("choose its country under “Phone country”").wait_for()
    await expect(page.get_by_role("definition")).to_have_text(["1", "0", "0", "1"])
    await page.get_by_label("Phone country").select_option("Germany")
    await page.get_by_text("Phone numbers left out").wait_for(state="detached")
    await expect(page.get_by_role("definition")).to_have_text(["1", "0", "0"])


@pytest.mark.long
async def test_large_file(page):
    """Only the beginning of a large file is checked at first, but all of it is imported."""
    content = "Email\n" + "none\n" * 2_000 + f"{uuid4().hex}@example.com\n"
    await page.goto("/import-people")
    await choose(page, "large.csv", content.encode())
    await page.get_by_role("heading", name="Expected result of the first 2,000 lines").wait_for()
    await page.get_by_role("button", name="Check all lines").click()
    await page.get_by_role("button", name="Import 1 user").wait_for()
    await page.get_by_role("button", name="Check again").click()
    await page.get_by_role("button", name="Import the whole file").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    await expect(page.get_by_role("definition")).to_have_text(["1", "0", "2,000"])


@pytest.mark.long
async def test_choosing_a_sheet_without_scripts(plain_page):
    """The page asks which sheet to read. Without scripts, the file is chosen again for each step."""
    page, address = plain_page, f"{uuid4().hex}@example.com"
    content = as_xlsx(Notes=[["Nothing"]], Users=[["Email"], [address]])
    await page.goto("/import-people")
    await choose(page, "book.xlsx", content)
    await page.get_by_role("button", name="Check file").click()
    await page.get_by_label("Sheet").select_option("Users")
    await choose(page, "book.xlsx", content)
    await page.get_by_role("button", name="Check again").click()
    await page.get_by_text(address).wait_for()
    await page.get_by_label("Add the users to").select_option("No list")
    await choose(page, "book.xlsx", content)
    await page.get_by_role("button", name="Import 1 user").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    await expect(page.get_by_role("link", name="Send a broadcast to these users")).to_have_count(0)


async def test_adjustments_are_shown_before_the_import(page):
    """Two contacts with one id are counted, and the warning names its line."""
    tag = uuid4().hex
    await page.goto("/import-people")
    await choose(page, "two.csv", f"Customer ID,Email\n{tag},a@{tag}.example\n{tag},b@{tag}.example".encode())
    await page.get_by_text("Lines with a second address for one id").wait_for()
    await expect(page.get_by_role("row", name="Line 2 has the same external_id")).to_contain_text("3")


async def test_unconfirmed_account_takes_over_no_guest(page, stack):
    """The column `confirmed` is read as on the command line. Without that choice, the page warns."""
    address = f"{uuid4().hex}@example.com"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.add(NewUser(email=address))
    await page.goto("/import-people")
    await choose(page, "accounts.csv", f"external_id,email,confirmed\n{uuid4().hex},{address},no".encode())
    await expect(page.get_by_label("Read confirmed as")).to_have_value("confirmed")
    await expect(page.get_by_role("definition")).to_have_text(["1", "0", "0"])
    await page.get_by_label("Read confirmed as").select_option("")
    await page.get_by_text("read it as “Address is confirmed”").wait_for()
    await expect(page.get_by_role("definition")).to_have_text(
        ["0", "1", "0", "1"]
    )  # the last counts takeovers
