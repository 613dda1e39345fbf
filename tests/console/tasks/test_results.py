"""Questions of a product manager about results. Each starts on the overview, and has a limit of clicks."""

import asyncio
import re
from uuid import uuid4

import pytest
from playwright.async_api import expect

from tidings.client.sdk import Tidings
from tidings.contracts.contents import LocalContent
from tidings.contracts.email import EmailContent
from tidings.contracts.templates import NewTemplate


@pytest.fixture
async def offer(stack) -> str:
    """The name of a template whose emails Yandex has rejected. `…-news` was used more, and bounced less."""
    name = f"offer-{uuid4().hex[:8]}"
    content = {"en": LocalContent(email=EmailContent(subject="Tea", html="<p>Tea</p>"))}
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        for template in (name, f"{name}-news"):
            await tidings.authoring.create(NewTemplate(id=template, category="general", content=content))
    await stack.faults(
        {"provider": "smtp", "smtp_code": 550, "text": "5.1.1 No such user", "match": "yandex.com"}
    )

    async def send(template: str, domain: str) -> None:
        to = f"{uuid4().hex}@{domain}"
        await stack.wait_settled(await stack.accept(template_id=template, user_id=None, to=to, variables={}))

    await asyncio.gather(
        *(send(name, domain) for domain in ["yandex.com"] * 3 + ["proton.me"]),
        *(send(f"{name}-news", domain) for domain in ["yandex.com"] + ["proton.me"] * 4),
    )
    await stack.faults()
    return name


def row_of(page, name):
    return page.locator("#groups tbody tr").filter(has=page.get_by_role("link", name=name, exact=True))


async def test_template_that_bounces_most(page, visit, offer, check):
    """Two clicks: "Which template bounces most this week?"."""
    await visit.open("Results")
    ours = page.locator("#groups").get_by_role("link", name=offer)
    await expect(ours).to_have_text([f"{offer}-news", offer])
    await page.get_by_role("columnheader", name="Bounced", exact=True).get_by_role("link").click()
    await expect(ours).to_have_text([offer, f"{offer}-news"])
    await expect(page.get_by_role("link", name="7 days")).to_have_attribute("aria-current", "true")
    await expect(row_of(page, offer).locator(".bad")).to_have_text("! 75.0% 3")
    await expect(row_of(page, f"{offer}-news").locator(".bad")).to_have_count(0)
    await visit.took(at_most=2)
    await check()


@pytest.mark.usefixtures("offer")
async def test_mailbox_provider_that_rejects_us(page, visit):
    """Two clicks: "Is one mailbox provider rejecting us?"."""
    await visit.open("Results")
    await page.get_by_role("link", name="Mailbox provider").click()
    await expect(row_of(page, "Yandex").locator(".bad")).to_have_text(re.compile(r"! 100\.0% \d+"))
    await expect(row_of(page, "Proton").locator("[data-label=Bounced]")).to_have_text("0.0%")
    await visit.took(at_most=2)


async def test_filters_of_results(page, offer):
    """A template leads to its results. Rows and chips filter them, and complaint limits are marked."""
    await page.goto(f"/templates/{offer}")
    await expect(page.locator(".figures")).to_contain_text(
        re.compile(r"Notifications\s*4.*Bounced\s*! 75\.0%")
    )
    await page.get_by_role("link", name="All results").click()
    await page.locator("#groups").get_by_role("link", name="Proton").click()
    await expect(page.locator(".figures").first).to_contain_text(
        re.compile(r"Notifications\s*1\s*Sent\s*100\.0%")
    )
    await expect(page.get_by_role("figure").last).to_contain_text(re.compile(r"Goal 0\.1%.*Limit 0\.3%"))
    await page.wait_for_load_state()  # the script sends the form
    await page.get_by_label("Mailbox provider", exact=True).select_option("Apple")
    await page.get_by_text("No results in this period").wait_for()


async def test_results_show_only_what_applies(plain_page, offer):
    """Emails have no tab for countries, and columns with only zeros are left out unless they are chosen."""
    headings = plain_page.locator("#groups thead a")
    await plain_page.goto(f"/results?template_id={offer}")
    await expect(headings).to_have_text(["Notifications", "Sent", "Bounced"])
    tabs = plain_page.get_by_role("navigation", name="Group by").get_by_role("link")
    await expect(tabs.filter(has_text=re.compile("Mailbox|country"))).to_have_text(["Mailbox provider"])
    await plain_page.goto(f"/results?template_id={offer}&measure=failed")
    await expect(headings).to_have_text(["Notifications", "Sent", "Bounced", "Failed"])


async def test_results_with_unknown_values_in_the_address(plain_page, offer):
    """The page works without scripts, and ignores values that it does not know."""
    unknown = "period=x&split=x&measure=x&channel=x&broadcast_id=x&mailbox_provider=x"
    await plain_page.goto(f"/results?template_id={offer}&{unknown}")
    await expect(plain_page.locator("#groups tbody a")).to_have_text(["Yandex", "Proton"])
