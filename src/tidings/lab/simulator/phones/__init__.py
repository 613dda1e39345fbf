"""Simulated phones: their text messages, and the parts in which these arrive."""
