"""Listing: the recipients of a broadcast are read from its audience when it starts."""
