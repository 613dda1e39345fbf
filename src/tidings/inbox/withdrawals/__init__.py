"""Withdraws many messages at once, for a cancel with `withdraw`."""
