"""A simulated mail server (RFC 5321)."""
