"""Hides secrets that a provider quotes in a delivery report.

A report arrives after the secret values were deleted. So Redis keeps fingerprints of short pieces of them,
which say nothing without the service secret. A report may quote only a part of a value.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from hashlib import blake2b, sha256
from typing import Final, TypeVar, cast
from uuid import UUID

from msgspec import structs
from redis.asyncio import Redis

from tidings.contracts.messages import DeliveryMessage, Receipt, StatusEvent
from tidings.contracts.secrets import HIDDEN, secret_texts
from tidings.kit.redis.outages import unless_redis_fails

KEPT_SECONDS: Final = 7 * 24 * 3600
"""Mail servers give up after five days, and phone networks after three."""
SHORTEST_PIECE, LONGEST_PIECE = 4, 8
"""Shorter pieces would also match other text by chance."""
LONGEST_VALUE: Final = 300
"""Of a longer text, such as a confidential email, only words that look like codes or links count."""
MAX_PIECES: Final = 1_000

_FINGERPRINT_BYTES: Final = 4
_UNKNOWN: Final = b"?"
"""Stands for fingerprints that are too many to keep, or cannot be read."""
_KEPT_CHARACTER: Final = re.compile(r"[^\s-]")
"""Templates may write a code in groups."""
_WORD: Final = re.compile(r"""[^\s"'<>]{4,}""")
_LIKE_A_SECRET: Final = re.compile(r"\d|://")
_STATUS: Final = re.compile(r"\W*+(?:[245]\d\d-?)?(?:[245]\.\d{1,3}\.\d{1,3})?\W*")

Report = TypeVar("Report", Receipt, StatusEvent)


class SecretRedactor:
    """Remembers the secrets of messages with the first of the `keys`, and recognises them with each."""

    def __init__(self, redis: Redis, keys: Sequence[str]) -> None:
        self._redis = redis
        self._keys = [sha256(f"quoted secrets:{key}".encode()).digest() for key in keys]

    async def remember(self, message: DeliveryMessage) -> None:
        """Call this before a message is sent, because a report can be faster than the provider's response."""
        pieces = set(_split_into_pieces(secret_texts(message))) if message.secrets else None
        if not pieces:
            return
        about, key = message.notification_id, self._keys[0]
        is_many = len(pieces) > MAX_PIECES
        prints = _UNKNOWN if is_many else b"".join(sorted(_fingerprint(key, about, one) for one in pieces))
        with unless_redis_fails("quoted_secrets_unavailable"):
            await self._redis.set(_redis_key(about), prints, ex=KEPT_SECONDS)

    async def redact(self, reports: Sequence[Report]) -> list[Report]:
        """The reports with dots instead of secrets. If in doubt, words like codes and links are hidden."""
        ids = list({one.notification_id for one in reports if one.detail})
        found: Sequence[object] = [_UNKNOWN] * len(ids)
        with unless_redis_fails("quoted_secrets_unavailable"):
            found = await self._redis.mget([_redis_key(one) for one in ids]) if ids else []
        known = dict(zip(ids, cast("list[bytes | None]", found), strict=True))
        return [
            structs.replace(one, detail=self._redact_text(one.detail, one.notification_id, prints))
            if one.detail and (prints := known[one.notification_id])
            else one
            for one in reports
        ]

    def _redact_text(self, detail: str, about: UUID, prints: bytes) -> str:
        if prints == _UNKNOWN:
            return _WORD.sub(lambda word: HIDDEN if _looks_like_secret(word[0]) else word[0], detail)
        wanted = {
            prints[start : start + _FINGERPRINT_BYTES] for start in range(0, len(prints), _FINGERPRINT_BYTES)
        }
        places = [found.start() for found in _KEPT_CHARACTER.finditer(detail)]
        plain, quoted = "".join(detail[place] for place in places), set[int]()
        for size in range(SHORTEST_PIECE, LONGEST_PIECE + 1):
            for start in range(len(plain) - size + 1):
                if any(_fingerprint(key, about, plain[start : start + size]) in wanted for key in self._keys):
                    quoted.update(range(places[start], places[start + size - 1] + 1))
        return "".join(
            character if place not in quoted else "" if place - 1 in quoted else HIDDEN
            for place, character in enumerate(detail)
        )


def _split_into_pieces(texts: Iterable[str]) -> Iterator[str]:
    """Every run of 8 characters in the texts, and shorter texts as a whole."""
    for text in texts:
        for part in (
            [text] if len(text) <= LONGEST_VALUE else filter(_looks_like_secret, set(_WORD.findall(text)))
        ):
            # In a sentence, a code is quoted without its neighbours, too.
            for one in {part, *filter(_looks_like_secret, re.findall(r"\w{4,}", part))}:
                plain = "".join(_KEPT_CHARACTER.findall(one))
                size = max(SHORTEST_PIECE, min(len(plain), LONGEST_PIECE))
                yield from (plain[start : start + size] for start in range(len(plain) - size + 1))


def _looks_like_secret(word: str) -> bool:
    """Whether a word could be a code or a link, and is not the status of a mail server."""
    return bool(_LIKE_A_SECRET.search(word)) and not _STATUS.fullmatch(word)


def _fingerprint(key: bytes, notification_id: UUID, piece: str) -> bytes:
    text = piece.casefold().encode(errors="replace")
    return blake2b(text, key=key, salt=notification_id.bytes, digest_size=_FINGERPRINT_BYTES).digest()


def _redis_key(notification_id: UUID) -> str:
    return f"quoted-secrets:{notification_id}"
