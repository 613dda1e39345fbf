"""Routes for other services: test emails and previews of templates, and the domains of senders."""

from litestar import get, post
from litestar.di import NamedDependency
from litestar.params import FromQuery, JSONBody

from tidings.client.http import RemoteProblem, RemoteUnavailable
from tidings.client.internal.users import UsersClient
from tidings.contracts.codes import Channel, WhenAmbiguous
from tidings.contracts.email import EmailParts, TestEmail
from tidings.contracts.messages import DeliveryMessage
from tidings.contracts.senders import SendingDomains, choose_sender
from tidings.contracts.templates import GENERAL_CATEGORY, TestResult
from tidings.contracts.tracing import Trace
from tidings.contracts.users import Contact, Preferences
from tidings.delivery.channel import OutboundMessage
from tidings.delivery.outcome import Failed, Held, ProviderAccepted, Retry
from tidings.delivery.preparation.lookups import retry_for_service_outage
from tidings.delivery.preparation.provided_variables import ProvidedVariables
from tidings.delivery.worker import ChannelRuntime
from tidings.email.composed_email import ComposedEmail
from tidings.email.senders.sender import EmailSender, EmailSenders, SenderLookup
from tidings.kit.errors import Unavailable
from tidings.kit.ids import new_id, now
from tidings.kit.security.auth import only_services, requires


@get("/sending-domains", guards=[requires("emails:domains"), only_services], include_in_schema=False)
async def list_sending_domains(own_senders: NamedDependency[EmailSenders]) -> SendingDomains:
    """For the gateway, which checks new senders and `email.from`: the domains, in lower case and in ASCII."""
    return SendingDomains(domains=sorted(own_senders.domains), default=own_senders.default.domain.name)


@get("/sender-variable", guards=[requires("emails:test")], include_in_schema=False)
async def read_sender_variable(
    runtime: NamedDependency[ChannelRuntime],
    category: FromQuery[str] = GENERAL_CATEGORY,
    senders: FromQuery[str] = "",
) -> dict[str, str | None]:
    """For the template service: the variable `sender` of a test email with the same parameters."""
    users = runtime.collaborators.users
    provided = ProvidedVariables(users, runtime.collaborators.settings.default_sender())
    try:
        found = await users.category(category)
        choice = choose_sender(None, found.sender if found else None, list(filter(None, senders.split(","))))
        return dict(await provided.look_up_sender(choice.id))
    except (RemoteUnavailable, RemoteProblem) as error:
        detail = "Cannot look up the sender, because the user service is not responding"
        raise Unavailable(detail, code="users_unavailable") from error


@post("/test-emails", guards=[requires("emails:test")], status_code=200, include_in_schema=False)
async def send_test_email(
    data: JSONBody[TestEmail],
    runtime: NamedDependency[ChannelRuntime],
    own_senders: NamedDependency[EmailSenders],
    category: FromQuery[str] = GENERAL_CATEGORY,
    senders: FromQuery[str] = "",
) -> TestResult:
    """For the template service: send an email without a queue, the ledger or preferences.

    The suppression list still applies. The email comes from the sender of its `category`. `senders` are the
    only ones that the caller can use, separated by commas; empty means all.
    """
    users = runtime.collaborators.users
    if await _is_suppressed(data.to, users):
        return TestResult(sent=False, provider="none", detail="The address is on the suppression list")
    options = EmailParts(key_senders=list(filter(None, senders.split(","))))
    sender = await _find_sender(options, category, own_senders, users)
    if not isinstance(sender, EmailSender):
        return TestResult(sent=False, provider="none", detail=sender.detail)
    trial = new_id()
    message = DeliveryMessage(
        notification_id=trial,
        request_id=f"test-{trial}",
        channel=Channel.EMAIL,
        user_id=str(trial),
        template_id="test",
        accepted_at=now(),
        sandbox=data.sandbox,
    )
    contact = Contact(user_id=trial, email=data.to, preferences=Preferences())
    outbound = OutboundMessage(message, contact, data.to, ComposedEmail(data.email, sender))
    # A test email needs no claim: it is sent once, and the caller may repeat it.
    response = await runtime.router.send(outbound, None, trace=Trace(), when_ambiguous=WhenAmbiguous.GIVE_UP)
    provider = "none" if isinstance(response, Held) else response.provider
    return TestResult(sent=isinstance(response, ProviderAccepted), provider=provider, detail=response.detail)


async def _is_suppressed(address: str, users: UsersClient) -> bool:
    try:
        found = await users.check_addresses([address])
    except (RemoteUnavailable, RemoteProblem) as error:
        detail = "Cannot check the suppression list, because the user service is not responding"
        raise Unavailable(detail, code="users_unavailable") from error
    return bool(found.suppressed)


async def _find_sender(
    options: EmailParts, category_id: str, own_senders: EmailSenders, users: UsersClient
) -> EmailSender | Failed | Retry:
    try:
        category = await users.category(category_id)
    except (RemoteUnavailable, RemoteProblem) as error:
        return retry_for_service_outage("users", error)
    return await SenderLookup(own_senders, users).of(options, category)
