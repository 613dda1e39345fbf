"""The setup of the email domain in the console."""

import re

import msgspec
import pytest

from console.conftest import open_context, sign_in
from support.commands import folder_for_homes
from support.dns_server import dns_server
from support.stack import Stack
from tidings.console.domains.rules import areas_of, records_in, summarise_domain, titles_of
from tidings.kit.diagnosis.findings import Area, DnsRecord, Subject


@pytest.fixture
async def dns():
    """A DNS server without records."""
    async with dns_server() as server:
        yield server


@pytest.fixture
async def acme(dns):
    """An installation that sends from its own domain."""
    env = {
        "TIDINGS_EMAIL_SENDER": "Acme <hello@mail.acme.com>",
        "TIDINGS_EMAIL_BOUNCE_DOMAIN": "bounces.acme.com",
        "TIDINGS_EMAIL_DNS_SERVER": dns.address,
    }
    with folder_for_homes() as folder:
        stack = await Stack.start(folder / ".tidings", env=env)
        yield stack
        await stack.stop()


@pytest.mark.long
async def test_records_are_copied_from_the_page(acme, dns, browser):
    """After the records on the page are published unchanged, the page says that the domain is set up."""
    dns.records = {("bounces.acme.com", "TXT"): ['"v=spf1 ip4:192.0.2.1 +all"']}
    context = await open_context(acme, browser)
    page = await context.new_page()
    await sign_in(page, str(acme.ready["api_key"]))
    await page.get_by_role("link", name="Email domain").click()
    await page.get_by_text("Fix the DNS records for SPF and the return path.").wait_for()
    spf = page.get_by_role("region", name="SPF")
    assert "The record allows every server to send for your domain" in await spf.inner_text()
    for title in ("SPF", "DMARC", "Return path"):
        card = page.get_by_role("region", name=title)
        await card.get_by_role("button", name=re.compile("value")).click()
        assert await page.evaluate("getSelection().toString()")
        name, value = await card.locator("code[id]").all_inner_texts()
        kind = "MX" if title == "Return path" else "TXT"
        dns.records[name, kind] = [f"{value}." if kind == "MX" else f'"{value}"']

    again = page.get_by_role("link", name="Check again")
    done = page.get_by_text("All records are correct.")
    while not await done.is_visible():  # a diagnosis is kept for ten seconds
        async with page.expect_response("**/domains?look=true"):
            await again.click()
    assert dns.records["bounces.acme.com", "TXT"] == ['"v=spf1 ip4:192.0.2.1 ~all"']
    await context.close()


@pytest.mark.long
async def test_an_example_has_no_records(page, check):
    """The default sender of `make up` has no real domain, and the page says what to set."""
    await page.goto("/domains")
    await page.get_by_text("sent from the example domain tidings.example").wait_for()
    await page.get_by_text("Passed checks").click()
    await page.get_by_text("The schema is up to date").first.wait_for()
    await check()


def test_the_order_of_findings():
    """Problems are listed first, starting with the worst area."""
    warned = Subject(Area.CACHE, "redis").warning("It is full", "Make room")
    wrong = Subject(Area.PROVIDERS, "ses").error("It refuses us", "Correct the key")
    fine = Subject(Area.DATABASE, "schema gateway").ok("The schema is up to date")
    assert [one.name for one in areas_of([fine, warned, wrong], faults=True)] == ["Providers", "Cache"]
    assert [one.name for one in areas_of([fine, warned, wrong], faults=False)] == ["Database"]


def test_records_of_several_domains():
    """Each record has the name of its domain in its heading, and those of a domain are next to each other."""
    found = []
    for domain in ("shop.com", "bank.com", "news.com", "mail.com", "club.com"):
        for kind, name in (("DMARC", f"_dmarc.{domain}"), ("DKIM", f"tidings._domainkey.{domain}")):
            record = DnsRecord(kind=kind, type="TXT", name=name, value="v=1")
            finding = Subject(Area.DNS, f"{kind} of {domain}").error("It is missing", "Publish it")
            found.append(msgspec.structs.replace(finding, record=record))
    assert titles_of(records_in(found))[:3] == ["DKIM of bank.com", "DMARC of bank.com", "DKIM of club.com"]
    assert summarise_domain(found).endswith("Fix the DNS records of bank.com, club.com, mail.com and 2 more.")
    correct = [msgspec.structs.replace(one, severity="ok") for one in found]
    assert summarise_domain(correct) == "Your domains are set up. All records are correct."
    assert titles_of(records_in(found[:2])) == ["DKIM", "DMARC"]


def test_dns_that_does_not_respond():
    """A check without a result counts neither as a problem nor as correct."""
    record = DnsRecord(kind="SPF", type="TXT", name="acme.com", value="v=spf1 mx ~all")
    silent = Subject(Area.DNS, "SPF of acme.com").unknown("The DNS gives no answer")
    silent = msgspec.structs.replace(silent, record=record)
    assert summarise_domain([silent]) == "Could not check: the DNS is not responding."
    correct = Subject(Area.DNS, "DMARC of acme.com").ok("The record is correct")
    correct = msgspec.structs.replace(correct, record=msgspec.structs.replace(record, kind="DMARC"))
    assert summarise_domain([silent, correct]) == "Could not check the DNS records for SPF."
