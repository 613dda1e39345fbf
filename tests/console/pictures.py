"""Creates the pictures docs/images/console-….png, from a shop's system after a month of use.

Run it with `.venv/bin/python tests/console/pictures.py`.
"""

import asyncio
import random
import sys
from collections import Counter
from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from unicodedata import normalize

import aiosmtplib
import asyncpg
from playwright.async_api import async_playwright

sys.path.insert(0, str(Path(__file__).parents[1]))

from console.conftest import open_context, sign_in
from push.browser.chromium import chromium
from support.bounce_mails import delivery_report, failure
from support.polling import eventually
from support.ports import free_port
from support.stack import Stack, default_stack
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel, Status
from tidings.contracts.notifications import NewNotification
from tidings.contracts.results import Reaction
from tidings.contracts.users import NewUser
from tidings.gateway.history.results.reactions import BITS
from tidings.kit.ids import now

IMAGES = Path(__file__).parents[2] / "docs" / "images"
SIZE = {"width": 1280, "height": 800}
TALLER = {"results": {**SIZE, "height": 935}}
PEOPLE = """
Amara Okafor, Ben Schneider, Chiara Rossi, Diego Fernández, Elif Aydin, Farid Haddad, Grace Kim, Hana Novák,
Ingrid Solberg, João Pereira, Kofi Mensah, Léa Martin, Mei Tanaka, Noah Williams, Olga Petrova, Priya Sharma,
Quentin Dubois, Rosa Jiménez, Sven Lindqvist, Tomasz Kowalski,
Uma Patel, Viktor Horvat, Wanda Nowak, Yusuf Demir
"""
LATE = "mail.lindqvist.example"
"""A mail server that rejects its mailboxes until the notifications fail permanently."""
TEMPLATE_SHARES = {
    "invoice": 9,
    "one-time-code": 7,
    "digest": 5,
    "email-verification": 3,
    "password-reset": 2,
    "welcome": 2,
}
"""The relative number of emails with each ready-made template."""
BY_HOUR = (2, 1, 1, 1, 2, 5, 12, 24, 38, 44, 41, 37, 33, 36, 39, 42, 40, 37, 33, 27, 21, 14, 8, 4)
"""The relative number of emails in each hour of a day."""
OUTCOMES = {
    Status.DELIVERED: 0.935,
    Status.SENT: 0.03,
    Status.BOUNCED: 0.004,
    Status.SUPPRESSED: 0.012,
    Status.DEAD_LETTERED: 0.002,
}
MISTYPED = {"email-verification": 8, "welcome": 3}
"""How many times more often the emails to new addresses bounce."""
UNWANTED = {"digest": (0.0022, 0.006), "welcome": (0.0006, 0.003)}
"""The shares of spam reports and of unsubscriptions."""


async def fill(stack: Stack, chance: random.Random) -> None:
    """People, notifications of all kinds, an outage of one mail server, and the counts of a month."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        people = []
        for number, name in enumerate(PEOPLE.strip().replace("\n", " ").split(", ")):
            first, last = normalize("NFKD", name).lower().split(" ")
            host = LATE if number % 8 == 2 else "example.com"
            address = f"{first}.{last}@{host}"
            person = NewUser(
                name=name,
                email=address.encode("ascii", "ignore").decode(),
                time_zone="Europe/Paris",
                confirmed=True,
            )
            people.append((await tidings.users.put(f"customer-{1041 + number}", person)).id)
        samples = {name: (await tidings.authoring.template(name)).value.sample for name in TEMPLATE_SHARES}
        await stack.faults(
            {
                "provider": "smtp",
                "smtp_code": 450,
                "text": "4.2.1 The mailbox is not available now",
                "match": LATE,
            }
        )

        async def send(number: int) -> None:
            template = chance.choices([*TEMPLATE_SHARES], [*TEMPLATE_SHARES.values()])[0]
            request = NewNotification(
                channel=Channel.EMAIL,
                user_id=str(chance.choice(people)),
                template_id=template,
                variables={name: value for name, value in samples[template].items() if name != "name"},
                request_id=f"{template}-{80_412 + number}",
            )
            await stack.wait_settled(str((await tidings.notifications.send(request)).id))

        await asyncio.gather(*map(send, range(120)))
    await count(stack, chance)


async def bounce(stack: Stack, port: int) -> str:
    """Send an invoice, and return it to the bounce mailbox at this port. Returns the notification's id."""
    address = "amara.okafor@example.com"
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        sample = (await tidings.authoring.template("invoice")).value.sample
        request = NewNotification(
            channel=Channel.EMAIL,
            user_id="customer-1041",
            template_id="invoice",
            variables={**sample, "name": "Amara", "number": "2026-0043"},
            request_id="invoice-80532",
        )
        sent = str((await tidings.notifications.send(request)).id)
    await stack.wait_settled(sent)
    email = next(one for one in await stack.inbox(to=address) if "2026-0043" in one["subject"])
    report = delivery_report(failure(address, diagnostic="smtp; 550 5.1.1 The mailbox does not exist"))
    async with aiosmtplib.SMTP(hostname="127.0.0.1", port=port, start_tls=False) as smtp:
        await smtp.sendmail("", email["return_path"], report)

    async def has_bounced() -> bool:
        return bool((await stack.notification(sent))["status"] == Status.BOUNCED)

    await eventually(has_bounced)
    return sent


def outcomes(chance: random.Random) -> Iterator[tuple[datetime, str, Status, int]]:
    """The number of emails of the previous month, by hour, template and state."""
    hour = now().replace(minute=0, second=0, microsecond=0)
    by_day = [chance.uniform(0.85, 1.15) for _ in range(32)]
    for before in range(1, 31 * 24):
        moment = hour - timedelta(hours=before)
        day = (hour.date() - moment.date()).days
        busy = 11 * BY_HOUR[moment.hour] * (0.55 if moment.weekday() > 4 else 1) * by_day[day]
        busy *= chance.uniform(0.85, 1.15)
        for template, share in TEMPLATE_SHARES.items():
            trouble = {
                Status.BOUNCED: MISTYPED.get(template, 1) * (8 if (day, template) == (3, "digest") else 1),
                Status.DEAD_LETTERED: 20 if before == 5 else 1,
            }
            for status, part in OUTCOMES.items():
                expected = busy * share / sum(TEMPLATE_SHARES.values()) * part * trouble.get(status, 1)
                if emails := int(expected + chance.random()):
                    yield moment, template, status, emails


def reactions(template: str, status: Status, emails: int, chance: random.Random) -> Counter[int]:
    """The number of these emails with each reaction of their recipients. 0 is none."""
    spam, unsubscribed = UNWANTED.get(template, (0.0001, 0)) if status is Status.DELIVERED else (0, 0)
    bits = (0, BITS[Reaction.COMPLAINED], BITS[Reaction.UNSUBSCRIBED])
    return Counter(chance.choices(bits, (1 - spam - unsubscribed, spam, unsubscribed), k=emails))


async def count(stack: Stack, chance: random.Random) -> None:
    """The statistics and results of the previous month, as the gateway would have stored them."""
    rows = list(outcomes(chance))
    connection = await asyncpg.connect(stack.ready["database"])
    await connection.executemany(
        "insert into gateway.outcome_changes (hour, sandbox, channel, template_id, provider, status, change)"
        " values ($1, false, 'email', $2, 'smtp', $3, $4)",
        rows,
    )
    await connection.executemany(
        "insert into gateway.result_changes (hour, sandbox, channel, template_id, status, reactions, change)"
        " values ($1, false, 'email', $2, $3, $4, $5)",
        [(*row[:3], *reacted) for row in rows for reacted in reactions(*row[1:], chance).items()],
    )
    await connection.close()


async def pages_of(stack: Stack, bounced: str) -> dict[str, str]:
    """The main pages, by the names of their pictures."""
    async with Tidings(stack.gateway, stack.ready["api_key"]) as tidings:
        sent = Counter([one.user_id async for one in tidings.notifications.find()])
    return {
        "overview": "/",
        "results": "/results",
        "notification": f"/notifications/{bounced}",
        "person": f"/people/{sent.most_common(1)[0][0]}",
        "dead-letters": "/dead-letters",
        "template": "/templates/invoice/edit",
        "providers": "/providers",
    }


async def take(stack: Stack, pages: dict[str, str]) -> None:
    """Take a picture of each page."""
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=chromium(), args=["--disable-gpu"])
        context = await open_context(stack, browser, viewport=SIZE, timezone_id="Europe/Paris")
        page = await context.new_page()
        await sign_in(page, stack.ready["api_key"])
        for name, path in pages.items():
            await page.set_viewport_size(TALLER.get(name, SIZE))
            await page.goto(path)
            await page.wait_for_timeout(1_500)  # frames and live regions
            await page.screenshot(path=IMAGES / f"console-{name}.png")
        await context.close()
        await browser.close()


async def main() -> None:
    """Start the system, fill it, and take the pictures."""
    port = free_port()
    mailbox = {"TIDINGS_EMAIL_BOUNCE_DOMAIN": "bounces.example.com", "TIDINGS_EMAIL_BOUNCE_PORT": str(port)}
    async with default_stack(**mailbox) as stack:
        await fill(stack, random.Random(7))  # noqa: S311 - the same pictures each time
        await take(stack, await pages_of(stack, await bounce(stack, port)))


if __name__ == "__main__":
    asyncio.run(main())
