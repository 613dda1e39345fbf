"""Prepares the users in a database that was restored from a backup."""
