"""The overview in the console."""

import re
from contextlib import aclosing
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from uuid import uuid4
from zoneinfo import ZoneInfo

import asyncpg
import httpx
import pytest
from msgspec.structs import replace
from playwright.async_api import expect

from console.conftest import open_context, start_session
from support.polling import eventually
from support.timeouts import TIMEOUT
from tidings.client.http import RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.console.layout.measures import is_alarming
from tidings.console.layout.pages import Pages
from tidings.console.overview.attention import (
    UNCHECKED,
    AttentionItem,
    in_order,
    of_dead_letters,
    of_diagnosis,
    of_endpoints,
)
from tidings.console.overview.chart import MIN_FAILED, draw, scale
from tidings.console.overview.findings import AttentionList, Findings
from tidings.console.overview.outcomes import compared
from tidings.console.overview.spans import CHOICES, PERIODS, day_name, span_of
from tidings.contracts.callbacks import CallbackEndpoint, EndpointStatus
from tidings.contracts.codes import Channel
from tidings.contracts.dead_letters import DeadLetterGroup, DeadLetterGroups
from tidings.contracts.keys import NewApiKey
from tidings.contracts.notifications import NewNotification
from tidings.contracts.providers import ProviderStates
from tidings.contracts.results import Reaction
from tidings.contracts.statistics import Period
from tidings.gateway.history.results.reactions import BITS
from tidings.gateway.history.statistics.periods import periods_in
from tidings.kit.diagnosis.findings import Area, Diagnosis, Severity, Subject
from tidings.kit.formats.wall_clock import zone_named
from tidings.kit.ids import new_id, now

BERLIN = zone_named("Europe/Berlin")
NOON = datetime(2026, 3, 30, 10, 30, tzinfo=UTC)
HOUR = timedelta(hours=1)


async def send(stack, key="api_key"):
    """Send an email, and wait until a provider has accepted it."""
    async with Tidings(stack.gateway, stack.ready[key]) as tidings:
        new = NewNotification(
            channel=Channel.EMAIL,
            user_id=stack.ready["user_id"],
            template_id="welcome",
            variables={"name": "Ada", "link": "https://example.com"},
        )
        return await tidings.notifications.wait((await tidings.notifications.send(new)).id)


async def test_chart_links_to_notifications(stack, page, check):
    """The page counts new notifications automatically, and each count links to its notifications."""
    await send(stack)
    await page.goto("/")
    counted = page.get_by_role("link", name=re.compile(r"Sent [\d,]+"))
    before = int((await counted.inner_text()).split()[-1].replace(",", ""))
    sent = await send(stack)
    await expect(counted).to_contain_text(f"{before + 1:,}")
    await expect(page.locator(".figures")).to_contain_text(
        re.compile(r"Sent\s*\d.*or failed\s*\d.*Waiting now\s*\d", re.DOTALL)
    )
    await page.get_by_role("link", name="6 hours").click()
    await expect(page.locator(".bars:not(.strip) > a")).to_have_count(6)
    await page.get_by_role("link", name="30 days").click()
    await expect(page.get_by_role("heading", level=1)).to_contain_text("30 days")
    await page.set_viewport_size({"width": 360, "height": 800})
    assert await page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    await page.get_by_text("Show as a table").click()
    await check()
    await page.get_by_role("table").first.get_by_role("link").last.click()
    await page.wait_for_url("**/notifications?since=*")
    await expect(page.locator(f'a[href="/notifications/{sent.id}"]')).to_be_visible()


async def test_overview_of_a_new_installation(stack, browser):
    """Before the first notification, the page shows how to send one. Then it starts to count."""
    # No other test of the console sends with a test key.
    context = await open_context(stack, browser)
    page = await context.new_page()
    await start_session(context, stack.ready["test_api_key"])
    await page.goto("/")
    await expect(page.get_by_role("heading", level=1)).to_have_text("No notifications yet")
    await expect(page.locator("code").get_by_text("/v1/notifications")).to_be_visible()
    # A refresh of the page may end the selection at any time.
    await page.evaluate("addEventListener('copy', () => { window.copied = String(getSelection()); })")
    await page.get_by_role("button", name="Copy the command").click()
    assert re.fullmatch(r"curl .*\}'", await page.evaluate("window.copied"), re.DOTALL)
    await send(stack, "test_api_key")
    begun = page.get_by_role("heading", name="1 notification in the last 24 hours")
    await expect(begun).to_be_visible()
    await context.close()


async def test_overview_without_all_permissions(stack):
    """A key that can only read notifications sees the chart, and that the installation is not checked."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        key = await tidings.api_keys.create(NewApiKey(name="bars", scopes=["notifications:read"]))
    async with httpx.AsyncClient(base_url=stack.ready["console"]["url"], timeout=TIMEOUT) as client:
        await client.post("/sign-in", data={"key": key.key})
        page = await client.get("/")
    assert (page.status_code, "Nothing needs attention" in page.text, "/providers" in page.text) == (
        200,
        False,
        False,
    )


async def test_waiting_notifications_are_unknown_after_a_failed_request(stack):
    """The last count is not shown as the present one."""
    async with (
        Tidings(stack.gateway, stack.ready["api_key"]) as tidings,
        Tidings(stack.gateway, stack.ready["api_key"][:-4] + "none") as rejected,
        aclosing(Findings()) as findings,
    ):
        context = SimpleNamespace(session=SimpleNamespace(id="ada"), tidings=tidings)

        async def is_unknown():
            return await findings.backlog(context) is None

        await eventually(lambda: findings.backlog(context))
        context.tidings = rejected
        await eventually(is_unknown)


async def test_providers_page_drops_findings_that_cannot_be_renewed():
    """While the doctor does not respond, its last findings blame no provider that may have recovered."""
    found = [Subject(Area.PROVIDERS, "ses").error("It has been down", "Wait")]
    diagnoses = [Diagnosis(severity=Severity.ERROR, checked_at=NOON, findings=found)]

    async def read():
        if not diagnoses:
            raise RemoteUnavailable("The database is not responding")
        return diagnoses.pop()

    tidings = SimpleNamespace(diagnosis=SimpleNamespace(read=read))
    context = SimpleNamespace(session=SimpleNamespace(id="ada"), tidings=tidings)
    states = ProviderStates(checked_at=NOON, channels=[])
    async with aclosing(Findings()) as findings:

        async def blames(*names):
            needs = await findings.about_providers(context, states)
            return [one.provider for one in needs.each] == list(names)

        await eventually(lambda: blames("ses"))
        await eventually(blames)


def test_overview_is_refreshed_while_checks_run():
    """While responses are missing, the page is refreshed every second, and then every five seconds."""
    request = {"url": "http://gateway/v1/notifications", "body": "{}"}
    for looking, seconds in ((True, 1), (False, 5)):
        needs = AttentionList(each=[], looking=looking, whole=True)
        page = Pages().render("overview/welcome.html", needs=needs, request=request, may=lambda _scope: True)
        assert (f'data-every="{seconds}"' in page.content, "Checking…" in page.content) == (True, looking)


@pytest.mark.parametrize(
    ("most", "top", "step"),
    [(0, 1, 1), (3, 3, 1), (4, 4, 1), (5, 6, 2), (41, 60, 20), (800, 800, 200), (8_001, 10_000, 5_000)],
)
def test_chart_lines_are_at_round_numbers(most, top, step):
    """At most four lines reach the highest bar. Their distance is 1, 2 or 5 times a power of ten."""
    assert scale(most) == (top, step)


@pytest.mark.parametrize(
    ("count", "earlier", "words", "odd"),
    [
        (1_000, 1_100, "About as many as the 1,100 a week ago", False),
        (1_500, 1_000, "50% more than the 1,000 a week ago", False),
        (7_000, 1_000, "7 times as many as the 1,000 a week ago", True),
        (6, 2, "3 times as many as the 2 a week ago", False),
        (600, 1_000, "40% fewer than the 1,000 a week ago", False),
        (0, 1_000, "Less than a tenth of the 1,000 a week ago", True),
    ],
)
def test_unusual_numbers_stand_out(count, earlier, words, odd):
    """A number stands out if it is twice or half the earlier one, and not small."""
    found = compared(count, earlier, "a week ago")
    assert (found.words, found.odd) == (words, odd)
    assert compared(count, 0, "a week ago") is None


def test_chart_days_are_in_the_readers_time_zone():
    """Thirty days end with today, even if the clock was changed in between."""
    span = span_of(CHOICES["month"], BERLIN, NOON)
    assert span.until.isoformat() == "2026-03-31T00:00:00+02:00"
    assert span.since.isoformat() == "2026-03-01T00:00:00+01:00"
    assert (span.since - span.earlier).days == 28


@pytest.mark.parametrize("name", ["Asia/Kolkata", "Australia/Adelaide", "America/St_Johns", "Europe/Berlin"])
def test_a_week_has_seven_named_days(name):
    """At any hour, and also in time zones with half an hour, the last of seven days includes the present."""
    zone, week = ZoneInfo(name), PERIODS["week"]
    for at in (NOON + hours * HOUR + timedelta(minutes=10) for hours in range(24)):
        span = span_of(week, zone, at)
        days = periods_in((span.since.astimezone(UTC), span.until.astimezone(UTC)), week.interval, zone)
        assert (len(days), days[-1][0] <= at < days[-1][1]) == (7, True)
        middles = [(since + 12 * HOUR).astimezone(zone) for since, _ in days]
        assert [day_name(since, zone) for since, _ in days] == [f"{one:%a %-d %b}" for one in middles]


async def test_spam_reports_need_attention(stack, browser):
    """Spam reports above the limit are urgent, and lead to their results."""
    count = """
    insert into gateway.result_changes (hour, sandbox, channel, template_id, status, reactions, change)
    values (date_trunc('hour', $1::timestamptz, 'UTC'), false, 'email', $2, 'sent', $3, $4)
    """
    await stack.wait_settled(await stack.accept())
    spam = (now() - timedelta(days=2), uuid4().hex, BITS[Reaction.COMPLAINED])
    connection = await asyncpg.connect(stack.ready["database"])
    await connection.execute(count, *spam, 5_000)
    try:
        async with await open_context(stack, browser) as context:
            await start_session(context, stack.ready["api_key"])
            page = await context.new_page()
            await page.goto("/")
            await (
                page.locator(".needs .bad")
                .get_by_role("link", name="spam reports in the last 7 days")
                .click()
            )
            await expect(page.locator(".figures .bad", has_text="Spam reports")).to_be_visible()
    finally:
        await connection.execute(count, *spam, -5_000)
        await connection.close()


def test_single_failure_is_visible_in_the_chart():
    """A bar has a part for each outcome, and failures are always visible."""
    span = span_of(CHOICES["day"], BERLIN, NOON)
    hours = round((span.until - span.earlier) / HOUR)
    periods = [
        Period(since=span.earlier + n * HOUR, until=span.earlier + (n + 1) * HOUR, counts={})
        for n in range(hours - 1)
    ]
    last = Period(since=span.until - HOUR, until=span.until, counts={"delivered": 9_999, "bounced": 1})
    chart = draw([*periods, last], CHOICES["day"], BERLIN)
    assert [(one.tone, one.height) for one in chart.bars[-1].segments] == [("good", 99.99), ("bad", 0.9)]
    assert (len(chart.bars), chart.bars[0].since, chart.earlier) == (24, span.since, "")
    assert (chart.most_failed, chart.bars[-1].failures.height) == (0.01, MIN_FAILED)


def test_problems_link_to_the_right_page():
    """Dead letters by cause, unused providers, failing endpoints and errors have a line each, with a link."""
    diagnosis = Diagnosis(
        severity=Severity.ERROR,
        checked_at=NOON,
        findings=[
            Subject(Area.DNS, "example.com").error("It has no SPF record", "Add one"),
            Subject(Area.DATABASE, "postgresql").ok("It answers"),
            Subject(Area.BROKER, "connection").error(
                "The broker is not usable: <ConnectionError: (111)>", "Start it"
            ),
            Subject(Area.PROVIDERS, "ses").error("It refuses our credentials", "Renew them"),
        ],
    )
    group = DeadLetterGroup(
        group="5f0c2e9a41b7",
        reason="attempts_exhausted",
        cause="421 Too many connections",
        count=1_117,
        replayed=0,
        first_at=NOON,
        last_at=NOON,
        example_id=new_id(),
    )
    unreachable = [replace(group, reason="no_push_token", count=count) for count in (7, 5)]
    endpoint = CallbackEndpoint(
        id=new_id(),
        owner="",
        url="https://crm.example.com",
        events=["*"],
        channels=[],
        status=EndpointStatus.ACTIVE,
        failures=0,
        created_at=NOON,
        updated_at=NOON,
    )
    suspended = replace(endpoint, status=EndpointStatus.SUSPENDED, status_because="It always failed")
    needs = [
        *of_diagnosis(diagnosis),
        *of_dead_letters(
            DeadLetterGroups(groups=[*unreachable, group], more=True), {"replayed": "no"}, most=3
        ),
        *of_endpoints([endpoint, suspended]),
    ]
    assert [(need.words, need.link, need.detail) for need in needs] == [
        ("An email domain has a problem", "/domains", "example.com: It has no SPF record. Add one"),
        ("The message broker has a problem", None, "connection"),
        ("A provider has a problem", None, "ses"),
        (
            "1,117 dead letters",
            "/dead-letters?replayed=no&group=5f0c2e9a41b7",
            "All delivery attempts failed",
        ),
        (
            "12 dead letters",
            "/dead-letters?replayed=no",
            "These users have no address or device for the channel",
        ),
        ("Dead letters with other causes", "/dead-letters?replayed=no", ""),
        ("A callback endpoint was suspended by Tidings", "/callbacks", "crm.example.com: It always failed"),
    ]
    assert [need.technical for need in needs if need.technical] == [
        "The broker is not usable: <ConnectionError: (111)>. Start it",
        "It refuses our credentials. Renew them",
        "421 Too many connections",
    ]
    causes = [*unreachable, group, replace(group, group="other", cause="421 Try again later", count=3)]
    needs = of_dead_letters(DeadLetterGroups(groups=causes, more=False), {}, most=1)
    assert sum(need.count for need in needs) == 1_120


def test_bounces_are_not_urgent_and_template_errors_name_the_template():
    """A single bounce needs no attention. A template error says which template to correct."""
    times = {"first_at": NOON, "last_at": NOON, "example_id": new_id(), "count": 1, "replayed": 0}
    groups = [
        DeadLetterGroup(group="a", reason="recipient_refused", cause="550 No such user", **times),
        DeadLetterGroup(group="b", reason="render_failed", cause="Divided by 0", template_id="tea", **times),
    ]
    needs = list(of_dead_letters(DeadLetterGroups(groups=groups, more=False), {}, most=3))
    assert [need.count for need in needs] == [1]  # the number in the navigation
    assert [(need.words, need.detail, need.bad) for need in needs] == [
        ("1 dead letter from the template tea", "The template could not be filled in: Divided by 0", True),
    ]
    assert (is_alarming(1, 0.5), is_alarming(30, 0.01), is_alarming(30, 0.1)) == (False, False, True)


def test_overview_lists_warnings_after_errors_and_each_provider_once():
    """Every warning and error of the doctor is listed. A paused provider only has the line of its state."""
    findings = [
        Subject(Area.DNS, "DKIM").warning("There is no key", "Set one"),
        Subject(Area.DNS, "MX").unknown("The DNS is not responding"),
        Subject(Area.PROVIDERS, "ses").error("The provider is paused", "Wait"),
        Subject(Area.PROVIDERS, "webhooks of ses").error("Webhooks were rejected", "Compare the secret"),
    ]
    found = of_diagnosis(Diagnosis(severity=Severity.ERROR, checked_at=NOON, findings=findings))
    needs = in_order([*found, AttentionItem("ses is unavailable", link="/providers", provider="ses")])
    assert [(need.words, need.detail, need.bad) for need in needs] == [
        ("A provider has a problem", "webhooks of ses", True),
        ("ses is unavailable", "", True),
        ("An email domain has a problem", "DKIM: There is no key. Set one", False),
    ]


def test_unchecked_provider_is_a_missing_check():
    """If a provider does not respond to the doctor, the overview does not know that all is well."""
    silent = Subject(Area.PROVIDERS, "ses").unknown("It did not respond to a login within 4 s")
    diagnosis = Diagnosis(severity=Severity.UNKNOWN, checked_at=NOON, findings=[silent])
    assert list(of_diagnosis(diagnosis)) == [UNCHECKED]


def test_overview_links_to_a_paused_broadcast():
    """The doctor's finding about a broadcast leads to the page of the broadcast."""
    paused = Subject(Area.SERVICES, "broadcast 0199").warning("“Sale” was paused automatically", "Resume it")
    (need,) = of_diagnosis(Diagnosis(severity=Severity.WARNING, checked_at=NOON, findings=[paused]))
    assert (need.words, need.link, need.detail) == (
        "A broadcast is paused",
        "/broadcasts/0199",
        paused.detail,
    )
