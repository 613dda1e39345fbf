"""Requests with a `replace_key`, which cancel the earlier notifications with that key."""
