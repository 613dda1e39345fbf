"""Moves the messages of merged users to the remaining users."""
