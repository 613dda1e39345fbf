"""Erases users, immediately or after a last notification."""
