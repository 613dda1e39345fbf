"""Audiences in the console."""

import re
from datetime import timedelta
from uuid import uuid4

import pytest
from playwright.async_api import expect

from console.newsletters import GREETING, publish_greeting
from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.contracts.broadcasts import BroadcastNotification, NewBroadcast
from tidings.contracts.codes import Channel
from tidings.contracts.users import NewUser
from tidings.kit.ids import now

pytestmark = pytest.mark.long


async def add_person(stack, external_id, **fields):
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.put(external_id, NewUser(**fields))


async def test_adding_and_changing_an_audience_with_conditions(page, check, stack):
    """While conditions are selected, the page shows who meets them. A person is checked for each one."""
    city = f"city-{uuid4().hex[:8]}"
    for name, locale in {"Ada": "de", "Grace": "fr"}.items():
        person = {"name": f"{name} of {city}", "locale": locale, "attributes": {"city": city}}
        await add_person(stack, f"{city}-{name}", **person)
    await page.goto("/")
    await page.get_by_role("link", name="Audiences", exact=True).click()
    await page.get_by_role("heading", name="Audiences", exact=True).wait_for()
    await check()
    await page.get_by_role("link", name="Add audience").click()
    await page.get_by_label("Name").fill(city)
    await page.get_by_label("Add a condition").select_option("Attribute is")
    await page.get_by_label("Attribute").fill("City")
    await page.get_by_label("Value").fill(city)
    await page.get_by_text('Did you mean "city"?').wait_for()
    await page.get_by_label("Attribute").fill("city")
    await page.get_by_text("2 users", exact=True).wait_for()
    await page.get_by_label("Add a condition").select_option("Language is")
    await expect(page.get_by_label("Value")).to_have_count(2)
    await page.get_by_label("Value").last.fill("german")
    await page.get_by_text("'german' is not a known locale").wait_for()
    await check()
    await page.get_by_label("Value").last.fill("de")
    await page.get_by_role("link", name=f"Ada of {city}").wait_for()
    await page.get_by_text("1 user", exact=True).wait_for()
    await page.get_by_role("button", name="Add audience").click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_text("1 user", exact=True).wait_for()
    await page.get_by_role("searchbox", name="Email address or ID", exact=True).fill(f"{city}-Grace")
    await page.get_by_role("button", name="Check").click()
    await page.get_by_text("Not in this audience").wait_for()
    await expect(page.get_by_role("listitem").filter(has_text="Language is de")).to_contain_text("no")
    await check()

    await page.get_by_role("button", name="Edit as JSON").click()
    typed = f'{{"not": {{"any": [{{"field": "attributes.city", "is": "{city}"}}]}}}}'
    await page.get_by_label("Filter").fill(typed)
    await page.get_by_role("button", name="Save").click()
    await page.get_by_text("Saved.").wait_for()
    await expect(page.get_by_label("Filter")).to_contain_text('"not"')
    await page.goto("/audiences")
    row = page.get_by_role("row").filter(has_text=city)
    await expect(row).to_contain_text("Several groups of conditions")
    await page.get_by_role("link", name=city).click()
    await page.get_by_text("Delete audience…").click()
    await page.get_by_role("button", name=f"Delete {city}").click()
    await page.wait_for_url("**/audiences")
    await expect(page.get_by_role("link", name=city)).to_have_count(0)


async def test_adding_and_removing_people_of_a_list(page, check, stack):
    """People are added to a list by their addresses or IDs, and unknown ones stay in the form."""
    name = f"list-{uuid4().hex[:8]}"
    await add_person(stack, f"{name}-ada", name=f"Ada of {name}")
    await add_person(stack, f"{name}-grace", email=f"grace@{name}.example")
    await page.goto("/new-audience")
    await page.get_by_label("Name").fill(name)
    await page.get_by_label("A list, to which you add users").check()
    await page.get_by_text("You can add users after").wait_for()
    await page.get_by_role("button", name="Add audience").click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_label("Email addresses or IDs").fill(f"{name}-ada\nGrace@{name}.example\nno@body")
    await page.get_by_role("button", name="Add", exact=True).click()
    await page.get_by_text("2 added. No user has these addresses or IDs").wait_for()
    await expect(page.get_by_label("Email addresses or IDs")).to_have_value("no@body")
    await page.get_by_role("link", name=f"Ada of {name}").wait_for()
    await check()
    await page.get_by_label("Email addresses or IDs").fill(f"{name}-ada")
    await page.get_by_role("button", name="Remove", exact=True).click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_text("1 user", exact=True).wait_for()
    # Links cannot put words into the page.
    await page.goto(f"{page.url.partition('?')[0]}?saved=Call+us")
    await page.get_by_text("Saved.").wait_for()
    await expect(page.get_by_text("Call us")).to_have_count(0)


async def test_conditions_about_domains_and_broadcasts(page, check, stack):
    """The people at a domain are found, and a broadcast that they did not get is chosen by its name."""
    name = f"firm-{uuid4().hex[:8]}"
    await add_person(stack, name, email=f"ada@{name}.example")
    await publish_greeting(stack)
    values = {"name": "Ada", "link": "https://example.com"}
    news = BroadcastNotification(channel=Channel.EMAIL, template_id=GREETING, variables=values)
    later = now() + timedelta(days=1)
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        new = NewBroadcast(request_id=name, name=name, audience="everyone", notification=news, send_at=later)
        sent = await tidings.broadcasts.send(new)
        await tidings.broadcasts.stop(sent.id)
    await page.goto("/new-audience")
    await page.get_by_label("Name").fill(name)
    await page.get_by_label("Add a condition").select_option("Address is at the domain")
    await page.get_by_label("Value").fill(f"@{name}.example")
    await page.get_by_text("1 user", exact=True).wait_for()
    await page.get_by_label("Add a condition").select_option("Did not get the broadcast")
    await page.get_by_label("Broadcast", exact=True).select_option(str(sent.id))
    await check()
    await page.get_by_role("button", name="Add audience").click()
    await page.get_by_text("Saved.").wait_for()
    await page.get_by_text("1 user", exact=True).wait_for()
    await page.goto("/audiences")
    await page.get_by_text(f"Did not get the broadcast {name}, ").wait_for()


async def test_category_of_a_list_is_set_and_removed(page, stack):
    """Each save sends the category that the form shows."""
    name = f"list-{uuid4().hex[:8]}"
    (await stack.http.put(f"{stack.gateway}/v1/audiences/{name}", json={"name": name})).raise_for_status()
    for category in ("", "marketing", "+", ""):
        await page.goto(f"/audiences/{name}")
        await page.get_by_label("Category").select_option(value=[category])
        await page.get_by_role("button", name="Save").click()
        await page.get_by_text("Saved.").wait_for()
    query = {"service": "users", "subject": name, "action": "audience.replaced"}
    log = (await stack.http.get(f"{stack.gateway}/v1/audit-log", params=query)).json()
    sent = [one["detail"]["category"] for one in reversed(log["entries"])]
    assert sent == [None, "marketing", name, None]
    await stack.http.delete(f"{stack.gateway}/v1/categories/{name}")


async def add_list(page, name, *, is_newsletter=True):
    await page.goto("/new-audience")
    await page.get_by_label("Name").fill(name)
    await page.get_by_label("Choose this for a newsletter").check()
    await expect(page.get_by_label("This is a newsletter")).to_be_checked()
    await page.get_by_label("This is a newsletter").set_checked(is_newsletter)
    await page.get_by_role("button", name="Add audience").click()


async def test_new_lists_are_separate_newsletters(page, stack):
    """With every default, a broadcast has the category of its list, and a reader can leave only that list."""
    tag = uuid4().hex[:8]
    address = f"{tag}@example.com"
    for name in (f"Recipes {tag}", f"Garden {tag}"):
        await add_list(page, name)
        await page.get_by_role("link", name="import a file").click()
        file = {"name": "readers.csv", "mimeType": "text/csv", "buffer": f"email\n{address}".encode()}
        await page.wait_for_url("**/import-people?*")
        await page.get_by_label("File", exact=True).set_input_files(file)
        await page.get_by_role("button", name="Import 1 user").click()
        await page.get_by_role("link", name="Send a broadcast to these users").click()
    await page.get_by_role("button", name="Continue").click()
    await expect(page.get_by_label("Category")).to_have_value(f"garden-{tag}")
    await page.get_by_label("Subject", exact=True).fill("Tulips")
    await page.get_by_label("Text", exact=True).fill("Plant them now.")
    await page.get_by_role("button", name="Continue").click()
    await page.get_by_role("button", name="Check before sending").click()
    await page.get_by_role("button", name="Send to").click()
    await eventually(lambda: stack.inbox(address))
    (summary,) = await stack.inbox(address)
    email = (await stack.http.get(f"{stack.simulator}/api/inbox/{summary['id']}")).json()
    await page.goto(re.search(r"https://[\w.:]+/unsubscribe/[\w.~-]+", email["text"])[0])
    await page.get_by_role("button", name="Unsubscribe").first.click()
    await page.get_by_text("Change your choice").click()
    await page.get_by_role("link", name="Change your notification settings").click()
    await expect(page.get_by_role("switch", name=f"Recipes {tag}")).to_be_checked()
    await expect(page.get_by_role("switch", name=f"Garden {tag}")).not_to_be_checked()


async def test_list_with_the_id_of_a_category(page):
    """A newsletter cannot take over a category. A list that is not a newsletter gets no category."""
    await add_list(page, "Transactional")
    await page.get_by_text("There is already a category with the ID transactional").wait_for()
    await add_list(page, "Transactional", is_newsletter=False)
    await expect(page.get_by_label("Category")).to_have_value("")
    await page.get_by_text("Delete audience…").click()
    await page.get_by_role("button", name="Delete Transactional").click()
    await page.wait_for_url("**/audiences")


async def test_newsletter_is_deleted_and_added_again(page, check):
    """Readers can turn off a newsletter's category. It outlasts the list, as the question says."""
    name = f"coffee-{uuid4().hex[:8]}"
    await add_list(page, name)
    await page.get_by_text("Delete audience…").click()
    await page.get_by_text("Its category stays").wait_for()
    await check()
    await page.get_by_role("button", name=f"Delete {name}").click()
    await page.wait_for_url("**/audiences")
    await add_list(page, name)
    await page.get_by_text("left from a deleted newsletter").wait_for()
    await page.goto("/categories")
    await expect(page.get_by_role("row", name=name)).to_contain_text(
        "can turn it off, or on for text messages"
    )
    await page.get_by_role("link", name=name).click()
    await page.get_by_text("Delete category…").click()
    await page.get_by_role("button", name=f"Delete {name}").click()
    await page.wait_for_url("**/categories")
    await add_list(page, name)
    await expect(page.get_by_label("Category")).to_have_value(name)


async def test_categories_that_lists_need_are_not_deleted(page, check):
    """The refusal names the list of a newsletter, and says why marketing stays."""
    name = f"tea-{uuid4().hex[:8]}"
    await add_list(page, name)
    await page.get_by_text("Saved.").wait_for()
    for category, words in ((name, f": {name} ({name})"), ("marketing", "the default for broadcasts")):
        await page.goto(f"/categories/{category}")
        await page.get_by_text("Delete category…").click()
        await page.get_by_role("button", name="Delete").click()
        await expect(page.get_by_role("alert")).to_contain_text(words)
        await check()


async def test_readers_see_the_new_name_of_a_newsletter(page, stack):
    """If its category was given another name, the form shows that name."""
    name = f"cake-{uuid4().hex[:8]}"
    category = f"{stack.gateway}/v1/categories/{name}"
    await add_list(page, name)
    await page.get_by_text("Readers see this name").wait_for()
    await page.get_by_label("Name").fill("Baking")
    await page.get_by_role("button", name="Save").click()
    await page.get_by_role("heading", name="Baking").wait_for()
    assert (await stack.http.get(category)).json()["name"] == "Baking"
    (await stack.http.put(category, json={"name": "Our cakes"})).raise_for_status()
    await page.reload()
    await page.get_by_text("Readers see the name of its category: Our cakes").wait_for()


async def test_new_newsletter_keeps_earlier_opt_outs(page, stack):
    """An address that has left marketing does not get a new list, although that has another category."""
    tag = uuid4().hex[:8]
    address = f"{tag}@example.com"
    content = f"email,subscribed\n{address},no".encode()
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        await tidings.users.import_file(content)
    await add_list(page, f"Tips {tag}")
    await page.wait_for_url(f"**/audiences/tips-{tag}?*")
    response = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": address})
    [user] = response.json()["users"]
    assert {one["category"] for one in user["opt_outs"]} == {"marketing", f"tips-{tag}"}


async def test_everyone_is_chosen_on_purpose(page, check, stack):
    """An audience without a condition is only stored after a confirmation."""
    name = f"all-{uuid4().hex[:8]}"
    await page.goto("/new-audience")
    await page.get_by_label("Name").fill(name)
    await page.get_by_role("button", name="Add audience").click()
    await page.get_by_text("this audience contains all users").wait_for()
    await check()
    assert (await stack.http.get(f"{stack.gateway}/v1/audiences/{name}")).status_code == 404
    await page.get_by_label("Yes, everyone").check()
    await page.get_by_role("button", name="Add audience").click()
    await page.get_by_text("Saved.", exact=True).wait_for()


async def test_value_with_a_comma_or_another_case(page, check, stack):
    """A comma is part of a value, and several values have a line each. Another case gets a hint."""
    tag = uuid4().hex[:8]
    for number, city in enumerate((f"Portland {tag}, OR", f"Portland {tag}", f"Leeds {tag}")):
        await add_person(stack, f"{tag}-{number}", name=city, attributes={"town": city})
    await page.goto("/new-audience")
    await page.get_by_label("Add a condition").select_option("Attribute is")
    await page.get_by_label("Attribute", exact=True).fill("town")
    await page.get_by_label("Value").fill(f"Portland {tag}, OR")
    await expect(page.locator("#matches").get_by_role("link")).to_have_text([f"Portland {tag}, OR"])
    await page.get_by_label("Value").fill(f"leeds {tag}")
    await page.get_by_text(f'misses values such as "Leeds {tag}"').wait_for()
    await check()
    await page.get_by_label("Condition 1").select_option("Attribute is one of")
    values, matches = page.get_by_label("Values, one on each line"), page.locator("#matches")
    await values.fill(f"Portland {tag}, OR\n\n Leeds {tag}\n")
    await expect(matches.get_by_role("link")).to_have_text([f"Leeds {tag}", f"Portland {tag}, OR"])
    await check()
    await page.get_by_label("Name").fill(tag)
    await page.get_by_role("button", name="Add audience").click()
    await page.get_by_text("Saved.").wait_for()
    await expect(values).to_have_value(f"Portland {tag}, OR\nLeeds {tag}")
    await page.get_by_label("Condition 1").select_option("Attribute is none of")
    await expect(matches.get_by_role("link").first).to_have_text(f"Portland {tag}")
    await expect(matches.get_by_role("link", name=f"Portland {tag}, OR")).to_have_count(0)
    await page.goto("/audiences")
    await page.get_by_text(f"town is one of “Portland {tag}, OR”, “Leeds {tag}”").wait_for()


async def test_member_with_a_space_in_the_id(page, stack):
    """A line is one ID, so its words add no one else."""
    tag = uuid4().hex[:8]
    for external_id in (f"Acme {tag}", tag):
        await add_person(stack, external_id, name=f"User {external_id}")
    await add_list(page, tag, is_newsletter=False)
    await page.get_by_label("Email addresses or IDs").fill(f" Acme {tag} \n\n")
    await page.get_by_role("button", name="Add", exact=True).click()
    await expect(page.locator("#matches").get_by_role("link")).to_have_text([f"User Acme {tag}"])


async def test_members_from_a_mail_program_and_deleting_their_list(page, check, stack):
    """Names in pasted addresses are not taken for IDs. The question before deleting counts the members."""
    tag = uuid4().hex[:8]
    for name in "abcde":
        await add_person(stack, f"{name}{tag}", email=f"{name}@{tag}.example")
    await add_list(page, tag, is_newsletter=False)
    pasted = f'a@{tag}.example, b@{tag}.example\n"Lee, Ann" <c@{tag}.example>; e{tag}, Bo <d@{tag}.example>'
    await page.get_by_label("Email addresses or IDs").fill(pasted)
    await page.get_by_role("button", name="Add", exact=True).click()
    await page.get_by_text("4 users", exact=True).wait_for()
    await page.get_by_text("Delete audience…").click()
    await page.get_by_text("The list of 4 members is lost").wait_for()
    await check()


async def test_filters_of_newsletters_respect_their_readers(page, check, stack):
    """A filter of one list takes its category. One of two spares those who left a list, or used its link."""
    tag = uuid4().hex[:8]
    tea, coffee = f"tea-{tag}", f"coffee-{tag}"
    for name in (tea, coffee):
        await add_list(page, name.capitalize())
        await page.get_by_text("Saved.").wait_for()
    for reader, name in (("gone", tea), ("both", tea), ("both", coffee)):
        body = {"to": {"email": f"{reader}@{tag}.example"}}
        (
            await stack.http.post(f"{stack.gateway}/v1/audiences/{name}/subscribe", json=body)
        ).raise_for_status()
    for reader in ("gone", "both"):
        found = await stack.http.get(f"{stack.gateway}/v1/users", params={"email": f"{reader}@{tag}.example"})
        path = f"{stack.gateway}/v1/users/{found.json()['users'][0]['id']}/preferences"
        (await stack.http.patch(path, json={"categories": {tea: {"email": False}}})).raise_for_status()

    async def write_to(name, every, conditions):
        await page.goto("/new-audience")
        await page.get_by_label("Name").fill(name)
        await page.get_by_label("Users must meet").select_option(every)
        for place, (kind, value) in enumerate(conditions):
            await page.get_by_label("Add a condition").select_option(kind)
            field = page.locator(f"#value-{place}")
            await (field.select_option(label=value) if kind == "member" else field.fill(value))
        await check()
        await page.get_by_role("button", name="Add audience").click()
        await page.get_by_role("link", name="Send a broadcast to this audience").click()
        await page.get_by_role("button", name="Continue").click()

    await write_to(f"Some {tag}", "all", [("member", tea.capitalize()), ("domain", f"{tag}.example")])
    await expect(page.get_by_label("Category")).to_have_value(tea)
    either = [("member", tea.capitalize()), ("member", coffee.capitalize())]

    async def check_broadcast(name):
        await write_to(name, "any", either)
        await page.get_by_label("Subject", exact=True).fill("Cups")
        await page.get_by_label("Text", exact=True).fill("New cups.")
        for button in ("Continue", "Check before sending"):
            await page.get_by_role("button", name=button).click()

    await check_broadcast(f"Either {tag}")
    await page.get_by_role("button", name="Send to").click()
    await page.get_by_text("Finished").wait_for()
    assert await stack.inbox(f"gone@{tag}.example") == []
    [summary] = await stack.inbox(f"both@{tag}.example")

    email = (await stack.http.get(f"{stack.simulator}/api/inbox/{summary['id']}")).json()
    link = re.search(r"https://[\w.:]+/unsubscribe/[\w.~-]+", email["text"])[0]
    (await stack.http.post(link, data={"List-Unsubscribe": "One-Click"})).raise_for_status()
    await check_broadcast(f"Again {tag}")
    await page.get_by_text("No users in this audience would get this broadcast").wait_for()
