"""The providers page of the console."""

import re
import signal
from datetime import UTC, datetime, timedelta

import msgspec
import pytest

from support.polling import eventually
from tidings.client.sdk import Tidings
from tidings.console.layout.words import percent
from tidings.console.overview.attention import of_providers
from tidings.console.providers.rules import summarise_providers
from tidings.contracts.codes import Channel, Priority, Reason
from tidings.contracts.providers import (
    BreakerState,
    ChannelStates,
    LanePlace,
    ProviderHealth,
    ProviderState,
    ProviderStates,
    RecentCalls,
)

AT = datetime(2026, 1, 31, 12, tzinfo=UTC)
WHEN = "2026-01-31T12:00:00Z"
WELL = ProviderState(
    channel=Channel.EMAIL,
    name="relay",
    kind="smtp",
    health=ProviderHealth.HEALTHY,
    state=BreakerState.CLOSED,
    since=AT,
    workers=2,
    lanes=[LanePlace(lane=Priority.NORMAL, position=1, share=1)],
    recent=RecentCalls(seconds=300, calls=100, failures=0),
)
IDLE = msgspec.structs.replace(WELL, name="spare", health=ProviderHealth.IDLE)
REJECTING = msgspec.structs.replace(
    WELL, name="gate", health=ProviderHealth.LAST_REJECTED, detail="the last 4 calls were rejected"
)
HEALTH = {
    Reason.CREDENTIAL_REFUSED: ProviderHealth.CREDENTIALS_REJECTED,
    Reason.PROVIDER_UNAVAILABLE: ProviderHealth.DOWN,
    Reason.PROVIDER_THROTTLED: ProviderHealth.THROTTLED,
    Reason.BUDGET_SPENT: ProviderHealth.BUDGET_SPENT,
}


def resting(reason, name="relay", workers=("a", "b")):
    """A provider that workers do not use."""
    until = AT + timedelta(minutes=1)
    changes = {"state": BreakerState.OPEN, "reason": reason, "until": until, "resting": [*workers]}
    return msgspec.structs.replace(WELL, name=name, health=HEALTH[reason], **changes)


@pytest.mark.parametrize(
    ("providers", "words"),
    [
        ([WELL, IDLE], "In the last five minutes, relay has accepted messages."),
        ([IDLE], "No provider has accepted a message in the last five minutes."),
        (
            [resting(Reason.CREDENTIAL_REFUSED)],
            (
                f"The problem is on your side: relay has rejected your account or credentials since {WHEN}. "
                "Emails wait, which does not count as a failed attempt."
            ),
        ),
        (
            [resting(Reason.PROVIDER_UNAVAILABLE, "ses"), WELL],
            f"The problem is at the provider: ses has been down since {WHEN}. Emails go to relay instead.",
        ),
        (
            [resting(Reason.PROVIDER_THROTTLED, workers=["a"])],
            (
                f"The problem is at the provider: relay asked for a pause at {WHEN}. "
                "Other workers can still use it."
            ),
        ),
        (
            [resting(Reason.BUDGET_SPENT)],
            (
                "The problem is on your side: relay has used up its budget. "
                "Emails wait, which does not count as a failed attempt."
            ),
        ),
        (
            [resting(Reason.PROVIDER_UNAVAILABLE, "ses"), resting(Reason.CREDENTIAL_REFUSED, "it")],
            (
                "There are problems on both sides: it has rejected your account or credentials "
                f"since {WHEN}; ses has been down since {WHEN}. "
                "Emails wait, which does not count as a failed attempt."
            ),
        ),
        (
            [resting(Reason.BUDGET_SPENT), resting(Reason.PROVIDER_UNAVAILABLE, "ses")],
            (
                f"The problem is at the provider: ses has been down since {WHEN}. Emails wait, which "
                "does not count as a failed attempt. Also, relay has used up its budget."
            ),
        ),
        ([REJECTING], "At gate, the last 4 calls were rejected."),
    ],
)
def test_who_has_to_fix_a_provider(providers, words):
    """One sentence tells a rejected credential, an outage, a throttle and a used-up budget apart."""
    assert (
        summarise_providers([ChannelStates(channel=Channel.EMAIL, workers=2, providers=providers)]) == words
    )


def test_channel_service_is_down():
    """If the channel's service is down, that is the problem, whatever its providers report."""
    away = ChannelStates(channel=Channel.PUSH, workers=0, gap="The push service does not answer")
    email = ChannelStates(channel=Channel.EMAIL, workers=2, providers=[resting(Reason.BUDGET_SPENT)])
    assert summarise_providers([email, away]) == (
        "The problem is on your side: the push service does not answer, so the state of its providers is "
        "unknown. Also, relay has used up its budget."
    )


def test_overview_says_what_a_provider_does():
    """The overview names an outage and a pause differently, as this page does."""
    providers = [WELL, resting(Reason.PROVIDER_UNAVAILABLE), resting(Reason.PROVIDER_THROTTLED, name="ses")]
    states = ChannelStates(channel=Channel.EMAIL, workers=2, providers=providers)
    found = of_providers(ProviderStates(checked_at=AT, channels=[states]))
    assert [one.words for one in found] == [
        f"The email provider relay has been down since {WHEN}",
        f"The email provider ses asked for a pause at {WHEN}",
    ]


def test_rounded_shares():
    """All shares have one decimal. One of very many is not 0.0%, and all but one are not 100.0%."""
    shares = {0: "0.0%", 0.0001: "<0.1%", 0.001: "0.1%", 0.85: "85.0%", 0.9999: ">99.9%", 1: "100.0%"}
    assert {share: percent(share) for share in shares} == shares


async def test_lanes_are_only_shown_where_providers_replace_each_other(page):
    """A device or a destination decides which provider is used, so push and chat have no order."""
    await page.goto("/providers")
    email = page.get_by_role("region", name="Email")
    await email.get_by_text("Lanes").first.click()
    await email.get_by_text("normal: first choice", exact=True).wait_for()
    for channel in ("Push", "Chat"):
        text = await page.get_by_role("region", name=channel).text_content()
        assert not re.search("lane|choice", text, re.IGNORECASE)


@pytest.mark.up
async def test_rejected_webhooks_are_listed(stack, page, check):
    """The page also lists the doctor's findings that a provider's health does not show."""
    rejected = await stack.http.post(f"{stack.gateway}/webhooks/sms/simulator?token=wrong", json={})
    assert rejected.is_client_error
    await page.goto("/providers")
    await page.get_by_role("region", name="Needs attention").get_by_text("webhooks of simulator").wait_for()
    await check()
    await stack.restart("sms", signal.SIGTERM)  # a new worker has rejected none


@pytest.mark.up
async def test_failing_provider(stack, page, check):
    """The open page says who has to fix a provider. Other pages show that its notifications wait."""
    await page.goto("/providers")
    push = page.get_by_role("region", name="Push")
    await stack.faults({"provider": "fcm", "status": 503}, {"provider": "smtp", "smtp_code": 421})
    for channel in ("push", "email") * 5:
        await stack.accept(channel)
    row = push.get_by_role("row").filter(has_text="fcm")
    await row.get_by_text("✕ Unavailable").wait_for()
    await page.get_by_text(re.compile(r"The problem is at the provider: .*fcm has been down")).wait_for()
    assert "may connect to it" in await row.inner_text()
    assert await row.get_by_role("link", name="status page").is_visible()
    await check()

    await page.get_by_role("region", name="Email").get_by_text("✕ Unavailable").wait_for()
    await page.goto(f"/people/{stack.ready['user_id']}")
    await page.get_by_text("Emails are delayed at the moment").wait_for()
    await check()
    waiting = await stack.accept("email")
    await page.reload()
    await page.locator(f"a[href='/notifications/{waiting}']").click()
    await page.get_by_text("It is waiting because").wait_for()

    await page.goto("/")
    await page.locator(".figures").get_by_text("the oldest for").wait_for()
    text = await page.locator("#overview").inner_text()
    sent, failed, due = (
        int(re.search(rf"{words}\s+(\d+)", text)[1])
        for words in (r"✓\sSent", r"✕\sBounced or failed", "Waiting now")
    )
    assert int(re.search(r"(\d+) notifications in the last", text)[1]) >= sent + failed + due
    assert re.search(r"Sent\s+(\S+%)", text)[1] == percent(sent / (sent + failed + due))
    if sent or failed:
        assert re.search(r"or failed\s+(\S+%)", text)[1] == percent(failed / (sent + failed + due))

    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:

        async def recovers():
            states = (await tidings.providers.read()).channels
            paused = [
                one.name for channel in states for one in channel.providers if one.state is BreakerState.OPEN
            ]
            return not paused

        await stack.faults()
        for service in ("push", "email"):  # a new worker has paused no provider
            await stack.restart(service, signal.SIGTERM)
        await eventually(recovers)
