"""Supports an `Idempotency-Key` on any write: it runs once, and a repeat gets the same response."""
