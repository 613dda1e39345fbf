"""Dry runs count who would get a broadcast."""
