"""The pages of dead letters and users say what a broadcast has to do with them."""

from uuid import uuid4

from playwright.async_api import expect

from support.polling import eventually


async def test_dead_letters_and_users_of_a_broadcast(stack, plain_page):
    """The pages name the broadcast, and offer neither a withdrawn text nor a stopped one."""
    page, name = plain_page, f"list-{uuid4().hex[:8]}"

    async def api(method, path, body=None):
        answer = await stack.http.request(method, f"{stack.gateway}/v1{path}", json=body)
        return answer.raise_for_status().json()

    def saying(subject):
        return {"channel": "email", "content": {"email": {"subject": subject, "text": "News"}}}

    users = [
        await api("PUT", f"/users/external/{name}-{number}", {"email": f"user{number}@{name}.example"})
        for number in range(2)
    ]
    await api("PUT", f"/audiences/{name}", {"name": name})
    await api("POST", f"/audiences/{name}/members", {"add": [one["id"] for one in users]})
    await stack.faults({"provider": "smtp", "smtp_code": 554, "stage": "data", "match": name})
    new = {"request_id": name, "name": name, "audience": name, "notification": saying("Typo")}
    path = "/broadcasts/" + (await api("POST", "/broadcasts", new | {"warm_up": {"limit": 1}}))["id"]
    letters = []

    async def has_failed():
        for one in (await api("GET", f"{path}/recipients?outcome=failed"))["recipients"]:
            letters.extend((await api("GET", f"/dead-letters?user_id={one['user_id']}"))["dead_letters"])
        return letters

    await eventually(has_failed)
    await stack.faults()
    (letter,), link = letters, page.get_by_role("link", name=name, exact=True)
    (waiting,) = (one["id"] for one in users if one["id"] != letter["user_id"])

    await page.goto(f"/people/{waiting}")
    await expect(page.locator("#broadcasts")).to_contain_text(
        "Waiting It waits because the warm-up has reached its limit"
    )
    await page.goto(f"/dead-letters?person={letter['user_id']}")
    await expect(link).to_be_visible()
    await page.goto(f"/dead-letters/{letter['id']}")
    await expect(link).to_be_visible()

    await api("POST", f"{path}/pause")
    await api("PATCH", path, {"notification": saying("Fixed"), "warm_up": {"limit": 1}})
    await page.reload()
    await expect(page.get_by_role("button", name="Save and replay")).to_have_count(0)
    await page.get_by_role("link", name="Send the current content to this user").click()
    await page.get_by_role("button", name="Send this notification again").click()
    await expect(page.get_by_role("alert")).to_contain_text("is paused")

    await api("DELETE", path)
    await page.goto(f"/dead-letters/{letter['id']}")
    await expect(page.get_by_text("Its broadcast was stopped")).to_be_visible()
    await page.goto(f"/people/{waiting}")
    await expect(page.locator("#broadcasts")).to_contain_text("Skipped Broadcast stopped")
    await page.goto("/broadcasts")
    await expect(page.get_by_role("row", name=name).locator("[data-label=Skipped]")).to_have_text("1")
