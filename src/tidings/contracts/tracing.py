"""Collecting decisions while they are made."""

from tidings.contracts.codes import Step, Verdict
from tidings.contracts.messages import Decision, RecordedRecipient, ResultLabels


class Trace:
    """The decisions about one notification, in order, and the recipient that they were about.

    Decisions contain no addresses and no values. Only the subject can contain personal data, and is redacted.
    """

    __slots__ = ("decisions", "has_claimed", "labels", "read_at", "recipient")

    def __init__(self) -> None:
        self.decisions: list[Decision] = []
        self.recipient: RecordedRecipient | None = None
        self.labels: ResultLabels | None = None
        self.read_at = 0.0  # the monotonic time before the recipient was looked up, if it is known
        self.has_claimed = False

    def note(self, step: Step, verdict: Verdict, detail: str | None = None) -> None:
        """Add a decision."""
        self.decisions.append(Decision(step, verdict, detail))

    def note_claim(self) -> None:
        """Note that a send has begun, so the notification may arrive from now on."""
        self.has_claimed = True

    def take_in(self, other: Trace) -> None:
        """Add another trace's decisions, without those that are here already."""
        self.decisions += [one for one in other.decisions if one not in self.decisions]
