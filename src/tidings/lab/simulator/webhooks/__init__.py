"""Sends the events of email providers, each in its provider's format and with its kind of signature."""
