"""Sends through SMTP, with any relay or mailbox provider (RFC 5321)."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from time import monotonic

from tidings.contracts.codes import ErrorOwner, Priority
from tidings.delivery.channel import BeforeBody, BundleProvider, Proven, SendsInRounds
from tidings.delivery.outcome import Answer, ProviderAccepted, Refused
from tidings.delivery.providers.http import REJECTED_LOGIN_SECONDS
from tidings.email.composed_email import ComposedEmail, OutboundEmail, built, copies_of
from tidings.email.mime import addresses, write_email
from tidings.email.providers.resources import EmailResources
from tidings.email.providers.smtp.config import SmtpConfig
from tidings.email.providers.smtp.errors import (
    ConversationLost,
    FewerConnections,
    ReplyRefused,
    SmtpError,
)
from tidings.email.providers.smtp.login import login_of
from tidings.email.providers.smtp.mail import Mail
from tidings.email.providers.smtp.pool import PooledConnection, SmtpPool
from tidings.email.providers.smtp.replies import (
    CLOSING,
    Stage,
    blame_for,
    defers_recipient,
    names_dead_mailbox,
    wait_asked_for,
)
from tidings.email.providers.smtp.rounds import SmtpRounds
from tidings.email.providers.smtp.server import server_of
from tidings.email.providers.smtp.session import speakable
from tidings.email.providers.smtp.wire import SmtpReply
from tidings.email.refusals.causes import Affected
from tidings.email.return_path import ReturnPath
from tidings.kit.ids import now
from tidings.kit.mail.addresses import ascii_address
from tidings.kit.telemetry import mask_address

MAX_WORDS = 900
CAREFUL_SECONDS = 10.0
"""If an announced body was not sent, for example because the email was cancelled, no body is announced early
for this time. Each such case costs a connection."""
DEAF_SECONDS = 3600.0
"""The same after a missing reply, because a server may lose commands that come early."""

_CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f]+")


class _StaleConnection(Exception):
    """A reused connection turned out to be closed before any part of the email was sent."""


class SmtpProvider(BundleProvider[ComposedEmail, str]):
    """Sends each email to one server, over a connection that stays open.

    The commands are separate, so the stage of a failure is known: a connection that is lost before the body
    is an outage; after it, the outcome is ambiguous. A rejected copy (cc, bcc) is left out. If that is
    temporary, the answer lists it as `deferred`, and the pipeline sends the same email to it alone later.

    Raises:
        SettingsError: a setting is missing, or two contradict each other.
    """

    def __init__(self, name: str, config: SmtpConfig, resources: EmailResources) -> None:
        self.name = name
        self._config = config
        self._paths = resources.return_path
        self._careful_until = 0.0
        self._rejected_login: SmtpError | None = None
        self._rejected_until = 0.0
        self._pool = SmtpPool(
            name,
            replace(server_of(name, config), ehlo_name=resources.ehlo_name),
            login_of(name, config, resources.session, resources.tokens),
            size=config.connections,
            seconds=config.seconds,
        )

    async def send(self, outbound: OutboundEmail, before_body: BeforeBody) -> Answer:
        """Make one attempt. If a reused connection was closed before its use, this uses a new one."""
        try:
            sender = speakable(_return_path(outbound, self._paths))
            copies = {key: speakable(ascii_address(one)) for key, one in copies_of(outbound).items()}
            recipients = [speakable(address) for address in addresses(outbound)]
        except ValueError as error:
            detail = f"An address cannot be written in SMTP (RFC 5321, RFC 5891): {error}"
            return Refused(self.name, ErrorOwner.RECIPIENT, _words(detail))
        if outbound.only_copy is not None:
            if outbound.only_copy not in copies:
                return Refused(self.name, ErrorOwner.RECIPIENT, "The address is on the suppression list")
            recipients = [copies[outbound.only_copy]]
        try:
            content = await built(outbound, write_email)
            mail = Mail(sender, recipients, content, outbound.message.priority)
        except ValueError as error:
            return Refused(self.name, ErrorOwner.CONTENT, _words(f"The email cannot be written: {error}"))
        answer = await self._try(mail, copies, before_body)
        return _of_copy(answer) if outbound.only_copy and isinstance(answer, Refused) else answer

    def takes_bundles(self, lane: Priority) -> bool:
        """Whether emails can be sent in rounds: the server replies soon, and to commands that come early."""
        return self._sends_ahead and self._pool.is_quick(lane)

    async def send_together(self, outbounds: Sequence[OutboundEmail], sends: SendsInRounds) -> None:
        """Send emails in rounds. Those that cannot be written, or have copies, are left out."""
        mails = ((index, mail) for index, one in enumerate(outbounds) if (mail := self._mail(one)))
        lane = outbounds[0].message.priority
        seconds = self._config.data_seconds
        rounds = SmtpRounds(self._pool, lane, mails, sends, self._answer, data_seconds=seconds)
        try:
            await rounds.run()
        finally:
            if rounds.broke_off:
                self._careful_until = max(self._careful_until, monotonic() + CAREFUL_SECONDS)

    async def ping(self) -> None:
        """Raise SmtpError unless the server accepts our login.

        After a rejected login, this raises the same error for a minute, without a connection.
        """
        if self._rejected_login and monotonic() < self._rejected_until:
            raise self._rejected_login.with_traceback(None)
        try:
            async with self._pool.connection(Priority.NORMAL) as kept:
                await kept.session.reset()
        except SmtpError as error:
            if self._failed(error).owner is ErrorOwner.CREDENTIAL:
                self._rejected_login, self._rejected_until = error, monotonic() + REJECTED_LOGIN_SECONDS
            raise

    async def prove(self) -> Proven | Refused:
        """Connect and log in again: an open connection does not show that the password has changed."""
        try:
            async with self._pool.connection(Priority.NORMAL, fresh=True) as kept:
                await kept.session.reset()
        except SmtpError as error:
            return self._failed(error)
        return Proven("The login works" if self._config.username else "The connection works. No login is set")

    async def close(self) -> None:
        """Close the connections to the server."""
        await self._pool.close()

    def _mail(self, outbound: OutboundEmail) -> Mail | None:
        try:
            sender = speakable(_return_path(outbound, self._paths))
            recipients = [speakable(address) for address in addresses(outbound)]
            return Mail(sender, recipients, write_email(outbound), outbound.message.priority)
        except ValueError:
            return None

    def _answer(self, result: SmtpReply | SmtpError, mail: Mail) -> Answer:
        if isinstance(result, SmtpError):
            return self._failed(result, mail.recipients)
        return ProviderAccepted(provider=self.name, detail=_words(result), at=now())

    async def _try(self, mail: Mail, copies: Mapping[str, str], before_body: BeforeBody) -> Answer:
        fresh = False
        while True:
            try:
                return await self._hand_over(mail, copies, before_body, fresh=fresh)
            except _StaleConnection:
                fresh = True
            except FewerConnections:
                continue  # wait for one of the connections that the server allows
            except SmtpError as error:
                return self._failed(error, mail.recipients)

    def _failed(self, error: SmtpError, recipients: Sequence[str] = ()) -> Refused:
        if isinstance(error, ReplyRefused):
            return self._refused(error.reply, error.stage, recipients)
        if isinstance(error, ConversationLost):
            owner = ErrorOwner.AMBIGUOUS if error.stage is Stage.BODY else ErrorOwner.OUTAGE
            return Refused(self.name, owner, _words(error))
        return Refused(self.name, ErrorOwner.CREDENTIAL, _words(error))

    async def _hand_over(
        self, mail: Mail, copies: Mapping[str, str], before_body: BeforeBody, *, fresh: bool
    ) -> Answer:
        async with self._pool.connection(mail.lane, mail, fresh=fresh) as kept:
            obstacle = kept.session.obstacle(mail)
            if obstacle:
                return Refused(self.name, ErrorOwner.CONTENT, obstacle, elsewhere=True)
            try:
                replies = await self._announce(mail, kept)
                if not replies[0].positive:
                    raise ReplyRefused(Stage.RECIPIENT, replies[0])
                await before_body()
                following = self._pool.announce_next(kept) if self._sends_ahead else None
                answer = await kept.session.body(mail, self._config.data_seconds, following)
                self._pool.finished(kept)
            finally:
                if kept.session.awaits_body:
                    self._careful_until = max(self._careful_until, monotonic() + CAREFUL_SECONDS)
        keys = {address: key for key, address in reversed(list(copies.items()))}
        copy_replies = zip(mail.recipients[1:], replies[1:], strict=True)
        return ProviderAccepted(
            provider=self.name,
            detail=_acceptance_detail(answer, mail.recipients, replies),
            at=now(),
            deferred=tuple(
                keys[one] for one, reply in copy_replies if defers_recipient(reply.code, reply.text)
            ),
        )

    async def _announce(self, mail: Mail, kept: PooledConnection) -> list[SmtpReply]:
        kept.clean = False
        try:
            return await kept.session.envelope(mail, ahead=self._sends_ahead)
        except (ReplyRefused, ConversationLost) as error:
            if isinstance(error.__cause__, TimeoutError):
                self._careful_until = monotonic() + DEAF_SECONDS
            over = isinstance(error, ConversationLost) or error.reply.code == CLOSING
            if over and error.stage is Stage.MAIL and not kept.fresh:
                raise _StaleConnection from error
            raise

    @property
    def _sends_ahead(self) -> bool:
        """Whether the server gets commands before it has replied to the previous ones."""
        return monotonic() >= self._careful_until

    def _refused(self, reply: SmtpReply, stage: Stage, recipients: Sequence[str]) -> Refused:
        blame = blame_for(reply.code, reply.text, stage)
        final = blame.owner in {ErrorOwner.RECIPIENT, ErrorOwner.CONTENT}
        one_mailbox = blame.owner is ErrorOwner.THROTTLE and blame.affects is Affected.ADDRESS
        # A reply to the body is for all recipients together, so it may be about a copy.
        of_first = blame.owner is ErrorOwner.RECIPIENT and (stage is Stage.RECIPIENT or len(recipients) <= 1)
        return Refused(
            self.name,
            blame.owner,
            _words(reply),
            retry_after=None if final else wait_asked_for(reply.code, reply.text),
            dead=of_first and names_dead_mailbox(reply.code, reply.text, *recipients[:1]),
            provider_wide=not one_mailbox,
            sender_only=blame.affects is Affected.SENDER,
            elsewhere=blame.elsewhere,
        )


def _return_path(outbound: OutboundEmail, paths: ReturnPath) -> str:
    sender = outbound.content.sender
    if sender.domain.bounce_domain is None:
        return sender.address
    return paths.of(outbound.message.notification_id, outbound.target, sender.domain.bounce_domain)


def _of_copy(refused: Refused) -> Refused:
    """The rejection of a copy that is sent alone. It blames neither the user's address nor the provider.

    The server accepted the email itself, and each retry must use up an attempt, so that the copy ends.
    """
    is_temporary = refused.owner in {ErrorOwner.OUTAGE, ErrorOwner.CREDENTIAL}
    return replace(
        refused,
        owner=ErrorOwner.THROTTLE if is_temporary else refused.owner,
        detail=mask_address(refused.detail),
        dead=False,
        provider_wide=False,
        sender_only=False,
    )


def _acceptance_detail(answer: SmtpReply, recipients: list[str], replies: list[SmtpReply]) -> str:
    """The server's reply, and the copies that it rejected."""
    copies = zip(recipients[1:], replies[1:], strict=True)
    left_out = [f"{address} ({reply})" for address, reply in copies if not reply.positive]
    if not left_out:
        return _words(answer)
    kinds = f"{len(left_out)} of {len(recipients)} recipients left out"
    return _words(mask_address(f"{answer}; {kinds}: {', '.join(left_out)}"))


def _words(result: SmtpReply | SmtpError | str) -> str:
    return _CONTROLS.sub(" ", str(result))[:MAX_WORDS]
