"""The format of SendEmail.

https://docs.aws.amazon.com/ses/latest/APIReference-V2/API_SendEmail.html
"""

import msgspec


class Text(msgspec.Struct, frozen=True):
    """A text and its character set. The simulator always reads it as Unicode."""

    data: str = msgspec.field(name="Data")
    charset: str = msgspec.field(name="Charset", default="UTF-8")


class Body(msgspec.Struct, frozen=True, rename="pascal"):
    """The two bodies."""

    text: Text | None = None
    html: Text | None = None


class SesHeader(msgspec.Struct, frozen=True, rename="pascal"):
    """A header, or a tag."""

    name: str
    value: str


class SesAttachment(msgspec.Struct, frozen=True, rename="pascal"):
    """A file, in base64."""

    file_name: str
    raw_content: str
    content_type: str = "application/octet-stream"
    content_id: str | None = None
    content_disposition: str = "ATTACHMENT"


class Simple(msgspec.Struct, frozen=True, rename="pascal"):
    """An email in parts."""

    subject: Text
    body: Body
    headers: list[SesHeader] = []
    attachments: list[SesAttachment] = []


class Raw(msgspec.Struct, frozen=True, rename="pascal"):
    """A whole message, in base64."""

    data: str


class SesContent(msgspec.Struct, frozen=True, rename="pascal"):
    """The content of an email, in one of three forms."""

    simple: Simple | None = None
    raw: Raw | None = None


class SesDestination(msgspec.Struct, frozen=True, rename="pascal"):
    """The recipients."""

    to_addresses: list[str] = []
    cc_addresses: list[str] = []
    bcc_addresses: list[str] = []

    @property
    def recipients(self) -> list[str]:
        return [*self.to_addresses, *self.cc_addresses, *self.bcc_addresses]


class SesRequest(msgspec.Struct, frozen=True, rename="pascal"):
    """The body of SendEmail, with the fields that the simulator reads."""

    from_email_address: str | None = None
    destination: SesDestination = SesDestination()
    reply_to_addresses: list[str] = []
    content: SesContent | None = None
    email_tags: list[SesHeader] = []
    configuration_set_name: str | None = None
