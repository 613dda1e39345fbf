"""Replies to text messages that are kept for a person to read."""
