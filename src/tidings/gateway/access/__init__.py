"""Access: credentials, rate limits, idempotency keys and the audit log."""
