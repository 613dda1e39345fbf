"""Replies to text messages: STOP and START, and their translations.

HELP and all other replies are left to the provider.
"""

import unicodedata
from collections.abc import Collection
from datetime import datetime
from typing import Final

from tidings.contracts.messages import SubscriptionChange

_LONGEST: Final = 30
"""More characters than any keyword, with spaces and punctuation."""


def keyword_of(answer: str) -> str:
    """The letters and digits of a short text, without accents, so that "Arrêt!" is the same as "ARRET"."""
    text = answer.casefold() if len(answer) <= _LONGEST else ""
    return "".join(filter(str.isalnum, unicodedata.normalize("NFKD", text)))


# These include the words that providers recognise themselves:
# https://docs.aws.amazon.com/sms-voice/latest/userguide/opt-out-list-keywords.html
# https://developers.telnyx.com/docs/messaging/messages/advanced-opt-in-out/index
_STOP: Final = {
    "stop stopall unsubscribe cancel end quit optout revoke remove": (
        "You have stopped our text messages. Reply START to get them again."
    ),
    "arret désabonner": "Vous ne recevrez plus nos SMS. Répondez START pour les recevoir à nouveau.",
    "stopp abmelden": "Sie haben unsere SMS abbestellt. Mit START erhalten Sie sie wieder.",
    "alto baja cancelar": "Hemos cancelado nuestros SMS. Responde START para volver a recibirlos.",
    "parar sair": "Cancelamos os nossos SMS. Responda START para voltar a receber.",
    "إيقاف توقف إلغاء": "تم إيقاف رسائلنا. أرسل START لاستلامها مجددا.",
}
CONFIRMATIONS: Final = {keyword_of(word): text for words, text in _STOP.items() for word in words.split()}
"""The keywords for an opt-out, each with a reply in its language that says how to undo it."""
_START: Final = frozenset({"start", "unstop"})


def subscription_change(
    answer: str, *, event_id: str, at: datetime, provider: str, phone: str, scope: str = ""
) -> SubscriptionChange | None:
    """The opt-out or opt-in in a reply from `phone`; None if the reply is something else.

    The keyword must be the whole text: "please stop by tomorrow" is not an opt-out.
    """
    word = keyword_of(answer)
    if word not in CONFIRMATIONS and word not in _START:
        return None
    return SubscriptionChange(
        event_id=event_id, at=at, provider=provider, address=phone, scope=scope, wanted=word in _START
    )


def scope_of(advertising_from: Collection[str], *ours: str | None) -> str:
    """The sender for advertising that a reply went to; empty if the reply is about all text messages.

    `ours` are the provider's names for our side. Many gateways leave out the plus sign of a number.
    """
    named = {one.strip().removeprefix("+") for one in ours if one}
    return next((one for one in advertising_from if one.removeprefix("+") in named), "")
