"""Corrections: new revisions of a broadcast, and retries for the recipients who failed."""
