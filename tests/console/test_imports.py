"""Importing people in the console."""

import csv
import json
import re
from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.console.imports.advice import with_controls
from tidings.contracts.audiences import NewAudience
from tidings.contracts.users import NewUser
from tidings.kit.errors import Remedy, suggest
from users.test_import_workbooks import as_xlsx

LISTMONK = "uuid,email,name,attributes,status"


async def choose(page, name: str, content: bytes) -> None:
    file = {"name": name, "mimeType": "application/octet-stream", "buffer": content}
    await page.get_by_label("File", exact=True).set_input_files(file)


async def opt_outs_at(stack, address: str) -> list[str | None]:
    """The categories of a user's opt-outs. None means all optional ones."""
    response = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})
    return [one.get("category") for one in response.json()["users"][0]["opt_outs"]]


async def test_correcting_columns_and_rejected_lines(page, check, stack):
    """A file is corrected before it is stored. Its rejected lines can be corrected and imported too."""
    tag = uuid4().hex[:8]
    lines = ["Name;Adres;Promo opt in", f"Zoë;zoe@{tag}.example;no", f"Bea;bea@{tag}.example;yes"]
    await page.goto("/people")
    await page.get_by_role("link", name="Import users").click()
    await choose(page, f"{tag}.csv", "\r\n".join([*lines, f"=<b>Tim;tim.{tag}.example;yes"]).encode("cp1252"))
    await page.get_by_text("or choose its encoding").wait_for()
    await page.get_by_label("Encoding").select_option("windows-1252")
    await page.get_by_text("What does the column “Promo opt in” mean?").wait_for()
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
        await page.get_by_label("Users or subscribers").check()
        await choose(page, "rest.csv", rejected.replace(f"tim.{tag}", f"tim@{tag}").encode())
        await page.get_by_label("Read Promo opt in as").select_option("ignore")
        await page.get_by_role("button", name="Import 1 user").click()
        await page.get_by_role("link", name="Send a broadcast to these users").click()
        await page.wait_for_url(f"**/broadcasts/new?audience={tag}-*")
        people = [one async for one in tidings.audiences.members(page.url.rpartition("=")[2])]
    assert sorted((one.name, one.attributes) for one in people) == [("=<b>Tim", {}), ("Bea", {}), ("Zoë", {})]


@pytest.mark.parametrize("is_wanted", [False, True])
async def test_unknown_columns_only_on_request(page, check, stack, is_wanted):
    """Unknown columns, which may contain secrets, only become attributes if the person chooses that."""
    address = f"{uuid4().hex}@example.com"
    await page.goto("/import-people")
    await choose(page, "accounts.csv", f"id,email,token\nseven,{address},secret".encode())
    await page.get_by_text("The column 'id' is left out").wait_for()
    await check()
    if is_wanted:
        await page.get_by_label("Unknown columns").select_option("Store as attributes")
        await page.get_by_text("Attribute token").wait_for()
    await page.get_by_role("button", name="Import 1 user").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    response = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})
    (user,) = response.json()["users"]
    assert user["attributes"] == ({"id": "seven", "token": "secret"} if is_wanted else {})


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
    content = "Email\n" + "ada@@example.com\n" * 2_000 + f"{uuid4().hex}@example.com\n"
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


async def answer(page, question: str, words: str) -> None:
    await page.get_by_role("group", name=question).get_by_label(words).check()


async def test_import_waits_for_all_answers(page, check, stack):
    """Each doubtful column is a question. The answers can come one by one, and decide who is opted out."""
    ada, bo, cy, di = addresses = [f"{uuid4().hex}@example.com" for _ in range(4)]
    lines = [f"{ada},x,,active", f"{bo},,,active", f"{cy},x,yes,active", f"{di},x,,cancelled"]
    await page.goto("/import-people")
    await choose(page, "readers.csv", "\n".join(["Email,Newsletter,DNC,Status", *lines]).encode())
    await page.get_by_role("heading", name="3 questions before you import").wait_for()
    await expect(page.get_by_role("button", name="Import")).to_be_disabled()
    await expect(page.get_by_role("group", name="“Status”")).to_contain_text("“cancelled” 1 line")
    assert not re.search("[=_]", await page.locator("#questions").inner_text())
    await check()
    await answer(page, "“Newsletter”", "An empty cell means no")
    await answer(page, "“DNC”", "wants no messages")
    await page.get_by_role("button", name="Use these answers").click()
    await expect(page.get_by_role("heading", name="1 question before you import")).to_be_focused()
    await expect(page.get_by_role("button", name="Import")).to_be_disabled()
    await answer(page, "“Status”", "cancelled")
    await page.get_by_role("button", name="Use this answer").click()
    await expect(page.get_by_role("heading", name="Expected result")).to_be_focused()
    await expect(page.get_by_label("Read Newsletter as")).to_have_value("subscribed:empty_means_no")
    await check()
    assert (await stack.http.get(f"{stack.gateway}/v1/users", params={"email": ada})).json()["users"] == []
    await page.get_by_role("button", name="Import 4 users").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    assert [await opt_outs_at(stack, one) for one in addresses] == [[], ["marketing"], [None], [None]]


async def test_answers_without_scripts(plain_page):
    """The file is chosen again for the answer. Another file does not get the answer."""
    page = plain_page
    first, second = (f"Email,DNC\n{uuid4().hex}@example.com,yes".encode() for _ in range(2))
    await page.goto("/import-people")
    await choose(page, "first.csv", first)
    await page.get_by_role("button", name="Check file").click()
    for _ in range(2):
        await answer(page, "“DNC”", "wants no messages")
        await choose(page, "second.csv", second)
        await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_text("1 person no longer gets optional emails").wait_for()


async def test_rejected_people_are_shown_before_the_import(page):
    """Of two contacts with one id, the later one is rejected."""
    tag = uuid4().hex
    await page.goto("/import-people")
    await choose(page, "two.csv", f"External ID,Email\n{tag},a@{tag}.example\n{tag},b@{tag}.example".encode())
    await expect(page.get_by_role("row", name="Line 2 has the same id")).to_contain_text("3")
    await expect(page.get_by_role("button", name="Import 1 user")).to_be_enabled()


async def test_confirmed_column(page):
    """The column `confirmed` is read as on the command line, and a similar name is a question."""
    row = f"{uuid4().hex},{uuid4().hex}@example.com,yes"
    await page.goto("/import-people")
    await choose(page, "accounts.csv", f"external_id,email,confirmed\n{row}".encode())
    await expect(page.locator("#columns td:last-child").last).to_have_text("Address is confirmed")
    await choose(page, "accounts.csv", f"external_id,email,email_verified\n{row}".encode())
    await answer(page, "“email_verified”", "has confirmed their address")
    await page.get_by_role("button", name="Use this answer").click()
    await expect(page.locator("#columns td:last-child").last).to_have_text("Address is confirmed")


async def test_unsubscribes_of_one_category(page, check, stack):
    """An answer says who is in the file, and the page says who gets what before it stores."""
    address = f"{uuid4().hex}@example.com"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.add(NewUser(email=address))
    await page.set_viewport_size({"width": 360, "height": 740})
    await page.goto("/import-people")
    await choose(page, "left.csv", f"email,created\n{address},1742551200".encode())
    await answer(page, "Who are the people in this file?", "People who unsubscribed")
    await check()
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_text("no longer gets optional emails. They still get password resets").wait_for()
    await expect(page.get_by_label("People who unsubscribed")).to_be_checked()
    await page.get_by_label("Category").select_option("marketing")
    await page.get_by_text("no longer gets News and offers by email").wait_for()
    await expect(page.get_by_label("Add the users to")).to_have_count(0)
    await check()
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    assert await opt_outs_at(stack, address) == []
    await page.get_by_role("button", name="Import 1 line").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    await expect(page.get_by_role("link", name="Send a broadcast to these users")).to_have_count(0)
    await check()
    assert await opt_outs_at(stack, address) == ["marketing"]


async def test_import_from_the_suppression_list(page, check):
    """The link chooses no meaning for the person. A provider's JSON needs no conversion."""
    address = f"{uuid4().hex}@example.com"
    dump = {"Suppressions": [{"EmailAddress": address, "SuppressionReason": "HardBounce"}]}
    await page.goto("/suppressions")
    await page.get_by_role("link", name="Import", exact=True).click()
    await page.wait_for_url("**/import-people?*")
    await expect(page.get_by_role("radio", checked=True)).to_have_count(0)
    await check()
    await choose(page, "dump.json", json.dumps(dump).encode())
    await page.get_by_label("Users or subscribers").check()
    await page.get_by_role("alert").get_by_role("link", name="Addresses that bounced").wait_for()
    await page.get_by_label("Addresses that bounced").check()
    await page.get_by_text("1 person whose address bounced gets no emails").wait_for()
    await page.get_by_role("button", name="Import 1 line").click()
    await page.get_by_role("link", name="Open the suppression list").click()
    await expect(page.get_by_role("row", name=address)).to_contain_text("The bounce was imported")


async def test_empty_cells(page, check, stack):
    """The page counts the values that empty cells keep, and clears them on request."""
    address = f"{uuid4().hex}@example.com"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(email=address, attributes={"plan": "gold"}))
        await page.goto("/import-people")
        await choose(page, "plans.csv", f"Email,Plan\n{address},".encode())
        await page.get_by_label("Read Plan as").select_option("Attribute")
        await page.get_by_role("link", name="Clear stored values").click()
        await expect(page.get_by_label("Empty cells")).to_be_focused()
        await page.get_by_label("Empty cells").select_option("Clear stored values")
        await page.get_by_text("Stored values cleared by an empty cell").wait_for()
        await check()
        await page.get_by_role("button", name="Import 1 user").click()
        await page.get_by_role("heading", name="Import finished").wait_for()
        assert (await tidings.users.read(user.id)).attributes == {}


@pytest.mark.parametrize(
    ("table", "name"),
    [
        ("email,ID\nID@example.com,no", "ID"),
        (f'{LISTMONK}\n5f1c,ID@example.com,Ada,"{{""ID"": false}}",enabled', "attributes.ID"),
    ],
    ids=["column", "key"],
)
async def test_consent_to_one_category(page, check, stack, table, name):
    """A column or a key that is named like a category can be read as consent to it."""
    category = f"trips{uuid4().hex[:8]}"
    address = f"{category}@example.com"
    url = f"{stack.gateway}/v1/categories/{category}"
    (await stack.http.put(url, json={"name": category})).raise_for_status()
    await page.goto("/import-people")
    await choose(page, "trips.csv", table.replace("ID", category).encode())
    await answer(page, category, f"wants the category “{category}”")
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_text(f"no longer gets {category} by email").wait_for()
    await expect(page.get_by_label(f"Read {name.replace('ID', category)} as")).to_have_value(
        f"category.{category}"
    )
    await check()
    await page.get_by_role("button", name="Import 1 user").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    assert await opt_outs_at(stack, address) == [category]


async def test_question_about_yes_and_no(page):
    """A column of answers is not left out without a question."""
    await page.goto("/import-people")
    await choose(page, "fair.csv", f"Email,Keep me informed\n{uuid4().hex}@example.com,No".encode())
    await answer(page, "Keep me informed", "wants marketing messages")
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_text("1 person no longer gets").wait_for()


async def test_changed_meaning_needs_a_new_preview(plain_page):
    """Without scripts, a meaning that is changed after the preview is not imported unseen."""
    page = plain_page
    content = f"email\n{uuid4().hex}@example.com".encode()
    await page.goto("/import-people")
    await choose(page, "list.csv", content)
    await page.get_by_role("button", name="Check file").click()
    await page.get_by_text("imports 1 person without").wait_for()
    await page.get_by_label("People who reported spam").check()
    await choose(page, "list.csv", content)
    await page.get_by_role("button", name="Import 1 user").click()
    await page.get_by_text("who reported spam gets no emails").wait_for()
    await expect(page.get_by_role("button", name="Import 1 line")).to_be_visible()


async def test_meaning_without_the_earlier_choices(page):
    """A category that was chosen for another meaning does not turn the import into one more preview."""
    await page.goto("/import-people")
    await choose(page, "list.csv", f"email\n{uuid4().hex}@example.com".encode())
    await page.get_by_label("Empty cells").select_option("Clear stored values")
    await page.get_by_label("Category").select_option("marketing")
    await page.get_by_label("Addresses that bounced").check()
    await page.get_by_role("button", name="Import 1 line").click()
    await expect(page.get_by_role("heading", name="Import finished")).to_be_visible()


async def test_advice_leads_to_folded_columns(page):
    """A link in a problem opens the columns, and the file stays chosen."""
    await page.goto("/import-people?means=unsubscribes")
    await choose(page, "left.csv", f"email,status\n{uuid4().hex}@example.com,subscribed".encode())
    await page.get_by_role("link", name="Do not import").click()
    await page.get_by_label("Read status as").select_option("Do not import")
    await expect(page.get_by_role("button", name="Import 1 line")).to_be_enabled()


async def test_all_broken_lines_are_named(page):
    """The file is rejected as a whole, so there is nothing to import."""
    await page.goto("/import-people")
    await choose(page, "broken.csv", b"email,name\na@example.com,Lovelace,Ada\nb@example.com,Berg,Bo")
    await expect(page.get_by_role("alert").locator("p")).to_contain_text(["Line 2", "Line 3"])
    await expect(page.get_by_role("button", name="Import")).to_have_count(0)


def test_advice_without_a_control_keeps_its_words():
    """The page cannot read a column as an opt-out from marketing by SMS, so it advises renaming it."""
    remedy = Remedy(parameter="column", value="Promo=sms marketing opt out", text="rename it")
    assert "".join(with_controls("To fix this, rename it", remedy)) == "To fix this, rename it"


def test_advice_for_unconfirmed_addresses():
    """The page has no control for `confirmed=false`, so it describes a column with the same effect."""
    remedy = suggest("confirmed", "false")
    assert "“no” in every line" in with_controls(remedy.text, remedy)[0]


async def test_name_of_the_file_raises_a_question(page):
    """Only the name shows that Mailchimp's contacts have not subscribed. The answer lasts."""
    await page.goto("/import-people")
    await choose(page, "nonsubscribed_members.csv", f"email\n{uuid4().hex}@example.com".encode())
    await page.get_by_text("Mailchimp's non-subscribed contacts").wait_for()
    await expect(page.get_by_role("button", name="Import")).to_be_disabled()
    await answer(page, "Who are the people in this file?", "Users or subscribers")
    await page.get_by_role("button", name="Use this answer").click()
    await page.get_by_role("button", name="Import 1 user").click()
    await expect(page.get_by_role("heading", name="Import finished")).to_be_visible()


async def test_new_list_gets_the_category(page):
    """A new list gets the category of its subscribers."""
    tag = uuid4().hex[:8]
    await page.goto("/import-people")
    await choose(page, f"{tag}.csv", f"email,subscribed\n{tag}@example.com,no".encode())
    await page.get_by_text("no longer gets News and offers by email").wait_for()
    await page.get_by_label("Category").select_option("general")
    await page.get_by_text("no longer gets News and offers by email").wait_for(state="detached")
    await page.get_by_role("button", name="Import 1 user").click()
    await page.get_by_text("has the category general. Broadcasts to it").wait_for()


async def test_new_list_gets_its_own_category(page, stack):
    """The category has the name of the list, and the file's opt-outs. The check creates neither."""
    tag = uuid4().hex[:8]
    category = f"{stack.gateway}/v1/categories/{tag}"
    await page.goto("/import-people")
    await choose(page, "readers.csv", f"email,subscribed\n{tag}@example.com,no".encode())
    await page.get_by_label("Name of the list").fill(tag.upper())
    await page.get_by_label("Category").select_option("The list's own category")
    await page.get_by_text(f"has the category {tag}. Broadcasts to it").wait_for()
    assert (await stack.http.get(category)).status_code == 404
    await page.get_by_role("button", name="Import 1 user").click()
    await page.get_by_role("heading", name="Import finished").wait_for()
    assert (await stack.http.get(category)).json()["name"] == tag.upper()
    assert await opt_outs_at(stack, f"{tag}@example.com") == [tag]
    await stack.http.delete(f"{stack.gateway}/v1/audiences/{tag}")
    await stack.http.delete(category)


async def test_own_category_is_rejected_for_unsubscribes(page):
    """The choice must not silently become an opt-out from all optional emails."""
    await page.goto("/import-people")
    await choose(page, "readers.csv", f"email\n{uuid4().hex}@example.com".encode())
    await page.get_by_label("Category").select_option("The list's own category")
    await page.get_by_text("Broadcasts to it").wait_for()
    await page.get_by_label("People who unsubscribed").check()
    await page.get_by_text("added to no list, so choose another category").wait_for()


async def test_check_knows_the_category_of_the_list(page, stack):
    """The check shows that an account keeps its address, as the import will. A missing list is ignored."""
    tag = uuid4().hex
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.add(NewUser(external_id=tag, email=f"new@{tag}.example"))
        await tidings.audiences.put(tag, NewAudience(name=tag, category="marketing"))
    await page.goto(f"/import-people?audience=deleted-{tag}")
    await page.get_by_label("Users or subscribers").check()
    await choose(page, "contacts.csv", f"external_id,email\n{tag},old@{tag}.example".encode())
    await page.get_by_text("replaces the stored email address").wait_for()
    await page.get_by_label("Add the users to").select_option(tag)
    await expect(page.get_by_text("a mailing list may be outdated")).to_be_visible()
