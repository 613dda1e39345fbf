"""Earlier forms of a request, by which the repeat of an email that an earlier release sent is recognised."""

from collections.abc import Mapping

from msgspec import UNSET, structs

from tidings.client.http import RemoteProblem
from tidings.client.sdk import Tidings
from tidings.contracts.batches import BatchAnswer, NewBatch
from tidings.contracts.email import EmailOptions, ShownAddress
from tidings.intake.headers import FROM_HEADER, SUBJECTS_HEADER, UNUSABLE_HEADER
from tidings.kit.mail.addresses import normal_email
from tidings.kit.mail.headers import UNSUBSCRIBE_HEADERS, is_structured

REUSED = "idempotency_key_reused"
_MAX_SHOWN = 100


async def send_in_either_form(
    api: Tidings, batch: NewBatch, with_crlf: Mapping[int, bytes], *, has_key: bool
) -> BatchAnswer:
    """Send a batch, and again in earlier forms if the gateway has stored its key with another request.

    If the program has chosen a key (`has_key`), an earlier intake may have sent such a form with the key.
    """
    try:
        return await api.notifications.send_batch(batch)
    except RemoteProblem as error:
        is_repeated = has_key and error.code == REUSED
        if not is_repeated or batch.defaults is None or batch.defaults.email is None:
            raise
        email = _without_encoded_names(batch.defaults.email)
        if email == batch.defaults.email:
            email = earlier_form(email, with_crlf)
        if email == batch.defaults.email:
            raise
        earlier = structs.replace(batch, defaults=structs.replace(batch.defaults, email=email))
    return await send_in_either_form(api, earlier, with_crlf, has_key=has_key)


def _without_encoded_names(email: EmailOptions) -> EmailOptions:
    """Earlier intakes dropped a header for programs, such as `List-Id`, if it had an accent."""
    kept = {
        name: one for name, one in email.headers.items() if not (is_structured(name) and "=?utf-8?" in one)
    }
    return structs.replace(email, headers=kept)


def earlier_form(email: EmailOptions, with_crlf: Mapping[int, bytes]) -> EmailOptions:
    """The options without those that release 0.1 did not send.

    That release sent text files with the line ends of SMTP. `with_crlf` contains these by their position.
    """
    unknown = {*UNSUBSCRIBE_HEADERS, *map(str.lower, (UNUSABLE_HEADER, FROM_HEADER, SUBJECTS_HEADER))}
    return structs.replace(
        email,
        from_name=UNSET,
        from_name_for=UNSET,
        headers={
            name: value
            for name, value in _without_encoded_names(email).headers.items()
            if name.lower() not in unknown
        },
        shown_to=list(filter(_is_public, email.shown_to))[:_MAX_SHOWN],
        shown_cc=list(filter(_is_public, email.shown_cc))[:_MAX_SHOWN],
        attachments=[
            structs.replace(
                file,
                content=with_crlf.get(number, file.content),
                content_type=None if (file.content_type or "").startswith("message/") else file.content_type,
            )
            for number, file in enumerate(email.attachments)
        ],
    )


def _is_public(shown: ShownAddress) -> bool:
    try:
        normal_email(shown.address)
    except ValueError:
        return False
    return True
