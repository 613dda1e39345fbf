"""Subscriptions to lists: the member and the recipient's choice, changed together."""
