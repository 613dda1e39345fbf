"""Recipients and headers of an email as text, for JSON APIs."""

from dataclasses import dataclass

from tidings.email.composed_email import OutboundEmail, copies_of, from_of, parts_of, reader_of
from tidings.email.mime.builder import automatic_headers
from tidings.email.receipts.references import write_reference
from tidings.email.return_path import ReturnPath
from tidings.kit.mail.addresses import NamedAddress, UnusableAddress, ascii_address, named_address
from tidings.kit.mail.headers import check_header, on_one_line


class Unaddressable(ValueError):
    """The user's own address cannot be written for this provider."""


@dataclass(frozen=True, slots=True)
class Recipients:
    """The recipients, each address only once: SendGrid rejects messages that repeat one."""

    to: NamedAddress
    cc: list[str]
    bcc: list[str]

    @property
    def addresses(self) -> list[str]:
        """The user's address, followed by the copies."""
        return [self.to.address, *self.cc, *self.bcc]

    @property
    def only_one(self) -> bool:
        """Whether every remark about a recipient must be about `to`."""
        return not self.cc and not self.bcc


def recipients(outbound: OutboundEmail) -> Recipients:
    """The recipients of the email.

    Raises:
        Unaddressable: the user's address is not valid.
        UnusableAddress: the address of a copy is not valid.
    """
    name = None if outbound.only_copy else outbound.contact.name
    try:
        to = NamedAddress(on_one_line(name or ""), ascii_address(reader_of(outbound)))
    except UnusableAddress as error:
        raise Unaddressable(*error.args) from error
    copies = copies_of(outbound).items()
    seen = {to.address.casefold()}
    cc, bcc = ([one for key, one in copies if key.startswith(field)] for field in ("cc", "bcc"))
    return Recipients(to, _deduplicate_addresses(cc, seen), _deduplicate_addresses(bcc, seen))


class EmailFields:
    """The fields of an email for a JSON API. `headers` are the same as in MIME, but not folded.

    Raises:
        Unaddressable: the user's address is not valid.
        ValueError: another address is not valid, or a header is not one that callers may set.
    """

    def __init__(self, outbound: OutboundEmail) -> None:
        email = outbound.content.email
        parts = parts_of(outbound)
        self.whom = recipients(outbound)
        self.sender = from_of(outbound)
        self.replies = list(map(named_address, parts.replies))
        self.subject = on_one_line(email.subject)
        self.html = email.html
        self.text = email.text or (None if email.html else "\n")
        """An empty email gets a line end, because JSON APIs reject emails without a body."""
        for name, value in parts.headers.items():
            check_header(name, value)
        automatic = {name: value.replace("\r\n", "") for name, value in automatic_headers(outbound)}
        self.headers = {**parts.headers, **automatic}
        self.message_id = {"Message-ID": outbound.content.sender.message_id(outbound.message.notification_id)}
        """The header that is the same on every attempt, for providers that keep it."""


def reference_of(outbound: OutboundEmail, whom: Recipients, paths: ReturnPath) -> str:
    """The reference that webhooks return, for the custom data of every provider."""
    to = None if whom.only_one else outbound.target
    return write_reference(outbound.message.notification_id, to, paths, outbound.only_copy)


def _deduplicate_addresses(addresses: list[str], seen: set[str]) -> list[str]:
    new = []
    for address in map(ascii_address, addresses):
        if address.casefold() not in seen:
            seen.add(address.casefold())
            new.append(address)
    return new
