"""Live events: the feed that every gateway reads once, and the streams that callers follow."""
