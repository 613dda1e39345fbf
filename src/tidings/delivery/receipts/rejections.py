"""Reports to the doctor the webhooks that were rejected, and the events that had no effect."""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from tidings.delivery.routing.calls import DETAIL_CHARS
from tidings.kit.diagnosis.check_runner import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.diagnosis.incidents import ENDS, MANY, Incidents
from tidings.kit.telemetry.logs import mask_address

WEBHOOK_NAME: Final = re.compile(r"[\w.-]{1,40}")
_UNKNOWN: Final = Subject(Area.PROVIDERS, "unknown webhooks")
_LOST: Final = "Their delivery reports and opt-outs are lost"


class RejectedWebhooks:
    """Counts the webhooks and events that this process could not apply within a day, for `tidings doctor`.

    A later valid webhook does not clear the count: a provider may post delivery reports and replies to
    different URLs, of which only one works.
    """

    def __init__(self) -> None:
        self._invalid = Incidents()
        self._unrecognised = Incidents()
        self._unreadable = Incidents()
        self._matched = Incidents()
        self._unmatched = Incidents()
        self._refused_suppressions = Incidents()
        self._unknown = Incidents()
        self.check = DiagnosticCheck(Subject(Area.PROVIDERS, "webhooks"), self._examine_webhooks, quick=True)

    def count_invalid(self, provider: str, reason: str) -> None:
        """Count a webhook with a wrong signature."""
        self._invalid.note(provider, mask_address(reason[:DETAIL_CHARS]))

    def count_unrecognised(self, provider: str, expected: str) -> None:
        """Count a provider's authentic webhook that contains neither a delivery report nor a user's reply."""
        self._unrecognised.note(provider, expected)

    def count_unreadable(self, provider: str, error: str) -> None:
        """Count a webhook, or one of its events, that does not have the provider's documented format."""
        self._unreadable.note(provider, mask_address(error[:DETAIL_CHARS]))

    def count_matched(self, provider: str) -> None:
        """Count an event about a notification, which shows that the provider returns our ids."""
        self._matched.note(provider)

    def count_unmatched(self, provider: str, kind: str) -> None:
        """Count a verified event that affected no notification and no user's address."""
        self._unmatched.note(provider, kind)

    def count_refused_suppression(self, provider: str, error: str) -> None:
        """Count a bounce, complaint or opt-out whose address the suppression list rejected."""
        self._refused_suppressions.note(provider, mask_address(error[:DETAIL_CHARS]))

    def count_unknown(self, name: str) -> None:
        """Count a webhook request whose URL names a provider for which no webhook is configured."""
        if WEBHOOK_NAME.fullmatch(name):
            self._unknown.note(name)

    async def _examine_webhooks(self) -> Iterable[Finding]:
        """Report the recently rejected webhooks as findings for `tidings doctor`."""
        found = list(self._examine_events())
        for one in self._invalid.recent():
            subject = Subject(Area.PROVIDERS, f"webhooks of {one.kind}")
            detail = f"Webhooks were rejected: {one.summary}. {_LOST}. The reason: {one.detail}"
            remedy = (
                "Compare the webhook's address and secret at the provider with TIDINGS_PUBLIC_URL and the "
                f"providers file. Then copy the missed opt-outs from the provider's log. {ENDS}"
            )
            found.append((subject.error if one.count >= MANY else subject.warning)(detail, remedy))
        for one in self._unrecognised.recent():
            subject = Subject(Area.PROVIDERS, f"unrecognised webhooks of {one.kind}")
            detail = f"Webhooks were neither a report nor a reply: {one.summary}. {one.detail}"
            remedy = (
                "Compare the fields that the gateway sends with `reports` and `replies` in the providers "
                f"file. Then copy the missed opt-outs from the gateway's log. {ENDS}"
            )
            found.append(subject.warning(detail, remedy))
        # Scanners try many names, so only the most frequent name counts, and only if it is repeated.
        for one in self._unknown.recent()[:1]:
            if one.count >= MANY:
                detail = f"Webhooks arrived for `{one.kind}`, which has no webhook: {one.summary}. {_LOST}"
                remedy = (
                    "If your provider sends them, add its webhook secret to the providers file, or correct "
                    f"the channel and the name in the address that it calls. {ENDS}"
                )
                found.append(_UNKNOWN.warning(detail, remedy))
        return found

    def _examine_events(self) -> Iterator[Finding]:
        """The findings about events that could not be read, matched nothing, or could not be applied."""
        for one in self._unreadable.recent():
            subject = Subject(Area.PROVIDERS, f"unreadable webhooks of {one.kind}")
            detail = f"Events could not be read: {one.summary}. {_LOST}. The reason: {one.detail}"
            remedy = (
                "Check the webhook's format at the provider, and that no other provider posts to its "
                f"address. Then copy the missed bounces and opt-outs from the provider's log. {ENDS}"
            )
            yield (subject.error if one.count >= MANY else subject.warning)(detail, remedy)
        working = {one.kind for one in self._matched.recent()}
        for one in self._unmatched.recent():
            subject = Subject(Area.PROVIDERS, f"unmatched events of {one.kind}")
            detail = f"Events matched no notification: {one.summary}. The last one was `{one.detail}`"
            if one.kind in working:
                yield subject.ok(f"{detail}. Others matched, so another application may use the account")
                continue
            remedy = (
                "This is harmless if another application sends through the same account. Otherwise run "
                f"`tidings providers verify {one.kind}`. {ENDS}"
            )
            yield subject.warning(detail, remedy)
        for one in self._refused_suppressions.recent():
            subject = Subject(Area.PROVIDERS, f"suppressions of {one.kind}")
            detail = f"Reported addresses could not be suppressed: {one.summary}. The reason: {one.detail}"
            remedy = f"Find the addresses in the provider's log, and add them to the suppression list. {ENDS}"
            yield subject.warning(detail, remedy)
