"""A worker's own ledger entries, kept in memory so that it can write them to Redis again."""

from collections import OrderedDict
from collections.abc import Sequence

from tidings.delivery.ledger.entries import (
    Claim,
    ClaimResponse,
    Entry,
    EntryChange,
    EntryKey,
    UnconfirmedSend,
    encode_entry,
    is_granted,
    parse_claim_response,
)
from tidings.delivery.ledger.script import LedgerStep
from tidings.delivery.outcome import ProviderAccepted

MAX_REMEMBERED_ENTRIES = 10_000
"""Entries that a process remembers, which takes 5 MB. While Redis is down, sends exist only there."""


class LocalEntries:
    """The latest ledger `entries` that the worker `owner` has written, from the oldest to the newest."""

    def __init__(self, owner: str) -> None:
        self._owner = owner
        self.entries: OrderedDict[EntryKey, Entry] = OrderedDict()
        self.sending: set[EntryKey] = set()
        """The sends that this worker has claimed, or is claiming now."""

    def stage_change(self, change: EntryChange) -> LedgerStep:
        """Apply a change to the entries in memory, and return the script step that writes it to Redis."""
        entry_key = change.entry_key
        entry = change.entry
        self.remember_entry(entry_key, entry)
        if isinstance(entry, ProviderAccepted):
            # Unlike an entry that is written again, a new record is the latest.
            text = encode_entry(entry, self._owner)
            step = LedgerStep("finish" if entry_key in self.sending else "record", *entry_key, text)
        else:
            step = self._guarded_write_step(entry_key, entry)
        if not isinstance(entry, str):
            self.sending.discard(entry_key)
        return step

    def resolve_claim(
        self, claim: LedgerStep, reply: bytes, earlier: UnconfirmedSend | None
    ) -> ClaimResponse:
        """Turn Redis's reply to a claim into its response, and remember the claim if it is granted.

        `earlier` is an unconfirmed send that this worker knows of, and that Redis may lack.
        """
        if claim.earlier_send and reply in {b"", b"kept"}:
            reply = claim.earlier_send
        entry_key = (claim.key, claim.target)
        response = parse_claim_response(reply)
        if response is Claim.GRANTED and earlier and (reply == b"kept" or entry_key in self.entries):
            response = earlier
        if is_granted(response):
            self.remember_entry(entry_key, claim.text)
        else:
            self.sending.discard(entry_key)
        return response

    def end_claim(self, entry_key: EntryKey, entry: Entry) -> None:
        """Note in memory that a send is no longer in progress, and keep `entry` as its ledger entry."""
        self.sending.discard(entry_key)
        self.remember_entry(entry_key, entry)

    def remember_entry(self, entry_key: EntryKey, entry: Entry) -> None:
        """Store an entry in memory, and evict the oldest one if there are too many."""
        self.entries[entry_key] = entry
        self.entries.move_to_end(entry_key)
        if len(self.entries) > MAX_REMEMBERED_ENTRIES:
            self.entries.popitem(last=False)

    def restore_steps(self, entry_keys: Sequence[EntryKey]) -> list[LedgerStep]:
        """Build the operations for the ledger's Lua script that copy these entries from memory to Redis."""
        return [
            self._guarded_write_step(key, self.entries[key]) for key in entry_keys if self._can_restore(key)
        ]

    def _can_restore(self, entry_key: EntryKey) -> bool:
        """Whether an entry in memory is up to date, so that it may be written to Redis after a data loss.

        It is not while this worker waits for Redis to grant that send: memory still has the previous entry.
        """
        return entry_key in self.entries and (
            entry_key not in self.sending or isinstance(self.entries[entry_key], str)
        )

    def _guarded_write_step(self, entry_key: EntryKey, entry: Entry) -> LedgerStep:
        """Build the operation for the ledger's Lua script that stores `entry`, or deletes it if it is None.

        The script skips the operation if Redis may have a newer entry for that send.
        """
        if entry is None:
            return LedgerStep("forget", *entry_key)
        return LedgerStep("write", *entry_key, encode_entry(entry, self._owner))
