"""Pages use one word for one thing."""

from datetime import timedelta
from uuid import uuid4

from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.console.layout.measures import MEASURES
from tidings.console.overview.outcomes import OUTCOMES
from tidings.contracts.users import NewUser
from tidings.kit.ids import now


def test_results_and_the_overview_have_the_same_words():
    """Each figure that both pages show has one name."""
    words = [MEASURES[name].word for name in ("sent", "digested", "waiting", "skipped")]
    assert words == [one.word for one in OUTCOMES[:4]]


async def test_own_content_is_without_a_template(stack, plain_page):
    """Pages do not show the id `inline-content`."""
    content = {"email": {"subject": "News", "text": "News"}}
    sent = await stack.accept(template_id=None, variables={}, category="general", content=content)
    await stack.wait_settled(sent)
    for path in ("/", "/results", f"/notifications/{sent}"):
        await plain_page.goto(path)
        assert "inline-content" not in await plain_page.title() + await plain_page.inner_text("main")


async def test_waiting_email_shows_the_address(stack, plain_page):
    """A user without a name is shown by the current address, until the email has one of its own."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        user = await tidings.users.add(NewUser(email=f"{uuid4().hex}@example.com"))
    waiting = await stack.accept(user_id=str(user.id), send_at=(now() + timedelta(days=1)).isoformat())
    for path in ("/notifications?status=scheduled", f"/notifications/{waiting}"):
        await plain_page.goto(path)
        await expect(plain_page.locator(f"a[href='/people/{user.id}']").first).to_have_text(user.email)
    await stack.http.delete(f"{stack.gateway}/v1/notifications/{waiting}")


async def test_suppressed_email_of_a_broadcast(stack, page):
    """The chip, the recipient and the email's own page all say that it was skipped."""
    name = f"list-{uuid4().hex[:8]}"

    async def api(method, path, body):
        answer = await stack.http.request(method, f"{stack.gateway}/v1{path}", json=body)
        return answer.raise_for_status().json()

    user = (await api("PUT", f"/users/external/{name}", {"email": f"{name}@example.com"}))["id"]
    await api("PATCH", f"/users/{user}/preferences", {"frequency_caps": [{"most": 1, "per": "day"}]})
    await stack.wait_settled(await stack.accept(user_id=user))
    await api("PUT", f"/audiences/{name}", {"name": name})
    await api("POST", f"/audiences/{name}/members", {"add": [user]})
    news = {"channel": "email", "content": {"email": {"subject": "News", "text": "News"}}}
    sent = await api("POST", "/broadcasts", {"request_id": name, "audience": name, "notification": news})
    await page.goto(f"/broadcasts/{sent['id']}")
    await page.get_by_role("link", name="Skipped 1").wait_for()
    await expect(page.locator("tbody")).to_contain_text("Skipped")
    await page.locator("tbody").get_by_role("link", name="Skipped").click()
    await expect(page).to_have_title("Without a template, skipped · Tidings")


async def test_ready_made_digest_is_a_newsletter(plain_page):
    """The template keeps its id, and is called a newsletter where people choose it."""
    for path in ("/templates?search=digest", "/templates/digest", "/send"):
        await plain_page.goto(path)
        await expect(plain_page.locator("main")).to_contain_text("digest (newsletter)")
    await expect(plain_page.get_by_role("option", name="digest (newsletter)")).to_have_attribute(
        "value", "digest"
    )
