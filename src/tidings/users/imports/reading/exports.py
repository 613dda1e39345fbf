"""Recognises exports of other products whose columns do not say who has left."""

from collections.abc import Collection, Iterable

from tidings.contracts.users import ImportMeaning
from tidings.contracts.users.imports import ADD_CATEGORY
from tidings.kit.errors import FieldFault, Remedy, suggest
from tidings.users.imports.advice import advise
from tidings.users.imports.reading.names import plain
from tidings.users.imports.reading.subjects import Subject

_LISTMONK = {"uuid", "email", "name", "attributes", "status"}
"""The header that `ExportSubscribers` writes, in listmonk's cmd/subscribers.go."""
_SENDGRID = {"email", "created"}
"""All suppression lists of SendGrid have these. Bounces add a `reason`, and spam reports an `ip`."""
_MANY_DETAILS = 7
"""More unread columns than the lists of SendGrid, Postmark and listmonk have."""
_AS_USERS = "Its addresses are read as users who get your emails"
_SUBSCRIBERS = suggest("means", ImportMeaning.SUBSCRIBERS)
_UNSUBSCRIBES = suggest("means", ImportMeaning.UNSUBSCRIBES)
_BOUNCES = suggest("means", ImportMeaning.BOUNCES)
_COMPLAINTS = suggest("means", ImportMeaning.COMPLAINTS)


def is_listmonk(names: Iterable[str]) -> bool:
    """Whether a header is that of listmonk's subscribers."""
    return set(map(plain, names)) >= _LISTMONK


def describe_export(names: Collection[str], subject: Subject) -> FieldFault | None:
    """The warning for a known export that is read as subscribers; None for other files."""
    letters = set(map(plain, names)) - {""}
    if is_listmonk(names):
        message = (
            "This looks like an export of listmonk, in which people who have unsubscribed from a list are "
            "still 'enabled'. Also export each list's unsubscribed subscribers, and import that file "
            "afterwards, as people who unsubscribed (means=unsubscribes, or --means unsubscribes)"
        )
        # A remedy would lead to the control for this file, and so opt out all its subscribers.
        return advise(message)
    if "suppressionreason" in letters:
        message = (
            f"This looks like Postmark's suppressions. {_AS_USERS}. To opt them out, {_UNSUBSCRIBES}. "
            "Bounces and complaints in the file keep their own reason"
        )
        return advise(message, _UNSUBSCRIBES)
    if "unsubtime" in letters and subject.category is None:
        message = (
            "This looks like Mailchimp's unsubscribed contacts. They have left one audience, but are opted "
            f"out of all optional emails. To stop only one category, {ADD_CATEGORY}"
        )
        return advise(message, ADD_CATEGORY)
    if "cleantime" in letters:
        message = (
            "This looks like Mailchimp's cleaned contacts. They are stored as users who get no emails, not "
            f"even password resets. To only suppress their addresses, {_BOUNCES}"
        )
        return advise(message, _BOUNCES)
    return _describe_sendgrid(letters)


def describe_contacts(unread: Collection[str], subject: Subject) -> FieldFault | None:
    """The warning for a file of people who left that looks like contacts, by the columns that are not read.

    Mailchimp's non-subscribed contacts have the same columns as its subscribers, so these prove nothing.
    """
    if len(unread) < _MANY_DETAILS or "leid" in map(plain, unread):
        return None
    message = (
        f"This looks like a file of contacts, with {len(unread)} columns of details, but all its lines count "
        f"as {subject.means}. No import undoes that. If they should get your emails, {_SUBSCRIBERS}"
    )
    return advise(message, _SUBSCRIBERS)


def _describe_sendgrid(letters: set[str]) -> FieldFault | None:
    if letters == _SENDGRID:
        return _advise_on_sendgrid("unsubscribes or spam reports", _UNSUBSCRIBES, _COMPLAINTS, joint=" or ")
    if letters == _SENDGRID | {"ip"}:
        return _advise_on_sendgrid("spam reports", _COMPLAINTS)
    if letters - {"status"} == _SENDGRID | {"reason"}:
        return _advise_on_sendgrid("bounces or invalid addresses", _BOUNCES)
    if letters - _SENDGRID - {"createdat"} in ({"groupid"}, {"groupid", "groupname"}):
        return _advise_on_sendgrid("group unsubscribes", _UNSUBSCRIBES, ADD_CATEGORY)
    return None


def _advise_on_sendgrid(content: str, *remedies: Remedy, joint: str = " and ") -> FieldFault:
    advice = joint.join(map(str, remedies))
    message = f"This looks like SendGrid's {content}. {_AS_USERS}. If they should not, {advice}"
    return advise(message, *remedies)
