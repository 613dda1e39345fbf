"""Says in sentences who gets what after an import."""

from collections import Counter
from collections.abc import Iterator, Sequence

from tidings.contracts.channels import CHANNELS
from tidings.contracts.codes import Channel
from tidings.contracts.users import ImportMeaning, SuppressionReason
from tidings.users.imports.reading.consent import Consent
from tidings.users.imports.reading.rows import Row
from tidings.users.imports.reading.subjects import Subject
from tidings.users.opt_outs.rules import Choice
from tidings.users.recipients.rules import key_of
from tidings.users.suppressions.rules import STRONGEST_FIRST

_Effect = frozenset[Choice | SuppressionReason]
_CAUSES = {
    SuppressionReason.COMPLAINT: "who reported spam",
    SuppressionReason.HARD_BOUNCE: "whose address bounced",
    SuppressionReason.INVALID: "whose address is invalid",
    SuppressionReason.MANUAL: "whose address you had blocked",
}


class Effects:
    """Counts the people of one import. It keeps hashes, because a file can have 250,000 lines."""

    def __init__(self, subject: Subject) -> None:
        self._subject = subject
        self._people: dict[int, _Effect] = {}
        self._shared: dict[_Effect, _Effect] = {}

    def count(self, rows: Sequence[Row]) -> None:
        """Count the people in rows that have been stored."""
        for row in rows:
            if row.person:
                key = hash(key_of(row.person) or row.line)
                self._add_consent(key, row.consent, has_email=bool(row.person.email))

    def _add_consent(self, key: int, consent: Consent, *, has_email: bool) -> None:
        effect = self._people.get(key, frozenset()) | consent.refused
        if consent.suppressed and has_email:
            effect |= {consent.suppressed}
        self._people[key] = self._shared.setdefault(effect, effect)

    def sentences(self) -> list[str]:
        """One text for each group of people. A person with several opt-outs counts in several groups."""
        counts = Counter[Choice | SuppressionReason | None]()
        for effect, count in Counter(self._people.values()).items():
            for part in _find_decisive_parts(effect):
                counts[part] += count
        sentences = list(self._describe_others(counts[None])) if None in counts else []
        choices = [one for one in counts if isinstance(one, Choice)]
        choices.sort(key=lambda one: (one.channel, one.category or ""))
        sentences += [self._describe_opt_out(one, counts[one]) for one in choices]
        sentences += [self._describe_suppression(one, counts[one]) for one in _CAUSES if one in counts]
        if sentences and not self._subject.adds_users:
            sentences.append("This also applies to people whom you import later, or who sign up later.")
        if sentences and self._subject.category and self._subject.means is ImportMeaning.UNSUBSCRIBES:
            sentences.append(
                "A newsletter in another category would still reach them. A list prevents that if you "
                "import its subscribers with the same category."
            )
        return sentences

    def _describe_others(self, count: int) -> Iterator[str]:
        effect = (
            f"imports {_format_people(count)} without unsubscribing them"
            if self._subject.adds_users
            else f"changes nothing for {_format_people(count)}"
        )
        yield (
            f"This file {effect}. Earlier opt-outs and the suppression list still apply, but an opt-out "
            "from one category, such as marketing, does not stop a list with another category."
        )
        category = self._subject.categories.get(self._subject.category or "")
        if category and not category.email:
            yield f"They do not get {category.name}, because it is off by default. Imports turn nothing on."

    def _describe_opt_out(self, choice: Choice, count: int) -> str:
        is_email = choice.channel is Channel.EMAIL
        messages = CHANNELS[choice.channel].plural
        subject = f"{_format_people(count)} no longer {_conjugate_get(count)}"
        if choice.category is None:
            example = "password resets" if is_email else "sign-in codes"
            return f"{subject} optional {messages}. They still get {example} and other required {messages}."
        category = self._subject.categories.get(choice.category)
        name = category.name if category else choice.category
        still = "password resets and other categories" if is_email else "other categories"
        return f"{subject} {name} by {CHANNELS[choice.channel].notification}. They still get {still}."

    def _describe_suppression(self, reason: SuppressionReason, count: int) -> str:
        stopped = f"{_format_people(count)} {_CAUSES[reason]} {_conjugate_get(count)} no emails"
        only_required = f"{stopped}, except for receipts, password resets and other required emails."
        if reason is SuppressionReason.HARD_BOUNCE:
            return (
                f"{only_required} After a bounce in Tidings, only one security email a day is tried. They "
                "get all emails again when your provider reports a delivery, or when they confirm an address "
                "that their account has as unconfirmed."
            )
        return (
            only_required
            if reason is SuppressionReason.COMPLAINT
            else f"{stopped}, not even password resets."
        )


def _find_decisive_parts(effect: _Effect) -> list[Choice | SuppressionReason | None]:
    """The parts of a person's effect that no wider part covers. None means that nothing is stopped."""
    reasons = [one for one in effect if isinstance(one, SuppressionReason)]
    choices = [one for one in effect if isinstance(one, Choice)]
    if reasons:
        choices = [one for one in choices if one.channel is not Channel.EMAIL]
    parts: list[Choice | SuppressionReason | None] = [
        one for one in choices if one.category is None or Choice(channel=one.channel) not in effect
    ]
    parts += sorted(reasons, key=STRONGEST_FIRST.index)[:1]
    return parts or [None]


def _format_people(count: int) -> str:
    return f"{count:,} {'person' if count == 1 else 'people'}"


def _conjugate_get(count: int) -> str:
    return "gets" if count == 1 else "get"
