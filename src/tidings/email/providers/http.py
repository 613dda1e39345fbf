"""The common part of all email providers with an HTTP API."""

from abc import abstractmethod
from dataclasses import replace
from typing import ClassVar

from tidings.contracts.codes import ErrorOwner
from tidings.delivery.outcome import Refused
from tidings.delivery.providers.batches import BatchProvider
from tidings.delivery.providers.http import ApiRequest, HttpProvider
from tidings.email.composed_email import ComposedEmail, OutboundEmail, built, copies_of, parts_of, reader_of
from tidings.email.providers.recipients import Unaddressable
from tidings.kit.mail.addresses import strip_name


class HttpEmailProvider(HttpProvider[ComposedEmail, str]):
    """An email provider with an HTTP API. Subclasses write the request and interpret the response."""

    max_bytes: ClassVar[int | None] = None
    """The maximum size of a request, if an email that the gateway accepts can be larger."""
    accepts_empty_files: ClassVar[bool] = True

    @abstractmethod
    def _write_request(self, outbound: OutboundEmail) -> ApiRequest | Refused:
        """The request that sends this email. This may be called in another thread.

        Raises:
            Unaddressable: the provider cannot send to the recipient's address.
            ValueError: another address, or a header, is not valid.
        """

    def can_reach(self, target: str) -> bool:
        """Whether the part before the @ is ASCII.

        No such API documents more, and SES and Postmark accept less.
        """
        return target.rpartition("@")[0].isascii()

    async def _build_request(self, outbound: OutboundEmail) -> ApiRequest | Refused:
        parts = parts_of(outbound)
        sender = outbound.content.sender
        # The headers name each cc, also if copies are sent apart.
        shown = (sender.address, *parts.cc, *map(strip_name, parts.replies))
        if not all(map(self.can_reach, (*shown, reader_of(outbound), *copies_of(outbound).values()))):
            return self._refuse_unsupported_email("It does not accept non-ASCII letters before the @")
        for file in outbound.content.files:
            if not (file.content or self.accepts_empty_files):
                return self._refuse_unsupported_email(
                    f"It does not accept empty attachments, such as {file.filename}"
                )
        try:
            request = await built(outbound, self._write_request)
        except Unaddressable as error:
            return self._build_refusal(ErrorOwner.RECIPIENT, str(error))
        except ValueError as error:
            return self._build_refusal(ErrorOwner.CONTENT, str(error))
        if (
            isinstance(request, ApiRequest)
            and self.max_bytes is not None
            and len(request.body) > self.max_bytes
        ):
            detail = f"With its files in base64 the email has {len(request.body)} bytes, and it takes at most"
            return self._refuse_unsupported_email(f"{detail} {self.max_bytes}")
        return request

    def _refuse_unsupported_email(self, detail: str) -> Refused:
        return replace(self._build_refusal(ErrorOwner.CONTENT, detail), elsewhere=True)


class BatchEmailProvider(HttpEmailProvider, BatchProvider[ComposedEmail, str]):
    """An email provider with a batch call. Emails with files go alone: Resend would drop the files."""

    def batch_size(self, outbound: OutboundEmail, /) -> int:
        return 1 if outbound.content.files else super().batch_size(outbound)
