"""Hides secrets that a provider quotes in a delivery report.

A report arrives after the secret values were deleted. So Redis keeps fingerprints of short pieces of them,
which say nothing without the service secret. A report may quote only a part of a value.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from hashlib import blake2b, sha256
from typing import Final, cast
from uuid import UUID

from msgspec import structs
from redis.asyncio import Redis

from tidings.contracts.messages import DeliveryMessage, Receipt, StatusEvent
from tidings.contracts.secrets import HIDDEN, secret_texts
from tidings.kit.redis.outages import unless_redis_fails

KEPT_SECONDS: Final = 7 * 24 * 3600
"""Mail servers give up after five days, and phone networks after three."""
SHORTEST_PIECE = 4
LONGEST_PIECE = 8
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


class SecretRedactor:
    """Removes a message's secrets, such as one-time codes, from the delivery reports that quote them.

    It recognises secrets by keyed hashes, which it stores in Redis. New hashes use the first of `keys`. All
    keys are tried for matching, so that they can be rotated.
    """

    def __init__(self, redis: Redis, keys: Sequence[str]) -> None:
        self._redis = redis
        self._keys = [sha256(f"quoted secrets:{key}".encode()).digest() for key in keys]

    async def remember(self, message: DeliveryMessage) -> None:
        """Store fingerprints of a message's secrets in Redis.

        Call this before the message is sent, because a report can be faster than the provider's response.
        """
        pieces = set(_split_into_pieces(secret_texts(message))) if message.secrets else None
        if not pieces:
            return
        notification_id = message.notification_id
        key = self._keys[0]
        if len(pieces) > MAX_PIECES:
            fingerprints = _UNKNOWN
        else:
            fingerprints = b"".join(sorted(_compute_fingerprint(key, notification_id, one) for one in pieces))
        with unless_redis_fails("quoted_secrets_unavailable"):
            await self._redis.set(_redis_key(notification_id), fingerprints, ex=KEPT_SECONDS)

    async def redact[Report: (Receipt, StatusEvent)](self, reports: Sequence[Report]) -> list[Report]:
        """Return the delivery reports with dots in place of the message secrets that they quote.

        If the secrets are unknown, as when Redis is down, every word that looks like a code or link is
        hidden.
        """
        ids = list({one.notification_id for one in reports if one.detail})
        found: Sequence[object] = [_UNKNOWN] * len(ids)
        with unless_redis_fails("quoted_secrets_unavailable"):
            found = await self._redis.mget([_redis_key(one) for one in ids]) if ids else []
        known = dict(zip(ids, cast("list[bytes | None]", found), strict=True))
        redacted: list[Report] = []
        for report in reports:
            fingerprints = known.get(report.notification_id)
            if report.detail and fingerprints:
                detail = self._redact_text(report.detail, report.notification_id, fingerprints)
                redacted.append(structs.replace(report, detail=detail))
            else:
                redacted.append(report)
        return redacted

    def _redact_text(self, detail: str, notification_id: UUID, fingerprints: bytes) -> str:
        """Replace the parts of a text that match the fingerprints of secrets with dots."""
        if fingerprints == _UNKNOWN:
            return hide_possible_secrets(detail)
        wanted = {
            fingerprints[start : start + _FINGERPRINT_BYTES]
            for start in range(0, len(fingerprints), _FINGERPRINT_BYTES)
        }
        positions = [found.start() for found in _KEPT_CHARACTER.finditer(detail)]
        plain = "".join(detail[position] for position in positions)
        quoted = set[int]()
        for size in range(SHORTEST_PIECE, LONGEST_PIECE + 1):
            for start in range(len(plain) - size + 1):
                piece = plain[start : start + size]
                if any(_compute_fingerprint(key, notification_id, piece) in wanted for key in self._keys):
                    quoted.update(range(positions[start], positions[start + size - 1] + 1))
        return "".join(
            character if position not in quoted else "" if position - 1 in quoted else HIDDEN
            for position, character in enumerate(detail)
        )


def hide_possible_secrets(text: str) -> str:
    """Hide every word that looks like a code or a link, for reports whose secrets are unknown."""
    return _WORD.sub(lambda word: HIDDEN if _looks_like_secret(word[0]) else word[0], text)


def _split_into_pieces(texts: Iterable[str]) -> Iterator[str]:
    """Split secrets into overlapping pieces of up to 8 characters, so that partial quotes are recognised.

    In long texts, only the words that look like codes or links are used.
    """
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


def _compute_fingerprint(key: bytes, notification_id: UUID, piece: str) -> bytes:
    """A short keyed hash of a piece of a secret, salted with the notification's id."""
    text = piece.casefold().encode(errors="replace")
    return blake2b(text, key=key, salt=notification_id.bytes, digest_size=_FINGERPRINT_BYTES).digest()


def _redis_key(notification_id: UUID) -> str:
    """The Redis key for the fingerprints of a notification's secrets."""
    return f"quoted-secrets:{notification_id}"
