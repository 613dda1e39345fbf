"""Recognises the exports of other products by their headers, and knows what their columns mean."""

from collections.abc import Collection, Iterable
from typing import NamedTuple

from tidings.contracts.users import ImportMeaning
from tidings.contracts.users.imports import ADD_CATEGORY, AS_ATTRIBUTE, ImportProblem
from tidings.kit.errors import FieldFault, Remedy, suggest
from tidings.users.imports.advice import advise, read_as
from tidings.users.imports.reading.names import plain
from tidings.users.imports.reading.subjects import Subject


class Export(NamedTuple):
    """A product's export of its subscribers. It has no secrets, so its other columns become attributes.

    It has the `columns`, in any order. If their names are common ones, they must be `among_first` so many.
    With `has_status`, the column `status` is about the subscription. The product also sends to users with an
    empty cell in the `optional` columns.
    """

    columns: set[str]
    among_first: int | None = None
    has_status: bool = False
    optional: Collection[str] = ()


LISTMONK = Export({"uuid", "email", "name", "attributes", "status"}, has_status=True)
"""The header that `ExportSubscribers` writes, in listmonk's cmd/subscribers.go."""
_KIT = {"firstname", "createdat", "status"}
_EXPORTS = {
    "beehiiv": Export({"apisubscriptionid"}, has_status=True),
    "beehiiv, without the ids of its API": Export({"subscriberid", "status", "premium?"}, has_status=True),
    "Brevo": Export({"added_time", "modified_time"}, optional=("optin", "subscribed")),
    "Kit": Export(_KIT | {"tags", "referrer", "utmsource"}, has_status=True),
    "Kit, with few columns": Export(_KIT, among_first=4, has_status=True),
    "Klaviyo": Export({"klaviyoid"}, optional=("acceptsmarketing",)),
    "listmonk": LISTMONK,
    "Mailchimp": Export({"memberrating", "optintime"}),
    "Mailchimp, with few columns": Export({"leid", "euid"}),
    "Substack": Export({"activesubscription", "emaildisabled"}),
}

_SENDGRID = {"email", "created"}
"""All suppression lists of SendGrid have these. Bounces add a `reason`, and spam reports an `ip`."""
_MANY_DETAILS = 7
"""More unread columns than the lists of SendGrid, Postmark and listmonk have."""
_SUBSCRIBERS = suggest("means", ImportMeaning.SUBSCRIBERS)
UNSUBSCRIBES = suggest("means", ImportMeaning.UNSUBSCRIBES)
_BOUNCES = suggest("means", ImportMeaning.BOUNCES)
_COMPLAINTS = suggest("means", ImportMeaning.COMPLAINTS)
_CONDITIONS = {UNSUBSCRIBES: "have unsubscribed", _BOUNCES: "bounced", _COMPLAINTS: "have reported spam"}


def find_export(names: Iterable[str]) -> Export | None:
    """The export that has this header; None for other files."""
    cells = list(names)
    for export in _EXPORTS.values():
        first = cells[: export.among_first]
        if export.columns <= {*map(plain, first), *map(str.casefold, first)}:
            return export
    return None


def describe_export(names: Collection[str], subject: Subject) -> FieldFault | None:
    """The hint for an export of subscribers that is read as it says; None for other files."""
    letters = set(map(plain, names))
    if find_export(names) is LISTMONK:
        message = (
            "This looks like an export of listmonk, in which people who have unsubscribed from a list are "
            "still 'enabled'. Also export each list's unsubscribed subscribers, and import that file "
            "afterwards, as people who unsubscribed (means=unsubscribes, or --means unsubscribes)"
        )
        # A remedy would lead to the control for this file, and so opt out all its subscribers.
        return advise(message)
    if "unsubtime" in letters and subject.category is None:
        message = (
            "This looks like Mailchimp's unsubscribed contacts. They have left one audience, but are opted "
            f"out of all optional emails. To stop only one category, {ADD_CATEGORY}"
        )
        return advise(message, ADD_CATEGORY)
    return None


def doubt_provider_list(
    names: Collection[str], stated: Collection[str] = (), *, is_table: bool = True
) -> FieldFault | None:
    """The doubt about a provider's list of people who left, in an import of users; None for other files.

    It is settled if the column that gives the list away is among those whose meaning the caller has `stated`.
    """
    by_letters = {plain(name): name for name in names if name}
    found = _find_provider_list(set(by_letters))
    if found is None:
        return None
    content, meanings = found
    telltale = by_letters.get("suppressionreason") or by_letters.get("groupid") or by_letters["created"]
    if telltale in stated:
        return None
    sentences = [f"With its column {telltale!r}, this file looks like {content}"]
    sentences += [f"If these people {_CONDITIONS[one]}, {one}" for one in meanings]
    keep = [read_as(telltale, AS_ATTRIBUTE)] if is_table else []
    sentences.append(
        f"If they should get your emails, {keep[0] if keep else 'move that key into attributes'}"
    )
    return advise(". ".join(sentences), *meanings, *keep, code=ImportProblem.DOUBTFUL_COLUMN)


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


def _find_provider_list(letters: set[str]) -> tuple[str, list[Remedy]] | None:
    """The content of a list with these columns, and what it can mean."""
    if "suppressionreason" in letters:
        return "Postmark's suppressions", [UNSUBSCRIBES]
    if letters == _SENDGRID:
        return "SendGrid's unsubscribes or spam reports", [UNSUBSCRIBES, _COMPLAINTS]
    if letters == _SENDGRID | {"ip"}:
        return "SendGrid's spam reports", [_COMPLAINTS]
    if letters - {"status"} == _SENDGRID | {"reason"}:
        return "SendGrid's bounces or invalid addresses", [_BOUNCES]
    if letters - _SENDGRID - {"createdat"} in ({"groupid"}, {"groupid", "groupname"}):
        return "SendGrid's group unsubscribes", [UNSUBSCRIBES]
    return None
