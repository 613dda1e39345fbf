"""Generates plain text from HTML."""
