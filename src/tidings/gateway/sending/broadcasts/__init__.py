"""Broadcasts: one notification to everyone in an audience, each recipient once."""
