"""Column names of common exports, in English, German, French and Spanish.

They cover exports of Mailchimp, SendGrid, HubSpot, Brevo, Klaviyo, listmonk, Ghost, Substack,
Buttondown, beehiiv, Kit, Google Contacts, Outlook and Shopify.
"""

import re
from collections.abc import Mapping
from enum import StrEnum
from unicodedata import normalize

from tidings.contracts.users.imports import ADDED_COLUMNS, AS_CATEGORY

ATTRIBUTE = "attributes."


class ColumnPart(StrEnum):
    """The meaning of a column that is not a field of Tidings."""

    GIVEN_NAME = "given name"
    FAMILY_NAME = "family name"
    ATTRIBUTES = "attributes"
    UNSUBSCRIBED = "unsubscribed"
    BLOCKED = "blocklisted"
    """Like `UNSUBSCRIBED`, but never about only one category."""
    OPT_OUT_REASON = "reason of an opt-out"
    """Like `UNSUBSCRIBED`, but any text means yes."""
    NO_MARKETING = "opted out of marketing"
    SUBSCRIBED = "subscribed"
    STATUS = "subscription status"
    STATED_STATUS = "status of the subscription"
    """Like `STATUS`, but known from the caller or the export. `canceled` and `paused` are opt-outs."""
    ANY_STATUS = "status of the subscription or the account"
    ACCOUNT_STATUS = "status of the account"
    """Only the caller can say this of a column. Only words such as `unsubscribed` are about consent in it."""
    CUSTOM_STATUS = "custom status"
    """A field `status` that a customer has added to a known product, whose own columns state the consent."""
    BOUNCED = "bounced"
    BOUNCE_REASON = "reason of a bounce"
    COMPLAINED = "reported spam"


UNSETTLED = frozenset({ColumnPart.ANY_STATUS, ColumnPart.CUSTOM_STATUS})
"""Statuses of which only their cells, or the caller, can say whether they are about the subscription."""
TEXTS = "text messages: "
"""Begins the field of a consent column that is about text messages, as in `SMS blacklisted`."""
EVERYTHING = "everything: "
"""Begins the field of a consent column that names no channel, as in `Unsubscribed`."""
CONSENT = frozenset(
    f"{about}{part}"
    for about in ("", TEXTS, EVERYTHING)
    for part in set(ColumnPart) - {ColumnPart.GIVEN_NAME, ColumnPart.FAMILY_NAME, ColumnPart.ATTRIBUTES}
)
"""Columns about consent. A file can have several of the same kind."""

FIELDS: Mapping[str, str] = {
    "external_id": "external id; ext id",
    "name": "name; full name; display name; Anzeigename; nom; nom complet; nombre; nombre completo",
    "email": "email; mail; email address; E-mail 1 - Value; E-Mail-Adresse; Mailadresse; adresse e-mail; "
    "adresse mail; adresse de messagerie; courriel; adresse courriel; correo; correo electrónico; "
    "dirección de correo; dirección de correo electrónico",
    "phone": "mobile; mobile phone; mobile number; mobile phone number; cell phone; cell; sms; sms phone "
    "number; sms number; Handy; Handynummer; Mobiltelefon; Mobilnummer; portable; téléphone "
    "portable; téléphone mobile; móvil; teléfono móvil; celular; phone; phone number; Phone 1 - "
    "Value; telephone; telephone number; Telefon; Telefonnummer; téléphone; numéro de téléphone; "
    "teléfono; número de teléfono",
    "locale": "locale; language; preferred language; Sprache; langue; idioma",
    "time_zone": "time zone; Zeitzone; fuseau horaire; zona horaria; huso horario",
    ColumnPart.GIVEN_NAME: "given name; first name; forename; Vorname; prénom",
    ColumnPart.FAMILY_NAME: "family name; last name; surname; Nachname; Familienname; nom de famille; "
    "apellido; apellidos",
    ColumnPart.ATTRIBUTES: "attributes",
    ColumnPart.UNSUBSCRIBED: "unsubscribed; unsubscribed at; unsubscribe date; unsub time; opt out; "
    "opted out; email opt out; opted out of email; email unsubscribed; opt out date; "
    "is unsubscribed; unsubscribed on; email unsubscribed at; email opted out; has opted out of email; "
    "opted out at; opted out date; abgemeldet; abbestellt; désabonné; désinscrit; dado de baja; baja; "
    "cancelado; email disabled; unsubscription date",
    ColumnPart.BLOCKED: "unsubscribed from all email; portal unsubscribe; global unsubscribe; blacklisted; "
    "blocklisted; email blacklist; email blacklisted; email blocklist; email blocklisted; do not email; "
    "email suppressions",
    ColumnPart.OPT_OUT_REASON: "reason of an opt-out",
    ColumnPart.NO_MARKETING: "opted out of marketing; do not market; marketing opt out; newsletter opt out",
    ColumnPart.SUBSCRIBED: "subscribed; accepts email marketing; accepts marketing; email marketing; "
    "email marketing consent; marketing consent; email consent; opt in; email opt in; opted in; newsletter; "
    "is subscribed; subscribed to emails; subscribed to email; subscribed to newsletter; email subscribed; "
    "newsletter subscribed; marketing opt in; email marketing opt in; newsletter opt in; "
    "newsletter consent; subscribed at; "
    "akzeptiert E-Mail-Marketing; abonniert; accepte le marketing par e-mail; abonné; "
    "acepta marketing por correo electrónico; suscrito",
    ColumnPart.STATUS: "subscription status; subscriber status; subscribe status; email status; "
    "email marketing status; email subscriber status; newsletter status; "
    "email subscription status; marketing contact status; subscriber type",
    ColumnPart.STATED_STATUS: "status of the subscription",
    ColumnPart.ANY_STATUS: "status; statut; estado",
    ColumnPart.BOUNCED: "bounced; hard bounced; clean time; portal bounce; global bounce; "
    "invalid email address; email bounced date",
    ColumnPart.BOUNCE_REASON: "email hard bounce reason",
    ColumnPart.COMPLAINED: "complained; spam report; reported spam; portal spam report",
}
ALSO_ATTRIBUTES = frozenset(
    {
        "emaildisabled",
        "unsubscriptiondate",
        "subscribertype",
        "subscribedat",
        "marketingcontactstatus",
        "emailsubscriptionstatus",
    }
)
"""Columns about consent that `other_columns=attributes` stores too, because stored filters may use them."""

_OPTED_OUT_OF = re.compile(r"(?:optedoutofemail|unsubscribedfrom)(?!.*(?:time|date|campaign|reason))")
"""HubSpot has such a column for each type of email: `Opted out of email: Marketing Information`."""
MAY_REFUSE = re.compile(
    r"unsub|optedout|optout|blacklist|blocklist|suppress|donot|abgemeldet|abbestell|desabonn|desinscri|debaja"
)
_OTHER_CHANNEL = re.compile(r"whatsapp|phone|push|fax|call(?!y)")
_OTHER_TOPIC = re.compile(r"cookie|terms|tracking|privacy|analytics|location|enrichment")
_NEAR_CONSENT = re.compile(
    r"consent|optin|optedin|subscribe(?!r)|subscri(?:ber|ption)s?(?:status|state|active|cancell?ed)?$|"
    r"newsletter|marketing|mailing(?!address|street|city|state|zip|postal|country)|"
    r"permission|gdpr|dsgvo|werbung|abonn|suscri|bounce|complain|"
    r"(?<!alternatee)mail(?:s|ok|able|sallowed|senabled|disabled)$|"
    r"(?:accepts?|allows?|wants?|receives?|can|may|okto)(?:e?mail|news)$|"
    r"sperr|widerspr|werbe(?:verbot|frei|erlaub)|zustimm|einwillig|robinson|kontaktverbot|kontaktier|contactable|"
    r"^(?:no|non|dont|never|stop|kein|keine|nepas|pasde)(?:bulk)?(?:e?mail|contact|kontakt|sms|text|promo|pub|ads$)"
)
_HARMLESS = frozenset({"activesubscription", "emailsuppressionstimestamp", "smstransactionalconsent"})
"""Substack's column for paying readers, and two of Klaviyo's whose opt-outs its other columns repeat."""
_OTHER_ANSWERS = frozenset({"complimentaryplan", "enrichmentoptout", "taxexempt"})
"""Columns with yes and no in every export of Ghost, HubSpot and Shopify."""
_SHORT_REFUSAL = re.compile(r"(?<![a-z])(?:dnc|dnd|dne|dnm)(?![a-z])", re.IGNORECASE)
"""Abbreviations of "do not contact", "disturb", "email" and "mail"."""
_EMAILS = re.compile(r"mail|correo|courriel")
_TEXTS = re.compile(r"sms|textmessag(?:es?|ing)|text(?=marketing|opt)|(?<=donot)text")
_DETAIL_OF_CONSENT = re.compile(
    r"transactional|(?:timestamp|time|date|(?<!ed)at|updated(?:at)?|level|from|doubleoptin)$"
)
_DETAIL_OF_REFUSAL = re.compile(r"(?:reason(?:other)?|campaign(?:id|title)?|(?<!sh)ip|method|source)$")


def plain(header: str) -> str:
    """Letters and digits without accents, so that `E-Mail` and `PRENOM` are recognised."""
    return "".join(filter(str.isalnum, normalize("NFKD", header.casefold())))


_NAMES = {plain(name): field for field, names in FIELDS.items() for name in names.split("; ")}


PHONE_NAMES = [plain(name) for name in FIELDS["phone"].split("; ")]
"""Names of columns with phone numbers. Mobile phones come first, because landlines get no text messages."""


def field_of(header: str) -> str | None:
    """The field or part for a column name; None if it is unknown."""
    if header.lower().startswith(ATTRIBUTE):
        return _parse_attribute_header(header) if len(header) > len(ATTRIBUTE) else None
    letters = plain(header)
    if is_about_texts(header) and letters not in PHONE_NAMES:
        # Such a column has the name of one about emails, as in `Accepts SMS Marketing`, or of a general one.
        parts = (_look_up_field(_TEXTS.sub(instead, letters)) for instead in ("email", ""))
        part = next((part for part in parts if part in CONSENT), None)
        return part and f"{TEXTS}{ColumnPart.STATUS if part == ColumnPart.ANY_STATUS else part}"
    field = _look_up_field(letters)
    return f"{EVERYTHING}{field}" if field in CONSENT and not _EMAILS.search(letters) else field


def _look_up_field(letters: str) -> str | None:
    return _NAMES.get(letters) or (ColumnPart.NO_MARKETING if _OPTED_OUT_OF.match(letters) else None)


def is_consent(field: str) -> bool:
    """Whether a field is about consent: in general, or to the category that the caller has named."""
    return field in CONSENT or field.startswith(AS_CATEGORY)


def is_added(header: str) -> bool:
    """Whether Tidings has added a column to a file of rejected rows."""
    return header in ADDED_COLUMNS


def is_about_texts(header: str) -> bool:
    """Whether a column is about text messages."""
    return bool(_TEXTS.search(plain(header)))


def looks_like_consent(header: str) -> bool:
    """Whether a column that is not read as consent may say who wants no messages, by its name."""
    letters = plain(header)
    if letters in _HARMLESS or _DETAIL_OF_REFUSAL.search(letters):
        return False
    if is_about_other_things(header) and not is_about_texts(header):
        return False
    if MAY_REFUSE.search(letters) or _SHORT_REFUSAL.search(header):
        return True
    if (field := field_of(header)) in CONSENT:
        return not field.endswith(ColumnPart.ANY_STATUS)  # only its cells show what a status is about
    is_near = _NEAR_CONSENT.search(letters) or (is_about_texts(header) and "accept" in letters)
    return bool(is_near) and not _DETAIL_OF_CONSENT.search(letters)


def is_about_other_things(header: str) -> bool:
    """Whether a column is about another channel or topic, or only gives a detail of an opt-out."""
    letters = plain(header)
    if _OTHER_CHANNEL.search(letters) and not _EMAILS.search(letters):
        return True
    return letters in _HARMLESS or any(other.search(letters) for other in (_OTHER_TOPIC, _DETAIL_OF_REFUSAL))


def has_known_answers(header: str) -> bool:
    """Whether yes and no in a column are known not to be about emails or text messages."""
    letters = plain(header)
    if letters in _OTHER_ANSWERS | _HARMLESS:
        return True
    # Answers below `Email campaign` or `Newsletter or WhatsApp` can still be about our messages.
    may_be_ours = any(one.search(letters) for one in (_EMAILS, _TEXTS, _DETAIL_OF_REFUSAL))
    return is_about_other_things(header) and not may_be_ours and "newsletter" not in letters


def is_reason(header: str) -> bool:
    """Whether a column gives the reason for an opt-out, or another detail of it."""
    return all(one.search(plain(header)) for one in (MAY_REFUSE, _DETAIL_OF_REFUSAL))


def may_be_address(header: str) -> bool:
    """Whether an unknown column may contain the email address."""
    return bool(_EMAILS.search(plain(header)))


def attribute_named(header: str) -> str:
    """The attribute for a column that is not one of our fields."""
    bare = header[len(ATTRIBUTE) :] if header.lower().startswith(ATTRIBUTE) else header
    return ATTRIBUTE + (re.sub(r"\W+", "_", bare.strip().lower()).strip("_") or "<name>")


def _parse_attribute_header(header: str) -> str | None:
    """An attribute has the letters that it is given, unless a program put the whole header into capitals."""
    name = header[len(ATTRIBUTE) :]
    if header.startswith(ATTRIBUTE):
        return header
    return ATTRIBUTE + name.lower() if name in {name.lower(), name.upper(), name.title()} else None
