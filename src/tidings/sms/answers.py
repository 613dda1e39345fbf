"""Replies to text messages: which are kept for a person to read, and which are also opt-outs or opt-ins."""

import re
import unicodedata
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from tidings.contracts.messages import SubscriptionChange
from tidings.contracts.replies import MAX_MEDIA, NUMBER_CHARACTERS, REPLY_CHARACTERS, NewReply, ReplyKeyword
from tidings.kit.formats.phone_numbers import candidate_numbers, country_of
from tidings.kit.ids import now


def _split_into_words(text: str) -> list[str]:
    """The words of a text, without accents and apostrophes, so that "Arrêt!" is the same as "ARRET"."""
    plain = unicodedata.normalize("NFKD", text.strip()[:REPLY_CHARACTERS].casefold())
    kept = "".join(one for one in plain if not unicodedata.combining(one) and one not in "'\u2019\0")
    return re.findall(r"[^\W_]+", kept)


def keyword_of(answer: str) -> str:
    """The letters and digits of a text."""
    return "".join(_split_into_words(answer))


# These include the words that providers recognise themselves:
# https://docs.aws.amazon.com/sms-voice/latest/userguide/opt-out-list-keywords.html
# https://developers.telnyx.com/docs/messaging/messages/advanced-opt-in-out/index
_STOP: Final = {
    "stop stopall unsubscribe cancel end quit optout revoke remove td": (
        "You have stopped our text messages. Reply START to get them again."
    ),
    "arret arrêter arrêtez désabonner": (
        "Vous ne recevrez plus nos SMS. Répondez START pour les recevoir à nouveau."
    ),
    "stopp abmelden": "Sie haben unsere SMS abbestellt. Mit START erhalten Sie sie wieder.",
    "alto baja cancelar": "Hemos cancelado nuestros SMS. Responde START para volver a recibirlos.",
    "parar sair": "Cancelamos os nossos SMS. Responda START para voltar a receber.",
    "стоп отписаться": "Вы отписались от наших SMS. Чтобы получать их снова, отправьте START.",
    "إيقاف توقف إلغاء": "تم إيقاف رسائلنا. أرسل START لاستلامها مجددا.",
    "退订": "您已退订我们的短信。回复 START 可重新接收。",
    "退訂": "您已退訂我們的簡訊。回覆 START 可重新接收。",
}
_CONFIRMATIONS: Final = {keyword_of(word): text for words, text in _STOP.items() for word in words.split()}
"""The keywords for an opt-out, each with a reply in its language that says how to undo it."""
_START: Final = frozenset({"start", "unstop"})
_SHORT_CODE_DIGITS: Final = 8
_POLITE: Final = frozenset(
    _split_into_words(
        "please pls plz thanks thank you thx now just ok bitte danke sofort svp stp merci s'il vous plaît "
        "por favor gracias ya obrigado obrigada пожалуйста спасибо"
    )
)
_OUR_TEXTS: Final = "texts?|texting|txts?|messages?|messaging|msgs?|sms"
_FILLER: Final = re.compile(rf"{_OUR_TEXTS}|me|all|these|the|your|this|it|sending|i|want|to")
_ABOUT_ORDERS: Final = frozenset({"cancel", "cancelar", "end", "remove", "revoke", "quit", "alto", "td"})
"""Keywords that can mean something else in a sentence, as in "I want to cancel"."""
_REQUEST: Final = re.compile(
    r"(?<!dont )(?<!not )(?<!never )(?<!didnt )(?<!cant )(?<!wont )(?<!did you )"
    r"(?<!dont want to )(?<!not want to )\b("
    rf"(stop|quit) (texting|messaging|contacting|spamming)|unsubscribe me|opt me out"
    rf"|(stop|no more) (sending )?(me )?(all )?(these |the |your )?({_OUR_TEXTS})"
    r"|(dont|do not|never) (text|message|contact) (me|this number) (again|anymore|any more)"
    r"|^(dont|do not) (text|message|contact) (me|this number)$"
    r"|(remove|take) (me|my number) (from|off) (of )?(your|this|the) ((mailing|sms|text) )?list"
    r")\b"
)
"""A request to stop that stays one, whatever else the text says."""
_NO_ADVERTISING: Final = re.compile(
    r"(stop( sending)?( me)?|no more|(unsubscribe|opt out) (from|of)) (all )?(these |the |your )?"
    rf"(ads|adverts|advertising|offers|promos|promotions|marketing)( ({_OUR_TEXTS}))?"
)
"""A request to stop only if it is the whole text and not a question, unlike "I have no more offers"."""
_VERB: Final = (
    "(am|are|is|was|were|do|did|have|has|had|been|get|got|getting|gotten|receive|received|receiving|see|seen)"
)
_REMARK: Final = re.compile(
    r"(?<!sure )(?<!that )(?<!so )(?<!hope )(?<!can )(?<!could )(?<!may )\b("
    rf"(i|im|ive|we|weve|there)( still| suddenly)?( {_VERB})+|theres"
    rf"|(why|how come)( {_VERB}| i| you| there| send| sending)*"
    r") no more\b"
)
"""The words "no more" in a statement or question about missing texts, as in "I get no more messages"."""
_BARE: Final = re.compile(r"\s*(stop|start)[.!\s]*", re.IGNORECASE)
"""The only replies that are not kept, because their effect says all."""


def confirmation_of(text: str) -> str | None:
    """The confirmation for a text that plainly asks to stop, in its language; None for other texts."""
    return _CONFIRMATIONS.get(_stop_word(text) or "") or (
        _CONFIRMATIONS["stop"] if _asks_to_stop(text) else None
    )


def _stop_word(text: str) -> str | None:
    """The keyword of a text that says nothing else. "Please stop by tomorrow" has none."""
    words = _plain_words(text)
    if (joined := "".join(words)) in _CONFIRMATIONS:
        return joined
    others = [word for word in words if word not in _CONFIRMATIONS]
    is_clear = not others or any(re.fullmatch(f"me|{_OUR_TEXTS}", word) for word in others)
    keywords = [word for word in words if word in _CONFIRMATIONS and (is_clear or word not in _ABOUT_ORDERS)]
    return keywords[0] if keywords and all(map(_FILLER.fullmatch, others)) else None


def _asks_to_stop(text: str) -> bool:
    """Whether a longer text contains a request to stop, or has STOP as its first sentence."""
    text = text.strip()[:REPLY_CHARACTERS]
    first = re.split(r"[.!\n]", text, maxsplit=1)[0]
    clauses = [" ".join(_plain_words(one)) for one in re.split(r"[.,;:!?\n]", text)]
    sentence = " ".join(_REMARK.sub("none", one) for one in clauses if one)
    if "?" not in text and _NO_ADVERTISING.fullmatch(sentence):
        return True
    return _stop_word(first) not in {None, *_ABOUT_ORDERS} or _REQUEST.search(sentence) is not None


def _plain_words(text: str) -> list[str]:
    return [word for word in _split_into_words(text) if word not in _POLITE]


def _meaning_of(text: str) -> ReplyKeyword | None:
    if "".join(_plain_words(text)) in _START:
        return ReplyKeyword.START
    return ReplyKeyword.STOP if _stop_word(text) or _asks_to_stop(text) else None


@dataclass(frozen=True, slots=True)
class ReplyReader:
    """Reads the replies that one provider receives. Numbers without a country's code are from `countries`.

    `has_unblock`: the provider has a word that only ends its own block. Opt-outs must then say whether the
    provider has recognised them.
    """

    provider: str
    advertising_from: Collection[str] = ()
    countries: Collection[str] = ()
    has_unblock: bool = False

    def events(
        self,
        text: str,
        *,
        event_id: str,
        has_own_id: bool = True,
        phone: str,
        to: str | None = None,
        service: str | None = None,
        at: datetime | None = None,
        media: Sequence[str] = (),
        recognised: ReplyKeyword | None = None,
        only_unblocks: bool = False,
        is_allowed: Callable[[SubscriptionChange], bool] = lambda _: True,
    ) -> Sequence[SubscriptionChange | NewReply]:
        """The opt-out or opt-in in a reply, and the reply itself, unless it is just STOP or START.

        `to` is our number, and `service` the provider's name for its pool. `recognised` is the keyword on
        which the provider itself has acted. If `phone` has several readings, the change applies to each,
        because the sender's must be among them. A change that is not allowed is left out.

        A START that `only_unblocks` ends the provider's own block, and usually finds none. So the kept reply
        does not name it.

        Without `has_own_id`, a new reply may have the `event_id` of an earlier one. An opt-out then gets no
        id, so that it is never dropped as a repetition.
        """
        numbers = self.numbers(phone, to)
        keyword = recognised or _meaning_of(text)
        wanted = keyword is not ReplyKeyword.STOP
        # If STOP and START have the same time, STOP counts as the later one.
        at = (at or now()) - timedelta(microseconds=wanted)
        scope = scope_of(self.advertising_from, to, service)
        proposed = (
            SubscriptionChange(
                event_id=event_id if has_own_id or wanted else "",
                at=at,
                provider=self.provider,
                address=one,
                scope=scope,
                wanted=wanted,
                unknown_to_provider=self.has_unblock and not wanted and recognised is None,
                only_unblocks=only_unblocks,
            )
            for one in numbers or [phone]  # the user service may know the country
        )
        changes = list(filter(is_allowed, proposed)) if keyword else []
        if changes and len(numbers) == 1 and not media and _BARE.fullmatch(text.replace("\0", "")):
            return changes
        reply = NewReply(
            event_id=event_id,
            at=now(),
            provider=self.provider,
            phone=_clean_for_storage(next(iter(numbers), phone), NUMBER_CHARACTERS),
            to=to and _clean_for_storage(self._normalise_own_number(to.strip()), NUMBER_CHARACTERS),
            text=_clean_for_storage(text, REPLY_CHARACTERS),
            media=[_clean_for_storage(url, REPLY_CHARACTERS) for url in media[:MAX_MEDIA]],
            treated_as=keyword if changes and numbers and not only_unblocks else None,
            advertising_sender=scope or None,
        )
        return [*changes, reply]

    def _normalise_own_number(self, to: str) -> str:
        """Our number in its normal form. Names and short codes do not change."""
        if len(to) > _SHORT_CODE_DIGITS and len(readings := self.numbers(to)) == 1:
            return readings[0]
        return f"+{to}" if re.fullmatch(r"[1-9][0-9]{10,14}", to) else to

    def numbers(self, phone: str, to: str | None = None) -> list[str]:
        """The numbers that `phone` can mean. The country of our own number comes before the others."""
        ours = [country for one in candidate_numbers(to or "", ()) if (country := country_of(one))]
        return (ours and candidate_numbers(phone, ours)) or candidate_numbers(phone, self.countries)


def _clean_for_storage(text: str, maximum: int) -> str:
    return text.replace("\0", "").strip()[:maximum]


def scope_of(advertising_from: Collection[str], *ours: str | None) -> str:
    """The sender for advertising that a reply went to; empty if the reply is about all text messages.

    `ours` are the provider's names for our side. Many gateways leave out the plus sign of a number.
    """
    named = {one.strip().removeprefix("+") for one in ours if one}
    return next((one for one in advertising_from if one.removeprefix("+") in named), "")
