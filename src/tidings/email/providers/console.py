"""A provider for development that prints emails and sends nothing."""

import sys
from collections.abc import Iterator

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.channel import BeforeBody, Proven
from tidings.delivery.outcome import Answer, ProviderAccepted, Refused
from tidings.delivery.providers_file import ProviderConfig
from tidings.email.composed_email import OutboundEmail, from_of, parts_of
from tidings.email.providers.recipients import (
    Unaddressable,
    further_headers,
    own_message_id,
    recipients,
    subject_of,
)
from tidings.email.providers.resources import EmailResources
from tidings.kit.ids import now


class EmailConsoleConfig(ProviderConfig, frozen=True, kw_only=True, tag="console"):
    """Prints every email and sends nothing."""


class EmailConsoleProvider:
    """Prints headers, text and the names of files to standard output; the html where there is no text."""

    idempotent = False

    def __init__(self, name: str, _config: EmailConsoleConfig, _resources: EmailResources) -> None:
        self.name = name

    def takes(self, target: str) -> bool:  # noqa: ARG002 - all are printed alike
        return True

    async def send(self, outbound: OutboundEmail, before_body: BeforeBody) -> Answer:
        try:
            printed = "\n".join(self._lines(outbound))
        except Unaddressable as error:
            return Refused(self.name, ErrorOwner.RECIPIENT, str(error))
        except ValueError as error:
            return Refused(self.name, ErrorOwner.CONTENT, str(error))
        await before_body()
        try:
            sys.stdout.write(f"{printed}\n\n")
            sys.stdout.flush()
        except OSError as error:
            return Refused(self.name, ErrorOwner.OUTAGE, f"Cannot write to standard output: {error}")
        return ProviderAccepted(provider=self.name, detail="Printed, not sent", at=now())

    async def ping(self) -> None:
        """Always succeeds."""

    async def prove(self) -> Proven | Refused:
        """There is no login."""
        return Proven("It sends nothing, and needs no credentials")

    async def close(self) -> None:
        """There is no connection to close."""

    def _lines(self, outbound: OutboundEmail) -> Iterator[str]:
        whom, email = recipients(outbound), outbound.content.email
        headers = {
            "From": str(from_of(outbound)),
            "To": str(whom.to),
            "Cc": ", ".join(whom.cc),
            "Bcc": ", ".join(whom.bcc),
            "Reply-To": ", ".join(parts_of(outbound).replies),
            "Subject": subject_of(outbound),
            **further_headers(outbound),
            **own_message_id(outbound),
        }
        yield from (f"{name}: {value}" for name, value in headers.items() if value)
        yield f"\n{email.text or email.html or ''}"
        for file in outbound.content.files:
            yield f"[{file.filename}: {file.content_type}, {len(file.content)} bytes]"
