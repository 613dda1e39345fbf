"""Keeps two installations from sharing a Redis or a broker (docs/design/storage-and-security.md)."""
