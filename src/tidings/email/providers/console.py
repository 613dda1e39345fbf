"""A provider for development that prints emails and sends nothing."""

from collections.abc import Iterator

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Refused
from tidings.delivery.providers.console import ConsoleProvider
from tidings.email.composed_email import ComposedEmail, OutboundEmail
from tidings.email.providers.recipients import EmailFields, Unaddressable


class EmailConsoleProvider(ConsoleProvider[ComposedEmail, str]):
    """Prints headers, text and the names of files. If there is no text, it prints the HTML."""

    def _format_message(self, outbound: OutboundEmail) -> str | Refused:
        try:
            return "\n".join(self._format_lines(outbound)) + "\n"
        except Unaddressable as error:
            return Refused(self.name, ErrorOwner.RECIPIENT, str(error))
        except ValueError as error:
            return Refused(self.name, ErrorOwner.CONTENT, str(error))

    def _format_lines(self, outbound: OutboundEmail) -> Iterator[str]:
        email = EmailFields(outbound)
        headers = {
            "From": str(email.sender),
            "To": str(email.whom.to),
            "Cc": ", ".join(email.whom.cc),
            "Bcc": ", ".join(email.whom.bcc),
            "Reply-To": ", ".join(map(str, email.replies)),
            "Subject": email.subject,
            **email.headers,
            **email.message_id,
        }
        yield from (f"{name}: {value}" for name, value in headers.items() if value)
        yield f"\n{outbound.content.email.text or email.html or ''}"
        for file in outbound.content.files:
            yield f"[{file.filename}: {file.content_type}, {len(file.content)} bytes]"
