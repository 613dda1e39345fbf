"""Cancels the notifications of users who were removed from a topic."""
