"""Upkeep: deletes old data, prepares restored backups, and measures what waits."""
