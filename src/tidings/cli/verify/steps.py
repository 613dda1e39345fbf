"""Runs the steps of a verification: sends the test messages, and waits for their reports."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, suppress
from time import monotonic

from tidings.cli.verify import report_rules
from tidings.cli.verify.plan import VerificationPlan
from tidings.cli.verify.profiles import ReportTest, find_profile
from tidings.cli.verify.recipients import temporary_recipient
from tidings.cli.verify.results import (
    StepResult,
    VerificationReport,
    failed,
    not_checked,
    passed,
    skipped_after,
)
from tidings.cli.verify.send_rules import judge_login, judge_push, judge_send
from tidings.cli.verify.tables import StepPrinter
from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.sdk import Tidings
from tidings.contracts.codes import Channel, Reason, Status
from tidings.contracts.explaining import Would
from tidings.contracts.notifications import NewNotification, Notification
from tidings.contracts.provider_tests import NewProviderTest, content_of_test
from tidings.contracts.templates import GENERAL_CATEGORY
from tidings.contracts.users import SuppressionReason

SEND_TIMEOUT = 60.0
"""How many seconds a worker and the provider have to send a test message."""
MIN_POLL_SECONDS = 0.05
MAX_POLL_SECONDS = 2.0


class Verification:
    """One run against one provider. It waits for up to `wait` seconds for each report."""

    def __init__(self, client: Tidings, plan: VerificationPlan, printer: StepPrinter, wait: float) -> None:
        self._client = client
        self._plan = plan
        self._printer = printer
        self._wait = wait
        self._setup = plan.setup
        self._profile = find_profile(plan.setup)
        self._obstacle = report_rules.find_webhook_obstacle(plan.setup)
        self._report = VerificationReport(
            channel=plan.setup.channel, provider=plan.setup.name, kind=plan.setup.kind
        )

    async def run(self) -> VerificationReport:
        """Run the steps, and clean up, also after an error or Ctrl-C."""
        async with AsyncExitStack() as clean_up:
            if self._setup.channel is not Channel.PUSH:
                await self._store_recipients(clean_up)
            clean_up.push_async_callback(self._cancel_unsent_messages)
            await self._run_steps()
        done = list(self._report.steps)
        for step in self._plan.steps[len(done) :]:
            self._record_step(step, skipped_after(done[-1]))
        return self._report

    async def _store_recipients(self, clean_up: AsyncExitStack) -> None:
        sent = self._report.notification_ids
        for address in self._plan.recipients:
            complains = address == self._plan.complaint_to
            expected = SuppressionReason.COMPLAINT if complains else SuppressionReason.HARD_BOUNCE
            recipient = temporary_recipient(self._client, self._setup.channel, address, expected, sent)
            await clean_up.enter_async_context(recipient)

    async def _cancel_unsent_messages(self) -> None:
        for notification_id in self._report.notification_ids:
            with suppress(RemoteProblem, RemoteUnavailable):  # the message expires anyway
                if not (await self._client.notifications.read(notification_id)).settled:
                    await self._client.notifications.cancel(notification_id)

    async def _run_steps(self) -> None:
        """Run the steps in order, until one shows that the others cannot pass."""
        login = judge_login(self._setup.login)
        self._record_step("login", login)
        if login.has_failed:
            return
        send, notification = await self._check_send()
        self._record_step("send", send)
        if notification is None or not send.has_passed or "receipt" not in self._plan.steps:
            return
        receipt = self._obstacle or await self._await_report(
            notification, self._profile.delivery, report_rules.judge_receipt
        )
        self._record_step("receipt", receipt)
        if receipt.cause == "wrong_secret" or "bounce" not in self._plan.steps:
            return
        # --bounce-to continues, because many webhooks only have the events for bounces.
        if receipt.cause == "no_request" and not self._plan.is_bounce_requested:
            return
        bounce, notification = await self._check_bounce()
        self._record_step("bounce", bounce)
        self._record_step("suppression", await self._check_suppression(notification))
        is_hopeless = receipt.has_failed and bounce.has_failed
        self._record_step(
            "complaint", skipped_after("receipt") if is_hopeless else await self._check_complaint()
        )

    def _record_step(self, step: str, result: StepResult) -> None:
        self._report.steps[step] = result
        self._printer.show_step(step, result)

    async def _check_send(self) -> tuple[StepResult, Notification | None]:
        if self._setup.kind == "console":
            return not_checked("not_sent", "A `console` provider sends nothing"), None
        if self._plan.to is None:
            option = "--user" if self._setup.channel is Channel.PUSH else "--to"
            remedy = f"Name yourself as the recipient with {option}"
            return not_checked("no_recipient", "The provider has no test address", remedy), None
        result, notification = await self._send_test(self._plan.to)
        if result.has_passed and self._plan.is_test_address:
            advice = (
                "Test addresses also work in a sandbox. To rule one out, use --to with an outside address"
            )
            result = passed(result.detail, advice)
        return result, notification

    async def _check_bounce(self) -> tuple[StepResult, Notification | None]:
        """Also returns the notification if its address should now be suppressed."""
        if self._obstacle and not self._setup.has_bounce_mailbox:
            return skipped_after("receipt"), None
        if self._plan.bounce_to is None:
            remedy = "Use --bounce-to with a mailbox that does not exist, in a domain of your own"
            return not_checked("no_recipient", "The provider has no test address for bounces", remedy), None
        send, notification = await self._send_test(self._plan.bounce_to)
        if notification.reason is Reason.RECIPIENT_REFUSED and send.cause != "sandbox":
            detail = "The provider rejected the address immediately, so there is no later report"
            remedy = "Use --bounce-to with an address that the provider does not know yet"
            return not_checked("rejected", detail, remedy), notification
        if not send.has_passed:
            return send, None
        result = await self._await_report(notification, self._profile.bounce, report_rules.judge_bounce)
        notification = await self._client.notifications.read(notification.id)
        if notification.status is Status.DELIVERED:
            detail = f"The email to {self._plan.bounce_to} was delivered, and no bounce followed"
            remedy = f"Check that this mailbox does not exist, and has no catch-all. {result.remedy}"
            return failed("delivered", detail, remedy), None
        return result, notification if result.has_passed else None

    async def _check_suppression(self, bounced: Notification | None) -> StepResult:
        if bounced is None:
            return skipped_after("bounce")
        address = self._plan.bounce_to
        content = content_of_test(Channel.EMAIL, self._setup.name)
        request = NewNotification(to=address, content=content, category=GENERAL_CATEGORY)
        # Workers store a suppression before they report the bounce, so there is no need to wait.
        dry_run = await self._client.notifications.dry_run(request)
        if dry_run.reason is Reason.ADDRESS_SUPPRESSED:
            return passed(f"Another email to {address} would be suppressed")
        if dry_run.would is Would.UNKNOWN:
            return not_checked("no_dry_run", f"The dry run has no result: {dry_run.detail}")
        return failed(
            "not_suppressed",
            f"There is no suppression. Tidings read the bounce as {report_rules.describe_bounce(bounced)}",
            "Only a mailbox that does not exist is suppressed immediately. If the reply says so, report a "
            "bug with the output of --json",
        )

    async def _check_complaint(self) -> StepResult:
        if self._obstacle:
            return skipped_after("receipt")
        if self._plan.complaint_to is None:
            return not_checked("no_recipient", "The provider has no test address for complaints")
        send, notification = await self._send_test(self._plan.complaint_to)
        if not send.has_passed:
            return send
        return await self._await_report(notification, self._profile.complaint, report_rules.judge_complaint)

    async def _send_test(self, to: str) -> tuple[StepResult, Notification]:
        """Send a test message, and wait for the provider's response."""
        test = NewProviderTest(channel=self._setup.channel, provider=self._setup.name, to=to)
        accepted = await self._client.providers.send_test(test)
        self._report.notification_ids.append(accepted.id)
        async for _ in self._pace_polls("the provider's response", SEND_TIMEOUT):
            notification = await self._client.notifications.read(accepted.id)
            if notification.settled:
                break
        judge = judge_push if test.channel is Channel.PUSH else judge_send
        return judge(notification, self._setup, to), notification

    async def _await_report(
        self, sent: Notification, test: ReportTest, judge: Callable[[Notification], StepResult | None]
    ) -> StepResult:
        """Wait until `judge` finds the report. Otherwise, explain what happened at the webhook."""
        async for _ in self._pace_polls("the report", self._wait):
            result = judge(await self._client.notifications.read(sent.id))
            records = await self._client.providers.list_webhook_requests(
                self._setup.channel, self._setup.name
            )
            requests = report_rules.select_requests_of_run(self._setup, records)
            self._report.webhook_requests = requests
            if result is not None:
                return result
            if report_rules.has_wrong_secret(requests):
                break
        if self._obstacle:
            return report_rules.explain_empty_mailbox(self._wait)
        if not requests:
            return report_rules.explain_silence(
                self._setup, test, records, self._wait, is_test_address=self._plan.is_test_address
            )
        return report_rules.explain_missing_report(self._setup, test, requests, self._wait)

    async def _pace_polls(self, awaited: str, seconds: float) -> AsyncIterator[None]:
        """Yield immediately, and then ever less often until the time is over."""
        started = monotonic()
        yield
        while (waited := monotonic() - started) < seconds:
            self._printer.show_wait(awaited, waited, seconds)
            await asyncio.sleep(min(MIN_POLL_SECONDS + waited / 4, MAX_POLL_SECONDS, seconds - waited))
            yield
