"""Retention and erasure: weekly partitions, redaction, and the history of erased users."""
