"""Merges, which join two users who are the same person."""
