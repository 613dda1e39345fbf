"""Placeholders of other services and languages, which would be sent as text if they are not translated."""

import re
from collections.abc import Iterator
from urllib.parse import unquote

from tidings.rendering.lint.contact_fields import attribute_for, fallback_for, with_fallback
from tidings.rendering.lint.date_patterns import fix_date_patterns
from tidings.rendering.lint.listmonk import TRACK_LINK, translate_listmonk_value
from tidings.rendering.syntax.tags import TAGS

MAX_NAMED = 10
"""Tags that are named after a single field."""
MAILCHIMP_TAG = re.compile(r"\*\|[^|*\s][^|*]*+\|\*")
_ENCODED = re.compile(r"(?:%7B){2,3}(?:(?!%7[BD])[^\s\"'<>]){1,200}(?:%7D){2,3}", re.IGNORECASE)

# The pages that describe them:
# https://mailchimp.com/help/all-the-merge-tags-cheat-sheet/
# https://documentation.mailgun.com/docs/mailgun/user-manual/sending-messages/batch-sending
# https://www.twilio.com/docs/sendgrid/ui/sending-email/create-and-manage-unsubscribe-groups
# https://dev.mailjet.com/email/template-language/
# https://v3.developer.constantcontact.com/api_guide/design_code_emails.html
# https://help.oneclickpolitics.com/hc/en-us/articles/228081588 (Campaign Monitor)
# https://activepedia.com/index.php?title=Unsubscribe_Link (ActiveCampaign)
# https://www.mailersend.com/help/how-to-use-variables
_TAGS = (
    (MAILCHIMP_TAG, "Mailchimp"),
    (re.compile(r"%%=?[A-Za-z_][^%\n]{0,200}%%"), "Salesforce"),
    (re.compile(r"%recipient(?:\.\w++)?+%|%(?:tag_|mailing_list_)?unsubscribe_(?:url|email)%"), "Mailgun"),
    (re.compile(r"<%\s*+asm_\w++\s*+%>"), "SendGrid"),
    (re.compile(r"\[%\s*+\w[^%\]]*+%\]"), "SendGrid"),
    (re.compile(r"\[Sender_\w++\]|(?<=[\"'])\[(?:[Uu]nsubscribe\w*+|[Ww]eblink)\](?=[\"'])"), "SendGrid"),
    (re.compile(r"<%[=-]?[^%<>]++%>"), "ERB or EJS"),
    (re.compile(r"\[\[(?:data|var):[^\[\]]++\]\]|\[\[UNSUB_LINK\w*+\]\]"), "Mailjet"),
    (re.compile(r"\[\[(?!UNSUB_)[A-Za-z]\w*+(?: OR [^\[\]]++)?+\]\]"), "Constant Contact"),
    (re.compile(r"\[\w++,fallback=[^\[\]]*+\]"), "Campaign Monitor"),
    (re.compile(r"(?<![\w%])%[A-Z_]{4,40}%"), "ActiveCampaign"),
    (re.compile(r"\{\$[A-Za-z_]\w*+\}"), "MailerSend"),
    (re.compile(rf"{TRACK_LINK}\b"), "listmonk"),
    # A single word in such quotation marks may also be a normal quotation.
    (re.compile(r"(?:«|&laquo;)[^\W_]++(?:_[^\W_]++)++(?:»|&raquo;)"), "Word"),
    (re.compile(r"\$\{[A-Za-z_][\w.]*+\}"), "JavaScript, Java or the shell"),
    (re.compile(r"(?<![\w${#@)\]])\{ ?+[A-Za-z_]\w*+ ?+\}(?!\})"), "one brace instead of two"),
    (_ENCODED, "a URL-encoded tag"),
)
_NAME = re.compile(r"[A-Za-z_]\w*+(?:\.[A-Za-z_]\w*+)*+")
_CONDITION = re.compile(r"\*\|(?:IF|ELSE|END|INTERESTED)\w*+")
_DEFAULT = re.compile(r'(?:,fallback=| OR "|:")([^"\\\[\]{}]{1,200}+)"?\]')
_EXPRESSION = re.compile(r"\{\{([^{}]*+)\}\}")
_PREFIXES = ("recipient.", "data.", "var.")
_STATEMENT = re.compile(r"\*\|(IF|IFNOT|ELSEIF):([^|*]++)\|\*")
_COMPARISON = re.compile(r"(\w++)\s*+(!=|>=|<=|=|>|<)\s*+(.++)")
_FIXED = {
    "*|ELSE:|*": "{% else %}",
    "*|END:IF|*": "{% endif %}",
    # Subject and preview text have their own fields.
    "*|MC:SUBJECT|*": "",
    "*|MC_PREVIEW_TEXT|*": "",
    TRACK_LINK: "",
}
_OF_SENDER = {
    "*|LIST:COMPANY|*": "{{ sender.name|text }}",
    "*|LIST:ADDRESS|*": "{{ sender.postal_address|text }}",
    "*|LIST:ADDRESSLINE|*": "{{ sender.postal_address|text }}",
    "*|HTML:LIST_ADDRESS_HTML|*": "{{ sender.postal_address|text }}",
}
UNSUBSCRIBE = "{{ unsubscribe_url }}"
PREFERENCES = "{{ preferences_url }}"
_LINK = re.compile(r"<%\s*+(asm_\w++)\s*+%>")
_OPENED = {"IF": "if ", "IFNOT": "if not ", "ELSEIF": "elif "}
# Each pattern ends at the next brace, because these sources may not compile.
_OWN = re.compile(r"(\{\{[^{}]*+\}\}|\{%[^{}]*+\})")


def find_merge_tags(source: str) -> Iterator[tuple[str, str, str]]:
    """Yield each placeholder of another service, such as `*|FNAME|*`, once, with service and replacement."""
    text = TAGS.sub(" ", source)
    seen = set[str]()
    for pattern, owner in _TAGS:
        for found in pattern.finditer(text):
            if found[0] not in seen and len(seen) < MAX_NAMED:
                seen.add(found[0])
                yield found[0], owner, _suggest_replacement(found[0])
    for tag, code in {found[0]: found[1] for found in _EXPRESSION.finditer(source)}.items():
        if len(seen) < MAX_NAMED and (translated := translate_listmonk_value(code)):
            seen.add(tag)
            yield tag, "listmonk", translated


def translate_merge_tags(
    source: str, *, html: bool, owner: str | None = None, attributes: bool = False
) -> str:
    """Replace other services' placeholders with variables and conditions, where they have equivalents.

    With an `owner`, only placeholders of that service count. Date patterns of other libraries are also
    translated. With `attributes`, a variable that a request lacks is the recipient's attribute of that name.
    """

    def translate_link(found: re.Match[str]) -> str:
        address = PREFERENCES if "preferences" in found[1] else UNSUBSCRIBE
        return address if "raw" in found[1] else format_link(address, source, found.start(), html=html)

    linked = _LINK.sub(translate_link, source)
    pieces = _OWN.split(linked if owner else _EXPRESSION.sub(_translate_listmonk_tag, linked))
    for at in range(0, len(pieces), 2):
        for pattern, whose in _TAGS:
            if owner in {None, whose}:
                pieces[at] = pattern.sub(
                    lambda found: _translate_merge_tag(found[0], attributes=attributes), pieces[at]
                )
    return fix_date_patterns("".join(pieces))


def format_link(address: str, source: str, at: int, label: str | None = None, *, html: bool) -> str:
    """Format an unsubscribe or preferences link as an `<a>` element, to insert into `source` at `at`.

    Inside an HTML tag, or in plain text, only the address is returned.
    """
    if not html or source.rfind("<", 0, at) > source.rfind(">", 0, at):
        return address
    return f'<a href="{address}">{label or ("Preferences" if address == PREFERENCES else "Unsubscribe")}</a>'


def _translate_listmonk_tag(found: re.Match[str]) -> str:
    translated = translate_listmonk_value(found[1])
    return found[0] if translated is None else translated


def _translate_merge_tag(tag: str, *, attributes: bool) -> str:
    if tag in _FIXED:
        return _FIXED[tag]
    if statement := _STATEMENT.match(tag):
        condition = _translate_condition(statement[2].strip(), attributes=attributes)
        return f"{{% {_OPENED[statement[1]]}{condition} %}}"
    unknown = _CONDITION.match(tag) or tag.startswith(("<% ", "<%-"))
    return tag if unknown else _suggest_replacement(tag, attributes=attributes)


def _translate_condition(text: str, *, attributes: bool) -> str:
    """Translate the condition of Mailchimp's `*|IF:…|*` into an expression of our template language.

    The tested variable gets a default, so that rendering does not fail if a request leaves it out.
    """
    found = _COMPARISON.fullmatch(text)
    if found is None:
        return _with_default(text.lower(), '""', attributes=attributes)
    name = found[1].lower()
    sign = "==" if found[2] == "=" else found[2]
    value = found[3].strip("\"' ")
    if value.isdecimal():
        return f"{_with_default(name, '0', attributes=attributes)} {sign} {value}"
    tested = _with_default(name, '""', attributes=attributes)
    return f'{tested} {sign} "{value}"'


def _with_default(name: str, default: str, *, attributes: bool) -> str:
    if attributes and (attribute := attribute_for(name)):
        default = f"{attribute}|default({default})"
    return f"{name}|default({fallback_for(name) or default})"


def _suggest_replacement(tag: str, *, attributes: bool = False) -> str:
    """The template tag to write instead of another service's placeholder."""
    if _CONDITION.match(tag):
        return "{% if … %}…{% endif %}"
    if tag == TRACK_LINK:
        return "the address without it"
    if _ENCODED.match(tag):
        return f"{{{{ {unquote(tag).strip('{} ')} }}}}"
    if tag in _OF_SENDER:
        return _OF_SENDER[tag]
    return _suggest_variable(tag, attributes=attributes)


def _suggest_variable(tag: str, *, attributes: bool) -> str:
    lowered = tag.lower()
    if "preferences" in lowered or "update_profile" in lowered:
        return PREFERENCES
    if "unsub" in lowered:
        return UNSUBSCRIBE
    found = _NAME.search(tag.replace(":", ".").removeprefix("%%=").removeprefix("&laquo;"))
    name = found[0] if found else "name"
    for prefix in _PREFIXES:
        name = name.removeprefix(prefix)
    name = name.lower() if name.isupper() else name
    default = _DEFAULT.search(tag)
    otherwise = f'|default("{default[1]}", true)' if default else ""
    attribute = attribute_for(name) if attributes and not fallback_for(name) else None
    value = f"{name}|default({attribute}|text)" if attribute else with_fallback(name)
    return f"{{{{ {value}{otherwise} }}}}"
