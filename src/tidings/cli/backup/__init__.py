"""`tidings backup` and `tidings restore`."""
