"""Checks whether emails of each sender can be sent.

New senders need a domain that the email service knows. The settings of that service may change afterwards.
"""

from collections.abc import Iterable

from tidings.client.http import RemoteProblem, RemoteUnavailable, ServiceHttp
from tidings.contracts.senders import MAX_SENDERS, Senders, SendingDomains
from tidings.kit.diagnosis.examination import DiagnosticCheck
from tidings.kit.diagnosis.findings import Area, Finding, Subject
from tidings.kit.mail.addresses import ascii_domain


def look_at_senders(users: ServiceHttp, email: ServiceHttp) -> DiagnosticCheck:
    """The check for all senders in the user service."""

    async def examine() -> Iterable[Finding]:
        try:
            domains = (await email.read(SendingDomains, "/sending-domains")).domains
            found = await users.read(Senders, "/senders", params={"limit": str(MAX_SENDERS)})
        except (RemoteProblem, RemoteUnavailable):
            return []  # the findings about the services say why
        by_id = {sender.id: ascii_domain(sender.address.rpartition("@")[2]) for sender in found.senders}
        return [_waiting(sender, domain) for sender, domain in by_id.items() if domain not in domains]

    return DiagnosticCheck(Subject(Area.SETTINGS, "senders"), examine)


def _waiting(sender_id: str, domain: str) -> Finding:
    remedy = f'Add a table [domains."{domain}"] to the providers file of the email service, and restart it'
    return Subject(Area.SETTINGS, f"sender {sender_id}").error(
        f"Emails from this sender wait, because the email service cannot send from {domain}", remedy
    )
