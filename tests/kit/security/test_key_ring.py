"""Public keys from another service, which are fetched when needed and cached."""

import asyncio

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from support.polling import eventually
from tidings.kit.errors import Unavailable
from tidings.kit.security.access_tokens import KeyRing


class Source:
    """The source of the keys. It counts requests, and can be down or hold back its response."""

    def __init__(self, *key_ids: str) -> None:
        self.keys = {key_id: Ed25519PrivateKey.generate().public_key() for key_id in key_ids}
        self.down = False
        self.fetches = 0
        self.responding = asyncio.Lock()

    async def fetch(self) -> dict[str, Ed25519PublicKey]:
        self.fetches += 1
        if self.down:
            raise Unavailable("Not now", code="keys_unavailable")
        keys = dict(self.keys)
        async with self.responding:
            return keys


async def test_known_keys_are_not_fetched_again() -> None:
    """Further uses of any known key need no request."""
    source = Source("a", "b")
    ring = KeyRing(source.fetch)
    for key_id in "abab":
        assert await ring.find(key_id) is source.keys[key_id]
    assert source.fetches == 1


async def test_unknown_key_ids_share_a_fetch() -> None:
    """Many simultaneous unknown ids cause two requests, and a new key is found."""
    source = Source("a")
    ring = KeyRing(source.fetch)
    assert await ring.find("a") is source.keys["a"]
    source.keys |= Source("new").keys
    found = await asyncio.gather(ring.find("new"), *(ring.find(f"made up {n}") for n in range(100)))
    assert found == [source.keys["new"], *[None] * 100]
    assert source.fetches <= 3


async def test_withdrawn_key_becomes_invalid() -> None:
    """After some minutes, keys are fetched again, and a missing one is no longer valid."""
    source = Source("a", "b")
    ring = KeyRing(source.fetch, fresh_seconds=0)
    assert await ring.find("a") is not None
    del source.keys["a"]
    assert await ring.find("a") is None


async def test_known_keys_are_valid_during_outage() -> None:
    """While keys cannot be fetched, known ones stay valid, and requests with others can be retried."""
    source = Source("a")
    ring = KeyRing(source.fetch, fresh_seconds=0)
    assert await ring.find("a") is not None
    source.down = True
    for _ in range(3):
        assert await ring.find("a") is source.keys["a"]
    assert source.fetches == 2
    with pytest.raises(Unavailable):
        await ring.find("b")


@pytest.mark.parametrize(("key_id", "fetches"), [("a", 1), ("new", 2)])
async def test_valid_key_during_the_fetch_for_an_unknown_one(key_id, fetches):
    """A caller uses the running fetch, and only waits for another if its key is newer than that."""
    source = Source("a")
    ring = KeyRing(source.fetch)
    async with source.responding:
        unknown = asyncio.create_task(ring.find("made up"))
        await eventually(lambda: source.fetches == 1)
        source.keys |= Source("new").keys
    assert await ring.find(key_id) is source.keys[key_id]
    assert source.fetches == fetches
    assert await unknown is None


async def test_known_key_after_a_failed_fetch_for_an_unknown_one():
    """During an outage, a known key does not wait for the pause that an unknown id has caused."""
    source = Source("a")
    ring = KeyRing(source.fetch, fresh_seconds=0)
    await ring.find("a")
    source.down = True
    with pytest.raises(Unavailable):
        await ring.find("made up")
    assert await ring.find("a") is source.keys["a"]
    assert source.fetches == 2


async def test_caller_that_leaves_does_not_end_the_fetch():
    """If the caller that started a fetch is cancelled, the others still get their keys."""
    source = Source("a")
    ring = KeyRing(source.fetch)
    async with source.responding:
        leaving = asyncio.create_task(ring.find("made up"))
        staying = asyncio.create_task(ring.find("a"))
        await eventually(lambda: source.fetches == 1)
        leaving.cancel()
    assert await staying is source.keys["a"]
