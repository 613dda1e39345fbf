"""Decides about sends in PostgreSQL, if the delivery ledger in Redis cannot."""
